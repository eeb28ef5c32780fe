/* incarnation_test.c: a drive tells its own transactions from those of a copy. */
#include <criterion/criterion.h>

#include "storage/drive/index/index.h"
#include "tests/unit/storage/drive/drive_bed.h"

static struct bed bed;

static void setup(void) {
  bed_start(&bed);
}

static void teardown(void) {
  bed_end(&bed);
}

TestSuite(incarnation, .init = setup, .fini = teardown);

static struct drive_serial by_copy(struct drive_serial own) {
  return (struct drive_serial){own.number, own.boot_nonce ^ 2};
}

Test(incarnation, its_own_boots_are_no_loss) {
  struct drive_serial heard[DRIVE_BOOTS_MAX + 2];
  for (size_t i = 0; i < ARRAY_LEN(heard); i++) {
    heard[i] = drive_serial_of(bed.drive);
    bed_reopen(&bed);
  }
  for (size_t i = 0; i < ARRAY_LEN(heard); i++) cr_assert(!drive_doubt(bed.drive, heard[i]));
  cr_assert(drive_votes(bed.drive));
}

Test(incarnation, a_copy_costs_the_vote_once) {
  const struct drive_serial copy = by_copy(drive_serial_of(bed.drive));
  for (unsigned i = 1; i < DRIVE_BOOTS_MAX; i++) bed_reopen(&bed);
  cr_assert(drive_doubt(bed.drive, copy));
  cr_assert(!drive_votes(bed.drive));
  cr_assert_eq(drive_batch_begin(bed.drive), 0);
  cr_assert_eq(drive_batch_commit(bed.drive), 0);
  cr_assert(!drive_doubt(bed.drive, copy), "a host that was offline forces another rejoin");
}

Test(incarnation, the_boot_of_an_older_release_is_no_copy) {
  struct store_txn *txn;
  const struct drive_serial older = by_copy(drive_serial_of(bed.drive));
  cr_assert_eq(store_begin(bed.drive->store, true, &txn), 0);
  cr_assert_eq(sys_put_u64(txn, SYS_BOOT, bed.drive->identity.boot_counter + 1), 0);
  cr_assert_eq(store_commit(txn), 0);
  bed_reopen(&bed);
  cr_assert(!drive_doubt(bed.drive, older));
}
