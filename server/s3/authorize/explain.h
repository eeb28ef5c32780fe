/* explain.h: judges a request that no client has sent, and tells the reason. */
#ifndef KOFN_SERVER_S3_AUTHORIZE_EXPLAIN_H
#define KOFN_SERVER_S3_AUTHORIZE_EXPLAIN_H

#include "server/identity/values.h"
#include "server/s3/request/op.h"

/* Conditions see the caller, the time, the bucket's owner, the object's tags, and `given`, which
 * outweighs those. All of it must live until the callback. */
struct s3_question {
  struct s3_identity *caller;
  const char *action;       /* of policy_actions */
  struct slice bucket, key; /* empty where the action has none */
  const struct s3_values *given;
};

/* `cb` runs once, now or later. `why` is valid until it returns, and only without an error, such as
 * ERR_NO_SUCH_BUCKET. */
void s3_explain(struct s3 *s3, const struct s3_question *q,
                void (*cb)(void *arg, int err, const struct reason *why), void *arg);

#endif
