/* latch.h: makes the writers of a key take turns, so that no promise refuses a write in flight
 * (docs/internals/latches.md). A latch is advisory: consistency never depends on it.
 *
 *   latch_new -> latch_try, or latch_try_with a READ -> ... -> latch_take -> write -> latch_free
 *
 * Until latch_take, a latch is tentative and lapses by itself. An operation may therefore wait for
 * its client meanwhile, or for a read that needs the same latch to resolve the key.
 *
 * Every function accepts NULL, which stands for an operation without a latch. */
#ifndef KOFN_STORAGE_OBJECT_QUORUM_LATCH_H
#define KOFN_STORAGE_OBJECT_QUORUM_LATCH_H

#include "storage/object/layer.h"

#define LATCH_TENTATIVE_MS 250
#define LATCH_WAIT_MS_MAX 30000 /* in a queue that does not move */

enum latch_mode {
  LATCH_SHARED,    /* for a write without a promise; R drives grant it */
  LATCH_EXCLUSIVE, /* for a promise round; Q drives grant it */
};

struct latch;
typedef void (*latch_cb)(void *arg);

/* Copies `place` and `key`. Returns NULL if the layer uses no latches, or memory is short. */
struct latch *latch_new(struct object_layer *o, const struct key_place *place, struct slice key,
                        enum latch_mode mode);
/* Releases the latch. It may be called in any state, and inside the callback. */
void latch_free(struct latch *l);

/* Asks for a new latch without queueing for it. */
void latch_try(struct latch *l);
/* Combines latch_new and latch_try. */
struct latch *latch_try_exclusive(struct object_layer *o, unsigned pool, const struct id128 *bucket,
                                  struct slice key);
/* Tries a new latch at one slot, within a READ. Pass its reply to latch_tried. */
void latch_try_with(struct latch *l, struct peer_request *read);
void latch_tried(struct latch *l, const struct peer_call *read);

/* Returns true if the caller may write: it has the latch, or waiting is useless. Otherwise `cb`
 * runs once, later, when the queue has moved, and the caller asks again. */
_must_check_ bool latch_take(struct latch *l, latch_cb cb, void *arg);
/* Does the same, and leaves the latch tentative. */
_must_check_ bool latch_take_to_read(struct latch *l, latch_cb cb, void *arg);
/* Returns whether another writer was in the way. */
bool latch_was_contended(const struct latch *l);
/* Makes a latch that was taken tentative again, or ends that if it has not lapsed. */
void latch_set_tentative(struct latch *l, bool tentative);
/* Releases the latch at the slots `to` within a COMMIT, which must have the highest version that
 * the caller has used. latch_free must follow. */
void latch_release_with(struct latch *l, struct peer_request *commit, uint32_t to);

#endif
