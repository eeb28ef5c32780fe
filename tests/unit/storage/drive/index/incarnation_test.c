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

/* ---- a model of one host that remembers the drive ---- */

/* What the two have exchanged when a boot ends in a crash. A PONG follows the host's HELLO. */
enum { DRIVE_GREETS = 1, HOST_GREETS = 2, EXCHANGES = 4 };

static struct drive_serial exchange(struct drive_serial known, unsigned what) {
  const struct drive_serial reported = known;
  struct drive *d = bed.drive;
  if (what & DRIVE_GREETS)
    known = drive_serial_to_remember(known, drive_serial_to_tell(d), drive_boots(d));
  if (!(what & HOST_GREETS)) return known;
  (void)drive_doubt(d, reported);
  return drive_serial_to_remember(known, drive_serial_to_tell(d), SLICE_LIT(""));
}

static void assert_one_loss(struct drive_serial known) {
  known = exchange(known, DRIVE_GREETS | HOST_GREETS);
  cr_assert(bed.drive->lost_serial, "the copy is forgotten");
  cr_assert_eq(drive_batch_begin(bed.drive), 0);
  cr_assert_eq(drive_batch_commit(bed.drive), 0);
  bed_reopen(&bed);
  known = exchange(known, DRIVE_GREETS | HOST_GREETS);
  cr_assert(!bed.drive->lost_serial, "the drive rejoins twice");
  cr_assert_eq(known.number, drive_serial_of(bed.drive).number);
}

/* With a lead, the drive is a restored snapshot whose boots pass the remembered serial. */
Test(incarnation, no_two_crashes_hide_a_copy) {
  for (unsigned lead = 0; lead < 3; lead++) {
    for (unsigned crashes = 0; crashes < EXCHANGES * EXCHANGES; crashes++) {
      struct drive_serial known = by_copy(drive_serial_of(bed.drive));
      known.number += lead;
      bed_reopen(&bed);
      known = exchange(known, crashes / EXCHANGES);
      bed_reopen(&bed);
      known = exchange(known, crashes % EXCHANGES);
      bed_reopen(&bed);
      assert_one_loss(known);
    }
  }
}

Test(incarnation, a_crash_loop_neither_hides_nor_invents_a_copy) {
  struct drive_serial own = drive_serial_of(bed.drive), copy = by_copy(own);
  for (unsigned i = 0; i < DRIVE_BOOTS_MAX + EXCHANGES; i++) {
    bed_reopen(&bed);
    own = exchange(own, i % EXCHANGES);
    copy = exchange(copy, DRIVE_GREETS);
    cr_assert(drive_votes(bed.drive));
  }
  assert_one_loss(copy);
}
