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
  const char *error_code, *words; /* of an error, or NULL */
};

#endif
