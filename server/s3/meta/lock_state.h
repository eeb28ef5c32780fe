/* lock_state.h: the current lock of a version, and the deletion of versions, which obeys it.
 *
 *   written with the version (S3_LOCK_ATTR of its row) -> changed: its register (register.h)
 *
 * Drives cannot refuse the deletion of a version. In a bucket with object lock, the gateway
 * therefore first writes "deleted" into the version's register. No request can lock it after that,
 * so of a concurrent lock and deletion one wins. The "null" version cannot be locked, because a PUT
 * that began before versioning was enabled may still replace it. */
#ifndef KOFN_SERVER_S3_META_LOCK_STATE_H
#define KOFN_SERVER_S3_META_LOCK_STATE_H

#include "server/s3/format/lock.h"
#include "server/s3/meta/changes.h"
#include "server/s3/meta/register.h"

struct s3_lock_state {
  struct s3_lock lock;
  const struct s3_register *in; /* until the callback ends */
};

typedef void (*s3_lock_find_cb)(void *arg, int err, const struct s3_lock_state *state);
/* Reads the lock of the version in `row`. Returns -ENOMEM or ERR_CORRUPT, or 0 and then calls cb
 * once, later. It does not need `key` and `row` after it returns. */
_must_check_ int s3_lock_find(struct object_layer *o, const struct bucket_info *bucket,
                              struct slice key, const struct row *row, s3_lock_find_cb cb,
                              void *arg);

/* Replaces the lock, from within the callback of s3_lock_find. cb works as for
 * s3_register_change. */
_must_check_ int s3_lock_change(struct s3_change change, const struct object_version *version,
                                const struct s3_lock_state *was, const struct s3_lock *to,
                                void (*cb)(void *arg, int err), void *arg);

/* Deletes a version like object_kill_start, but obeys locks and conditions. All code in the server
 * deletes versions through this call. The result is ERR_REFUSED if a lock keeps the version;
 * `bypass` overrides governance retention. It is ERR_CLOCK if a retention has ended by clocks that
 * are in doubt.
 *
 * `conditions` may be NULL; its slices must live until cb. If one is false for the version, the
 * result is ERR_PRECONDITION. Conditional deletes claim the version's register in every bucket, so
 * at most one of them succeeds and the others get ERR_NO_SUCH_VERSION.
 *
 * A client's unconditional delete has its change even if the version is not there. */
_must_check_ int s3_version_kill(struct s3_change change, const struct object_version *version,
                                 const struct write_conditions *conditions, bool bypass,
                                 object_kill_cb cb, void *arg);

struct s3_op;
/* Calls cb once, with 0 if the request asks to bypass GOVERNANCE and may do so. The callback runs
 * inside this call unless the verdict needs a read from the drives. */
void s3_lock_may_bypass(struct s3_op *op, struct slice key, const struct object_version *version,
                        void (*cb)(void *arg, int err), void *arg);
/* Adds the x-amz-object-lock-* headers. `row` must come from s3_version_now. */
void s3_lock_headers(struct s3_op *op, const struct row *row);

/* A client's write that began without versioning may still replace a client's "null" version. Only
 * an import could replace a foreign one, and it does not where there are locks. */
static inline bool s3_lock_is_possible(const struct row *row) {
  return row->keep || row_attr_find(row, ATTR_FOREIGN).data;
}

#endif
