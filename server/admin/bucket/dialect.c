/* dialect.c: PUT /admin/v1/buckets?bucket=B&dialect=D changes the dialect of a bucket. */
#include "server/s3/meta/dialect.h"

#include <stdlib.h>

#include "server/admin/bucket/handlers.h"
#include "server/s3/request/params.h"

struct dialect_op {
  struct object_layer *o;
  struct http_request *req;
  enum dialect from, to;
};

static void op_end(void *arg, int err, const struct bucket_info *info) {
  struct dialect_op *op = arg;
  if (err == 0)
    admin_answer_json(op->req, 200,
                      json_pack("{s:s, s:s, s:b}", "dialect", dialect_name(op->to), "previous",
                                dialect_name(op->from), "changed", op->from != op->to));
  else if (err == ERR_NO_SUCH_BUCKET)
    admin_answer_words(op->req, 404, "no such bucket; `kofn bucket list` names them");
  else if (err == ERR_REFUSED)
    admin_answer_words(op->req, 409, DIALECT_LEVEL_WORDS);
  else if (err == ERR_INVALID)
    admin_answer_words(op->req, 409,
                       "the bucket's policy is not valid in that dialect; replace it first, or "
                       "change both at once with `kofn catalog apply`");
  else
    admin_answer_words(op->req, err == ERR_CONFLICT ? 409 : 503, err_words(err));
  free(op);
}

static void op_has_bucket(void *arg, int err, const struct bucket_info *info) {
  struct dialect_op *op = arg;
  if (err == 0) {
    op->from = info->dialect;
    err = s3_bucket_dialect_change(op->o, info, op->to, op_end, op);
  }
  if (err < 0) op_end(op, err, NULL);
}

void admin_bucket_set(struct worker *w, struct http_request *req) {
  uint8_t name[S3_BUCKET_NAME_MAX + 1], text[8];
  size_t name_len = 0, text_len = 0;
  enum dialect dialect;
  if (admin_param(req, "bucket", name, sizeof name, &name_len) < 0 ||
      admin_param(req, "dialect", text, sizeof text, &text_len) < 0 ||
      dialect_parse(slice_of(text, text_len), &dialect) < 0) {
    admin_answer_words(req, 400, "the parameters are bucket and dialect, which is aws or minio");
    return;
  }
  struct dialect_op *op = malloc(sizeof *op);
  if (!op) {
    admin_answer_words(req, 503, "out of memory");
    return;
  }
  *op = (struct dialect_op){&w->objects, req, .to = dialect};
  bucket_lookup_anew(op->o, slice_of(name, name_len), op_has_bucket, op);
}
