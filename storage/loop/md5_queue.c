/* md5_queue.c: see md5_queue.h. */
#include "storage/loop/md5_queue.h"

#define BATCH_BLOCKS 1024
#define HASHED_BYTES_PER_US 512 /* about what one stream does */

void md5_queue_init(struct md5_queue *q, unsigned width, unsigned threads) {
  *q = (struct md5_queue){.width = width, .spread = MAX(threads / 2, 1u)};
  list_init(&q->waiting);
}

/* Returns the size of the batches that the crowd would fill. */
static unsigned queue_share(const struct md5_queue *q) {
  return MIN(DIV_UP(q->crowd, q->spread), q->width);
}

void md5_queue_add(struct md5_queue *q, struct env_work *w, uint64_t now_us) {
  if (now_us - q->added_us >= MD5_QUEUE_MEMORY_US) q->crowd = 0;
  q->added_us = now_us;
  q->held++;
  q->wave = MAX(q->wave, q->held);
  q->crowd = MAX(q->crowd, q->wave);
  /* The work waits no longer than it would behind the others if each were hashed by itself. */
  uint64_t wait_us = (queue_share(q) - 1) * (w->md5->len / HASHED_BYTES_PER_US);
  w->due_us = now_us + MIN(wait_us, (uint64_t)MD5_QUEUE_WAIT_US_MAX);
  list_push_back(&q->waiting, &w->link);
  q->waiting_count++;
}

uint64_t md5_queue_due_us(const struct md5_queue *q) {
  if (q->waiting_count == 0) return MD5_QUEUE_NEVER;
  if (q->waiting_count >= queue_share(q)) return 0;
  uint64_t due_us = MD5_QUEUE_NEVER;
  if (q->batches >= q->spread) return due_us; /* The works join a batch that comes back. */
  list_foreach(l, &q->waiting) {
    due_us = MIN(due_us, container_of(l, struct env_work, link)->due_us);
  }
  return due_us;
}

void md5_queue_take(struct md5_queue *q, struct md5_batch *ret_batch) {
  ret_batch->count = MIN(q->waiting_count, queue_share(q));
  for (unsigned i = 0; i < ret_batch->count; i++)
    ret_batch->works[i] = container_of(list_pop_front(&q->waiting), struct env_work, link);
  q->waiting_count -= ret_batch->count;
  q->batches++;
}

void md5_batch_run(const struct md5_batch *batch) {
  struct md5_job *jobs[MD5_WIDTH_MAX] = {0};
  for (unsigned i = 0; i < batch->count; i++) jobs[i] = batch->works[i]->md5;
  md5_advance(jobs, batch->count, BATCH_BLOCKS);
}

/* When a wave has left, the queue stops expecting half of the works that did not come with it. */
static void queue_release(struct md5_queue *q, unsigned count) {
  q->held -= count;
  q->wave_left += count;
  if (q->wave_left < q->wave) return;
  q->crowd = (q->crowd + q->wave) / 2;
  q->wave = q->held;
  q->wave_left = 0;
}

void md5_queue_bring_back(struct md5_queue *q, struct md5_batch *batch) {
  unsigned finished = 0;
  for (unsigned i = 0; i < batch->count; i++) {
    struct env_work *w = batch->works[i];
    if (w->md5->len == 0) {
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
