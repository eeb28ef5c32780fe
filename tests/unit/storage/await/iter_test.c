/* iter_test.c: iterators across the ends of pages, after an error, and in a cancelled fiber. The
 * fake drives keep no versions, so tests/sites covers iter_next_version. */
#include "storage/await/iter.h"

#include <criterion/criterion.h>

#include "tests/unit/storage/object/bucket/bucket_bed.h"
#include "tests/unit/storage/object/fiber_test_case.h"

#define ALL_SLOTS 0x3f

static const char *const names[] = {"a1", "b1", "b2", "b3", "b4", "c1"};

static void fill(void) {
  setup();
  for (size_t i = 0; i < ARRAY_LEN(names); i++) {
    cr_assert_eq(create(&cluster->objects, names[i]).err, 0);
    fake_object_store(cluster, slice_str(names[i]), (const uint8_t *)"x", 1, ALL_SLOTS, ALL_SLOTS);
  }
}

TestSuite(iter, .init = fill, .fini = teardown);

static _waits_ void expect_object(struct iter *it, const char *key) {
  const struct object_list_item *item = iter_next_object(it);
  cr_assert(item && slice_eq(item->key, slice_str(key)), "expected %s", key);
}

FIBER_TEST(iter, every_size_of_page_gives_the_same_items) {
  for (unsigned size = 0; size <= 4; size++) {
    _cleanup_(iter_free) struct iter objects = {&cluster->objects, &cluster->bucket,
                                                .prefix = SLICE_LIT("b"), .after = SLICE_LIT("b1"),
                                                .page_items = size};
    _cleanup_(iter_free) struct iter buckets = objects;
    for (size_t i = 2; i <= 4; i++) {
      cr_assert(iter_may_have_more(&objects));
      expect_object(&objects, names[i]);
      const struct bucket_info *bucket = iter_next_bucket(&buckets);
      cr_assert(bucket && strcmp(bucket->name, names[i]) == 0);
    }
    cr_assert(!iter_next_object(&objects) && objects.err == 0 && !iter_may_have_more(&objects));
    cr_assert(!iter_next_bucket(&buckets) && buckets.err == 0);
  }
}

static void upload_created(void *wait, int err, const struct id128 *upload) {
  fiber_done(wait, err);
}

FIBER_TEST(iter, a_page_may_end_between_the_uploads_of_one_key) {
  _cleanup_(iter_free) struct iter it = {&cluster->objects, &cluster->bucket, .page_items = 2};
  for (int i = 0; i < 3; i++) {
    struct fiber_wait wait = FIBER_WAIT(nullptr);
    const int err =
        upload_create_start(it.o, it.bucket, SLICE_LIT("k"), nullptr, 0, upload_created, &wait);
    cr_assert_eq(fiber_await(&wait, err), 0);
  }
  for (int i = 0; i < 3; i++) cr_assert(iter_next_upload(&it));
  cr_assert(!iter_next_upload(&it) && it.err == 0);
}

FIBER_TEST(iter, a_failed_page_is_not_the_end_and_can_be_retried) {
  _cleanup_(iter_free) struct iter it = {&cluster->objects, &cluster->bucket, .page_items = 1};
  expect_object(&it, "a1");
  for (unsigned d = 0; d < cluster->drive_count; d++) fake_peer_down(&cluster->drives[d]);
  cr_assert(!iter_next_object(&it) && it.err == ERR_UNAVAILABLE);
  for (unsigned d = 0; d < cluster->drive_count; d++) fake_peer_up(&cluster->drives[d]);
  cr_assert(!iter_next_object(&it), "the error stays until the caller clears it");
  it.err = 0;
  expect_object(&it, "b1");
}

FIBER_TEST(iter, a_cancellation_ends_it_within_a_page) {
  _cleanup_(iter_free) struct iter it = {&cluster->objects, &cluster->bucket};
  expect_object(&it, "a1");
  fibers_stop(&bed.env);
  cr_assert(!iter_next_object(&it) && it.err == ERR_CANCELLED);
}

static void stop_fibers(struct fake_event *event) {
  fibers_stop(&bed.env);
}

FIBER_TEST(iter, a_cancellation_does_not_wait_for_silent_drives) {
  _cleanup_(iter_free) struct iter it = {&cluster->objects, &cluster->bucket};
  struct fake_event stop = {0};
  const uint64_t began_ms = bed.now_ms;
  for (unsigned d = 0; d < cluster->drive_count; d++) cluster->drives[d].silent = true;
  fake_event_start(&bed, &stop, 10, stop_fibers);
  cr_assert(!iter_next_object(&it) && it.err == ERR_CANCELLED);
  cr_assert_lt(bed.now_ms, began_ms + 20);
}
