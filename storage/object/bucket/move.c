/* move.c: see move.h. */
#include "storage/object/bucket/move.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/bucket/push.h"
#include "storage/object/quorum/key_read.h"
#include "storage/protocol/instance.h"

#define ORDER_TRIES 4

struct order {
  struct object_layer *o;
  char name[BUCKET_NAME_BYTES_MAX + 1];
  int pool; /* -1: it only reads */
  unsigned tries;
  bucket_move_cb cb;
  void *arg;
  struct bucket_write write;
};

static int order_look(struct order *c);

static void order_end(struct order *c, int err) {
  c->o->running--;
  c->cb(c->arg, err, err == 0 ? &c->write.row : NULL);
  free(c);
}

static void order_pushed(void *arg, int err, const bool *have) {
  order_end(arg, 0);
}

/* A drive that learns of a new instance says so in its STATE, and the mover looks at once. */
static void order_announce(struct order *c) {
  struct bucket_row other = c->write.row;
  other.info = bucket_other_instance(&other.info);
  other.info.state = BUCKET_FILLING;
  if (other.info.move.phase != MOVE_COPYING ||
      bucket_push_start(c->o, &other, 1, order_pushed, c) < 0)
    order_end(c, 0);
}

static void order_written(void *arg, const struct object_put_result *result) {
  struct order *c = arg;
  int err = result->err;
  c->write.row.ver = result->ver;
  if (err == ERR_PRECONDITION || err == ERR_NO_SUCH_KEY) err = ERR_CONFLICT;
  if (err == 0)
    order_announce(c);
  else if (++c->tries == ORDER_TRIES || order_look(c) < 0)
    order_end(c, err);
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

static void order_read(void *arg, int err, const struct row *row) {
  struct order *c = arg;
  struct bucket_row found;
  if (err == 0) err = bucket_row_parse(c->o, slice_str(c->name), row, &found);
  if (err != 0) {
    order_end(c, err == ERR_NO_SUCH_KEY ? ERR_NO_SUCH_BUCKET : ERR_UNAVAILABLE);
    return;
  }
  c->write.row = found;
  if (found.revived) bucket_revive(c->o, &found);
  if (c->pool >= 0) err = order_apply(&c->write.row, (unsigned)c->pool);
  if (err > 0 && c->o->map->pools[c->pool].state != POOL_IN_USE) err = ERR_CONFLICT;
  if (err < 0 || c->pool < 0)
    order_end(c, err);
  else if (err == 0)
    order_announce(c);
  else if (bucket_write_start(c->o, &c->write, ROW_PUT, found.etag, order_written, c) < 0)
    order_end(c, ERR_UNAVAILABLE);
}

static int order_look(struct order *c) {
  struct key_read *read;
  return key_read_start(c->o, MAP_POOL_SYSTEM, &bucket_system_uuid, slice_str(c->name), order_read,
                        c, &read);
}

static int order_start(struct object_layer *o, struct slice name, int pool, bucket_move_cb cb,
                       void *arg) {
  if (!bucket_name_fits(name)) return ERR_NO_SUCH_BUCKET;
  struct order *c = malloc(sizeof *c);
  if (!c) return -ENOMEM;
  *c = (struct order){.o = o, .pool = pool, .cb = cb, .arg = arg};
  bucket_name_copy(c->name, name);
  int err = order_look(c);
  if (err < 0) free(c);
  o->running += err == 0;
  return err;
}

int bucket_move_read(struct object_layer *o, struct slice name, bucket_move_cb cb, void *arg) {
  return order_start(o, name, -1, cb, arg);
}

int bucket_move_order(struct object_layer *o, struct slice name, unsigned pool, bucket_move_cb cb,
                      void *arg) {
  return order_start(o, name, (int)pool, cb, arg);
}
