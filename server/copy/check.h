/* check.h: the steps that look at a version without copying it. */
#ifndef KOFN_SERVER_COPY_CHECK_H
#define KOFN_SERVER_COPY_CHECK_H

#include "server/copy/job.h"

/* Counts the source's version at hand, and reports what of it has no counterpart. */
void check_count(struct job *job);
/* Reports that the target lacks the source's version at hand, unless it is unwanted. */
void check_missing(struct job *job);
/* Likewise for a version of a folder (job.h) that is not the one which the target keeps. */
void check_unkept(struct job *job);
/* Returns true if the target may have the key although its list is empty. `versions` is how many
 * the source has. */
bool check_may_be_hidden(const struct job *job, uint64_t versions);
/* Reports the key if it does. Otherwise the version at hand is sent, or is missing. */
void check_hidden(struct job *job);
/* Compares the version at hand on both sides. COPY_WRITE looks only at what can change, and amends
 * it. If the target's has not been listed, it is asked for by the source's id. */
void check_pair(struct job *job);

#endif
