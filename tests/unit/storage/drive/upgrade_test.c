/* upgrade_test.c: a drive of an earlier format is upgraded once, and only by a real open. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/unit/storage/drive/drive_bed.h"

constexpr size_t LIFE_LEVEL_AT = 16;

static struct bed bed;
static struct drive_error error;

static void setup(void) {
  struct bed_object o;
  atomic_store(&bed_now_ms, BED_NOW_MS);
  bed_start(&bed);
  bed_object(&o, "k", ROW_PUT, 1, 100, 1, 1);
  cr_assert_eq(bed_accept(&bed, &o).err, 0);
  bed_object_free(&o);
}

static void teardown(void) {
  bed_end(&bed);
}
TestSuite(upgrade, .init = setup, .fini = teardown);

static void set_byte(struct store_txn *txn, const char *name, size_t at, uint8_t byte) {
  uint8_t copy[512];
  struct slice v;
  cr_assert(store_get(txn, STORE_SYS, slice_str(name), &v) == 0 && v.len <= sizeof copy);
  memcpy(copy, v.data, v.len);
  copy[at] = byte;
  cr_assert_eq(store_put(txn, STORE_SYS, slice_str(name), slice_of(copy, v.len)), 0);
}

/* Closes the drive, and gives it the two numbers of another release. */
static void close_as(uint8_t format, uint8_t level) {
  struct store *store;
  struct store_txn *txn;
  drive_close(TAKE(bed.drive));
  cr_assert_eq(store_lmdb_open(bed.path, BED_MAP_BYTES, false, &store), 0);
  cr_assert_eq(store_begin(store, true, &txn), 0);
  set_byte(txn, SYS_IDENTITY, 0, format);
  set_byte(txn, "life", LIFE_LEVEL_AT, level);
  cr_assert_eq(store_commit(txn), 0);
  store->ops->close(store);
}

static unsigned stored_format(void) {
  unsigned format;
  cr_assert_eq(drive_format_read(bed.path, &format), 0);
  return format;
}

static struct scrub_state scrub_now(void) {
  struct peer_request req = {.verb = PEER_STATE};
  struct peer_reply reply;
  struct peer_state state;
  drive_read(bed.drive, &req, &reply);
  cr_assert(reply.err == 0 && peer_state_get(slice_of(reply.body, reply.body_len), &state) == 0);
  cr_assert_eq(reply.body[0], 2, "0.5.0 reads this as the drive's level");
  free(reply.body);
  return state.scrub;
}

Test(upgrade, a_new_drive_has_the_format_before_its_first_open) {
  cr_assert_eq(scrub_now().flags, 0);
  bed_end(&bed);
  bed_format(&bed);
  cr_assert_eq(stored_format(), 5);
}

Test(upgrade, a_drive_of_the_first_release_starts_one_scrub) {
  close_as(1, 1);
  bed_reopen(&bed);
  cr_assert_eq(stored_format(), 5);
  const struct scrub_state scrub = scrub_now();
  cr_assert_eq(scrub.flags, SCRUB_RUNS | SCRUB_HURRIES | SCRUB_OWED);
  bed_reopen(&bed);
  const struct peer_request req = {.verb = PEER_MAINTAIN, .maintain.op = MAINTAIN_LEVEL};
  cr_assert_eq(bed_apply(&bed, &req).err, 0);
  cr_assert_eq(scrub_now().number, scrub.number);
}

Test(upgrade, later_formats_need_no_scrub) {
  for (uint8_t format = 2; format < 5; format++) {
    close_as(format, 2);
    cr_assert_eq(stored_format(), format);
    bed_reopen(&bed);
    cr_assert_eq(stored_format(), 5);
    cr_assert_eq(scrub_now().flags, 0);
  }
}

static int refuse(void *arg, struct drive *d) {
  return ERR_CANCELLED;
}

Test(upgrade, a_look_leaves_the_format) {
  char sums[128];
  close_as(1, 1);
  snprintf(sums, sizeof sums, "%s/index/sums", bed.path);
  cr_assert_eq(unlink(sums), 0);
  cr_assert_eq(stored_format(), 1);
  cr_assert_neq(access(sums, F_OK), 0, "reading the format has opened the store");
  bed.opt.check = refuse;
  cr_assert_eq(drive_open(&bed.opt, &bed.drive, &error), ERR_CANCELLED);
  cr_assert_eq(stored_format(), 1);
}

Test(upgrade, a_newer_format_is_reported_and_refused) {
  close_as(DRIVE_FORMAT + 1, 2);
  cr_assert_eq(drive_open(&bed.opt, &bed.drive, &error), ERR_REFUSED);
  cr_assert_eq(stored_format(), DRIVE_FORMAT + 1);
}

Test(upgrade, the_format_counts_while_only_the_log_has_it) {
  struct store_txn *txn;
  cr_assert_eq(store_begin(bed.drive->store, true, &txn), 0);
  set_byte(txn, SYS_IDENTITY, 0, 6);
  cr_assert_eq(sys_commit(txn), 0);
  cr_assert_eq(stored_format(), 6);
}
