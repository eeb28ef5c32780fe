/* key_wait.h: holds a request back while the host checks its encryption keys, which it does after
 * its start and after a reload (server/identity/cipher_keys.h).
 *
 * `next` runs inside the call if there is nothing to wait for. It also runs if the check fails or
 * takes too long; the request is then refused where it needs a key. */
#ifndef KOFN_SERVER_S3_KEY_WAIT_H
#define KOFN_SERVER_S3_KEY_WAIT_H

#include "server/s3/request/op.h"

/* Waits for the moved keys, and with a route that may encrypt also for the keys' verdicts. */
void s3_wait_for_keys(struct s3_op *op, void (*next)(struct s3_op *op));

#endif
