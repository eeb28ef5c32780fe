/* send.h: the steps that write a version or a delete marker to the target, or delete one there. */
#ifndef KOFN_SERVER_COPY_SEND_H
#define KOFN_SERVER_COPY_SEND_H

#include "server/copy/job.h"

/* Writes the source's version at hand, unless it is unwanted. */
void send_version(struct job *job);
/* Reads and sends it once more after STEP_RESEND. */
void send_again(struct job *job);
/* Deletes the target's version at hand, or its key, once the source has confirmed that it is gone.
 * It only reports the version if it may not delete. */
void send_deletion(struct job *job);

#endif
