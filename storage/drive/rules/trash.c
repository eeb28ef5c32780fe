/* trash.c: drops superseded rows and deletes their chunks after a delay.
 *
 *   C flag durable -> STORE_DROP -> older rows dropped -> STORE_TRASH -> deadline -> record, file
 *
 * A chosen row without KEEP supersedes older rows without KEEP. A chosen re-proposal supersedes the
 * older rows of its own version, except at the original stamp: listings sort by that stamp, so the
 * drive keeps a chosen row there too. A row is dropped in the transaction that makes the higher
 * row's flag durable, or in a later one.
 *
 * When a chunk's last row is dropped, the chunk waits in the trash for GETs that have just read the
 * row. If it was fetched within trash_delay, it waits for another period. At the deadline the drive
 * checks the key's rows again, because a new ACCEPT may have named the chunk. It deletes the record
 * before the file, so a crash in between leaves an orphan that the next open removes.
 *
 * A drive below its reserve shortens both periods, but still waits for running GETs.
 *
 * The trash also holds the chunks of writes on which the drive could not vote during a rebalance,
 * until heal brings their rows (docs/internals/moves.md). So it does if a promise refuses the row.
 *
 * Deadlines are times of drive_steady_ms. Those of an earlier start may be wrong, so none ends
 * within trash_delay of this start, and one that is too far ahead is set anew. */
#include <stdlib.h>

#include "config/base/sim_mutant.h"
#include "storage/drive/rules/rules.h"

#define DROP_ROWS_MAX 64  /* rows of one key dropped in one go; what is left comes next time */
#define REPROPOSALS_MAX 8 /* further re-proposals keep their old rows, but are listed once */
static_assert(REPROPOSALS_MAX + 3 <= NAMED_ROWS_NAMES_MAX, "superseded_rows follows them all");
#define TRASH_KEY_BYTES (8 + BLOB_KEY_BYTES + 8)
#define TRASH_BUDGET_MAX 256
#define TRASH_AGAIN_MS_MIN 100 /* A chunk that is put back must not be due again at once. */
/* Below the reserve, a GET has this long for its first FETCH, and this long for each later one. */
#define FULL_DELAY_MS_MAX UINT64_C(2000)
#define FULL_PERIOD_MS_MAX UINT64_C(60000)

/* The entry of a refused write's chunk has this tag in the top 16 bits of its number. Below are the
 * tranche in which the drive must arrive, and 8 bits for the periods that it stays after that. */
#define REFUSED_TAG 0xa5c3ull
#define REFUSED_PERIODS 10

/* ---- rows ---- */

static int trash_put(struct drive *d, const struct key_ref *ref, struct slice blob_key,
                     uint64_t gen, uint64_t delay_ms_min) {
  uint8_t key[TRASH_KEY_BYTES], buf[KEY_REF_BYTES_MAX];
  uint64_t deadline = drive_steady_ms(d) + MAX(d->trash_delay_ms, delay_ms_min);
  store_be64(key, deadline);
  memcpy(key + 8, blob_key.data, BLOB_KEY_BYTES);
  store_be64(key + 8 + BLOB_KEY_BYTES, gen);
  d->trash_due_ms = MIN(d->trash_due_ms, deadline);
  return batch_put(d, STORE_TRASH, slice_of(key, sizeof key), key_ref_encode(ref, buf));
}

/* Moves this drive's chunks of the data, from STORE_BLOB or STORE_INLINE, to the trash. */
static int trash_chunks(struct drive *d, enum store_table table, const struct key_ref *ref,
                        const struct id128 *data_id) {
  const struct slice id = slice_of(data_id->bytes, 16);
  struct table_scan s = {d->batch.txn, table, id};
  struct blob_key found[MAP_SLOTS_MAX];
  uint64_t gens[MAP_SLOTS_MAX];
  unsigned count = 0;
  while (table_scan_next(&s) && count < MAP_SLOTS_MAX && slice_starts_with(s.k, id) &&
         s.k.len == BLOB_KEY_BYTES) {
    memcpy(found[count].bytes, s.k.data, BLOB_KEY_BYTES);
    gens[count++] = table == STORE_BLOB && s.v.len >= 8 ? load_be64(s.v.data) : 0;
  }
  table_scan_close(&s);
  int err = batch_break(d, s.err);
  for (unsigned i = 0; i < count && err == 0; i++)
    err = trash_put(d, ref, blob_key_slice(&found[i]), gens[i], 0);
  return err;
}

int drive_erase_row(struct drive *d, const struct index_key *row_key, const struct row *row) {
  struct index_key flag;
  keys_flag(row_key, &flag);
  if (d->batch.counters.rows > 0) d->batch.counters.rows--;
  d->batch.counters_changed = true;
  int err = aliases_remove(d, row_key, row);
  if (err == 0) err = heal_clear(d, row_key, UINT32_MAX);
  if (err == 0) err = batch_del(d, STORE_ROWS, index_key_slice(row_key));
  if (err == 0) err = batch_del(d, STORE_ROWS, index_key_slice(&flag));
  if (err == 0) err = batch_del(d, STORE_UNDECIDED, index_key_slice(row_key));
  return err < 0 ? err : batch_del(d, STORE_PURGE, index_key_slice(row_key));
}

int drive_drop_row(struct drive *d, const struct index_key *prefix, const struct key_ref *ref,
                   const struct version *ver, enum drop_reason reason) {
  struct store_txn *txn = d->batch.txn;
  struct index_key row_key, flag;
  struct slice v;
  struct row row;
  bool named = false;
  keys_row(prefix, ver, &row_key);
  keys_flag(&row_key, &flag);
  int err = store_get(txn, STORE_ROWS, index_key_slice(&row_key), &v);
  if (err < 0) return batch_break(d, err);
  err = row_decode(v, &ref->bucket, ref->key, &row);
  if (err < 0) return err; /* keep an unreadable row: its chunk is unknown */
  struct id128 data_id = row.data_id;
  bool has_data = row_has_data(&row);
  if (has_data && !MUTANT(TRASH_NAMED))
    err = key_rows_name(txn, prefix, ref, ver, row_names_data, &data_id, &named);
  if (err < 0) return batch_break(d, err);
  enum object_outcome outcome = reason == DROP_KILLED ? PARTS_KILLED : PARTS_OVER;
  if (reason == DROP_DEAD) outcome = PARTS_DEAD;
  bool chosen = store_get(txn, STORE_ROWS, index_key_slice(&flag), &v) == 0;
  if (reason == DROP_SUPERSEDED && !chosen) outcome = PARTS_UNSURE;

  err = drive_erase_row(d, &row_key, &row);
  if (err == 0 && (chosen || MUTANT(USAGE_DROPS_UNFLAGGED))) err = usage_note(d, ref, &row, false);
  if (err == 0 && has_data && !named) err = trash_chunks(d, STORE_BLOB, ref, &data_id);
  if (err == 0 && has_data && !named) err = trash_chunks(d, STORE_INLINE, ref, &data_id);
  if (err == 0 && row.manifest_len && reason != DROP_BUCKET)
    err = drive_parts_unnamed(d, prefix, ref, &row, outcome);
  return err;
}

int drive_remove_row(struct drive *d, const struct index_key *prefix, const struct key_ref *ref,
                     const struct version *ver) {
  struct index_key row_key;
  keys_row(prefix, ver, &row_key);
  int err = drive_drop_row(d, prefix, ref, ver, DROP_BUCKET);
  if (err == ERR_CORRUPT && (err = usage_forget(d)) == 0)
    err = drive_erase_row(d, &row_key, nullptr);
  return err;
}

/* A version that was proposed again and chosen at the higher stamp. */
struct reproposal {
  struct version at;
  struct id128 op_id;
  bool keep, has_original; /* a chosen row exists at the original stamp */
};

/* A summary of the chosen rows seen so far, which decides whether a lower row is superseded. */
struct superseded_by {
  bool null_chosen; /* a row without KEEP is chosen; it supersedes only such rows */
  struct reproposal reproposals[REPROPOSALS_MAX];
  unsigned reproposal_count;
};

static bool superseded_is(struct superseded_by *s, const struct row_peek *peek, bool chosen) {
  if (MUTANT(KEEP_DROPPED) && s->null_chosen) return peek->kind != ROW_KILLED;
  if (!peek->keep && s->null_chosen) return true;
  if (peek->kind == ROW_KILLED) return false;
  for (unsigned i = 0; i < s->reproposal_count; i++) {
    struct reproposal *m = &s->reproposals[i];
    if (!id128_eq(&m->op_id, &peek->op_id)) continue;
    m->has_original = m->has_original || (chosen && version_is_first(&peek->ver, &peek->op_id));
    return !peek->keep || !version_is_first(&peek->ver, &peek->op_id);
  }
  return false;
}

static void superseded_note(struct superseded_by *s, const struct row_peek *peek,
                            struct named_rows *rows) {
  if (!peek->keep || MUTANT(KEEP_DROPPED)) s->null_chosen = true;
  if (version_is_first(&peek->ver, &peek->op_id) || s->reproposal_count == REPROPOSALS_MAX) return;
  for (unsigned i = 0; i < s->reproposal_count; i++)
    if (id128_eq(&s->reproposals[i].op_id, &peek->op_id)) return;
  s->reproposals[s->reproposal_count++] =
      (struct reproposal){.at = peek->ver, .op_id = peek->op_id, .keep = peek->keep};
  named_rows_add(rows, peek->op_id);
  if (s->reproposal_count == REPROPOSALS_MAX) named_rows_remove(rows, ALIAS_MOVED);
}

/* Collects superseded rows in table order, and sets *ret_more if some did not fit. Unreadable rows
 * are kept. */
static int superseded_rows(struct store_txn *txn, const struct index_key *prefix,
                           const struct key_ref *ref, struct version vers[DROP_ROWS_MAX],
                           unsigned *ret_count, bool *ret_more, struct superseded_by *by) {
  _cleanup_(named_rows_close) struct named_rows it;
  struct key_row at;
  struct row_peek peek;
  unsigned count = 0;
  *ret_more = false;
  int err = named_rows_open(txn, prefix, ALIAS_NULL, &it);
  named_rows_add(&it, ALIAS_MOVED);
  while (err >= 0 && (err = named_rows_next(&it, &at)) > 0) {
    if (row_peek_sound(at.value, &ref->bucket, ref->key, &peek) < 0) continue;
    bool goes = superseded_is(by, &peek, at.chosen);
    if (goes && count == DROP_ROWS_MAX) {
      *ret_more = true;
      break;
    }
    if (goes) vers[count++] = at.ver;
    if (at.chosen || MUTANT(DROP_ACCEPTED)) superseded_note(by, &peek, &it);
  }
  *ret_count = count;
  return MIN(err, 0);
}

/* Ensures a chosen row at the version's original stamp: the existing row, or a copy of the later
 * proposal. */
static int original_ensure(struct drive *d, const struct index_key *prefix,
                           const struct key_ref *ref, const struct reproposal *m) {
  struct version named = version_of_id(&m->op_id);
  struct index_key to, from;
  struct slice v;
  struct row row;
  uint8_t *bytes = nullptr;
  size_t len = 0;
  keys_row(prefix, &named, &to);
  keys_row(prefix, &m->at, &from);
  int err = store_get(d->batch.txn, STORE_ROWS, index_key_slice(&to), &v);
  if (err == 0) return drive_choose(d, prefix, ref, &named, 0);
  if (err == ERR_NOT_FOUND) err = store_get(d->batch.txn, STORE_ROWS, index_key_slice(&from), &v);
  if (err < 0) return batch_break(d, err);
  err = row_decode(v, &ref->bucket, ref->key, &row);
  if (err < 0) return err;
  row.ver = named;
  err = row_encode(&row, nullptr, 0, &ref->bucket, ref->key, &bytes, &len);
  if (err < 0) return err;
  err = batch_put(d, STORE_ROWS, index_key_slice(&to), slice_of(bytes, len));
  if (err == 0) err = aliases_add(d, &to, ref, &row);
  free(bytes);
  if (err < 0) return err;
  d->batch.counters.rows++;
  d->batch.counters_changed = true;
  return drive_choose(d, prefix, ref, &named, 0);
}

/* Processes one entry of STORE_DROP. */
static int drop_key(struct drive *d, const struct index_key *prefix, const struct key_ref *ref) {
  struct version vers[DROP_ROWS_MAX];
  struct superseded_by by = {0};
  unsigned count;
  bool more;
  if (ref->key.len == 0) return batch_del(d, STORE_DROP, index_key_slice(prefix));
  if (space_of(&ref->bucket) == SPACE_PARTS && ref->key.len == PARTS_PREFIX_LEN)
    return drive_drop_parts(d, prefix, ref);
  int err = superseded_rows(d->batch.txn, prefix, ref, vers, &count, &more, &by);
  if (err < 0) return err;
  for (unsigned i = 0; i < count && err == 0; i++) {
    err = drive_drop_row(d, prefix, ref, &vers[i], DROP_SUPERSEDED);
    if (err == ERR_CORRUPT && d->batch.err == 0) err = 0; /* left for the scrub to find */
  }
  for (unsigned i = 0; i < by.reproposal_count && err == 0 && !more; i++) {
    if (by.reproposals[i].keep && !by.reproposals[i].has_original)
      err = original_ensure(d, prefix, ref, &by.reproposals[i]);
    if (err == ERR_CORRUPT && d->batch.err == 0) err = 0;
  }
  if (err == 0 && !more) err = batch_del(d, STORE_DROP, index_key_slice(prefix));
  if (err == 0 && store_count(d->batch.txn, STORE_PURGE) > 0) err = purge_bury(d, prefix);
  return err;
}

/* Copies the first queue entry at or after *at, because processing it changes the table. An
 * unreadable record has an empty key; the caller must delete it, or it would block the queue. */
static int queue_next(struct drive *d, enum store_table table, struct index_key *at,
                      struct key_ref *ret_ref, uint8_t key[KEY_BYTES_MAX]) {
  struct slice v;
  int err = keys_seek(d->batch.txn, table, at, &v);
  if (err != 0) return err;
  if (key_ref_decode(v, ret_ref) < 0) ret_ref->key = (struct slice){0};
  if (ret_ref->key.len) memcpy(key, ret_ref->key.data, ret_ref->key.len);
  ret_ref->key.data = key;
  return 0;
}

int drive_drop_superseded(struct drive *d, unsigned budget) {
  struct index_key at = {0};
  struct key_ref ref;
  uint8_t key[KEY_BYTES_MAX];
  unsigned done = 0;
  for (; done < budget; done++) {
    int err = queue_next(d, STORE_DROP, &at, &ref, key);
    if (err == ERR_NOT_FOUND) break;
    if (err == 0) err = drop_key(d, &at, &ref);
    if (err < 0) return err;
    at.bytes[at.len++] = 0; /* move on, even if the key has rows left to drop */
  }
  return (int)done;
}

/* ---- trash ---- */

int trash_keep_refused(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  const uint64_t awaited = req->epoch & EPOCH_ARRIVING ? epoch_tranche(req->epoch) : 0;
  struct key_ref ref = key_ref_of(req);
  struct row row;
  if (!keys_valid(req->key) || row_decode(req->row, &req->bucket, req->key, &row) < 0 ||
      !row_has_data(&row) || !profile_has_slot(&row.profile, req->slot) ||
      drive_index_refuses(d, req->pool) ||
      chunk_present(d->batch.txn, &row.data_id, req->slot) != ERR_NOT_FOUND)
    return reply->err;
  if (accept_fresh_chunk(d, req, &row) < 0) return d->batch.err < 0 ? d->batch.err : reply->err;
  if (reply->err != ERR_PROMISED && reply->err != ERR_CONFLICT)
    ref.number = REFUSED_TAG << 48 | awaited << 8 | REFUSED_PERIODS;
  int err = trash_chunks(d, STORE_BLOB, &ref, &row.data_id);
  if (err == 0) err = trash_chunks(d, STORE_INLINE, &ref, &row.data_id);
  return err < 0 ? err : reply->err;
}

/* Returns whether a refused write's chunk stays for another period, which it counts in `ref`. */
static bool trash_awaits_row(const struct drive *d, struct key_ref *ref) {
  if (ref->number >> 48 != REFUSED_TAG || (uint8_t)ref->number == 0) return false;
  if (d->batch.incarnation.tranches.arrived >= (uint32_t)(ref->number >> 8)) ref->number--;
  return true;
}

struct trash_run {
  struct drive *d;
  unsigned budget, count;
  bool full;          /* free space is below the reserve */
  uint64_t early_ms;  /* Entries are due this long before their deadlines. */
  uint64_t period_ms; /* A chunk stays if it was fetched within this time. */
  uint64_t next_due_ms;
};

uint64_t trash_early_ms(const struct drive *d) {
  return d->trash_delay_ms - MIN(d->trash_delay_ms, FULL_DELAY_MS_MAX);
}

/* A deadline from this time on was set during an earlier start, whose clock was ahead. */
static uint64_t trash_horizon_ms(struct drive *d) {
  return drive_steady_ms(d) + 2 * MAX(d->trash_delay_ms, (uint64_t)TRASH_AGAIN_MS_MIN);
}

/* Returns true if a GET, perhaps of a slow client, is still reading the superseded chunk. */
static bool trash_is_read(struct drive *d, const struct chunk_name *name, uint64_t period_ms) {
  uint64_t now = drive_steady_ms(d);
  return chunk_cache_used(&d->cache, &name->data_id, name->index, now - MIN(now, period_ms));
}

/* Takes one entry out of the trash, and with it the chunk if that is due and not named again. */
static int trash_entry(struct trash_run *t, struct slice k, struct key_ref *ref) {
  struct drive *d = t->d;
  if (k.len != TRASH_KEY_BYTES || ref->key.len == 0) return batch_del(d, STORE_TRASH, k);
  struct chunk_name name = {.index = k.data[8 + 16], .gen = load_be64(k.data + 8 + BLOB_KEY_BYTES)};
  struct slice blob_key = slice_of(k.data + 8, BLOB_KEY_BYTES);
  struct index_key prefix;
  bool named = false;
  memcpy(name.data_id.bytes, k.data + 8, 16);
  int err = keys_find(d->batch.txn, &ref->bucket, ref->key, &prefix);
  if (err == 0 && !MUTANT(TRASH_NAMED))
    err = key_rows_name(d->batch.txn, &prefix, ref, nullptr, row_names_data, &name.data_id, &named);
  if (err < 0 && err != ERR_NOT_FOUND) return batch_break(d, err);
  err = batch_del(d, STORE_TRASH, k);
  if (err < 0 || named) return err;
  const uint64_t again_ms = t->early_ms + MAX(t->period_ms, (uint64_t)TRASH_AGAIN_MS_MIN);
  if (load_be64(k.data) > drive_steady_ms(d) + t->early_ms ||
      parts_are_read(d, ref, t->period_ms) || (!t->full && trash_awaits_row(d, ref)))
    return trash_put(d, ref, blob_key, name.gen, again_ms);
  if (name.gen == 0) return inline_drop(d, blob_key);
  struct chunk_name now = {0};
  err = blob_get(d->batch.txn, &name.data_id, name.index, &now);
  if (err == ERR_NOT_FOUND || (err == 0 && now.gen != name.gen)) return 0;
  if (err < 0 && err != ERR_CORRUPT) return err;
  if (trash_is_read(d, &name, t->period_ms)) return trash_put(d, ref, blob_key, name.gen, again_ms);
  return blob_drop(d, &name.data_id, name.index);
}

/* Takes the entries that are due, or those beyond the horizon. Returns the deadline of the next. */
static uint64_t trash_take(struct trash_run *t, bool beyond) {
  struct drive *d = t->d;
  uint8_t key[KEY_BYTES_MAX];
  struct key_ref ref = {0};
  for (; d->batch.err == 0; t->count++) {
    struct index_key at = {.len = beyond ? 8 : 0};
    if (beyond) store_be64(at.bytes, trash_horizon_ms(d));
    int err = queue_next(d, STORE_TRASH, &at, &ref, key);
    if (err == ERR_NOT_FOUND) break;
    uint64_t deadline = at.len == TRASH_KEY_BYTES ? load_be64(at.bytes) : 0;
    deadline = MAX(deadline, d->steady_start_ms + d->trash_delay_ms);
    bool waits = deadline > drive_steady_ms(d) + t->early_ms && !beyond;
    if (err == 0 && (waits || t->count == t->budget)) return deadline;
    if (err == 0) err = trash_entry(t, index_key_slice(&at), &ref);
    if (err < 0) batch_break(d, err);
  }
  return UINT64_MAX;
}

static void trash_run(void *arg) {
  struct trash_run *t = arg;
  t->full = drive_below_reserve(t->d);
  t->early_ms = t->full ? trash_early_ms(t->d) : 0;
  t->period_ms = MIN(t->d->trash_delay_ms, t->full ? FULL_PERIOD_MS_MAX : UINT64_MAX);
  const bool more_beyond = trash_take(t, true) != UINT64_MAX;
  t->next_due_ms = more_beyond ? 0 : trash_take(t, false);
}

uint64_t trash_collect(struct drive *d, unsigned budget) {
  struct trash_run t = {.d = d, .budget = MIN(MAX(budget, 1u), TRASH_BUDGET_MAX)};
  (void)drive_guarded(d, trash_run, &t);
  return t.next_due_ms;
}
