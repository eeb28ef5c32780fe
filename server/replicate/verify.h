/* verify.h: compares a bucket with its copy in the background, and changes nothing on either side.
 *
 * The caller polls the job. One that is not polled for 30 s is cancelled. */
#ifndef KOFN_SERVER_REPLICATE_VERIFY_H
#define KOFN_SERVER_REPLICATE_VERIFY_H

#include "server/replicate/report.h"

/* The errors are those of report_find, and ERR_BUSY if the host runs too many jobs. */
_waits_ int verify_start(struct replicator *r, const char *bucket, const char *to, bool bytes,
                         char ret_id[ID128_HEX_LEN + 1]);
/* Returns the state and the findings since the last call (docs/reference/admin.md), or NULL if
 * there is no such job. */
json_t *verify_poll(struct replicator *r, const char *id);

#endif
