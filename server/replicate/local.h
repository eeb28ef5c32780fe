/* local.h: the host's own S3 service as the source of a copy.
 *
 *   remote_read -> an inner request (server/http/inner.h) -> S3's handlers -> the call's callbacks
 *
 * These requests are the server's own: no policy, limit or access log applies to them. */
#ifndef KOFN_SERVER_REPLICATE_LOCAL_H
#define KOFN_SERVER_REPLICATE_LOCAL_H

#include "server/copy/remote/remote.h"
#include "server/s3/request/front.h"

/* `s3` has `is_internal` set, and outlives the result. remote_close frees that. */
_must_check_ int replicate_local_open(struct env_uv *env, struct s3 *s3,
                                      struct remote **ret_remote);

#endif
