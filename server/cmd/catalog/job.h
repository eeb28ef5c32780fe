/* job.h: asks a host to export, plan or apply a catalog. */
#ifndef KOFN_SERVER_CMD_CATALOG_JOB_H
#define KOFN_SERVER_CMD_CATALOG_JOB_H

#include "server/cmd/cmd.h"

/* Asks, and waits for the job's end. Returns its report, or NULL after a printed error. */
json_t *cmd_catalog_job(const char *address, const char *method, const char *path,
                        const char *body);
/* Replaces a file in one step, with one that only its owner can read. Returns 0 or -errno. */
_must_check_ int cmd_catalog_file_replace(const char *path, const char *text);

#endif
