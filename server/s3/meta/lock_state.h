/* lock_state.h: the lock of one version as it stands now, and deleting versions, which asks it.
 *
 *   written with the version (S3_LOCK_ATTR of its row) -> changed: its register (register.h)
 *
 * A DELETE of a version cannot be refused by drives. So who deletes one in a bucket with object
 * lock writes into its register first that it is going: from then on nobody can lock it, and of a
 * lock and a deletion at the same time one wins. The "null" version cannot be locked: a PUT that
 * began before the bucket kept versions, and still brings its body, replaces it. */
#ifndef KOFN_SERVER_S3_META_LOCK_STATE_H
#define KOFN_SERVER_S3_META_LOCK_STATE_H

#include "server/s3/format/lock.h"
#include "server/s3/meta/register.h"

struct s3_lock_state {
  struct s3_lock lock;
  const struct s3_register *in; /* until the callback ends */
};

typedef void (*s3_lock_find_cb)(void *arg, int err, const struct s3_lock_state *state);
/* Of the version that `row` is. -ENOMEM, ERR_CORRUPT, or 0 and cb runs once, later: 0,
 * ERR_UNAVAILABLE, ... `key` and `row` are not needed any more when this returns. */
_must_check_ int s3_lock_find(struct object_layer *o, const struct bucket_info *bucket,
                              struct slice key, const struct row *row, s3_lock_find_cb cb,
                              void *arg);

/* Replaces what was found, within that callback. cb as of s3_register_change. */
_must_check_ int s3_lock_change(struct object_layer *o, const struct bucket_info *bucket,
                                struct slice key, const struct id128 *op_id,
                                const struct s3_lock_state *was, const struct s3_lock *to,
                                void (*cb)(void *arg, int err), void *arg);

/* Deletes a version like object_kill_start, but obeys locks and conditions. All code in the server
 * deletes versions through this call. The result is ERR_REFUSED if a lock keeps the version;
 * `bypass` overrides governance retention.
 *
 * `conditions` may be NULL; its slices must live until cb. If one is false for the version, the
 * result is ERR_PRECONDITION. Conditional deletes claim the version's register in every bucket, so
 * at most one of them succeeds and the others get ERR_NO_SUCH_VERSION. */
_must_check_ int s3_version_kill(struct s3 *s3, const struct bucket_info *bucket, struct slice key,
                                 const struct object_version *version,
                                 const struct write_conditions *conditions, bool bypass,
                                 object_kill_cb cb, void *arg);

struct s3_op;
/* Whether the request asks to pass over governance, and may: 0. cb runs once, now or later. */
void s3_lock_may_bypass(struct s3_op *op, struct slice key, const struct object_version *version,
                        void (*cb)(void *arg, int err), void *arg);
/* x-amz-object-lock-* of an answer about a version; `row`: as s3_version_now gives it. */
void s3_lock_headers(struct s3_op *op, const struct row *row);

#endif
