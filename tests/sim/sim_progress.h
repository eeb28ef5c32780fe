/* sim_progress.h: which hosts use latches, and the seeds in which every request must get a definite
 * answer. In those, many clients compete for one key. The network may be slow and clocks wrong, and
 * a host may be down from the start, but nothing fails meanwhile. */
#ifndef KOFN_TESTS_SIM_SIM_PROGRESS_H
#define KOFN_TESTS_SIM_SIM_PROGRESS_H

#include "tests/sim/sim.h"

/* Latches make races rare, so the mutants of other rules play without them. */
extern bool sim_prefers_races;
void progress_choose(struct sim *s);
bool progress_latches(const struct sim_host *h);
void progress_plan(struct sim *s);
void progress_disturb(const struct sim_op *op);
void progress_check(const struct sim_op *op, int err);

#endif
