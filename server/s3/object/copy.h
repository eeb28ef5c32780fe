/* copy.h: the bridge that reads one object as the body of another: CopyObject, UploadPartCopy.
 *
 *   object_get -> sink -> (memory of the put) <- body <- object_put
 *
 * Nothing is kept in between: what the get writes is copied straight into the buffer that the put
 * reads into, and the get goes on when that is done (a credit of one). Memory: a window of the get
 * and one of the put; when buffers are short, a stripe each.
 *
 * A copy of a whole part, or of a whole object without parts, takes the MD5 that its source has.
 *
 * A copy waits for a buffer while it holds another, so many of them could wait for each other for
 * ever. Therefore only as many run at once as always find both in the quarter of the budget that
 * whole windows leave free (buf_pool.c); the others wait in order, holding nothing, and no longer
 * than buffer_wait. */
#ifndef KOFN_SERVER_S3_OBJECT_COPY_H
#define KOFN_SERVER_S3_OBJECT_COPY_H

#include "server/s3/meta/changes.h"
#include "storage/object/upload/upload.h"

#define S3_COPY_WAITING_MAX 1000 /* of one loop; beyond: SlowDown */

/* The copy is a part of an upload. All of it lives until `done`. */
struct s3_copy_part {
  const struct id128 *upload;
  unsigned number;
  struct slice note; /* as in upload_part_args; `ended` may still write into it */
};

struct s3_copy_args {
  struct s3_op *op;                 /* learns why the source is unreadable; NULL: the result does */
  const struct bucket_info *source; /* copied, like the key */
  struct slice source_key;
  const struct object_version *version; /* copied; NULL: the newest */
  const struct s3_copy_part *part;      /* NULL: the copy is an object */
  struct s3_change change;              /* A part needs only its settings. It lives until `done`. */
  bool rehash;                          /* The MD5 is computed even if the source has one. */
  /* Runs when the source was found. It fills `put` except for the body (for a part only bucket, key
   * and sums count), and may narrow the range, which is the whole source at first. After an error
   * nothing is written. `row` is valid until this returns, and `get` is only for
   * object_get_cipher. What `put` points to must live until `done`. */
  enum s3_error (*found)(void *arg, struct object_get *get, const struct row *row,
                         struct object_put_args *put, uint64_t *offset, uint64_t *len);
  /* As object_put_args.body_ended. May be NULL. */
  int (*ended)(void *arg, const struct object_put_sums *sums);
  /* Reports the end. `refused` is an error of `found` or of the source; without one, the result is
   * the PUT's. The copy is freed when this returns. */
  void (*done)(void *arg, enum s3_error refused, const struct object_put_result *r);
  void *arg;
};

/* What one copy may hold: the largest stripe of any pool, twice, as the pool of buffers rounds it
 * up.
 */
uint64_t s3_copy_bytes(const struct cluster_map *map);

struct s3_copy;
/* `done` runs exactly once, later. -ENOMEM, ERR_SLOW_DOWN: nothing was started. */
_must_check_ int s3_copy_start(struct s3 *s3, const struct s3_copy_args *args,
                               struct s3_copy **ret_copy);
/* Cancels the copy at any time before `done`, which still runs. */
void s3_copy_cancel(struct s3_copy *copy);

#endif
