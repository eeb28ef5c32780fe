/* rebuild.h: computes the chunks that some slots lack and stages them there.
 *
 * It reads the blob a window at a time, and reports a chunk as ready only if it matches the row's
 * digest. It keeps small chunks in memory, for an ACCEPT to carry. */
#ifndef KOFN_STORAGE_OBJECT_QUORUM_REBUILD_H
#define KOFN_STORAGE_OBJECT_QUORUM_REBUILD_H

#include "storage/object/quorum/stripe_reader.h"

/* Chunks travel inside the ACCEPT if one of these is true, into the index or into a segment. */
bool object_is_inline(const struct object_layer *o, const struct stripe_geometry *g);
bool object_is_appended(const struct object_layer *o, const struct stripe_geometry *g);

struct rebuild;
/* Runs once, later, and the receiver then calls rebuild_close. On success each slot in `ready` has
 * its chunk staged, or rebuild_units has it. After an error no slot is ready. */
typedef void (*rebuild_cb)(void *arg, int err, uint32_t ready);
/* All that this points to stays the caller's and outlives the rebuild. */
struct rebuild_args {
  const struct key_place *place;
  struct slice key;
  const struct row *row;  /* has data */
  uint32_t healthy, want; /* other slots, wanted ones too, are read where the healthy ones fail */
  uint32_t avoid;         /* never read */
  const struct stripe_reader_inline *inline_chunks; /* or NULL */
  /* Returns how long to pause after a window of so many bytes of data. It may be NULL. */
  uint64_t (*pause_ms)(void *arg, uint64_t bytes);
  bool appends; /* It keeps a chunk for a segment in memory too. The caller limits how many. */
  rebuild_cb cb;
  void *arg;
};
_must_check_ int rebuild_start(struct object_layer *o, const struct rebuild_args *args,
                               struct rebuild **ret_rebuild);
/* Returns true if it has failed because its result differs from the row's digest. */
bool rebuild_mismatched(const struct rebuild *rb);
/* Makes the callback run soon with ERR_CANCELLED. */
void rebuild_cancel(struct rebuild *rb);
/* Returns the inline chunk of a ready slot, valid until the close, or NULL if the chunk was
 * staged. */
const struct peer_unit *rebuild_units(const struct rebuild *rb, unsigned slot, unsigned *ret_count);
/* Drops the staged chunks, which no row is going to take. */
void rebuild_discard(struct rebuild *rb);
/* Frees the rebuild, after its callback. NULL is allowed. */
void rebuild_close(struct rebuild *rb);

#endif
