/* usage_test.c: a drive without counters counts its rows in steps, while they change. */
#include "storage/protocol/usage.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/protocol/maintain.h"
#include "tests/unit/storage/drive/drive_bed.h"

#define KEYS 1500

static const struct id128 buckets[] = {{{1}}, {{2}}};
static struct bed bed;
static uint64_t sizes[KEYS]; /* 0: deleted */

/* Every seventh key is so long that it has a context of its own. */
static void key_write(unsigned i, uint64_t size) {
  static unsigned ver;
  char key[OBJECT_KEY_BYTES_MAX];
  struct peer_reply reply;
  struct bed_object o;
  uint8_t *bytes;
  snprintf(key, sizeof key, "%u%*s", i, i % 7 ? 0 : 600, "");
  ver++;
  bed_object(&o, key, size ? ROW_PUT : ROW_TOMB, ver, size, ver, ver);
  struct peer_request req = bed_accept_request(&o);
  req.bucket = buckets[i % 2];
  req.partition = (uint16_t)placement_partition(&req.bucket, req.key);
  cr_assert_eq(row_encode(&o.row, nullptr, 0, &req.bucket, req.key, &bytes, &req.row.len), 0);
  req.row.data = bytes;
  drive_batch_apply(bed.drive, &req, &reply);
  cr_assert_eq(reply.err, 0);
  req.verb = PEER_COMMIT;
  req.ver = o.row.ver;
  drive_batch_apply(bed.drive, &req, &reply);
  sizes[i] = size;
  free(bytes);
  bed_object_free(&o);
}

/* Returns false while the drive is counting. */
static bool counted(struct usage ret[2]) {
  static const uint8_t all[PARTITIONS_USUAL];
  struct peer_request req = bed_request(PEER_WORK, "");
  struct peer_reply reply;
  req.work.list = WORK_USAGE;
  req.work.buckets = slice_of(buckets, sizeof buckets);
  req.work.slots = slice_of(all, sizeof all);
  drive_read(bed.drive, &req, &reply);
  cr_assert_eq(reply.err, 0);
  struct byte_reader r = byte_reader_of(slice_of(reply.body, reply.body_len));
  bool counting = get_u8(&r) & USAGE_COUNTING;
  for (unsigned i = 0; i < 2; i++) ret[i] = peer_usage_get(&r).counted;
  free(reply.body);
  return !counting;
}

static void setup(void) {
  struct usage unused[2];
  atomic_store(&bed_now_ms, BED_NOW_MS);
  bed_start(&bed);
  cr_assert_eq(drive_batch_begin(bed.drive), 0);
  for (unsigned i = 0; i < KEYS; i++) key_write(i, 1 + i);
  cr_assert_eq(drive_batch_commit(bed.drive), 0);
  bed_gc(&bed);
  cr_assert_eq(drive_batch_begin(bed.drive), 0);
  cr_assert_eq(usage_forget(bed.drive), 0);
  key_write(0, 1); /* A batch with a request walks only a few rows. */
  cr_assert_eq(drive_batch_commit(bed.drive), 0);
  cr_assert(!counted(unused));
}

static void teardown(void) {
  bed_end(&bed);
}
TestSuite(usage, .init = setup, .fini = teardown);

static void check_now(void) {
  struct usage have[2], want[2] = {{0}};
  cr_assert(counted(have));
  for (unsigned i = 0; i < KEYS; i++)
    if (sizes[i])
      usage_add(&want[i % 2], &(struct usage){.objects = 1, .bytes = sizes[i], .blobs = 1});
  cr_assert_arr_eq(have, want, sizeof want);
}

static void check_exact(void) {
  bed_gc(&bed);
  check_now();
}

Test(usage, replaced_rows_do_not_count_while_they_wait_to_be_dropped) {
  check_exact();
  for (unsigned i = 0; i < 4; i++) {
    cr_assert_eq(drive_batch_begin(bed.drive), 0);
    key_write(i, 50);
    if (i > 0) key_write(i, i % 2 ? 70 : 0);
    cr_assert_eq(drive_batch_commit(bed.drive), 0);
    check_now();
  }
  check_exact();
}

Test(usage, an_idle_drive_goes_on_counting_after_a_restart) {
  bed_reopen(&bed);
  check_exact();
}

Test(usage, rows_change_before_and_behind_the_walk) {
  struct usage unused[2];
  unsigned steps = 0, n = 0;
  for (; !counted(unused); steps++) {
    cr_assert_lt(steps, 100);
    cr_assert_eq(drive_batch_begin(bed.drive), 0);
    for (unsigned i = 0; i < 60; i++, n++) key_write(n * 617 % KEYS, n % 3 ? n : 0);
    cr_assert_eq(drive_batch_commit(bed.drive), 0);
  }
  cr_assert_gt(steps, 5);
  check_exact();
}
