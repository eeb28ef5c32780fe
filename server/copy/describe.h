/* describe.h: reads the facts of the version at hand, with as few requests as the store allows. */
#ifndef KOFN_SERVER_COPY_DESCRIBE_H
#define KOFN_SERVER_COPY_DESCRIBE_H

#include "server/copy/job.h"

enum {
  DESCRIBE_HEAD = 1,   /* Without it, what MinIO has listed is enough. */
  DESCRIBE_BYTES = 2,  /* A small object's bytes go to job->bytes. */
  DESCRIBE_TAGS = 4,   /* and the ACL, where ACLs are copied */
  DESCRIBE_ABSENT = 8, /* A version that is not there leaves the facts empty. */
};

/* Fills job->facts[side] and calls `then`, perhaps at once, or else ends the step. */
void describe(struct job *job, enum side side, unsigned wanted, void (*then)(struct job *job));
/* Returns true if the source's version is to be left out, by the filter or as a replica, and then
 * counts it. */
bool describe_is_unwanted(struct job *job);

#endif
