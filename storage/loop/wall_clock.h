/* wall_clock.h: the wall clock of the env and the drives, bounded by the clocks of the peers.
 *
 * Every host reports its clock in HELLO and in each PONG. A host uses its own clock unless that is
 * more than WALL_CLOCK_TRUST_MS from the median of all known clocks, its own included. Then it uses
 * the median (docs/protocol.md 2). Between reports it advances each peer's clock by the monotonic
 * clock, so it notices a jump of its own at once.
 *
 * With an even number of clocks the lower median counts. A host cannot know which of two clocks is
 * right, and a stamp that is too low costs nothing. A stamp that is too high is refused by the
 * other drives and blocks writes to its key until their clocks catch up.
 *
 * The process has one such clock, and any thread may use it. */
#ifndef KOFN_STORAGE_LOOP_WALL_CLOCK_H
#define KOFN_STORAGE_LOOP_WALL_CLOCK_H

#include "config/config.h"

/* This is half of VERSION_FUTURE_MS_MAX, so two hosts that err by this much in opposite directions
 * still accept each other's stamps. It is far above the age of a PONG. */
#define WALL_CLOCK_TRUST_MS 30000
#define WALL_CLOCK_PEERS_MAX CONFIG_HOSTS_MAX

/* Returns the clock that this host reports to peers: CLOCK_REALTIME, shifted by
 * KOFN_TEST_CLOCK_OFFSET_MS in builds with test switches. */
uint64_t wall_clock_own_ms(void);
/* Returns the bounded clock, which version stamps use. */
uint64_t wall_clock_ms(void);
/* Records the time that a peer has just reported, unless it is out of range. `peer` is any number
 * below WALL_CLOCK_PEERS_MAX that the caller assigns. */
void wall_clock_heard(unsigned peer, uint64_t wall_ms);

/* Each peer's clock is stored as its offset from the monotonic clock. */
struct wall_clock_peers {
  bool heard[WALL_CLOCK_PEERS_MAX];
  int64_t off_ms[WALL_CLOCK_PEERS_MAX];
};
/* Computes the range of the lower median of these clocks and one more. INT64_MIN and INT64_MAX mean
 * that there is no bound. */
void wall_clock_bounds(const struct wall_clock_peers *peers, int64_t *ret_low, int64_t *ret_high);
int64_t wall_clock_corrected(int64_t own, int64_t low, int64_t high);

#endif
