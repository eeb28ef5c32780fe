/* abort.c: aborts an upload; see upload.h.
 *
 * The register decides between an abort and a complete. An abort deletes it under the condition
 * that it is open. If it is `completing`, the abort first finds out whether the object exists, and
 * deletes the register if not. In a versioned bucket the abort finishes the complete instead,
 * or reports ERR_CONFLICT if that complete had conditions. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "storage/object/quorum/key_read.h"
#include "storage/object/upload/ops.h"

#define ABORT_ROUNDS 4

struct upload_abort {
  struct object_layer *o;
  struct bucket_info bucket, uploads;
  uint8_t key_bytes[OBJECT_KEY_BYTES_MAX], register_bytes[KEY_BYTES_MAX];
  struct slice key, register_key;
  struct id128 upload;
  unsigned rounds;
  upload_abort_cb cb;
  void *arg;
};

static void abort_end(struct upload_abort *a, int err) {
  a->o->running--;
  a->cb(a->arg, err);
  free(a);
}

static void abort_look(struct upload_abort *a);

static void abort_put(void *arg, const struct object_put_result *result) {
  struct upload_abort *a = arg;
  int err = result->err;
  /* Another request is completing it or has ended it. */
  if (err == ERR_PRECONDITION || err == ERR_NO_SUCH_KEY)
    abort_look(a);
  else
    abort_end(a, err);
}

static void abort_completed(void *arg, const struct upload_complete_result *result) {
  struct upload_abort *a = arg;
  if (result->aborted)
    abort_end(a, 0);
  else if (result->err == ERR_CONFLICT || result->err == ERR_PRECONDITION)
    abort_look(a);
  else
    abort_end(a, result->err == 0 ? ERR_NO_SUCH_KEY : result->err);
}

static void abort_found(void *arg, int err, const struct row *row) {
  struct upload_abort *a = arg;
  bool open = err == 0 && slice_eq(row->etag, SLICE_LIT(UPLOAD_OPEN));
  if (open || (err == 0 && MUTANT(ABORT_BLIND))) {
    struct object_put_args args = {.bucket = &a->uploads,
                                   .key = a->register_key,
                                   .kind = ROW_TOMB,
                                   .conditions.if_match = slice_str(open ? UPLOAD_OPEN : "*")};
    err = object_put_start(a->o, &args, abort_put, a, nullptr);
  } else if (err == 0) {
    struct upload_complete_args args = {.bucket = &a->bucket, .key = a->key, .upload = &a->upload};
    err = upload_complete_start(a->o, &args, abort_completed, a);
  }
  if (err < 0) abort_end(a, err);
}

static void abort_look(struct upload_abort *a) {
  int err = a->rounds++ < ABORT_ROUNDS ? 0 : ERR_CONFLICT;
  if (err == 0)
    err = key_read_start(a->o, a->uploads.pool, &a->uploads.uuid, a->register_key, abort_found, a,
                         nullptr);
  if (err < 0) abort_end(a, err);
}

int upload_abort_start(struct object_layer *o, const struct bucket_info *bucket, struct slice key,
                       const struct id128 *upload, upload_abort_cb cb, void *arg) {
  if (key.len == 0 || key.len > OBJECT_KEY_BYTES_MAX) return ERR_INVALID;
  struct upload_abort *a = calloc(1, sizeof *a);
  if (!a) return -ENOMEM;
  a->o = o;
  a->bucket = *bucket;
  a->uploads = upload_space(bucket, SPACE_UPLOADS);
  a->upload = *upload;
  a->key = slice_copy(a->key_bytes, key);
  a->register_key = slice_of(a->register_bytes, upload_key(a->key, upload, a->register_bytes));
  a->cb = cb;
  a->arg = arg;
  int err = key_read_start(o, a->uploads.pool, &a->uploads.uuid, a->register_key, abort_found, a,
                           nullptr);
  if (err < 0) {
    free(a);
    return err;
  }
  o->running++;
  return 0;
}
