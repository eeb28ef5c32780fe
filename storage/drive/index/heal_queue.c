/* heal_queue.c: the slots that lack a chosen row or its chunk (docs/internals/repair.md, the
 * queue).
 *
 * The queue may hold every row of the drive, so the drive also keeps a tally of it in memory: how
 * many entries of each partition miss which slots. Healers and the status read the tally and not
 * the queue. Its size depends on the layout, not on the length of the queue.
 *
 * The tally also adds up the sizes of the objects. Those are stored only in the rows, and a start
 * must not wait to read them all. So after a recount each batch reads a few, in key order. A row
 * that is damaged or restored while it is queued leaves the sum inexact until the tally empties. */
#include <errno.h>
#include <stdlib.h>

#include "storage/drive/index/index.h"

#define SIZES_PER_BATCH 32 /* Each may cost a seek, while writes wait. */
#define UNSIZED UINT64_MAX

/* ---- the tally ---- */

static struct heal_tally *tally_find(struct heal_tallies *part, const struct heal_tally *like) {
  for (unsigned i = 0; i < part->count; i++) {
    struct heal_tally *t = &part->at[i];
    if (t->pool == like->pool && t->missing == like->missing && t->has_data == like->has_data &&
        t->aside == like->aside && t->not_at_former == like->not_at_former)
      return t;
  }
  struct heal_tally *grown = realloc(part->at, (part->count + 1) * sizeof *grown);
  if (!grown) return nullptr;
  part->at = grown;
  grown[part->count] = *like;
  return &grown[part->count++];
}

/* Counts an entry in or out. The caller holds the mutex. */
static void tally_count(struct drive *d, const struct key_ref *ref, uint64_t number, uint64_t bytes,
                        bool in) {
  if (!(uint32_t)number || ref->partition >= partition_count || ref->pool >= MAP_POOLS_MAX) return;
  struct heal_tally like = {.partition = ref->partition,
                            .pool = ref->pool,
                            .has_data = !(number & HEAL_NO_DATA),
                            .aside = number >> HEAL_REASON_SHIFT,
                            .not_at_former = number >> HEAL_REASON_SHIFT == HEAL_NOT_AT_FORMER,
                            .missing = (uint32_t)number};
  if (!d->heal.tallies) d->heal.tallies = calloc(partition_count, sizeof *d->heal.tallies);
  struct heal_tallies *part = d->heal.tallies ? &d->heal.tallies[ref->partition] : nullptr;
  struct heal_tally *t = part ? tally_find(part, &like) : nullptr;
  if (!t || (!in && t->count == 0)) {
    d->heal.miscounted = true;
    return;
  }
  t->count = in ? t->count + 1 : t->count - 1;
  if (space_of(&ref->bucket) != SPACE_OBJECTS) t->parts = in ? t->parts + 1 : t->parts - 1;
  if (bytes != UNSIZED) {
    t->sized = in ? t->sized + 1 : t->sized - 1;
    t->bytes = in ? t->bytes + bytes : t->bytes - MIN(bytes, t->bytes);
  }
  d->heal.counted = in ? d->heal.counted + 1 : d->heal.counted - 1;
  if (t->count == 0) *t = part->at[--part->count];
}

static void tally_move(struct drive *d, const struct key_ref *ref, uint64_t from, uint64_t to,
                       uint64_t bytes) {
  pthread_mutex_lock(&d->heal.mutex);
  tally_count(d, ref, to, bytes, true);
  tally_count(d, ref, from, bytes, false);
  pthread_mutex_unlock(&d->heal.mutex);
}

void heal_tallies_free(struct drive *d) {
  pthread_mutex_lock(&d->heal.mutex);
  for (unsigned i = 0; d->heal.tallies && i < partition_count; i++)
    if (d->heal.tallies[i].at) free(d->heal.tallies[i].at);
  free(TAKE(d->heal.tallies));
  d->heal.counted = 0;
  pthread_mutex_unlock(&d->heal.mutex);
}

/* Returns 0 for an unreadable row, and for a multipart object, whose parts have their own rows. */
static uint64_t entry_bytes(struct store_txn *txn, const struct index_key *row_key,
                            const struct key_ref *ref) {
  struct slice v;
  struct row row;
  if (space_of(&ref->bucket) == SPACE_UPLOADS) return 0;
  if (store_get(txn, STORE_ROWS, index_key_slice(row_key), &v) < 0) return 0;
  if (row_decode(v, &ref->bucket, ref->key, &row) < 0) return 0;
  return row_has_data(&row) && !row.manifest_len ? row_stored_len(&row) : 0;
}

void heal_read_sizes(struct drive *d, struct store_txn *txn) {
  struct index_key *at = &d->heal.unsized;
  for (unsigned i = 0; d->heal.sizing && i < SIZES_PER_BATCH; i++) {
    struct key_ref ref;
    struct slice v;
    const int err = keys_seek(txn, STORE_HEAL, at, &v);
    if (err < 0) {
      if (err == ERR_NOT_FOUND) at->len = 0;
      d->heal.sizing = false;
      return;
    }
    if (key_ref_decode(v, &ref) == 0) {
      const uint64_t bytes = entry_bytes(txn, at, &ref);
      pthread_mutex_lock(&d->heal.mutex);
      tally_count(d, &ref, ref.number, bytes, true);
      tally_count(d, &ref, ref.number, UNSIZED, false);
      pthread_mutex_unlock(&d->heal.mutex);
    }
    at->bytes[at->len++] = 0;
  }
}

int heal_recount(struct drive *d, struct store_txn *txn) {
  _cleanup_(table_scan_close) struct table_scan s = {txn, STORE_HEAL};
  struct key_ref ref;
  d->heal.counting = true;
  d->heal.miscounted = false;
  heal_tallies_free(d);
  while (table_scan_next(&s))
    if (key_ref_decode(s.v, &ref) == 0) tally_move(d, &ref, 0, ref.number, UNSIZED);
  if (s.err < 0) d->heal.miscounted = true;
  d->heal.unsized = (struct index_key){.len = 1}; /* below every key */
  d->heal.sizing = true;
  heal_read_sizes(d, txn);
  d->heal.counting = false;
  return s.err;
}

int heal_tallies_put(struct drive *d, bool with_sizes, struct byte_writer *w) {
  pthread_mutex_lock(&d->heal.mutex);
  int err = d->heal.miscounted || d->heal.counting ? -ENOMEM : 0;
  size_t len_max = w->len;
  for (unsigned i = 0; with_sizes && d->heal.counted && i < partition_count; i++)
    len_max += (size_t)d->heal.tallies[i].count * HEAL_TALLY_BYTES_MAX;
  for (unsigned i = 0; d->heal.counted && i < partition_count; i++) {
    for (unsigned j = 0; j < d->heal.tallies[i].count; j++) {
      struct heal_tally t = d->heal.tallies[i].at[j];
      t.has_sizes = with_sizes && t.has_data && len_max <= w->max;
      heal_tally_put(w, &t);
    }
  }
  pthread_mutex_unlock(&d->heal.mutex);
  return err;
}

/* ---- entries ---- */

static int entry_get(struct store_txn *txn, const struct index_key *row_key,
                     struct key_ref *ret_ref) {
  struct slice v;
  int err = store_get(txn, STORE_HEAL, index_key_slice(row_key), &v);
  return err < 0 ? err : key_ref_decode(v, ret_ref);
}

uint64_t heal_entry(struct store_txn *txn, const struct index_key *row_key) {
  struct key_ref ref;
  return entry_get(txn, row_key, &ref) == 0 ? ref.number : 0;
}

/* Changes the entry from ref.number to `number`. */
static int entry_change(struct drive *d, const struct index_key *row_key, struct key_ref ref,
                        uint64_t number) {
  uint8_t buf[KEY_REF_BYTES_MAX];
  if (number == ref.number) return 0;
  const struct slice unsized = index_key_slice(&d->heal.unsized);
  const bool sized = !unsized.len || slice_cmp(index_key_slice(row_key), unsized) < 0;
  const uint64_t bytes = sized ? entry_bytes(d->batch.txn, row_key, &ref) : UNSIZED;
  tally_move(d, &ref, ref.number, number, bytes);
  d->batch.tallied = true;
  ref.number = number;
  if (!(uint32_t)number) return batch_del(d, STORE_HEAL, index_key_slice(row_key));
  return batch_put(d, STORE_HEAL, index_key_slice(row_key), key_ref_encode(&ref, buf));
}

int heal_add(struct drive *d, const struct index_key *row_key, const struct key_ref *ref,
             uint32_t missing) {
  struct key_ref entry = *ref;
  struct key_row at;
  struct row row;
  if (!missing) return 0;
  entry.number = heal_entry(d->batch.txn, row_key);
  if (!(missing & ~entry.number)) return 0;
  int err = key_row_get(d->batch.txn, row_key, &at);
  if (err < 0) return batch_break(d, err);
  bool no_data = row_decode(at.value, &ref->bucket, ref->key, &row) == 0 && !row_has_data(&row);
  d->batch.heal_added++;
  return entry_change(d, row_key, entry, entry.number | missing | (no_data ? HEAL_NO_DATA : 0));
}

int heal_clear(struct drive *d, const struct index_key *row_key, uint32_t slots) {
  struct key_ref ref = {0};
  int err = entry_get(d->batch.txn, row_key, &ref);
  if (err == ERR_CORRUPT) return batch_del(d, STORE_HEAL, index_key_slice(row_key));
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : batch_break(d, err);
  if (!(ref.number & slots)) return 0;
  /* One more chunk is a reason to try again what was set aside. */
  return entry_change(d, row_key, ref, ref.number & (HEAL_NO_DATA | (uint32_t)~slots));
}

int heal_set_aside(struct drive *d, const struct index_key *row_key, unsigned reason) {
  struct key_ref ref = {0};
  if (entry_get(d->batch.txn, row_key, &ref) < 0) return 0;
  uint64_t kept = ref.number & (HEAL_NO_DATA | UINT32_MAX);
  return entry_change(d, row_key, ref, kept | (uint64_t)reason << HEAL_REASON_SHIFT);
}
