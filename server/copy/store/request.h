/* request.h: one S3 request to a store of s3.c, and what its failure means for a copy. */
#ifndef KOFN_SERVER_COPY_STORE_REQUEST_H
#define KOFN_SERVER_COPY_STORE_REQUEST_H

#include "server/copy/store/store.h"

/* Returns a call that names the object's key and, in a bucket with versioning, its version. */
struct remote_call request_for(const struct copy_object *o);
/* Asks a bucket that keeps history for the state of its source. */
void request_add_time(const struct copy_store *s, struct remote_call *call);
void request_add_number(struct remote_call *call, const char *param, unsigned number);
void request_add_md5(struct remote_call *call, const uint8_t md5[MD5_LEN]);
/* Sets the body, and adds its Content-MD5. */
void request_set_body(struct remote_call *call, struct slice body);

/* Sends the call to the store's bucket, and returns remote_call_ok. */
_waits_ bool request_send(const struct copy_store *s, enum remote_method method,
                          struct remote_call *call);

/* Explains a call that has failed, or whose answer makes no sense. The second never returns an
 * outcome that makes the key start again. */
enum outcome request_outcome(const struct copy_store *s, const struct remote_call *call, char *why);
enum outcome request_failure(const struct copy_store *s, const struct remote_call *call, char *why);

static inline bool request_is_invalid(const struct remote_call *call) {
  return code_is(call, "InvalidRequest") || code_is(call, "InvalidArgument");
}

#endif
