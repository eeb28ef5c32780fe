/* params.h: the decoded query parameters of a request, and the rules for bucket names. */
#ifndef KOFN_SERVER_S3_REQUEST_PARAMS_H
#define KOFN_SERVER_S3_REQUEST_PARAMS_H

#include "config/base/base.h"

#define S3_PARAMS_MAX 32
#define S3_PARAM_BYTES_MAX 4096 /* all decoded query parameters of a request */
#define S3_BUCKET_NAME_MAX 63

struct s3_op;

struct s3_param {
  struct slice name, value; /* decoded; they point into s3_params.bytes */
};

struct s3_params {
  struct s3_param items[S3_PARAMS_MAX];
  unsigned count;
  uint8_t bytes[S3_PARAM_BYTES_MAX];
};

/* Decodes the request's query into op->params. Fails with ERR_INVALID or ERR_TOO_LARGE. */
_must_check_ int s3_params_parse(struct s3_op *op);
/* Returns the value of the first parameter of that name; data is NULL if there is none. */
struct slice s3_param(const struct s3_op *op, const char *name);

/* Adds a decoded parameter as a header, whose name is in lower case. An existing header stays in
 * its place, unless a signature of version 4 omits it. Returns ERR_INVALID if no header can have
 * that name or value, and ERR_TOO_LARGE if there are too many. */
_must_check_ int s3_header_from_query(struct s3_op *op, struct slice name, struct slice value);

bool s3_bucket_name_valid(struct slice name);
/* That rule for a message, behind "a name has". */
#define S3_BUCKET_NAME_RULE                                                                       \
  "3 to 63 of a-z 0-9 . - with a letter or digit at each end and around each dot; IP addresses, " \
  "the prefix xn-- and the suffix -s3alias are reserved"

#endif
