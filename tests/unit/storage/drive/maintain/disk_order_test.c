/* disk_order_test.c: sorted lists have every row, across restarts and without scratch space. */
#include "storage/protocol/wire/disk_order.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "tests/unit/storage/drive/drive_bed.h"

#define OBJECTS 300
#define PAGE_ROWS 20

static struct bed bed;
static struct store_ops ops;
static uint8_t cursor[WORK_CURSOR_BYTES_MAX] = {WORK_CURSOR_DISK_ORDER};
static size_t cursor_len = 1;
static unsigned seen[OBJECTS], served, steps_back, previous, rows_only;

/* The keys have the greatest length, and are not in the order of their writes. */
static void setup(void) {
  bed_start(&bed);
  bed.opt.segment_bytes = 2u << 20; /* A run then has about 30 keys. */
  bed_reopen(&bed);
  cr_assert_eq(drive_batch_begin(bed.drive), 0);
  for (unsigned i = 0; i < OBJECTS; i++) {
    char key[KEY_BYTES_MAX + 1];
    struct bed_object o;
    struct peer_reply reply;
    snprintf(key, sizeof key, "%03u%01021u", i * 7919 % OBJECTS, i);
    bed_object(&o, key, ROW_PUT, i + 1, 20000, i + 1, i + 1);
    struct peer_request req = bed_accept_request(&o);
    req.to_segment = true;
    drive_batch_apply(bed.drive, &req, &reply);
    cr_assert_eq(reply.err, 0);
    req = bed_request(PEER_COMMIT, key);
    req.ver = o.row.ver;
    req.commit.missing = 1;
    drive_batch_apply(bed.drive, &req, &reply);
    bed_object_free(&o);
  }
  cr_assert_eq(drive_batch_commit(bed.drive), 0);
}

static void teardown(void) {
  bed_end(&bed);
}

TestSuite(disk_order, .init = setup, .fini = teardown);

static struct store_ops *patched(void) {
  ops = *bed.drive->store->ops;
  bed.drive->store->ops = &ops;
  return &ops;
}

static int read_page(enum work_list list, bool takes) {
  _cleanup_(peer_call_release) struct peer_call call = {bed_request(PEER_WORK, "k")};
  call.req.work = (struct work_request){list, PAGE_ROWS, slice_of(cursor, cursor_len)};
  drive_read(bed.drive, &call.req, &call.reply);
  if (call.reply.err < 0 || !takes) return call.reply.err;
  struct byte_reader r = byte_reader_of(slice_of(call.reply.body, call.reply.body_len));
  for (struct peer_work e; peer_work_next(&r, &e) > 0;) {
    rows_only += (e.type & RECORD_ROW_ONLY) != 0;
    if (list == WORK_ALL && !(e.type & RECORD_CHUNK_ONLY)) continue;
    const unsigned number = (unsigned)((e.ver.hlc - bed_ver(1).hlc) >> VERSION_HLC_SHIFT);
    steps_back += number < previous;
    seen[previous = number]++;
    served++;
  }
  const struct slice next = peer_keys_cursor(&r);
  cr_assert(!r.failed && next.len <= sizeof cursor);
  cursor_len = next.len;
  if (next.len) memcpy(cursor, next.data, next.len);
  return 0;
}

static void read_rest(enum work_list list) {
  while (cursor_len) cr_assert_eq(read_page(list, true), 0);
  for (unsigned i = 0; i < OBJECTS; i++) cr_assert(seen[i], "object %u is left out", i);
}

Test(disk_order, a_scrub_resumes_in_order) {
  const unsigned files = bed_files(&bed);
  while (served < OBJECTS / 2) {
    cr_assert_eq(read_page(WORK_ALL, false), 0); /* The host repeats each page. */
    cr_assert_eq(read_page(WORK_ALL, true), 0);
  }
  cr_assert_eq(bed_files(&bed), files);
  bed_reopen(&bed);
  read_rest(WORK_ALL);
  cr_assert_eq(rows_only, OBJECTS);
  cr_assert_leq(served, OBJECTS + 1);
  cr_assert_eq(steps_back, 0);
}

Test(disk_order, the_cursor_has_the_bytes_that_are_left) {
  cr_assert_eq(work_cursor_bytes_left(slice_of(cursor, cursor_len)), WORK_BYTES_UNKNOWN);
  while (!served) cr_assert_eq(read_page(WORK_ALL, true), 0);
  const uint64_t each = work_cursor_bytes_left(slice_of(cursor, cursor_len)) / (OBJECTS - served);
  cr_assert(each > 0 && 20000 % each == 0);
  bed_reopen(&bed); /* The new sort repeats one chunk. */
  while (read_page(WORK_ALL, true) == 0 && cursor_len) {
    const uint64_t all = served + work_cursor_bytes_left(slice_of(cursor, cursor_len)) / each;
    cr_assert(all == OBJECTS || all == OBJECTS + 1);
  }
}

Test(disk_order, long_chunks_end_a_page) {
  for (unsigned i = 0; i < 2; i++) {
    struct bed_object o;
    const char *key = i ? "long 1" : "long 0";
    bed_object(&o, key, ROW_PUT, i + 1, 20u << 20, OBJECTS + i + 1, OBJECTS + i + 1);
    cr_assert_eq(bed_accept_staged(&bed, &o).err, 0);
    bed_commit(&bed, key, i + 1, 0);
    bed_object_free(&o);
  }
  while (served <= OBJECTS) cr_assert_eq(read_page(WORK_ALL, true), 0);
  cr_assert_eq(served, OBJECTS + 1);
  read_rest(WORK_ALL);
  cr_assert_eq(served, OBJECTS + 2);
}

Test(disk_order, a_heal_has_each_entry_once) {
  read_rest(WORK_HEAL);
  cr_assert_eq(served, OBJECTS);
}

static int write_fails(struct store_file *f, struct iovec *iov, unsigned count, uint64_t offset) {
  return ERR_NO_SPACE;
}

Test(disk_order, a_full_disk_sorts_in_windows) {
  patched()->file_write = write_fails;
  while (served < OBJECTS / 2 + PAGE_ROWS) cr_assert_eq(read_page(WORK_ALL, true), 0);
  cr_assert_gt(steps_back, 0);
  bed_reopen(&bed);
  read_rest(WORK_ALL);
  cr_assert_leq(served, OBJECTS + 3 * PAGE_ROWS);
}

static int read_zeros(struct store_file *f, struct iovec *iov, unsigned count, uint64_t offset) {
  memset(iov->iov_base, 0, iov->iov_len);
  return 0;
}

Test(disk_order, a_damaged_scratch_file_loses_no_row) {
  patched()->file_read = read_zeros;
  while (read_page(WORK_ALL, true) == 0) cr_assert(cursor_len);
  read_rest(WORK_ALL);
}

static unsigned overtaken;

static int write_slowly(struct store_file *f, struct iovec *iov, unsigned count, uint64_t offset) {
  if (!overtaken++) cr_assert_eq(read_page(WORK_HEAL, false), ERR_TIMEOUT);
  return ERR_NO_SPACE;
}

Test(disk_order, a_repeat_during_a_late_request_starts_no_second_sort) {
  patched()->file_write = write_slowly;
  read_rest(WORK_HEAL);
  cr_assert(overtaken && served == OBJECTS);
}
