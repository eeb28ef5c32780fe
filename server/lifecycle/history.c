/* history.c: see history.h.
 *
 * Lists only rule out the versions that cannot be due. Each deletion rests on a read. */
#include "server/lifecycle/history.h"

#include "codec/sum/crc32c.h"
#include "config/util/copy_id.h"
#include "config/util/site_mutant.h"
#include "server/s3/format/lifecycle.h"
#include "server/s3/history/history.h"
#include "server/s3/history/points.h"
#include "server/s3/meta/lock_state.h"
#include "server/s3/meta/versions.h"
#include "storage/await/iter.h"
#include "storage/loop/wall_clock.h"
#include "storage/protocol/upload_key.h"

#define FILTER_BITS (1u << 24)
#define VERSION _cleanup_(s3_history_version_free) struct s3_history_version

struct listed {
  struct object_version id;
  uint64_t size, mtime_ms;
  char etag[ETAG_BYTES_MAX + 1];
  bool marker, replica, null, unnamed, stand_in;
  bool may_expire;
};

/* What a pass has seen of one key, from its newest version down. */
struct key_pass {
  struct scan *scan;
  struct slice key;
  struct listed newest, oldest;
  unsigned count;
  bool failed;
  /* The nearest "null" version that is not lost. It has replaced those beneath it. */
  struct object_version replacer;
  uint64_t replaced_ms;
};

/* The versions of one key that are listed, and have yet to be judged. */
struct key_job {
  struct key_pass pass;
  uint8_t key[OBJECT_KEY_BYTES_MAX];
  bool whole; /* The last of them is the key's oldest. */
  unsigned count;
  struct listed items[SCAN_JOB_VERSIONS_MAX];
};

static struct listed listed_of(const struct object_version_item *item) {
  const bool unnamed = item->replica && item->keep && !item->foreign_id.len;
  struct listed v = {s3_version_of_item(item), item->size,
                     item->mtime_ms,           .marker = item->marker,
                     .replica = item->replica, .unnamed = unnamed};
  v.null = unnamed || (item->replica && (!item->keep || copy_id_is_null(item->foreign_id)));
  v.stand_in = item->replica && copy_id_is_stand_in(item->foreign_id);
  if (item->etag.len) memcpy(v.etag, item->etag.data, MIN(item->etag.len, ETAG_BYTES_MAX));
  return v;
}

static _waits_ bool version_load(struct key_pass *k, const struct object_version *id,
                                 struct s3_history_version *ret) {
  const struct scan *s = k->scan;
  k->failed =
      k->failed || s3_history_read(s->s3->objects, &s->bucket, k->key, id, S3_HISTORY_NOW, ret) < 0;
  return !k->failed;
}

static bool is_due(const struct key_pass *k, const struct listed *v, uint64_t since_ms) {
  const struct scan *s = k->scan;
  const struct s3_lifecycle_object object = {k->key, v->size, v->mtime_ms};
  if (SITE_MUTANT(history_since_written)) since_ms = v->mtime_ms;
  return s->settings->lifecycle &&
         s3_lifecycle_noncurrent_ms(s->settings->lifecycle, &object, since_ms, MAX(k->count, 1) - 1,
                                    s->day_ms) <= wall_clock_sure_ms();
}

/* The deletion is announced in the very register that was judged. So a version that the source
 * gets back meanwhile either stays, or is sent again. Returns whether the version is going. */
static _waits_ bool version_expire(struct key_pass *k, const struct listed *v,
                                   const struct s3_history_version *stored, uint64_t since_ms) {
  _cleanup_(byte_writer_free) struct byte_writer attrs = {.max = DOC_BYTES_MAX};
  struct scan *s = k->scan;
  struct s3_lock lock = stored->lock;
  char text[S3_LOCK_TEXT_BYTES];
  if (!lock.deleted) {
    if (stored->entry.arrived_ms <= s->hold.placed_ms || since_ms > s->hold.read_ms) return false;
    since_ms = MAX(since_ms, s->hold.released_ms);
    if (!is_due(k, v, since_ms) || !scan_refresh(s) || !is_due(k, v, since_ms) ||
        s3_lock_keeps(&lock, wall_clock_sure_ms(), false))
      return false;
    lock.deleted = true;
    s3_register_set(stored->said.text, SLICE_LIT(S3_LOCK_ATTR), s3_lock_encode(&lock, text),
                    &attrs);
    if (s3_history_write(s->s3->objects, &s->bucket, k->key, stored, &attrs) < 0) return false;
  }
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  scan_note_deletion(s, "S3.EXPIRE.OBJECT", k->key, &v->id,
                     fiber_await(&wait, s3_version_kill(expiry_of(s, k->key), &v->id, nullptr,
                                                        false, await_kill_done, &wait)));
  return true;
}

/* The source may have gone back to the older version since the pass saw the newer one. */
static _waits_ bool is_replaced(struct key_pass *k, const struct listed *v) {
  VERSION newer = {0};
  return v->null && k->replaced_ms && is_due(k, v, k->replaced_ms) &&
         version_load(k, &k->replacer, &newer) && !newer.entry.lost;
}

/* Recovery points overwrite each other in the catalog's bucket (docs/internals/points.md). */
static bool is_point(struct slice key, const struct listed *v) {
  const size_t id_at = strlen(POINTS_FOLDER), rest_at = id_at + ID128_HEX_LEN;
  struct id128 id;
  return !v->replica && key.len > rest_at && slice_starts_with(key, SLICE_LIT(POINTS_FOLDER)) &&
         hex_decode(slice_of(key.data + id_at, ID128_HEX_LEN), id.bytes, sizeof id) == 0;
}

/* The current version stays even if it is lost, because an older one would take its place. */
static _waits_ void version_visit(struct key_pass *k, const struct listed *v, bool current) {
  VERSION stored = {0};
  if ((!v->may_expire && !v->null) || !version_load(k, &v->id, &stored)) return;
  const struct s3_history_entry *e = &stored.entry;
  if (!current && is_point(k->key, v)) {
    version_expire(k, v, &stored, k->oldest.mtime_ms);
    return;
  }
  const bool is_spare =
      e->lost || v->stand_in || stored.lock.deleted || SITE_MUTANT(history_expires_all);
  if (!current && (is_spare || is_replaced(k, v)) &&
      version_expire(k, v, &stored, is_spare ? e->since_ms : MAX(e->since_ms, k->replaced_ms))) {
    if (!is_spare) k->replaced_ms = e->since_ms;
  } else if (v->null && !e->lost) {
    k->replacer = v->id;
    k->replaced_ms = e->since_ms;
  }
}

/* Deletes a version without which the key looks the same, to clients and to a restore. */
static _waits_ void needless_expire(struct key_pass *k, const struct listed *v) {
  VERSION stored = {0};
  if (version_load(k, &v->id, &stored) && (stored.entry.lost || v->stand_in || v->unnamed))
    version_expire(k, v, &stored, stored.entry.since_ms);
}

static _waits_ void key_add(struct key_pass *k, const struct listed *v) {
  const struct listed *top = &k->newest;
  VERSION stored = {0};
  if (k->count == 0) k->newest = *v;
  if (k->count == 1 && top->null) version_visit(k, top, true);
  if (k->count == 1 && top->stand_in && !top->marker && !v->stand_in &&
      top->mtime_ms == v->mtime_ms && strcmp(top->etag, v->etag) == 0 &&
      version_load(k, &v->id, &stored) && !stored.entry.lost)
    needless_expire(k, top);
  if (k->count > 0) version_visit(k, v, false);
  k->oldest = *v;
  k->count++;
}

static _waits_ void key_expire(struct scan *s, void *arg) {
  struct key_job *job = arg;
  struct key_pass *k = &job->pass;
  k->scan = s;
  k->key.data = job->key;
  for (unsigned i = 0; i < job->count; i++) key_add(k, &job->items[i]);
  job->count = 0;
  if (job->whole && k->oldest.marker && (k->count == 1 || k->oldest.unnamed))
    needless_expire(k, &k->oldest);
}

static bool key_has_work(const struct key_job *job) {
  for (unsigned i = 0; i < job->count; i++)
    if (job->items[i].may_expire) return true;
  return false;
}

/* Returns a Bloom filter of the versions that have a register. After an error it has them all. */
static _waits_ uint8_t *registers_list(const struct scan *s, struct slice prefix) {
  const struct id128 set = version_registers_of(&s->bucket.uuid);
  _cleanup_(iter_free) struct iter it = {s->s3->objects, .set = &set, .prefix = prefix};
  uint8_t *filter = xcalloc(FILTER_BITS / 8, 1);
  for (const struct object_list_item *item; (item = iter_next_object(&it));) {
    const uint32_t bit = crc32c(0, item->key.data, item->key.len) % FILTER_BITS;
    filter[bit / 8] |= (uint8_t)(1u << bit % 8);
  }
  if (it.err < 0) memset(filter, 0xff, FILTER_BITS / 8);
  return filter;
}

/* Only its register can say that a version is lost, or that its deletion has begun, which must be
 * finished whatever the rules say now. Others are not due before their own date, unless that is in
 * the future. */
static _waits_ bool may_expire(struct scan *s, struct slice prefix, struct slice key,
                               const struct listed *v, unsigned newer) {
  const struct key_pass k = {s, key, .count = newer + 1};
  uint8_t name[KEY_BYTES_MAX];
  if (newer == 0 && !v->marker && !v->stand_in) return false;
  if (!s->registers) s->registers = registers_list(s, prefix);
  const uint32_t bit = crc32c(0, name, upload_key(key, &v->id.op_id, name)) % FILTER_BITS;
  if ((s->registers[bit / 8] & 1u << bit % 8) || SITE_MUTANT(history_expires_all)) return true;
  return (v->null || v->stand_in || is_point(key, v)) &&
         is_due(&k, v, v->mtime_ms > wall_clock_sure_ms() ? 0 : v->mtime_ms);
}

_waits_ void history_expire(struct scan *s, struct slice prefix) {
  _cleanup_(iter_free) struct iter it = {s->s3->objects, &s->bucket, .prefix = prefix};
  _cleanup_free_ struct key_job *job = xcalloc(1, sizeof *job);
  free(TAKE(s->registers)); /* They are those of another prefix. */
  while (wall_clock_sure_ms()) {
    const struct object_version_item *item = iter_next_version(&it);
    if (!item || !slice_eq(item->key, job->pass.key)) {
      job->whole = scan_note_read(s, it.err) == 0;
      if (key_has_work(job)) scan_spawn(s, key_expire, job, sizeof *job);
      if (!item) return;
      memcpy(job->key, item->key.data, item->key.len);
      job->pass = (struct key_pass){s, slice_of(job->key, item->key.len)};
      job->whole = false;
      job->count = 0;
    }
    if (job->count == ARRAY_LEN(job->items)) key_expire(s, job);
    struct listed v = listed_of(item);
    v.may_expire = may_expire(s, prefix, item->key, &v, job->pass.count + job->count);
    job->items[job->count++] = v;
  }
}
