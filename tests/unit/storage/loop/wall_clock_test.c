/* wall_clock_test.c: which clock counts where clocks disagree, and what travels in a PONG. */
#include "storage/loop/wall_clock.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "storage/net/hello.h"
#include "storage/protocol/version.h"

#define HOUR_MS ((int64_t)3600000)

#define BASE_MS ((int64_t)1 << 40)

/* The time of a host that has no marks. All clocks count from BASE_MS. */
static int64_t shown(int64_t own, const int64_t *peers, unsigned count) {
  struct clocks c = {0};
  for (unsigned i = 0; i < count; i++)
    clocks_heard(&c, 7 * i % CONFIG_HOSTS_MAX,
                 &(struct clock_report){.own_ms = (uint64_t)(BASE_MS + peers[i])}, true);
  clocks_step(&c, 0, (uint64_t)(BASE_MS + own));
  return (int64_t)c.verdict.now_ms - BASE_MS;
}

static void heard(unsigned peer, uint64_t own_ms) {
  wall_clock_heard(peer, &(struct clock_report){.own_ms = own_ms}, true);
}

Test(wall_clock, alone_shows_its_own) {
  cr_assert_eq(shown(5, nullptr, 0), 5);
  cr_assert_eq(shown(-HOUR_MS, nullptr, 0), -HOUR_MS);
}

Test(wall_clock, small_differences_are_nobodys_business) {
  int64_t peers[] = {0, 10, -10, 20, -20};
  cr_assert_eq(shown(CLOCKS_TRUST_MS - 100, peers, 5), CLOCKS_TRUST_MS - 100);
  cr_assert_eq(shown(100 - CLOCKS_TRUST_MS, peers, 5), 100 - CLOCKS_TRUST_MS);
}

Test(wall_clock, a_clock_that_is_off_gives_way_to_the_median) {
  int64_t peers[] = {3, -20, 10, 20, -10};
  cr_assert_eq(shown(HOUR_MS, peers, 5), 3); /* the lower median of six */
  cr_assert_eq(shown(-HOUR_MS, peers, 5), -10);
  cr_assert_eq(shown(HOUR_MS, peers, 2), 3);
  cr_assert_eq(shown(-HOUR_MS, peers, 2), -20);
}

Test(wall_clock, peers_that_are_off_do_not_move_a_good_clock) {
  int64_t ahead[] = {HOUR_MS, 1, 2, HOUR_MS, 3}, behind[] = {-HOUR_MS, 1, 2, -HOUR_MS, 3};
  cr_assert_eq(shown(0, ahead, 5), 0);
  cr_assert_eq(shown(5, behind, 5), 5);
}

/* Of two clocks the lower one counts, because it cannot poison a key. */
Test(wall_clock, of_two_clocks_the_lower_counts) {
  int64_t peer = 0;
  cr_assert_eq(shown(HOUR_MS, &peer, 1), 0);
  cr_assert_eq(shown(-HOUR_MS, &peer, 1), -HOUR_MS);
}

/* Every set of up to 7 clocks against sorting them. */
Test(wall_clock, is_the_lower_median) {
  srand(3);
  for (unsigned round = 0; round < 20000; round++) {
    int64_t peers[6], all[7];
    unsigned count = (unsigned)rand() % 7;
    for (unsigned i = 0; i <= count; i++) all[i] = (rand() % 9 - 4) * HOUR_MS;
    for (unsigned i = 0; i < count; i++) peers[i] = all[i];
    int64_t own = all[count], median = 0;
    for (unsigned i = 0; i <= count; i++) {
      unsigned below = 0, equal = 0;
      for (unsigned j = 0; j <= count; j++) {
        below += all[j] < all[i];
        equal += all[j] == all[i];
      }
      if (below <= count / 2 && count / 2 < below + equal) median = all[i];
    }
    cr_assert_eq(shown(own, peers, count), median, "round %u", round);
  }
}

Test(wall_clock, two_hosts_within_trust_take_each_others_stamps) {
  cr_assert(2 * CLOCKS_TRUST_MS <= VERSION_FUTURE_MS_MAX);
}

static bool shows_own_clock(void) {
  const uint64_t before = wall_clock_own_ms(), shown = wall_clock_ms();
  return before <= shown && shown <= wall_clock_own_ms();
}

/* Our clock is right and all others are an hour ahead: the process follows them, at once. */
Test(wall_clock, what_is_heard_counts) {
  uint64_t own = wall_clock_own_ms();
  cr_assert(shows_own_clock());
  heard(1, 0); /* nonsense */
  heard(2, UINT64_MAX);
  cr_assert(shows_own_clock());
  for (unsigned i = 0; i < 3; i++) heard(i, own + (uint64_t)HOUR_MS);
  cr_assert_geq(wall_clock_ms(), own + (uint64_t)HOUR_MS - 1000);
  cr_assert_lt(wall_clock_own_ms(), own + 60000, "what we tell others stays ours");
  for (unsigned i = 0; i < 3; i++) heard(i, own);
  cr_assert_lt(wall_clock_ms(), own + 60000);
}

Test(wall_clock, a_pong_brings_drives_and_clock) {
  struct hello *out = calloc(1, sizeof *out), *in = calloc(1, sizeof *in);
  struct byte_writer w = {.max = 4096};
  out->wall_ms = 1234567890123;
  out->drive_count = 2;
  out->drives[1] = (struct hello_drive){.drive = 5, .usable = true, .boot_counter = 9};
  hello_put_pong(&w, out);
  struct byte_reader r = byte_reader_of(slice_of(w.data, w.len));
  cr_assert_eq(hello_get_pong(&r, in), 0);
  cr_assert_eq(in->wall_ms, 1234567890123);
  cr_assert_eq(in->drive_count, 2);
  cr_assert_eq(in->drives[1].boot_counter, 9);
  /* A PONG that is cut is malformed. */
  r = byte_reader_of(slice_of(w.data, w.len - 8));
  cr_assert_lt(hello_get_pong(&r, in), 0);
  r = byte_reader_of(slice_of(w.data, w.len - 9));
  cr_assert_lt(hello_get_pong(&r, in), 0);
  byte_writer_free(&w);
  free(out);
  free(in);
}

Test(wall_clock, the_marks_follow_the_suspect_drives_in_a_pong) {
  struct hello *out = calloc(1, sizeof *out), *in = calloc(1, sizeof *in);
  struct byte_writer w = {.max = 4096};
  out->latest_ms = 7;
  out->proven_ms = 5;
  out->version_ms = 9;
  out->drive_count = 2;
  out->drives[0].suspect = true;
  hello_put_pong(&w, out);
  struct byte_reader r = byte_reader_of(slice_of(w.data, w.len));
  cr_assert_eq(hello_get_pong(&r, in), 0);
  cr_assert(in->latest_ms == 7 && in->proven_ms == 5 && in->version_ms == 9);
  cr_assert(in->drives[0].suspect && !in->drives[1].suspect);
  byte_writer_free(&w);
  free(out);
  free(in);
}
