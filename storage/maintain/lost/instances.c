/* instances.c: see instances.h.
 *
 *   every drive's states of the instances -> the register -> compare-and-swap -> wake the mover
 *
 * Drives hear only of what the register has said before. It is read after them, so it can be behind
 * them only if it has lost a write. */
#include "storage/maintain/lost/instances.h"

#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/maintain/state/poll.h"
#include "storage/object/bucket/move.h"
#include "storage/object/bucket/push.h"
#include "storage/object/bucket_cache.h"
#include "storage/protocol/instance.h"

struct instances {
  struct object_layer *o;
  struct bucket_info bucket;
  bool corrects;
  instances_cb cb;
  void *arg;
  /* These have a bit for each instance of which some drive says so. */
  uint64_t serving, filling, moved;
  uint8_t pools[INSTANCES_MAX + 1];
  bool deleted;
  unsigned pending, unheard;
  struct bucket_write write;
  struct instances_call {
    struct peer_call call;
    struct instances *instances;
  } calls[];
};

static uint64_t instance_bit(unsigned instance) {
  return UINT64_C(1) << instance;
}

static unsigned instance_highest(uint64_t set) {
  return 63 - (unsigned)__builtin_clzll(set);
}

static void instances_end(struct instances *h, bool outdated, int err) {
  h->o->running--;
  h->cb(h->arg, outdated, err);
  free(h);
}

/* Returns false if the register knows all that the drives do, or if no instance is left. */
static bool instances_correct(struct instances *h, struct bucket_info *b) {
  const unsigned own = instance_of(&b->uuid);
  const bool copies = b->move.phase == MOVE_COPYING || b->move.phase == MOVE_PAUSED;
  const uint64_t served = h->serving | instance_bit(own), kept = served | h->filling;
  if (h->deleted || !(kept & ~h->moved)) return false;
  /* In the middle of a switch, the old instance is gone and the new one does not serve yet. */
  const unsigned living = instance_highest((served & ~h->moved ? served : kept) & ~h->moved);
  const unsigned last = MAX(instance_highest(kept | h->moved), (unsigned)b->move.instance);
  const bool cancelled = copies && (h->moved & instance_bit(b->move.instance));
  if (living < own) return false;
  if (living == own && (last == own || last == b->move.instance) && !cancelled) return false;
  h->pools[b->move.instance] = b->move.pool;
  h->pools[own] = (uint8_t)b->pool;
  const unsigned other =
      last > living ? last : instance_highest(served & (instance_bit(living) - 1));
  b->uuid = instance_uuid(&b->uuid, living);
  b->pool = h->pools[living];
  b->move = (struct bucket_move){other > living ? MOVE_CLEARING : MOVE_SWITCHED, (uint8_t)other,
                                 h->pools[other]};
  return b->pool != MAP_POOL_SYSTEM && b->move.pool != MAP_POOL_SYSTEM;
}

static void instances_pushed(void *arg, int err, const bool *have) {
  instances_end(arg, true, 0);
}

/* A drive that hears of an instance's end says so in its STATE, and the mover does the rest. */
static void instances_written(void *arg, const struct object_put_result *result) {
  struct instances *h = arg;
  struct bucket_row other = {.info = bucket_other_instance(&h->write.row.info), .ver = result->ver};
  other.info.state = BUCKET_MOVED;
  bucket_cache_changed(h->o->buckets, slice_str(h->bucket.name));
  if (result->err < 0 || bucket_push_start(h->o, &other, 1, instances_pushed, h) < 0)
    instances_end(h, true, result->err);
}

static void instances_read(void *arg, int err, const struct bucket_row *row) {
  struct instances *h = arg;
  struct bucket_info *next = &h->write.row.info;
  if (err == 0) *next = row->info;
  const bool outdated = err == 0 && next->state == BUCKET_ACTIVE &&
                        bucket_is_same(&next->uuid, &h->bucket.uuid) && instances_correct(h, next);
  if (!outdated || !h->corrects) {
    instances_end(h, outdated, 0);
    return;
  }
  err = h->unheard ? ERR_PEER_DOWN
                   : bucket_write_start(h->o, &h->write, ROW_PUT, row->etag, instances_written, h);
  if (err < 0) instances_end(h, true, err);
}

static void instances_note(struct instances *h, const struct peer_work *e) {
  const unsigned instance = instance_of(&e->bucket);
  uint64_t *set = e->bucket_state == BUCKET_MOVED     ? &h->moved
                  : e->bucket_state == BUCKET_FILLING ? &h->filling
                                                      : &h->serving;
  *set |= instance_bit(instance);
  h->deleted |= e->bucket_state == BUCKET_DELETED;
  if (e->pool < h->o->map->pool_count) h->pools[instance] = e->pool;
}

static void instances_answered(struct peer_call *call) {
  struct instances *h = container_of(call, struct instances_call, call)->instances;
  struct byte_reader page = byte_reader_of(reply_body(call));
  struct peer_work e;
  int more = call->reply.err;
  while (more >= 0 && (more = peer_work_next(&page, &e)) == 1)
    if (bucket_is_same(&e.bucket, &h->bucket.uuid)) instances_note(h, &e);
  h->unheard -= more == 0;
  peer_call_release(call);
  if (--h->pending == 0 && bucket_move_read(h->o, slice_str(h->bucket.name), instances_read, h) < 0)
    instances_end(h, false, 0);
}

int instances_check_start(struct object_layer *o, const struct bucket_info *bucket, bool corrects,
                          instances_cb cb, void *arg) {
  struct instances *h = calloc(1, sizeof *h + o->map->drive_count * sizeof *h->calls);
  if (!h) return -ENOMEM;
  *h = (struct instances){.o = o, .bucket = *bucket, .corrects = corrects, .cb = cb, .arg = arg};
  for (unsigned d = 0; d < o->map->drive_count; d++) {
    h->unheard += o->used[d];
    if (!o->used[d] || o->peers[d]->suspect) continue;
    struct instances_call *c = &h->calls[h->pending++];
    *c = (struct instances_call){.call.done = instances_answered, .instances = h};
    c->call.req = (struct peer_request){.verb = PEER_WORK,
                                        .timeout_ms = o->peer_timeout_ms,
                                        .work = {.list = WORK_STATES,
                                                 .first_bucket = bucket_identity(&bucket->uuid),
                                                 .limit = INSTANCES_MAX + 1}};
    peer_send(o->peers[d], &c->call);
  }
  if (!h->pending) {
    free(h);
    return ERR_UNAVAILABLE;
  }
  o->running++;
  return 0;
}
