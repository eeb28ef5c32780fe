/* parts.h: writes the version at hand as an upload, several parts at a time. */
#ifndef KOFN_SERVER_COPY_PARTS_H
#define KOFN_SERVER_COPY_PARTS_H

#include "server/copy/job.h"

/* Is a step. The source's facts and layout must have been read. */
void parts_send(struct job *job);
/* Prepares job->ask for a request about an upload. */
struct remote_call *parts_address(struct job *job, struct ask *ask, const char *upload_id,
                                  unsigned number);
/* Returns the id in the answer of CreateMultipartUpload, for the caller to free, or NULL. */
char *parts_upload_id(const struct remote_call *call);

#endif
