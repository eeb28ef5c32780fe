/* stamp.c: see stamp.h. */
#include "storage/object/quorum/stamp.h"

#include <errno.h>
#include <stdlib.h>

#include "storage/object/quorum/promise.h"

struct object_stamp {
  struct key_place place;
  struct promise promise;
  struct latch *own_latch;
  object_stamp_cb cb;
  void *arg;
};

static void stamp_promised(struct promise *p, int err) {
  struct object_stamp *s = container_of(p, struct object_stamp, promise);
  struct id128 stamp = version_as_id(&p->ver);
  promise_close(p);
  latch_free(s->own_latch);
  p->o->running--;
  s->cb(s->arg, err, &stamp);
  free(s);
}

int object_stamp_start(struct object_layer *o, const struct bucket_info *bucket, struct slice key,
                       struct latch *latch, object_stamp_cb cb, void *arg) {
  struct object_stamp *s = calloc(1, sizeof *s);
  if (!s) return -ENOMEM;
  s->place = object_layer_place(o, bucket->pool, &bucket->uuid, key);
  s->promise = (struct promise){.o = o, .place = &s->place, .key = key, .done = stamp_promised};
  if (!latch) latch = s->own_latch = latch_new(o, &s->place, key, LATCH_EXCLUSIVE);
  s->promise.latch = latch;
  s->cb = cb;
  s->arg = arg;
  o->running++;
  promise_start(&s->promise, 0);
  return 0;
}
