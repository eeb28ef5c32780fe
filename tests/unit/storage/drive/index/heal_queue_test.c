/* heal_queue_test.c: the sizes in the tally of the heal queue. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/unit/storage/drive/drive_bed.h"

#define KEYS 300

static struct bed bed;
static uint64_t queued_bytes[KEYS];

static void setup(void) {
  bed_start(&bed);
}

static void teardown(void) {
  bed_end(&bed);
}

TestSuite(heal_queue, .init = setup, .fini = teardown);

static void put(unsigned index, uint64_t size, uint32_t missing) {
  static unsigned ver;
  struct bed_object o;
  char key[16];
  snprintf(key, sizeof key, "k%03u", index);
  ver++;
  bed_object(&o, key, ROW_PUT, ver, size, ver, ver);
  cr_assert_eq(bed_accept(&bed, &o).err, 0);
  bed_object_free(&o);
  bed_commit(&bed, key, ver, missing);
  queued_bytes[index] = missing ? size : 0;
}

static struct heal_tally only_tally(bool wants_sizes) {
  struct peer_request req = {.verb = PEER_STATE, .state.wants_sizes = wants_sizes};
  struct peer_reply reply = {0};
  struct peer_state state;
  struct heal_tally t;
  drive_read(bed.drive, &req, &reply);
  cr_assert_eq(peer_state_get(slice_of(reply.body, reply.body_len), &state), 0);
  cr_assert_eq(state.tallies.len, wants_sizes ? HEAL_TALLY_BYTES_MAX : 13u);
  struct byte_reader r = byte_reader_of(state.tallies);
  cr_assert(heal_tally_next(&r, &t));
  free(reply.body);
  return t;
}

Test(heal_queue, sends_sizes_only_on_request) {
  put(0, 1234, 4);
  cr_assert_eq(only_tally(true).bytes, 1234);
  cr_assert_not(only_tally(false).has_sizes);
}

Test(heal_queue, sizes_are_exact_if_the_queue_changes_while_they_are_read) {
  for (unsigned i = 0; i < KEYS; i++) put(i, 1 + i * i % 997, 4);
  bed_reopen(&bed);
  put(0, 3000, 4);
  put(KEYS - 1, 4000, 4);
  put(KEYS - 2, 1, 0);
  cr_assert_lt(only_tally(true).sized, KEYS - 2);
  while (drive_gc(bed.drive, 1) == 0) continue;

  uint64_t sum = 0;
  for (unsigned i = 0; i < KEYS; i++) sum += queued_bytes[i];
  const struct heal_tally t = only_tally(true);
  cr_assert_eq(t.count, KEYS - 1);
  cr_assert_eq(t.sized, t.count);
  cr_assert_eq(t.bytes, sum);
}
