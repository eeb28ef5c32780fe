/* recheck.h: compares keys again whose writes may reach the remote late.
 *
 *   a write in doubt -> a document -> four times, ever later: a change in the feed -> copy_recheck
 *
 * A write that was cancelled or got no answer can still take effect, on top of newer copies. Its
 * condition (server/copy/condition.c) prevents most of that, and a recheck repairs the rest. The
 * last recheck comes after the write's signature has expired.
 *
 * Any host writes the documents, and the host that serves the remote moves them on. The feed does
 * the rest: it keeps the change through crashes, retries it, and makes `wait` wait for it. */
#ifndef KOFN_SERVER_REPLICATE_RECHECK_H
#define KOFN_SERVER_REPLICATE_RECHECK_H

#include "storage/await/await.h"
#include "storage/object/feed/feed.h"

/* A part of struct site. All zero is valid. */
struct rechecks {
  struct doubt *unstored; /* a stack */
  unsigned unstored_count;
  struct fiber_group storer, round;
  uint64_t round_ms; /* when the next one is due */
};

struct site;

/* Schedules the rechecks of a key. The next tick stores that. A host that no longer serves the
 * remote does not retry the key itself, so its first recheck is due at once. */
void recheck_add(struct site *site, const struct bucket_info *bucket, struct slice key);
/* Starts the background work that is due. The owner calls it several times a second. */
void recheck_tick(struct site *site);
/* Ends that work, and makes a last attempt to store what was added. */
_waits_ void recheck_stop(struct site *site);

bool change_is_recheck(const struct feed_change *change);

#endif
