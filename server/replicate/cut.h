/* cut.h: brings a remote to the state that this cluster had at one moment.
 *
 *   hold back the changes after T -> those up to T are done -> was a later one sent? -> hold all
 *                    ^------------------ yes: move T to that change ----'
 *
 * A copy sends a key as it is now, so it may include a change that still waits in the feed. The
 * key's earlier state is then not at the remote, and often no longer exists. */
#ifndef KOFN_SERVER_REPLICATE_CUT_H
#define KOFN_SERVER_REPLICATE_CUT_H

#include <jansson.h>

#include "storage/await/iter.h"
#include "storage/object/feed/feed.h"

struct site;

/* The shipper sets `wake`, and zeroes the rest. Dates are those of the wall clock. */
struct cut {
  struct fiber_cond *wake;
  unsigned running;
  uint64_t started;
  uint64_t time_ms;              /* of the last cut */
  uint64_t oldest_ms, newest_ms; /* the dates of the changes that have started since the last cut */
  uint64_t active_ms;            /* when the last one ended, by the loop's clock */
  json_t *changes;               /* since the last cut; see struct cut_view */

  uint64_t hold_ms; /* Changes with a later date are held back. 0: none is */
  bool holds_all;
  const struct feed_change **held;
  size_t held_count;
  const json_t *living; /* during cut_make */
  unsigned timeouts;    /* by slow copies, in a row; each doubles the next cut's patience */
  uint64_t read_ms;     /* how long the last cut has read the feed */
  uint64_t stalled_ms;  /* how long it has held changes if it has lost patience, or 0 */

  /* When each key was last read for a copy. Any key may have been read up to `floor_ms`. */
  struct cut_read *reads;
  size_t read_count;
  uint64_t floor_ms;

  struct {
    bool reading;
    uint64_t date_ms, valid_ms;
    struct id128 sequencer;
  } first_write; /* in the feed */
};

/* What waits in the feed. */
struct cut_view {
  uint64_t time_ms; /* No change up to this date does. */
  /* Has an object for each bucket with changes, by its identity in hex. That may have:
   *   gap       changes were dropped, or the cut has not waited for them
   *   backdated how many changes can make a version appear that is dated before the cut
   *   ahead     how many have been sent already, and `ahead_key`, the key of one */
  json_t *buckets;
  struct byte_writer unsure; /* for journal_store: the slots of the changes that are ahead */
};
void cut_view_free(struct cut_view *view);
/* Returns whether the change can alter what its version's slot holds (manifest/line.h). */
static inline bool change_has_slot(const struct feed_change *change) {
  return change->kind <= FEED_KILLED;
}

/* These take the place of feed_take, and follow feed_done or feed_retry. */
const struct feed_change *cut_take(struct site *site);
void cut_change_ended(struct site *site);
/* A copy of the key has ended. An empty key stands for a full scan. */
void cut_note_read(struct site *site, const struct bucket_info *bucket, struct slice key);

/* Makes a cut, and holds all changes until cut_release, which must also follow an error. `living`
 * has the identities of the buckets that exist, with false for those that it need not wait for. */
_waits_ int cut_make(struct site *site, const json_t *living, struct cut_view *ret);
void cut_release(struct site *site);
/* Gives all changes since the last cut, whether they have started or not. */
_waits_ int cut_changes_since(struct site *site, struct cut_view *ret);
/* Hands the held changes back to the feed, and frees all memory. */
void cut_reset(struct site *site);

/* Returns false if a write that came before the change may still be in the feed. */
_waits_ bool cut_earlier_writes_done(struct site *site, const struct feed_change *change);

struct cut_search {
  struct id128 bucket; /* its identity */
  struct slice key;
  bool kills_count; /* The deletion of a version counts too. */

  uint64_t deleted_ms; /* the date of the key's last deletion in the feed, or 0 */
  bool has_gap;
};
/* Reads the whole feed, and fills in the second paragraph. */
_waits_ int cut_find_deletion(struct site *site, struct cut_search *search);

#endif
