/* sim_pull.h: hosts that go in the middle of writes, and stay away. */
#ifndef KOFN_TESTS_SIM_SIM_PULL_H
#define KOFN_TESTS_SIM_SIM_PULL_H

#include "tests/sim/sim.h"

/* Returns how many hosts may go at any instant, with the seed's network. */
unsigned pull_budget(const struct sim *s);
void pull_host(struct sim_host *h);
/* Notes that a drive has acked this STAGE or ACCEPT. */
void pull_note_write(struct sim *s, const struct peer_request *req);
/* Returns whether a write stands on Q drives or more, but fewer than W. A reader settles it while
 * N - Q drives are away, so a drive that breaks then is one fault too many. */
bool pull_left_thin(const struct sim *s);
/* Notes that a bit has flipped, perhaps in a write that is left thin later. */
void pull_note_flip(struct sim *s);
bool pull_thin_may_rot(const struct sim *s);
/* Checks that everything answers in time, while the hosts are still away. */
void pull_check(struct sim *s);

#endif
