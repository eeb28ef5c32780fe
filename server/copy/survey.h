/* survey.h: finds out what the two stores are and can do, once for all jobs that wait for it. */
#ifndef KOFN_SERVER_COPY_SURVEY_H
#define KOFN_SERVER_COPY_SURVEY_H

#include "server/copy/state.h"

/* Returns true if the traits are known. Otherwise w->go runs later, or at once without memory. A
 * failure has been reported by then. */
bool survey_known(struct copy *copy, struct waiter *w);

#endif
