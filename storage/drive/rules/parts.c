/* parts.c: decides when a drive drops the parts of a multipart upload
 * (docs/internals/multipart.md).
 *
 * An upload is over when an abort's tombstone is chosen in its register, or when its object is
 * superseded or killed. The drive then accepts no more parts. Once no row of the object names the
 * upload, the drive queues the parts in STORE_DROP and drops them in batches.
 *
 * Parts are stored on the same drives as the register and the object, and each drive drops its own.
 * It records "over", until the purge, as the highest possible promise on the common prefix of the
 * parts' keys, where no row is ever stored. A late part therefore cannot leak, and an object cannot
 * be chosen after its parts were dropped. */
#include "codec/sum/digest.h"
#include "config/base/hex.h"
#include "config/base/sim_mutant.h"
#include "storage/drive/rules/rules.h"

#define DROP_PARTS_MAX 64 /* rows dropped in one go */

static const struct version ver_over = {UINT64_MAX, UINT64_MAX}, ver_held = {UINT64_MAX, 0};

/* Returns ERR_UPLOAD_OVER if the upload whose part keys start with `key` is over on this drive. */
static int parts_over(struct store_txn *txn, const struct id128 *bucket, struct slice key) {
  struct index_key prefix;
  struct version promised = {0};
  int err = keys_find(txn, bucket, key, &prefix);
  if (err == 0) err = promised_get(txn, &prefix, &promised);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  return version_cmp(&promised, &ver_over) == 0 ? ERR_UPLOAD_OVER : 0;
}

int parts_check(struct store_txn *txn, const struct id128 *bucket, struct slice key) {
  if (space_of(bucket) != SPACE_PARTS || key.len < PARTS_PREFIX_LEN) return 0;
  if (MUTANT(PARTS_LATE)) return 0;
  return parts_over(txn, bucket, slice_of(key.data, PARTS_PREFIX_LEN));
}

int parts_check_object(struct store_txn *txn, const struct peer_request *req,
                       const struct row *row) {
  if (!row->manifest_len) return 0;
  struct id128 bucket = space_uuid(&req->bucket, SPACE_PARTS);
  uint8_t key[PARTS_PREFIX_LEN];
  struct id128 upload = upload_of_data(&row->data_id);
  parts_prefix(req->partition, &upload, key);
  return parts_over(txn, &bucket, slice_of(key, sizeof key));
}

int parts_named(struct store_txn *txn, const struct index_key *prefix, const struct key_ref *ref,
                const struct id128 *upload, bool *ret_named) {
  return key_rows_name(txn, prefix, ref, nullptr, row_names_upload, upload, ret_named);
}

/* Marks the upload as over. With `drop`, also queues its stored parts for deletion. */
static int parts_end(struct drive *d, const struct key_ref *parts, bool drop) {
  uint8_t buf[KEY_REF_BYTES_MAX];
  struct index_key prefix;
  int err = keys_make(d->batch.txn, &parts->bucket, parts->key, &prefix);
  if (err < 0) return batch_break(d, err);
  err = promised_put(d, &prefix, &ver_over);
  if (err < 0 || !drop) return err;
  return batch_put(d, STORE_DROP, index_key_slice(&prefix), key_ref_encode(parts, buf));
}

int drive_upload_end(struct drive *d, const struct key_ref *ref, const struct id128 *upload) {
  uint8_t key[PARTS_PREFIX_LEN];
  struct key_ref parts = parts_ref(ref, upload, key);
  int err = purge_note_upload(d, ref, upload);
  return err < 0 ? err : parts_end(d, &parts, true);
}

/* Reads from an upload's register the stamp that identifies its object's version. */
static bool row_name(const struct row *reg, struct version *ret_name) {
  struct slice text = row_attr_find(reg, UPLOAD_FIRST_ATTR);
  struct id128 id;
  if (!text.data || hex_decode(text, id.bytes, sizeof id.bytes) < 0) return false;
  *ret_name = version_of_id(&id);
  return true;
}

/* For a completed upload with no row on this drive, sets *ret_gone if its version was killed or, in
 * a bucket that never kept versions, overwritten. */
static int version_is_gone(struct store_txn *txn, const struct index_key *prefix,
                           const struct key_ref *ref, const struct row *tomb, bool *ret_gone) {
  bool kept = !slice_eq(row_attr_find(tomb, UPLOAD_DONE_ATTR), SLICE_LIT(UPLOAD_DONE_PLAIN));
  struct version first;
  struct key_row at;
  if (!row_name(tomb, &first)) return 0;
  _cleanup_(named_rows_close) struct named_rows it;
  int err = named_rows_open(txn, prefix, version_as_id(&first), &it);
  named_rows_add(&it, ALIAS_NULL);
  while (err >= 0 && !*ret_gone && (err = named_rows_next(&it, &at)) > 0) {
    struct row_peek peek;
    int c = version_cmp(&at.ver, &first);
    if (c < 0) break;
    if (!at.chosen || row_peek_sound(at.value, &ref->bucket, ref->key, &peek) < 0) continue;
    *ret_gone = c == 0 ? peek.kind == ROW_KILLED : !kept && !peek.keep && peek.kind != ROW_KILLED;
  }
  return MIN(err, 0);
}

/* Calls version_is_gone if this drive's copy of the register shows a completed upload. */
static int upload_is_gone(struct store_txn *txn, const struct index_key *prefix,
                          const struct key_ref *ref, const struct id128 *upload, bool *ret_gone) {
  struct id128 bucket = space_uuid(&ref->bucket, SPACE_UPLOADS);
  uint8_t bytes[KEY_BYTES_MAX];
  struct slice key = slice_of(bytes, upload_key(ref->key, upload, bytes));
  struct index_key reg_prefix;
  struct key_row at = {0};
  struct row reg;
  int err = keys_find(txn, &bucket, key, &reg_prefix);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  err = key_row_newest(txn, &reg_prefix, &at);
  bool done = err > 0 && at.chosen && row_decode(at.value, &bucket, key, &reg) == 0 &&
              reg.kind == ROW_TOMB && row_attr_find(&reg, UPLOAD_DONE_ATTR).data;
  return done ? version_is_gone(txn, prefix, ref, &reg, ret_gone) : MIN(err, 0);
}

/* Records that the drive dropped a row of the object, or acknowledged it without storing it, and
 * does not know whether it was chosen. A gateway needs this fact before it reopens the upload
 * (storage/object/upload/trace.c). */
static int parts_hold(struct drive *d, const struct key_ref *parts) {
  struct index_key prefix;
  int err = keys_make(d->batch.txn, &parts->bucket, parts->key, &prefix);
  return err < 0 ? batch_break(d, err) : promised_put(d, &prefix, &ver_held);
}

/* A kill mark that is only accepted may be lost with this drive, and the version would survive. The
 * parts therefore stay until the mark is chosen. Meanwhile STORE_PROMISED holds the upload id under
 * the mark's row key, which no promise uses. */
static int parts_await_mark(struct drive *d, const struct index_key *prefix, const struct row *row,
                            const struct key_ref *parts, const struct id128 *upload) {
  struct version named = version_of_id(&row->op_id);
  struct index_key mark, flag;
  struct slice v;
  keys_row(prefix, &named, &mark);
  keys_flag(&mark, &flag);
  int err = store_get(d->batch.txn, STORE_ROWS, index_key_slice(&flag), &v);
  if (err == 0) return parts_end(d, parts, true);
  if (err != ERR_NOT_FOUND) return batch_break(d, err);
  err = parts_hold(d, parts);
  if (err < 0) return err;
  return batch_put(d, STORE_PROMISED, index_key_slice(&mark),
                   slice_of(upload->bytes, sizeof upload->bytes));
}

int drive_parts_killed(struct drive *d, const struct index_key *prefix, const struct key_ref *ref,
                       const struct index_key *mark_key) {
  uint8_t key[PARTS_PREFIX_LEN];
  struct id128 upload;
  struct slice v;
  bool named = false;
  int err = store_get(d->batch.txn, STORE_PROMISED, index_key_slice(mark_key), &v);
  if (err == ERR_NOT_FOUND) return 0;
  if (err < 0 || v.len != sizeof upload.bytes) return batch_break(d, err < 0 ? err : ERR_CORRUPT);
  memcpy(upload.bytes, v.data, sizeof upload.bytes);
  struct key_ref parts = parts_ref(ref, &upload, key);
  err = parts_named(d->batch.txn, prefix, ref, &upload, &named);
  if (err < 0) return batch_break(d, err);
  err = batch_del(d, STORE_PROMISED, index_key_slice(mark_key));
  if (err == 0) err = purge_note_upload(d, ref, &upload);
  return err < 0 ? err : parts_end(d, &parts, !named);
}

int drive_parts_unnamed(struct drive *d, const struct index_key *prefix, const struct key_ref *ref,
                        const struct row *row, enum object_outcome outcome) {
  struct store_txn *txn = d->batch.txn;
  uint8_t key[PARTS_PREFIX_LEN];
  struct id128 upload = upload_of_data(&row->data_id);
  struct key_ref parts = parts_ref(ref, &upload, key);
  bool named = false, gone = false;
  int err = parts_named(txn, prefix, ref, &upload, &named);
  if (err == 0 && named) return 0;
  if (err == 0) err = purge_note_upload(d, ref, &upload);
  if (err == 0) err = parts_over(txn, &parts.bucket, parts.key);
  if (MUTANT(PARTS_WITH_DEAD)) outcome = PARTS_OVER;
  if (err == ERR_UPLOAD_OVER || (err == 0 && outcome == PARTS_OVER))
    return parts_end(d, &parts, true);
  if (err == 0 && outcome == PARTS_KILLED) return parts_await_mark(d, prefix, row, &parts, &upload);
  if (err == 0 && outcome == PARTS_UNSURE) err = upload_is_gone(txn, prefix, ref, &upload, &gone);
  if (err < 0) return batch_break(d, err);
  if (outcome == PARTS_DEAD) return 0;
  return gone ? parts_end(d, &parts, true) : parts_hold(d, &parts);
}

int drive_register_chosen(struct drive *d, const struct key_ref *ref,
                          const struct index_key *row_key) {
  struct store_txn *txn = d->batch.txn;
  struct key_ref object = *ref;
  struct index_key prefix;
  struct id128 upload;
  uint8_t key[PARTS_PREFIX_LEN];
  struct slice v;
  struct row row = {0};
  bool named = false;
  if (space_of(&ref->bucket) != SPACE_UPLOADS) return 0;
  int err = store_get(txn, STORE_ROWS, index_key_slice(row_key), &v);
  if (err == 0) err = row_decode(v, &ref->bucket, ref->key, &row);
  if (err < 0) return err;
  if (row.kind != ROW_TOMB || upload_key_parse(ref->key, &object.key, &upload) < 0) return 0;
  bool over = !row_attr_find(&row, UPLOAD_DONE_ATTR).data;
  object.bucket = space_uuid(&ref->bucket, SPACE_OBJECTS);
  err = keys_find(txn, &object.bucket, object.key, &prefix);
  if (err == 0) err = parts_named(txn, &prefix, &object, &upload, &named);
  if (err == 0 && !over && !named) err = version_is_gone(txn, &prefix, &object, &row, &over);
  if (err < 0 && err != ERR_NOT_FOUND) return batch_break(d, err);
  struct key_ref parts = parts_ref(ref, &upload, key);
  return over ? parts_end(d, &parts, !named) : 0;
}

int drive_register_imported(struct drive *d, const struct key_ref *reg) {
  uint8_t key[PARTS_PREFIX_LEN];
  struct upload_view u;
  int err = upload_view(d->batch.txn, reg, &u);
  if (err < 0 || u.has_record) return err;
  struct key_ref parts = parts_ref(reg, &u.upload, key);
  return parts_hold(d, &parts);
}

int drive_parts_told(struct drive *d, const struct peer_request *req) {
  struct key_ref parts = key_ref_of(req);
  struct id128 upload;
  unsigned partition, number;
  if (space_of(&req->bucket) != SPACE_PARTS ||
      part_key_parse(req->key, &partition, &upload, &number) < 0 || partition != req->partition)
    return ERR_INVALID;
  parts.key.len = PARTS_PREFIX_LEN;
  /* Without a part there is nothing to decide, and the end may have been purged already. */
  bool any = false;
  int err = parts_any(d->batch.txn, &parts, &any);
  return err < 0 || !any ? err : parts_end(d, &parts, true);
}

/* ---- tracking readers ---- */

#define READ_TICK_SHIFT 8 /* of milliseconds: 32 bits last for 34,000 years */

/* An upload id starts with a timestamp, so the tag uses the random bits after it. */
static uint32_t read_tag(const struct id128 *upload) {
  return load_be32(upload->bytes + 6);
}

static _Atomic uint64_t *read_entry(struct drive *d, const struct id128 *upload) {
  return &d->part_reads[load_be16(upload->bytes + 10) % DRIVE_PART_READS];
}

/* If two uploads share an entry, each writes it again with its next FETCH. */
void parts_note_read(struct drive *d, struct slice upload) {
  struct id128 id;
  if (upload.len != sizeof id.bytes) return;
  memcpy(id.bytes, upload.data, sizeof id.bytes);
  uint64_t note = (uint64_t)read_tag(&id) << 32 | (uint32_t)(drive_steady_ms(d) >> READ_TICK_SHIFT);
  atomic_store_explicit(read_entry(d, &id), note, memory_order_relaxed);
}

bool parts_are_read(struct drive *d, const struct key_ref *ref, uint64_t period_ms) {
  struct id128 upload;
  unsigned partition, number;
  if (space_of(&ref->bucket) != SPACE_PARTS ||
      part_key_parse(ref->key, &partition, &upload, &number) < 0)
    return false;
  uint64_t note = atomic_load_explicit(read_entry(d, &upload), memory_order_relaxed);
  uint32_t ticks = (uint32_t)(drive_steady_ms(d) >> READ_TICK_SHIFT) - (uint32_t)note;
  return note && note >> 32 == read_tag(&upload) && ticks < period_ms >> READ_TICK_SHIFT;
}

/* ---- dropping queued parts ---- */

struct parts_page {
  unsigned count;
  bool more;
  struct {
    uint8_t key[PART_KEY_LEN];
    struct version ver;
  } rows[DROP_PARTS_MAX];
};

/* Collects the next part rows, starting at part number ref->number. */
static int parts_page_fill(struct store_txn *txn, const struct key_ref *ref,
                           const struct id128 *upload, struct parts_page *page) {
  uint8_t from[PART_KEY_LEN];
  _cleanup_(key_walk_close) struct key_walk walk;
  struct key_row at;
  part_key(ref->partition, upload, (unsigned)ref->number, from);
  int err = key_walk_from(txn, &ref->bucket, slice_of(from, sizeof from), nullptr, &walk);
  while (err >= 0 && !page->more && (err = key_walk_next(&walk, &at)) > 0) {
    if (!slice_starts_with(walk.key, ref->key)) break;
    if (walk.key.len != PART_KEY_LEN) continue;
    page->more = page->count == DROP_PARTS_MAX;
    if (page->more) break;
    memcpy(page->rows[page->count].key, walk.key.data, PART_KEY_LEN);
    page->rows[page->count++].ver = at.ver;
  }
  return MIN(err, 0);
}

/* Returns how many rows it has dropped. Those that cannot be read stay for the scrub to find. */
static int parts_page_drop(struct drive *d, const struct key_ref *ref,
                           const struct parts_page *page) {
  int dropped = 0;
  for (unsigned i = 0; i < page->count; i++) {
    struct key_ref part = *ref;
    struct index_key prefix;
    part.key = slice_of(page->rows[i].key, PART_KEY_LEN);
    int err = keys_find(d->batch.txn, &part.bucket, part.key, &prefix);
    if (err < 0) return batch_break(d, err);
    err = drive_drop_row(d, &prefix, &part, &page->rows[i].ver, DROP_KILLED);
    if (err < 0 && (err != ERR_CORRUPT || d->batch.err < 0)) return err;
    dropped += err == 0;
  }
  return dropped;
}

int drive_drop_parts(struct drive *d, const struct index_key *queued, const struct key_ref *ref) {
  struct parts_page page = {0};
  struct id128 upload;
  unsigned partition, number;
  uint8_t buf[KEY_REF_BYTES_MAX];
  bool valid = part_key_parse(ref->key, &partition, &upload, &number) == 0 &&
               partition == ref->partition && ref->number <= PART_NUMBER_MAX;
  int err = valid ? parts_page_fill(d->batch.txn, ref, &upload, &page) : 0;
  if (err < 0) return err;
  const int dropped = parts_page_drop(d, ref, &page);
  if (dropped < 0) return dropped;
  struct key_ref rest = *ref;
  if (page.more) {
    struct slice last = slice_of(page.rows[page.count - 1].key, PART_KEY_LEN);
    err = part_key_parse(last, &partition, &upload, &number);
    rest.number = number + (dropped == 0); /* do not retry an unreadable page */
  }
  if (err < 0 || !page.more || rest.number > PART_NUMBER_MAX)
    return batch_del(d, STORE_DROP, index_key_slice(queued));
  return batch_put(d, STORE_DROP, index_key_slice(queued), key_ref_encode(&rest, buf));
}
