/* move.h: orders the move of a bucket to another pool, and reads how far it is
 * (docs/internals/instances.md).
 *
 * The order only changes the bucket's register. storage/maintain/migrate/migrate.c carries it
 * out. */
#ifndef KOFN_STORAGE_OBJECT_BUCKET_MOVE_H
#define KOFN_STORAGE_OBJECT_BUCKET_MOVE_H

#include "storage/fiber/fiber.h"
#include "storage/object/bucket/row.h"

#define MOVE_WAITS_MEND \
  "the bucket's record reverted to an older state when drives were lost; run `kofn lost mend`"

/* It runs once, later. On success `row` is valid until it returns. */
typedef void (*bucket_move_cb)(void *arg, int err, const struct bucket_row *row);

/* Reads a bucket's register. The errors are ERR_NO_SUCH_BUCKET and ERR_UNAVAILABLE. */
_must_check_ int bucket_move_read(struct object_layer *o, struct slice name, bucket_move_cb cb,
                                  void *arg);
_waits_ int await_bucket_move_read(struct object_layer *o, const char *name,
                                   struct bucket_row *ret_row);

/* Orders the bucket into an open pool. Its present pool cancels a move that still copies, and an
 * order that holds already succeeds. ERR_BUCKET_MOVING means that another move must end first, and
 * ERR_TOO_LARGE that the bucket has had INSTANCES_MAX of them. Besides those of a read, the other
 * errors are ERR_BUCKET_DELETING, ERR_CONFLICT and ERR_UNKNOWN_OUTCOME. */
_waits_ int bucket_move_order(struct object_layer *o, const char *name, unsigned pool,
                              struct bucket_row *ret_row);

#endif
