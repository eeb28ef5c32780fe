/* hash_queue.c: see hash_queue.h. */
#include "storage/loop/hash_queue.h"

#define BATCH_BLOCKS 1024
#define HASHED_BYTES_PER_US 512 /* about what one stream does */

void hash_queue_init(struct hash_queue *q, struct lane_widths widths, unsigned threads) {
  *q = (struct hash_queue){.widths = widths, .spread = MAX(threads / 2, 1u)};
  list_init(&q->waiting);
}

/* Returns the size of the batches that the crowd would fill. */
static unsigned queue_share(const struct hash_queue *q) {
  const unsigned share = DIV_UP(q->crowd, q->spread);
  return share < q->widths.least ? 1 : MIN(share, q->widths.most);
}

void hash_queue_add(struct hash_queue *q, struct env_work *w, uint64_t now_us) {
  if (now_us - q->added_us >= HASH_QUEUE_MEMORY_US) q->crowd = 0;
  q->added_us = now_us;
  q->held++;
  q->wave = MAX(q->wave, q->held);
  q->crowd = MAX(q->crowd, q->wave);
  /* The work waits no longer than it would behind the others if each were hashed by itself. */
  uint64_t wait_us = (queue_share(q) - 1) * (w->hash->len / HASHED_BYTES_PER_US);
  w->due_us = now_us + MIN(wait_us, (uint64_t)HASH_QUEUE_WAIT_US_MAX);
  list_push_back(&q->waiting, &w->link);
  q->waiting_count++;
}

uint64_t hash_queue_due_us(const struct hash_queue *q) {
  if (q->waiting_count == 0) return HASH_QUEUE_NEVER;
  if (q->waiting_count >= queue_share(q)) return 0;
  uint64_t due_us = HASH_QUEUE_NEVER;
  if (q->batches >= q->spread) return due_us; /* The works join a batch that comes back. */
  list_foreach(l, &q->waiting) {
    due_us = MIN(due_us, container_of(l, struct env_work, link)->due_us);
  }
  return due_us;
}

void hash_queue_take(struct hash_queue *q, struct hash_batch *ret_batch) {
  ret_batch->count = MIN(q->waiting_count, queue_share(q));
  for (unsigned i = 0; i < ret_batch->count; i++)
    ret_batch->works[i] = container_of(list_pop_front(&q->waiting), struct env_work, link);
  q->waiting_count -= ret_batch->count;
  q->batches++;
}

void hash_batch_run(const struct hash_batch *batch) {
  struct lane_job *jobs[LANE_WIDTH_MAX] = {0};
  for (unsigned i = 0; i < batch->count; i++) jobs[i] = batch->works[i]->hash;
  lane_jobs_advance(jobs, batch->count, BATCH_BLOCKS);
}

/* When a wave has left, the queue stops expecting half of the works that did not come with it. */
static void queue_release(struct hash_queue *q, unsigned count) {
  q->held -= count;
  q->wave_left += count;
  if (q->wave_left < q->wave) return;
  q->crowd = (q->crowd + q->wave) / 2;
  q->wave = q->held;
  q->wave_left = 0;
}

void hash_queue_bring_back(struct hash_queue *q, struct hash_batch *batch) {
  unsigned finished = 0;
  for (unsigned i = 0; i < batch->count; i++) {
    struct env_work *w = batch->works[i];
    if (w->hash->len == 0) {
      batch->works[finished++] = w;
    } else {
      list_push_back(&q->waiting, &w->link);
      q->waiting_count++;
    }
  }
  queue_release(q, finished);
  q->batches--;
  batch->count = finished;
}
