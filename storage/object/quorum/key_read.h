/* key_read.h: the newest chosen row of a key, decided one way or the other, without its data.
 *
 * Asks R drives and hedges to the rest; a version that might be chosen is waited for a little, then
 * confirmed or resolved (object_resolve_start), then read again. Used by lists and buckets. */
#ifndef KOFN_STORAGE_OBJECT_QUORUM_KEY_READ_H
#define KOFN_STORAGE_OBJECT_QUORUM_KEY_READ_H

#include "storage/object/object.h"

#define KEY_READ_ROUNDS 4 /* reads of a key that others keep writing */

struct key_read;
/* On success `row` is chosen, is not a tombstone, and is valid until the callback returns. The
 * errors are ERR_NO_SUCH_KEY and ERR_UNAVAILABLE. `read` is freed when this returns. */
typedef void (*key_read_cb)(void *arg, int err, const struct row *row);

/* `key` is copied. cb runs later, exactly once, unless key_read_close comes first. In this call and
 * the next, `ret_read` may be NULL. */
_must_check_ int key_read_start(struct object_layer *o, unsigned pool, const struct id128 *bucket,
                                struct slice key, key_read_cb cb, void *arg,
                                struct key_read **ret_read);
/* Reads one version, which may be a delete marker. Reports ERR_NO_SUCH_VERSION if there is none. */
_must_check_ int key_read_version_start(struct object_layer *o, unsigned pool,
                                        const struct id128 *bucket, struct slice key,
                                        const struct object_version *version, key_read_cb cb,
                                        void *arg, struct key_read **ret_read);
/* Reads the newest chosen row, even if it is a delete marker or a tombstone. */
_must_check_ int key_read_newest_start(struct object_layer *o, unsigned pool,
                                       const struct id128 *bucket, struct slice key, key_read_cb cb,
                                       void *arg, struct key_read **ret_read);
/* Finds where the version with this version_id_name stands, or stood before it was killed. It
 * decides nothing, and the callback's row has only an op_id. */
_must_check_ int key_read_place_start(struct object_layer *o, unsigned pool,
                                      const struct id128 *bucket, struct slice key,
                                      const struct id128 *name, key_read_cb cb, void *arg,
                                      struct key_read **ret_read);
struct promise;
/* Reads a version by name from the drives that have just promised, so that one which is not there
 * cannot come below the promise any more. A zero name means the "null" version. */
_must_check_ int key_read_promised_start(const struct promise *p, const struct id128 *name,
                                         key_read_cb cb, void *arg, struct key_read **ret_read);
/* Tells the callback of a read by name whether a client has killed the version. */
bool key_read_was_killed(const struct key_read *read);
/* Tells a callback whether its ERR_UNAVAILABLE is due to a write that cannot be decided now. */
bool key_read_is_undecided(const struct key_read *read);
/* Ends the read without a callback. NULL is allowed. */
void key_read_close(struct key_read *read);

#endif
