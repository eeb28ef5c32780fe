/* md5_queue_test.c: who waits for whom, on a clock that the test sets. */
#include "storage/loop/md5_queue.h"

#include <criterion/criterion.h>

enum { WIDTH = 8, WORKS = 64, WINDOW = 1 << 20 };

static struct md5_queue q;
static struct md5_job jobs[WORKS];
static struct env_work works[WORKS];
static unsigned added;
static uint64_t now_us = 1;

static void add(unsigned count) {
  for (; count > 0; count--, added++) {
    jobs[added].len = WINDOW;
    works[added].md5 = &jobs[added];
    md5_queue_add(&q, &works[added], now_us);
  }
}

static bool due(void) {
  return md5_queue_due_us(&q) <= now_us;
}

static struct md5_batch take(void) {
  struct md5_batch batch;
  cr_assert(due());
  md5_queue_take(&q, &batch);
  return batch;
}

/* Finishes the next batch and returns its size. */
static unsigned finish(void) {
  struct md5_batch batch = take();
  for (unsigned i = 0; i < batch.count; i++) batch.works[i]->md5->len = 0;
  md5_queue_bring_back(&q, &batch);
  return batch.count;
}

static void after_a_crowd_of(unsigned count) {
  md5_queue_init(&q, WIDTH, 2);
  add(count);
  cr_assert_eq(finish(), count);
}

Test(md5_queue, a_lone_upload_never_waits) {
  md5_queue_init(&q, WIDTH, 2);
  for (unsigned window = 0; window < 10; window++) {
    add(1);
    cr_assert_eq(finish(), 1);
    cr_assert_eq(md5_queue_due_us(&q), MD5_QUEUE_NEVER);
  }
}

Test(md5_queue, a_work_joins_a_batch_that_has_begun) {
  md5_queue_init(&q, WIDTH, 2);
  add(1);
  struct md5_batch batch = take();
  add(2);
  cr_assert_eq(md5_queue_due_us(&q), MD5_QUEUE_NEVER);
  md5_queue_bring_back(&q, &batch);
  cr_assert_eq(batch.count, 0);
  cr_assert_eq(finish(), 3);
}

Test(md5_queue, uploads_that_have_met_wait_for_each_other) {
  after_a_crowd_of(4);
  add(3);
  cr_assert_not(due());
  add(1);
  cr_assert_eq(finish(), 4);
}

Test(md5_queue, the_last_of_a_crowd_waits_a_bounded_time_and_soon_not_at_all) {
  after_a_crowd_of(WIDTH);
  unsigned waits = 0;
  for (add(1); !due(); add(1)) {
    cr_assert_leq(++waits, 3);
    now_us += MD5_QUEUE_WAIT_US_MAX;
    cr_assert_eq(finish(), 1);
  }
}

Test(md5_queue, works_that_end_one_by_one_still_count_as_a_crowd) {
  md5_queue_init(&q, WIDTH, 2);
  add(4);
  now_us += MD5_QUEUE_WAIT_US_MAX;
  for (unsigned i = 0; i < 4; i++) {
    struct md5_batch batch = take();
    jobs[i].len = 0;
    md5_queue_bring_back(&q, &batch);
  }
  add(3);
  cr_assert_not(due());
}

Test(md5_queue, a_pause_ends_the_memory_of_a_crowd) {
  after_a_crowd_of(WIDTH);
  now_us += MD5_QUEUE_MEMORY_US;
  add(1);
  cr_assert(due());
}

Test(md5_queue, the_second_half_of_the_threads_takes_full_batches) {
  md5_queue_init(&q, WIDTH, 2);
  add(2 * WIDTH - 1);
  cr_assert_eq(take().count, WIDTH);
  cr_assert_not(due());
  add(1);
  cr_assert_eq(take().count, WIDTH);
}

Test(md5_queue, with_many_threads_each_upload_has_its_own) {
  md5_queue_init(&q, WIDTH, 16);
  add(8);
  for (unsigned i = 0; i < 8; i++) cr_assert_eq(take().count, 1);
}
