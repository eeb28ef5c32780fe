/* keys.h: turns a key as a client spells it into the stored key, once, before authorization.
 *
 *   signature or form policy (as sent) -> this -> authorization, handler, events (the stored key)
 *
 * Only a key with a leading slash changes, and only if the bucket drops those (slashes.h). Even
 * there, a key that is stored with its slash keeps its name until it is deleted. So whatever an
 * import, a replica or an older host has written stays within reach, for one more read of metadata.
 * Prefixes and markers of object lists stay as they are, as in MinIO. */
#ifndef KOFN_SERVER_S3_KEY_KEYS_H
#define KOFN_SERVER_S3_KEY_KEYS_H

#include "server/s3/request/op.h"
#include "storage/fiber/fiber.h"

#define S3_KEY_HAS_TWIN                                                                   \
  "The key exists with and without its leading slash. Delete one in the console, or run " \
  "`kofn bucket set NAME --leading-slashes keep` first."

/* Returns false if the key stays as it is, whatever the bucket stores. */
bool s3_key_may_change(const struct bucket_info *bucket, struct slice key);
/* Returns 1 if the key has an object or a delete marker, or else 0 or an error. */
_waits_ int s3_key_is_stored(struct s3 *s3, const struct bucket_info *bucket, struct slice key);

/* Normalises a key in place, so its bytes must be writable. After an error it is unchanged.
 * ERR_INVALID means that the spelling is refused. */
_waits_ int s3_key_normalise(struct s3 *s3, const struct bucket_info *bucket, struct slice *key);
/* The same for a key in op->bucket, once the caller knows that the bucket drops leading slashes. */
_waits_ int s3_key_drop_slashes(struct s3_op *op, struct slice *key, struct slice version);
/* Such a failure of those two tells what is stored, so only an authorized caller may get it. */
bool s3_key_is_refusal(int err);
/* Returns the S3 error for a failure of those two, and may set op->refusal. */
enum s3_error s3_key_error(struct s3_op *op, int err);

/* Runs `work` in a fiber, and then `done` with its result, outside of the fiber. The result is
 * ERR_CLIENT_GONE if the client has left. Only a few run at once, and the others wait. */
void s3_keys_run(struct s3_op *op, int (*work)(void *arg), void (*done)(void *arg, int err),
                 void *arg);
/* Normalises op->key, or the prefix of ListMultipartUploads, which is a key to MinIO. It calls
 * `next`, at once if nothing can change, or answers the request with an error. */
void s3_key_need(struct s3_op *op, void (*next)(struct s3_op *op));
/* Follows authorization. It answers with op->key_refusal, or with the bucket's refusal of an
 * import's exact key, or calls `next`. */
void s3_key_admit(struct s3_op *op, void (*next)(struct s3_op *op));

#endif
