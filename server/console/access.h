/* access.h: asks S3's authorization what a caller can do, without sending a request. */
#ifndef KOFN_SERVER_CONSOLE_ACCESS_H
#define KOFN_SERVER_CONSOLE_ACCESS_H

#include "server/console/op.h"
#include "server/s3/request/op.h"

#define ACCESS_BUCKETS_MAX 10000

/* NONE and ALL are certain. SOME means that it depends on the object or on the request. */
enum extent { EXTENT_NONE, EXTENT_SOME, EXTENT_ALL };

struct access_target {
  const struct bucket_info *bucket;
  struct s3_settings *settings;
  struct slice key; /* If it is empty, an action on objects is about all of the bucket's. */
  const struct object_version *version; /* may be NULL */
  const struct row *row;                /* may be NULL */
};

/* Returns an op that stands for the session's own request. The caller frees it with free(). */
struct s3_op *access_viewer(struct console *c, struct http_request *req, struct s3_identity *key);
/* Returns whether the session would be allowed this action now. */
bool access_allowed(struct s3_op *viewer, const struct access_target *t, const char *action);

/* In these calls, a NULL `caller` is anonymous. */
enum extent access_extent(struct s3 *s3, struct s3_identity *caller, const struct access_target *t,
                          const char *action);
/* Returns an object with those of list, read, write, delete and configure that the caller has in a
 * bucket. Each is "some" or "all". The ACLs of single objects are not read. */
json_t *access_summary(struct s3 *s3, struct s3_identity *caller, const struct access_target *t);
enum extent access_creates_buckets(struct s3 *s3, struct s3_identity *caller);
const char *extent_name(enum extent extent);

/* Calls `visit` for each bucket, from several fibers and in no order. Returns false if it has left
 * out any, because they could not be read or exceed ACCESS_BUCKETS_MAX. */
typedef _waits_ void access_visit_fn(void *arg, const struct access_target *t);
_waits_ bool access_each_bucket(struct s3 *s3, access_visit_fn *visit, void *arg);

#endif
