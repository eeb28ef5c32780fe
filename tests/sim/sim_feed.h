/* sim_feed.h: consumers of the feed, and what they must get. */
#ifndef KOFN_TESTS_SIM_SIM_FEED_H
#define KOFN_TESTS_SIM_SIM_FEED_H

#include "tests/sim/sim.h"

/* Decides whether the seed has consumers. It draws no random number. */
void consumers_plan(struct sim *s);
void consumers_open(struct sim_gateway *gw);
void consumers_close(struct sim_gateway *gw);
/* Returns the note for the write of this operation, or none. It lives until the next call. */
struct slice consumers_note(struct sim_op *op);
/* Notes that a client was told of the operation's change, or has read it. */
void consumers_owe(struct sim_op *op, bool acknowledged);
/* Runs until the consumers have all that they are owed, and the drives no entry. */
void consumers_settle(struct sim *s);

#endif
