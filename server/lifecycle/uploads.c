/* uploads.c: see walk.h. Aborts what was begun too long ago.
 *
 * In a bucket of the dialect minio, an upload that no rule covers is aborted once it has received
 * no part for a day. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "server/lifecycle/walk.h"
#include "server/s3/format/lifecycle.h"
#include "storage/loop/wall_clock.h"
#include "storage/object/upload/upload.h"

#define UPLOADS_PAGE 128

struct stale {
  uint8_t *key;
  size_t key_len;
  struct id128 upload;
  bool only_if_idle;
};

struct uploads_walk {
  const struct lifecycle_walk *w;
  struct stale page[UPLOADS_PAGE];
  unsigned count, next;
  bool more;
  uint8_t key[OBJECT_KEY_BYTES_MAX]; /* where the next page begins: behind this upload */
  size_t key_len;
  struct id128 upload;
};

static void page_forget(struct uploads_walk *u) {
  for (unsigned i = 0; i < u->count; i++) free(u->page[i].key);
  u->count = u->next = 0;
}

static void uploads_note(struct uploads_walk *u, const struct upload_item *item) {
  const struct lifecycle_walk *w = u->w;
  const struct s3_lifecycle_rule *rule;
  uint64_t ends = UINT64_MAX;
  if (w->rules)
    ends = s3_lifecycle_upload_ms(w->rules, item->key, item->begun_ms, w->day_ms, &rule);
  const bool only_if_idle = ends == UINT64_MAX && w->bucket->dialect == DIALECT_MINIO;
  if (only_if_idle) ends = item->begun_ms + w->day_ms;
  STAT_ADD(w->stats->looked_at, 1);
  if (ends > wall_clock_sure_ms()) return;
  struct stale *s = &u->page[u->count];
  *s = (struct stale){
      .key_len = item->key.len, .upload = item->upload, .only_if_idle = only_if_idle};
  s->key = malloc(item->key.len);
  if (!s->key) return; /* the next round finds it again */
  memcpy(s->key, item->key.data, item->key.len);
  u->count++;
}

static void uploads_advance(struct uploads_walk *u);

static void upload_aborted(void *arg, int err) {
  struct uploads_walk *u = arg;
  if (err == 0) STAT_ADD(u->w->stats->expired, 1);
  if (err < 0 && err != ERR_NO_SUCH_KEY) STAT_ADD(u->w->stats->failed, 1);
  uploads_advance(u);
}

static int upload_abort(struct uploads_walk *u, const struct stale *s) {
  return upload_abort_start(u->w->objects, u->w->bucket, slice_of(s->key, s->key_len), &s->upload,
                            upload_aborted, u);
}

static void upload_parts_listed(void *arg, int err, const struct upload_part *parts, unsigned count,
                                bool truncated) {
  struct uploads_walk *u = arg;
  const uint64_t now_ms = wall_clock_sure_ms();
  bool idle = err == 0 && !truncated;
  for (unsigned i = 0; idle && i < count; i++) idle = parts[i].mtime_ms + u->w->day_ms <= now_ms;
  if (!idle || *u->w->stopping || upload_abort(u, &u->page[u->next - 1]) < 0) uploads_advance(u);
}

static int upload_abort_if_idle(struct uploads_walk *u, const struct stale *s) {
  return upload_parts_start(u->w->objects, u->w->bucket, slice_of(s->key, s->key_len), &s->upload,
                            0, PART_NUMBER_MAX, upload_parts_listed, u);
}

static void uploads_listed(void *arg, int err, const struct upload_item *items, unsigned count,
                           bool truncated) {
  struct uploads_walk *u = arg;
  page_forget(u);
  u->more = err == 0 && truncated && count > 0;
  for (unsigned i = 0; err == 0 && i < count; i++) uploads_note(u, &items[i]);
  if (u->more) {
    const struct upload_item *last = &items[count - 1];
    memcpy(u->key, last->key.data, last->key.len);
    u->key_len = last->key.len;
    u->upload = last->upload;
  }
  uploads_advance(u);
}

static int uploads_list(struct uploads_walk *u) {
  struct upload_list_args args = {.bucket = u->w->bucket,
                                  .key_marker = slice_of(u->key, u->key_len),
                                  .upload_marker = u->key_len > 0 ? &u->upload : NULL,
                                  .limit = UPLOADS_PAGE};
  return upload_list_start(u->w->objects, &args, uploads_listed, u);
}

static void uploads_end(struct uploads_walk *u) {
  const struct lifecycle_walk *w = u->w;
  page_forget(u);
  free(u);
  w->done(w->arg);
}

static void uploads_advance(struct uploads_walk *u) {
  while (!*u->w->stopping && u->next < u->count) {
    const struct stale *s = &u->page[u->next++];
    if ((s->only_if_idle ? upload_abort_if_idle(u, s) : upload_abort(u, s)) == 0) return;
  }
  if (*u->w->stopping || !u->more || uploads_list(u) < 0) uploads_end(u);
}

int lifecycle_uploads_start(const struct lifecycle_walk *walk) {
  struct uploads_walk *u = calloc(1, sizeof *u);
  if (!u) return -ENOMEM;
  u->w = walk;
  int err = uploads_list(u);
  if (err < 0) free(u);
  return err;
}
