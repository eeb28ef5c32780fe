/* sim_quota.h: the checks of the drives' counters and of quotas. */
#ifndef KOFN_TESTS_SIM_SIM_QUOTA_H
#define KOFN_TESTS_SIM_SIM_QUOTA_H

#include "tests/sim/sim.h"

/* The counters of a drive at rest must equal a recount of its rows. */
void usage_check(struct sim_drive *d);
/* In a whole cluster a gateway's sum must equal a recount, wherever the slots have moved. */
void usage_check_sum(struct sim *s);
/* A script: all hosts write into two buckets with quotas at once, and one host may die. */
void quota_race(void);

#endif
