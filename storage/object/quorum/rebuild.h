/* rebuild.h: computes the chunks that some slots lack and stages them there.
 *
 * It reads the blob a window at a time, and reports a chunk as ready only if it matches the row's
 * digest. It keeps small chunks in memory, for an ACCEPT to carry. */
#ifndef KOFN_STORAGE_OBJECT_QUORUM_REBUILD_H
#define KOFN_STORAGE_OBJECT_QUORUM_REBUILD_H

#include "storage/object/quorum/stripe_reader.h"

/* True where chunks of this geometry travel inside the ACCEPT. */
bool object_is_inline(const struct object_layer *o, const struct stripe_geometry *g);

struct rebuild;
/* Runs once, later, and the receiver then calls rebuild_close. On success each slot in `ready` has
 * its chunk staged, or rebuild_units has it. After an error no slot is ready. */
typedef void (*rebuild_cb)(void *arg, int err, uint32_t ready);
/* place, key and row stay the caller's and outlive the rebuild (rebuild_close). `row` has data. */
_must_check_ int rebuild_start(struct object_layer *o, const struct key_place *place,
                               struct slice key, const struct row *row, uint32_t healthy,
                               uint32_t want, rebuild_cb cb, void *arg,
                               struct rebuild **ret_rebuild);
/* Makes the callback run soon with ERR_CANCELLED. */
void rebuild_cancel(struct rebuild *rb);
/* Returns the inline chunk of a ready slot, valid until the close, or NULL if the chunk was
 * staged. */
const struct peer_unit *rebuild_units(const struct rebuild *rb, unsigned slot, unsigned *ret_count);
/* Frees the rebuild, after its callback. NULL is allowed. */
void rebuild_close(struct rebuild *rb);

#endif
