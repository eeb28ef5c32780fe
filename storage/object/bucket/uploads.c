/* uploads.c: aborts the uploads of a bucket that is being deleted; see delete.h.
 *
 *   streams of all drives -> smallest register -> open as far as any of them knows -> tombstone
 *
 * Unlike a list of objects, this walk need not decide a key first. In a DELETING bucket an upload
 * can only be aborted, the drives still take tombstones, and a second tombstone does no harm. */
#include "storage/object/bucket/delete.h"
#include "storage/object/list/merge.h"
#include "storage/protocol/upload_key.h"

#define UPLOADS_AT_ONCE 16

struct bucket_uploads {
  struct list_merge merge;
  struct object_layer *o;
  struct bucket_info uploads; /* the space of the registers as a bucket */
  unsigned running;           /* tombstones on their way */
  struct fiber_cond progress;
  int err;
};

static void uploads_idle(struct list_merge *m) {
  struct bucket_uploads *u = container_of(m, struct bucket_uploads, merge);
  list_merge_close(m);
  u->o->running--;
  free(u);
}

static void uploads_deleted(void *arg, const struct object_put_result *result) {
  struct bucket_uploads *u = arg;
  if (result->err < 0) u->err = ERR_UNAVAILABLE;
  u->running--;
  fiber_cond_broadcast(&u->progress);
}

/* Only a drive that knows of a chosen tombstone has let go of the parts. */
static bool uploads_is_open(const struct bucket_uploads *u, struct slice key) {
  for (unsigned i = 0; i < u->merge.stream_count; i++) {
    const struct list_stream *s = &u->merge.streams[i];
    if (!list_is_at_key(s, key)) continue;
    const struct peer_list_row *newest = &s->entry.rows[0];
    if (s->entry.row_count == 0 || newest->kind != ROW_TOMB || !newest->chosen) return true;
  }
  return false;
}

/* Deletes the smallest register and advances the streams past it. */
static void uploads_delete(struct bucket_uploads *u) {
  struct slice key = u->merge.key;
  struct object_put_args args = {.bucket = &u->uploads, .key = key, .kind = ROW_TOMB};
  if (uploads_is_open(u, key)) {
    int err = object_put_start(u->o, &args, uploads_deleted, u, nullptr);
    u->running += err == 0;
    if (err < 0) u->err = ERR_UNAVAILABLE;
  }
  for (unsigned i = 0; i < u->merge.stream_count; i++)
    if (list_is_at_key(&u->merge.streams[i], key)) list_stream_next(&u->merge.streams[i]);
}

static _waits_ void uploads_walk(struct bucket_uploads *u) {
  while (u->err == 0) {
    if (!list_merge_covered(&u->merge))
      u->err = ERR_UNAVAILABLE;
    else if (u->running == UPLOADS_AT_ONCE || list_merge_waits(&u->merge))
      fiber_cond_wait(&u->progress, FIBER_FOREVER);
    else if (list_merge_smallest(&u->merge))
      uploads_delete(u);
    else
      break;
  }
  while (u->running > 0) fiber_cond_wait(&u->progress, FIBER_FOREVER);
}

static void uploads_changed(struct list_merge *m) {
  fiber_cond_broadcast(&container_of(m, struct bucket_uploads, merge)->progress);
}

_waits_ int bucket_uploads_end(struct object_layer *o, const struct bucket_info *bucket) {
  struct bucket_uploads *u = xcalloc(1, sizeof *u); /* Calls to silent drives outlive the walk. */
  u->o = o;
  u->uploads = *bucket;
  u->uploads.uuid = space_uuid(&bucket->uuid, SPACE_UPLOADS);
  u->uploads.versioning = VERSIONING_OFF;
  u->merge.changed = uploads_changed;
  u->merge.idle = uploads_idle;
  o->running++;
  struct list_merge_args merge = {.bucket = &u->uploads, .limit = LIST_LIMIT_MAX};
  int err = list_merge_open(&u->merge, o, &merge);
  if (err < 0) {
    uploads_idle(&u->merge);
    return err;
  }
  const bool shielded = fiber_shield(true);
  uploads_walk(u);
  fiber_shield(shielded);
  err = u->err;
  list_merge_stop(&u->merge);
  list_merge_drop(&u->merge);
  return err;
}
