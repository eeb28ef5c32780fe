/* hash_queue_test.c: who waits for whom, on a clock that the test sets. */
#include "storage/loop/hash_queue.h"

#include <criterion/criterion.h>

enum { WIDTH = 8, WORKS = 64, WINDOW = 1 << 20 };

static struct lane_widths widths = {2, WIDTH};
static struct hash_queue q;
static struct lane_job jobs[WORKS];
static struct env_work works[WORKS];
static unsigned added;
static uint64_t now_us = 1;

static void add(unsigned count) {
  for (; count > 0; count--, added++) {
    jobs[added].len = WINDOW;
    works[added].hash = &jobs[added];
    hash_queue_add(&q, &works[added], now_us);
  }
}

static bool due(void) {
  return hash_queue_due_us(&q) <= now_us;
}

static struct hash_batch take(void) {
  struct hash_batch batch;
  cr_assert(due());
  hash_queue_take(&q, &batch);
  return batch;
}

/* Finishes the next batch and returns its size. */
static unsigned finish(void) {
  struct hash_batch batch = take();
  for (unsigned i = 0; i < batch.count; i++) batch.works[i]->hash->len = 0;
  hash_queue_bring_back(&q, &batch);
  return batch.count;
}

static void after_a_crowd_of(unsigned count) {
  hash_queue_init(&q, widths, 2);
  add(count);
  cr_assert_eq(finish(), count);
}

Test(hash_queue, a_lone_upload_never_waits) {
  hash_queue_init(&q, widths, 2);
  for (unsigned window = 0; window < 10; window++) {
    add(1);
    cr_assert_eq(finish(), 1);
    cr_assert_eq(hash_queue_due_us(&q), HASH_QUEUE_NEVER);
  }
}

Test(hash_queue, a_work_joins_a_batch_that_has_begun) {
  hash_queue_init(&q, widths, 2);
  add(1);
  struct hash_batch batch = take();
  add(2);
  cr_assert_eq(hash_queue_due_us(&q), HASH_QUEUE_NEVER);
  hash_queue_bring_back(&q, &batch);
  cr_assert_eq(batch.count, 0);
  cr_assert_eq(finish(), 3);
}

Test(hash_queue, uploads_that_have_met_wait_for_each_other) {
  after_a_crowd_of(4);
  add(3);
  cr_assert_not(due());
  add(1);
  cr_assert_eq(finish(), 4);
}

Test(hash_queue, the_last_of_a_crowd_waits_a_bounded_time_and_soon_not_at_all) {
  after_a_crowd_of(WIDTH);
  unsigned waits = 0;
  for (add(1); !due(); add(1)) {
    cr_assert_leq(++waits, 3);
    now_us += HASH_QUEUE_WAIT_US_MAX;
    cr_assert_eq(finish(), 1);
  }
}

Test(hash_queue, works_that_end_one_by_one_still_count_as_a_crowd) {
  hash_queue_init(&q, widths, 2);
  add(4);
  now_us += HASH_QUEUE_WAIT_US_MAX;
  for (unsigned i = 0; i < 4; i++) {
    struct hash_batch batch = take();
    jobs[i].len = 0;
    hash_queue_bring_back(&q, &batch);
  }
  add(3);
  cr_assert_not(due());
}

Test(hash_queue, a_pause_ends_the_memory_of_a_crowd) {
  after_a_crowd_of(WIDTH);
  now_us += HASH_QUEUE_MEMORY_US;
  add(1);
  cr_assert(due());
}

Test(hash_queue, the_second_half_of_the_threads_takes_full_batches) {
  hash_queue_init(&q, widths, 2);
  add(2 * WIDTH - 1);
  cr_assert_eq(take().count, WIDTH);
  cr_assert_not(due());
  add(1);
  cr_assert_eq(take().count, WIDTH);
}

Test(hash_queue, with_many_threads_each_upload_has_its_own) {
  hash_queue_init(&q, widths, 16);
  add(8);
  for (unsigned i = 0; i < 8; i++) cr_assert_eq(take().count, 1);
}

Test(hash_queue, works_too_few_for_a_batch_run_at_once_and_alone) {
  widths.least = 4;
  hash_queue_init(&q, widths, 2);
  add(3);
  for (unsigned i = 0; i < 3; i++) cr_assert_eq(take().count, 1);
}
