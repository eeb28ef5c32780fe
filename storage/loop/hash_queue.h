/* hash_queue.h: decides which works of one kind a CPU thread hashes side by side, and when.
 *
 * A thread takes a batch, advances it a little and brings it back, so a new work joins those that
 * have begun. That alone fills few lanes, because uploads take turns with their windows. The queue
 * therefore remembers how many works it lately held at once, and a work waits a bounded time for
 * that many. The works of a lone upload never meet another, and so they never wait.
 *
 * A stream is fastest on a core of its own. The works are therefore spread over half of the
 * threads, and the other half join in only for full batches. Works that are too few for a batch
 * that pays run one by one, on all threads.
 *
 * The queue has no lock and no clock. The caller brings both. */
#ifndef KOFN_STORAGE_LOOP_HASH_QUEUE_H
#define KOFN_STORAGE_LOOP_HASH_QUEUE_H

#include "codec/lanes/hash.h"
#include "storage/object/env.h"

#define HASH_QUEUE_NEVER UINT64_MAX
#define HASH_QUEUE_WAIT_US_MAX 4000
#define HASH_QUEUE_MEMORY_US 100000 /* After so long without a work, the next one counts as lone. */

struct hash_queue {
  struct lane_widths widths;
  unsigned spread;     /* batches that may run without being full */
  struct list waiting; /* env_work */
  unsigned waiting_count;
  unsigned held; /* works that wait or are in a batch */
  unsigned wave; /* what `held` has reached; a wave ends when as many works have left */
  unsigned wave_left;
  unsigned crowd;   /* the size that the next wave is expected to have */
  unsigned batches; /* taken and not brought back */
  uint64_t added_us;
};

struct hash_batch {
  unsigned count;
  struct env_work *works[LANE_WIDTH_MAX];
};

void hash_queue_init(struct hash_queue *q, struct lane_widths widths, unsigned threads);
void hash_queue_add(struct hash_queue *q, struct env_work *w, uint64_t now_us);
/* Returns the time from which a thread should take a batch, or HASH_QUEUE_NEVER. */
uint64_t hash_queue_due_us(const struct hash_queue *q);
/* Takes the batch that is due. */
void hash_queue_take(struct hash_queue *q, struct hash_batch *ret_batch);
/* Advances a batch for a fraction of a millisecond. This needs no lock. */
void hash_batch_run(const struct hash_batch *batch);
/* Queues the unfinished works again, and leaves the finished ones in the batch. */
void hash_queue_bring_back(struct hash_queue *q, struct hash_batch *batch);

#endif
