/* move.c: see move.h. */
#include "storage/object/bucket/move.h"

#include "storage/object/bucket/change.h"
#include "storage/object/bucket/push.h"
#include "storage/object/quorum/key_read.h"
#include "storage/protocol/instance.h"

#define ORDER_TRIES 4

struct move_read {
  struct object_layer *o;
  bucket_move_cb cb;
  void *arg;
  char name[BUCKET_NAME_BYTES_MAX + 1];
};

static void read_done(void *arg, int err, const struct row *row) {
  _cleanup_free_ struct move_read *r = arg;
  struct bucket_row found;
  if (err == 0) err = bucket_row_parse(r->o, slice_str(r->name), row, &found);
  if (err == 0 && found.revived) bucket_revive(r->o, &found);
  if (err != 0) err = err == ERR_NO_SUCH_KEY ? ERR_NO_SUCH_BUCKET : ERR_UNAVAILABLE;
  r->o->running--;
  r->cb(r->arg, err, err == 0 ? &found : nullptr);
}

int bucket_move_read(struct object_layer *o, struct slice name, bucket_move_cb cb, void *arg) {
  if (!bucket_name_fits(name)) return ERR_NO_SUCH_BUCKET;
  struct move_read *r = xmemdup(&(struct move_read){o, cb, arg}, sizeof *r);
  bucket_name_copy(r->name, name);
  const int err = key_read_start(o, MAP_POOL_SYSTEM, &bucket_system_uuid, slice_str(r->name),
                                 read_done, r, nullptr);
  if (err < 0) free(r);
  o->running += err == 0;
  return err;
}

static void read_awaited(void *wait, int err, const struct bucket_row *row) {
  if (err == 0) *(struct bucket_row *)((struct fiber_wait *)wait)->result = *row;
  fiber_done(wait, err);
}

_waits_ int await_bucket_move_read(struct object_layer *o, const char *name,
                                   struct bucket_row *ret_row) {
  struct fiber_wait wait = FIBER_WAIT(ret_row);
  return fiber_await(&wait, bucket_move_read(o, slice_str(name), read_awaited, &wait));
}

/* Returns 1 if it has changed the row, and 0 if the order holds already. */
static int order_apply(struct bucket_row *row, unsigned pool) {
  struct bucket_move *move = &row->info.move;
  bool copies = move->phase == MOVE_COPYING || move->phase == MOVE_PAUSED;
  if (row->info.state != BUCKET_ACTIVE || row->revived) return ERR_BUCKET_DELETING;
  if (pool == (copies ? move->pool : row->info.pool)) return 0;
  if (copies && pool == row->info.pool) {
    move->phase = MOVE_CLEARING;
  } else {
    if (move->phase != MOVE_NONE) return ERR_BUCKET_MOVING;
    unsigned last = MAX(move->instance, instance_of(&row->info.uuid));
    if (last == INSTANCES_MAX) return ERR_TOO_LARGE;
    *move = (struct bucket_move){MOVE_COPYING, (uint8_t)(last + 1), (uint8_t)pool};
  }
  row->move_queued = !copies;
  row->move_waits[0] = 0;
  return 1;
}

_waits_ int bucket_move_order(struct object_layer *o, const char *name, unsigned pool,
                              struct bucket_row *ret_row) {
  struct bucket_row row;
  for (unsigned tries = 1;; tries++) {
    int err = await_bucket_move_read(o, name, &row);
    if (err == 0) err = order_apply(&row, pool);
    if (err < 0) return err;
    if (err == 0) break;
    if (o->map->pools[pool].state != POOL_IN_USE) return ERR_CONFLICT;
    err = bucket_row_swap(o, &row, ROW_PUT);
    if (err == 0) break;
    if (tries == ORDER_TRIES)
      return err == ERR_PRECONDITION || err == ERR_NO_SUCH_KEY ? ERR_CONFLICT : err;
  }
  /* A drive that learns of a new instance says so in its STATE, and the mover looks at once. */
  struct bucket_row other = {.info = bucket_other_instance(&row.info), .ver = row.ver};
  other.info.state = BUCKET_FILLING;
  if (other.info.move.phase == MOVE_COPYING) bucket_push(o, &other, 1, nullptr);
  *ret_row = row;
  return 0;
}
