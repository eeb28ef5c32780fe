/* versions.c: see walk.h.
 *
 *   a page of versions, newest first -> of each that a rule fits and whose time has come:
 *        is it still not the newest? -> (its tags ->) DELETE of that version
 *
 * The walk judges a version by those above it, which may be on the previous page. In the few
 * milliseconds between its last look and its DELETE, a client could delete all newer versions. The
 * expired version is then deleted although it has just become the newest. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "server/lifecycle/walk.h"
#include "server/s3/format/lifecycle.h"
#include "server/s3/meta/changes.h"
#include "server/s3/meta/lock_state.h"
#include "storage/loop/wall_clock.h"

#define VERSIONS_PAGE 128

struct doomed {
  uint8_t *key;
  size_t key_len;
  struct id128 op_id;
  bool keep, marker, newest;
  uint64_t size, mtime_ms;
  uint64_t since_ms; /* it is not the newest; of others 0 */
  unsigned newer;    /* that are not the newest, above it */
};

struct versions_walk {
  const struct lifecycle_walk *w;
  struct doomed page[VERSIONS_PAGE + 1]; /* one may be of the page before */
  unsigned count, next;
  bool more;
  /* the version before the next one of the list */
  uint8_t key[OBJECT_KEY_BYTES_MAX];
  size_t key_len;
  struct doomed last;
  bool alone; /* it is a delete marker and the only version so far */
  struct object_versions *list;
  struct s3_tags tags;
};

static struct slice doomed_key(const struct doomed *d) {
  return slice_of(d->key, d->key_len);
}

/* Returns when the version expires. While `tags` is NULL, rules that ask for tags count as
 * matching. */
static uint64_t doomed_ends(const struct versions_walk *v, const struct doomed *d, struct slice key,
                            const struct s3_tags *tags) {
  struct s3_lifecycle_object o = {.key = key,
                                  .size = d->size,
                                  .mtime_ms = d->mtime_ms,
                                  .tags = tags,
                                  .any_tags = !tags && !d->marker}; /* a marker has none */
  if (d->newest) return s3_lifecycle_marker_ms(v->w->rules, &o, v->w->day_ms);
  return s3_lifecycle_noncurrent_ms(v->w->rules, &o, d->since_ms, d->newer, v->w->day_ms);
}

static void versions_doom(struct versions_walk *v, const struct doomed *d) {
  struct slice key = slice_of(v->key, v->key_len);
  if (v->count == ARRAY_LEN(v->page) || doomed_ends(v, d, key, NULL) > wall_clock_sure_ms()) return;
  struct doomed *kept = &v->page[v->count];
  *kept = *d;
  kept->key = malloc(MAX(key.len, 1u));
  if (!kept->key) return; /* the next round finds it again */
  memcpy(kept->key, key.data, key.len);
  kept->key_len = key.len;
  v->count++;
}

/* The key's last version was seen. */
static void versions_key_ends(struct versions_walk *v) {
  if (v->alone) versions_doom(v, &v->last);
  v->alone = false;
}

static void versions_note(struct versions_walk *v, const struct object_version_item *item) {
  bool same = slice_eq(item->key, slice_of(v->key, v->key_len));
  struct doomed d = {.op_id = item->op_id,
                     .keep = item->keep,
                     .marker = item->marker,
                     .newest = !same,
                     .size = item->size,
                     .mtime_ms = item->mtime_ms};
  STAT_ADD(v->w->stats->looked_at, 1);
  if (same) {
    v->alone = false;
    d.since_ms = v->last.mtime_ms;
    d.newer = v->last.newest ? 0 : v->last.newer + 1;
    versions_doom(v, &d);
  } else {
    versions_key_ends(v);
    memcpy(v->key, item->key.data, item->key.len);
    v->key_len = item->key.len;
    v->alone = item->marker && item->latest;
  }
  v->last = d;
}

/* ---- one after the other ---- */

static void versions_advance(struct versions_walk *v);

static void page_forget(struct versions_walk *v) {
  for (unsigned i = 0; i < v->count; i++) free(v->page[i].key);
  v->count = v->next = 0;
}

static void version_killed(void *arg, const struct object_kill_result *r) {
  struct versions_walk *v = arg;
  if (r->err == 0) STAT_ADD(v->w->stats->expired, 1);
  bool locked = r->err == ERR_REFUSED; /* it stays until a later round */
  if (r->err < 0 && r->err != ERR_NO_SUCH_VERSION && !locked) STAT_ADD(v->w->stats->failed, 1);
  versions_advance(v);
}

static void version_kill(struct versions_walk *v, const struct doomed *d) {
  struct object_version version = {.is_null = !d->keep, .op_id = d->op_id};
  const struct s3_change change = {v->w->s3,       NULL,          v->w->bucket,
                                   v->w->settings, doomed_key(d), S3_EVENT_EXPIRED,
                                   LIFECYCLE_ACTOR};
  if (s3_version_kill(change, &version, NULL, false, version_killed, v) < 0) versions_advance(v);
}

static void version_read(void *arg, int err, bool sent_any) {} /* it is closed, never read */

static void version_known(void *arg, struct object_get *get, int err, const struct row *row) {
  struct versions_walk *v = arg;
  const struct doomed *d = &v->page[v->next - 1];
  v->tags = (struct s3_tags){.max = S3_OBJECT_TAGS_MAX};
  bool known = err == 0 && id128_eq(&row->op_id, &d->op_id) &&
               s3_tags_decode(&v->tags, row_attr_find(row, S3_TAGS_ATTR)) == 0;
  if (err == 0) object_get_close(get);
  if (known && doomed_ends(v, d, doomed_key(d), &v->tags) <= wall_clock_sure_ms())
    version_kill(v, d);
  else
    versions_advance(v);
}

static void version_tags(void *arg, struct object_get *get, int err, const struct row *row) {
  struct versions_walk *v = arg;
  s3_version_now_anew(v->w->s3, v->w->bucket, doomed_key(&v->page[v->next - 1]), get, err, row,
                      version_known, v);
}

/* What the key holds now. */
static void version_newest(void *arg, struct object_get *get, int err, const struct row *row) {
  static const struct object_get_ops ops = {version_tags, version_read};
  struct versions_walk *v = arg;
  const struct doomed *d = &v->page[v->next - 1];
  struct object_version version = {.is_null = !d->keep, .op_id = d->op_id};
  bool found = err == 0 || (err == ERR_NO_SUCH_KEY && row); /* or a delete marker */
  bool as_judged = found && id128_eq(&row->op_id, &d->op_id) == d->newest;
  if (err == 0) object_get_close(get);
  if (!as_judged)
    versions_advance(v);
  else if (d->marker || !s3_lifecycle_wants_tags(v->w->rules))
    version_kill(v, d);
  else if (object_get_version_start(v->w->objects, v->w->bucket, doomed_key(d), &version, false,
                                    &ops, v, &get) < 0)
    versions_advance(v);
}

static void versions_listed(void *arg, const struct object_versions_result *r) {
  struct versions_walk *v = arg;
  page_forget(v);
  v->more = r->err == 0 && r->truncated && r->count > 0;
  for (unsigned i = 0; r->err == 0 && i < r->count; i++) versions_note(v, &r->items[i]);
  if (r->err == 0 && !v->more) versions_key_ends(v);
  versions_advance(v);
}

static int versions_list(struct versions_walk *v) {
  bool inside = v->key_len > 0;
  struct object_versions_args args = {.bucket = v->w->bucket,
                                      .key_marker = slice_of(v->key, v->key_len),
                                      .has_id_marker = inside,
                                      .id_marker = v->last.op_id,
                                      .limit = VERSIONS_PAGE};
  return object_versions_start(v->w->objects, &args, versions_listed, v, &v->list);
}

static void versions_end(struct versions_walk *v) {
  const struct lifecycle_walk *w = v->w;
  page_forget(v);
  free(v);
  w->done(w->arg);
}

static void versions_advance(struct versions_walk *v) {
  static const struct object_get_ops ops = {version_newest, version_read};
  struct object_get *get;
  while (!*v->w->stopping && v->next < v->count) {
    const struct doomed *d = &v->page[v->next++];
    if (object_get_start(v->w->objects, v->w->bucket, doomed_key(d), false, &ops, v, &get) == 0)
      return;
  }
  if (*v->w->stopping || !v->more || versions_list(v) < 0) versions_end(v);
}

int lifecycle_versions_start(const struct lifecycle_walk *walk) {
  struct versions_walk *v = calloc(1, sizeof *v);
  if (!v) return -ENOMEM;
  v->w = walk;
  int err = versions_list(v);
  if (err < 0) free(v);
  return err;
}
