/* losses.c: finds out which rows the lost records have written.
 *
 * A later record names such a row when it flags it. The damaged record itself names it twice: with
 * the row, whose CRC covers bucket and key, and in STORE_UNDECIDED. Entries of a damaged record
 * only serve as names, and never enter the index. */
#include "storage/drive/salvage/state.h"

bool named_key_decode(const struct wal_entry *e, struct named_key *ret_named) {
  struct key_ref ref;
  if (e->kind != WAL_PUT || e->table != STORE_UNDECIDED || !row_key_is_valid(e->key) ||
      key_ref_decode(e->value, &ref) < 0)
    return false;
  const size_t above = (ref.key.len - 1) / KEYS_TAIL_BYTES_MAX * KEYS_TAIL_BYTES_MAX;
  if (!slice_eq(row_key_tail(e->key), slice_of(ref.key.data + above, ref.key.len - above)))
    return false;
  *ret_named = (struct named_key){e->key, ref};
  return true;
}

bool row_has_a_chunk(struct store_txn *txn, const struct row *row) {
  struct inline_chunk chunk;
  struct chunk_name name;
  for (unsigned slot = 0; slot < profile_n(&row->profile); slot++)
    if (inline_get(txn, &row->data_id, slot, &chunk) == 0 ||
        blob_get(txn, &row->data_id, slot, &name) == 0)
      return true;
  return !row_has_data(row);
}

/* Finds the entry of a table that leads to a context. */
static bool link_find(struct store_txn *txn, enum store_table table, const uint8_t *ctx,
                      struct index_key *ret_link) {
  struct index_key k = {0};
  struct slice v;
  for (; keys_seek(txn, table, &k, &v) == 0; k.bytes[k.len++] = 0) {
    if (k.len < sizeof(struct id128) || !slice_eq(v, slice_of(ctx, KEYS_CTX_BYTES))) continue;
    *ret_link = k;
    return true;
  }
  return false;
}

/* Follows the contexts of an index key up to its bucket. Only a long key costs a walk of rows. */
void lost_row_name(struct store_txn *txn, struct lost_row *lost) {
  const struct slice tail = row_key_tail(index_key_slice(&lost->row_key));
  struct index_key link = lost->row_key;
  memcpy(lost->key, tail.data, tail.len);
  lost->key_len = tail.len;
  while (!link_find(txn, STORE_CTX, link.bytes, &link)) {
    if (lost->key_len + KEYS_TAIL_BYTES_MAX > sizeof lost->key ||
        !link_find(txn, STORE_ROWS, link.bytes, &link))
      return;
    memmove(lost->key + KEYS_TAIL_BYTES_MAX, lost->key, lost->key_len);
    memcpy(lost->key, link.bytes + KEYS_CTX_BYTES, KEYS_TAIL_BYTES_MAX);
    lost->key_len += KEYS_TAIL_BYTES_MAX;
  }
  memcpy(&lost->bucket, link.bytes, sizeof lost->bucket);
  lost->named = true;
}

static struct lost_row *losses_find(struct salvage *s, struct slice row_key) {
  salvage_foreach(struct lost_row, it, s->lost) {
    if (slice_eq(index_key_slice(&it->row_key), row_key)) return it;
  }
  return nullptr;
}

void losses_add(struct salvage *s, struct slice row_key, const struct key_ref *ref, uint8_t kind) {
  struct lost_row fresh = {0}, *lost = losses_find(s, row_key);
  if (!lost) lost = &fresh;
  if (lost == &fresh && index_key_set(&fresh.row_key, row_key)) lost_row_name(s->txn, &fresh);
  lost->kind = MAX(lost->kind, kind);
  if (ref && !lost->named) {
    lost->named = true;
    lost->bucket = ref->bucket;
    lost->key_len = ref->key.len;
    memcpy(lost->key, ref->key.data, ref->key.len);
  }
  if (lost == &fresh) put_bytes(&s->lost, slice_of(&fresh, sizeof fresh));
}

/* The ring also holds pieces of old records. Their rows are stored, superseded or purged. */
static bool row_is_missed(struct store_txn *txn, struct slice row_key, uint8_t kind) {
  const struct index_key prefix = row_key_prefix(row_key);
  const struct version ver = keys_get_version(row_key.data + prefix.len);
  struct index_key k;
  struct key_row at;
  struct row_peek peek;
  struct version floor;
  keys_row(&prefix, &ver, &k);
  if (key_row_get(txn, &k, &at) == 0)
    return kind == ROW_KILLED && row_peek(at.value, &peek) == 0 && peek.kind != ROW_KILLED;
  if (floor_get(txn, &floor) == 0 && version_cmp(&ver, &floor) <= 0) return false;
  return key_row_newest(txn, &prefix, &at) <= 0 || version_cmp(&at.ver, &ver) < 0 ||
         row_peek(at.value, &peek) < 0 || peek.keep;
}

/* A checkpoint writes rows before the records of their chunks, and may have ended in between. */
static void data_consider(struct salvage *s, struct slice row_key) {
  struct lost_row lost = {.only_data = true};
  struct slice v;
  struct row row;
  if (!row_key_is_valid(row_key) || store_get(s->txn, STORE_ROWS, row_key, &v) < 0) return;
  salvage_foreach(struct named_key, n, s->named) {
    if (slice_eq(n->row_key, row_key)) return; /* A sound record has brought row and chunk. */
  }
  (void)index_key_set(&lost.row_key, row_key);
  lost_row_name(s->txn, &lost);
  if (row_decode(v, &lost.bucket, slice_of(lost.key, lost.key_len), &row) == 0 &&
      !row_has_a_chunk(s->txn, &row) && !losses_find(s, row_key))
    put_bytes(&s->lost, slice_of(&lost, sizeof lost));
}

static void entry_consider(struct salvage *s, const struct wal_entry *e) {
  struct named_key named;
  struct row_peek peek;
  if (e->table == STORE_ROWS || e->table == STORE_UNDECIDED) data_consider(s, e->key);
  if (named_key_decode(e, &named) && row_is_missed(s->txn, e->key, 0))
    losses_add(s, e->key, &named.ref, 0);
  if (e->table != STORE_ROWS || !row_key_is_valid(e->key) || row_peek(e->value, &peek) < 0 ||
      !row_is_missed(s->txn, e->key, peek.kind))
    return;
  struct lost_row lost = {0};
  (void)index_key_set(&lost.row_key, e->key);
  lost_row_name(s->txn, &lost);
  if (row_peek_sound(e->value, &lost.bucket, slice_of(lost.key, lost.key_len), &peek) == 0)
    losses_add(s, e->key, nullptr, peek.kind);
}

/* Damage may have hit a length, so an entry can begin at any byte outside the sound records. */
void losses_search_log(struct salvage *s) {
  const struct slice log = slice_of(s->log, s->log_bytes);
  for (size_t at = 0; at < log.len;) {
    const uint32_t sound_bytes = at % WAL_BLOCK_BYTES ? 0 : wal_sound_span(log, (uint32_t)at);
    struct slice rest = slice_of(log.data + at, log.len - at);
    struct wal_entry e;
    if (!sound_bytes && rest.data[0] == WAL_PUT && wal_entry_next(&rest, &e) == 0)
      entry_consider(s, &e);
    at += MAX(sound_bytes, 1u);
  }
  salvage_foreach(struct slice, row_key, s->flagged) data_consider(s, *row_key);
}
