/* limits.h: applies the host's limits (server/throttle) to one request.
 *
 * A function that returns false has answered SlowDown, and the op is freed. */
#ifndef KOFN_SERVER_S3_REQUEST_LIMITS_H
#define KOFN_SERVER_S3_REQUEST_LIMITS_H

#include "config/base/base.h"

struct s3_op;

_must_check_ bool s3_limits_admit_address(struct s3_op *op);
/* Call it once the signature is verified, so that a stranger cannot take a user's places. */
_must_check_ bool s3_limits_admit_user(struct s3_op *op);
/* Call it after the look-up of the access key and before the secret is checked: if a right secret
 * still got through, a client could go on guessing at full speed. */
_must_check_ bool s3_limits_admit_sign_in(struct s3_op *op);
void s3_limits_sign_in_failed(struct s3_op *op);

#endif
