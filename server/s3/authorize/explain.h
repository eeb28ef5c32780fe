/* explain.h: judges a request that no client has sent, and tells the reason. */
#ifndef KOFN_SERVER_S3_AUTHORIZE_EXPLAIN_H
#define KOFN_SERVER_S3_AUTHORIZE_EXPLAIN_H

#include "server/identity/values.h"
#include "server/s3/request/op.h"

/* Conditions see the caller, the time, the bucket's owner, the object's tags, and `given`, which
 * outweighs those. */
struct s3_question {
  struct s3_identity *caller;
  const char *action;       /* of policy_actions */
  struct slice bucket, key; /* empty where the action has none */
  const struct s3_values *given;
};

/* `why` points into cached policies, so it is valid only during this call. */
typedef void s3_verdict_fn(void *arg, const struct reason *why);
/* Gives the verdict to `describe` and returns 0, or returns an error such as ERR_NO_SUCH_BUCKET. */
_waits_ int s3_explain(struct s3 *s3, const struct s3_question *q, s3_verdict_fn *describe,
                       void *arg);

#endif
