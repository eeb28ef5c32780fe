/* journal.c: records the rows that a migrating bucket gains after its copy has begun, and how far
 * the copy has come (docs/internals/instances.md). WATCH reads it.
 *
 *   "watch" uuid          struct journal
 *   "watch" uuid number   an entry, for each number from `first` to below `next`
 *
 * Each flagged row is copied, or ahead of the scan, or in the journal. A flag and its entry share a
 * transaction, so that holds after a crash too. To drop a journal is always safe.
 *
 * If WATCH does not ask for that, the journal is in memory (`watch` in struct drive), for one
 * bucket, and belongs to the writer lane. A restart or an overflow ends such a watch. */
#include <errno.h>

#include "config/base/sim_mutant.h"
#include "storage/drive/index/index.h"

#define SYS_WATCH "watch"
#define NAME_BYTES (sizeof SYS_WATCH - 1)
#define HEAD_KEY_BYTES (NAME_BYTES + sizeof(struct id128))
#define HEAD_FIXED_BYTES 44
#define JOURNAL_ENTRIES_MAX (1u << 18) /* One transaction must be able to drop them. */
static_assert(HEAD_KEY_BYTES + 8 == JOURNAL_KEY_BYTES, "the key of an entry");

static void entry_put(struct byte_writer *w, const struct key_ref *ref, const struct version *ver) {
  uint8_t buf[KEY_REF_BYTES_MAX];
  put_version(w, ver);
  put_str16(w, key_ref_encode(ref, buf));
}

static struct slice head_key(const struct journal *j) {
  return slice_of(j->key, HEAD_KEY_BYTES);
}

struct slice journal_entry_key(struct journal *j, uint64_t number) {
  store_be64(j->key + HEAD_KEY_BYTES, number);
  return slice_of(j->key, sizeof j->key);
}

void journal_set_scan(struct journal *j, struct slice scan) {
  j->scan_len = scan.len;
  if (scan.len) memcpy(j->scan, scan.data, scan.len);
}

/* Returns ERR_NOT_FOUND for a damaged record too. It fills j->key in any case. */
int journal_get(struct drive *d, const struct id128 *space, struct journal *j) {
  const struct id128 instance = bucket_instance(space);
  struct slice v;
  memcpy(j->key, SYS_WATCH, NAME_BYTES);
  memcpy(j->key + NAME_BYTES, instance.bytes, sizeof instance.bytes);
  int err = store_get(d->batch.txn, STORE_SYS, head_key(j), &v);
  if (err < 0) return err;
  struct byte_reader r = byte_reader_of(v);
  j->id = get_u64(&r);
  j->first = get_u64(&r);
  j->next = get_u64(&r);
  j->target = get_id(&r);
  j->tranche = get_u32(&r);
  if (r.failed || byte_reader_left(&r) > sizeof j->scan || j->next - j->first > JOURNAL_ENTRIES_MAX)
    return ERR_NOT_FOUND;
  journal_set_scan(j, get_bytes(&r, byte_reader_left(&r)));
  return 0;
}

int journal_put(struct drive *d, const struct journal *j) {
  uint8_t value[HEAD_FIXED_BYTES + sizeof j->scan];
  store_be64(value, j->id);
  store_be64(value + 8, j->first);
  store_be64(value + 16, j->next);
  memcpy(value + 24, j->target.bytes, sizeof j->target.bytes);
  store_be32(value + 40, j->tranche);
  memcpy(value + HEAD_FIXED_BYTES, j->scan, j->scan_len);
  return batch_put(d, STORE_SYS, head_key(j), slice_of(value, HEAD_FIXED_BYTES + j->scan_len));
}

int journal_drop(struct drive *d, const struct id128 *instance) {
  uint8_t prefix[HEAD_KEY_BYTES] = SYS_WATCH;
  if (instance) memcpy(prefix + NAME_BYTES, instance->bytes, sizeof instance->bytes);
  return batch_del_prefix(d, STORE_SYS, slice_of(prefix, instance ? HEAD_KEY_BYTES : NAME_BYTES));
}

static void journal_append(struct drive *d, const struct key_ref *ref, const struct version *ver) {
  struct journal j;
  int err = journal_get(d, &ref->bucket, &j);
  if (err == ERR_NOT_FOUND) return;
  if (err == 0 && j.next - j.first == JOURNAL_ENTRIES_MAX) {
    const struct id128 instance = bucket_instance(&ref->bucket);
    err = journal_drop(d, &instance);
  } else if (err == 0) {
    _cleanup_(byte_writer_free) struct byte_writer entry = {.max = 2 * KEY_REF_BYTES_MAX};
    entry_put(&entry, ref, ver);
    err = entry.failed ? -ENOMEM
                       : batch_put(d, STORE_SYS, journal_entry_key(&j, j.next++),
                                   slice_of(entry.data, entry.len));
    if (err == 0) err = journal_put(d, &j);
  }
  if (err < 0) (void)batch_break(d, err);
}

void watch_end(struct drive *d) {
  byte_writer_free(&d->watch.journal);
  d->watch.bucket = (struct id128){{0}};
  d->watch.number++;
}

bool watch_covers(const struct drive *d, const struct id128 *space) {
  if (id128_is_zero(&d->watch.bucket)) return false;
  struct id128 instance = bucket_instance(space);
  return id128_eq(&instance, &d->watch.bucket);
}

void journal_note(struct drive *d, const struct key_ref *ref, const struct version *ver) {
  if (MUTANT(NO_JOURNAL)) return;
  journal_append(d, ref, ver);
  if (!watch_covers(d, &ref->bucket)) return;
  entry_put(&d->watch.journal, ref, ver);
  if (d->watch.journal.failed) watch_end(d);
}
