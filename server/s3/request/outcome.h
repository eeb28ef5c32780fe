/* outcome.h: how a request ended. server/s3/report counts and logs it. */
#ifndef KOFN_SERVER_S3_REQUEST_OUTCOME_H
#define KOFN_SERVER_S3_REQUEST_OUTCOME_H

#include "server/s3/request/op.h"

/* It is reported just before the answer ends, and lives only during that call. */
struct s3_outcome {
  struct s3 *s3;
  const struct http_request *req;
  const struct s3_op *op; /* all zero for a request that never became one */
  int status;
  uint64_t body_bytes;
  const char *error_code, *words;       /* of an error, or NULL */
  const struct s3_log_subject *subject; /* not NULL: the outcome is only that of this object */
};

/* Reports what became of one object of a request that goes on. `status` counts without an error. */
static inline void s3_outcome_of(const struct s3_op *op, const struct s3_log_subject *subject,
                                 int status, enum s3_error e) {
  struct s3_outcome o = {.s3 = op->s3,
                         .req = op->req,
                         .op = op,
                         .status = e ? s3_error_status(e) : status,
                         .error_code = e ? s3_error_code(e) : nullptr,
                         .subject = subject};
  if (op->s3->ended) op->s3->ended(&o);
}

#endif
