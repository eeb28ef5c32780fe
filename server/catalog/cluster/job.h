/* job.h: exports, plans or applies a catalog on a host, while its loop serves clients.
 *
 *   parse -> read the cluster -> write the export, or plan -> change
 *               ^                                              │ another host was faster
 *               └──────────────────────────────────────────────┘
 *
 * Parsing, planning and writing run on a CPU thread. A job may last longer than a client waits for
 * an answer, so it keeps its report until that is fetched. Hosts need no lock among them: every
 * write is conditional, and the next plan no longer has what another host has done. */
#ifndef KOFN_SERVER_CATALOG_CLUSTER_JOB_H
#define KOFN_SERVER_CATALOG_CLUSTER_JOB_H

#include "config/base/list.h"
#include "server/catalog/model.h"
#include "server/s3/report/logs.h"
#include "server/s3/request/front.h"
#include "storage/fiber/fiber.h"

#define CATALOG_JOBS_MAX 8

/* The jobs of one loop. It takes none before catalog_jobs_open. */
struct catalog_jobs {
  struct s3 *s3;
  struct s3_logs *logs;
  struct list all;
  unsigned count;
  bool file_awaited; /* atomic: the job of server.catalog_file has ended, or lasts too long */
  bool file_runs;
  bool file_unapplied;                             /* That job has failed, or lasts too long. */
  void (*file_changed)(struct catalog_jobs *jobs); /* reports file_unapplied; may be NULL */
};

enum catalog_verb { CATALOG_EXPORT, CATALOG_PLAN, CATALOG_APPLY };

struct catalog_request {
  enum catalog_verb verb;
  bool prune, secrets;
  struct slice text; /* the catalog, from malloc; a job that starts takes it over */
  /* In place of a text. The job then waits for the cluster, and logs what it has done. */
  const char *file;
  /* These are for the audit lines. */
  char id[sizeof((struct http_request *)0)->id], caller[HTTP_CALLER_BYTES];
  struct ip from;
};

/* Opens `jobs`, and applies server.catalog_file if the configuration has one. */
_must_check_ int catalog_jobs_open(struct catalog_jobs *jobs, struct s3 *s3, struct s3_logs *logs);
/* Reads and applies that file again. Returns false if it has failed, or has not ended yet. */
_waits_ bool catalog_jobs_reload_file(struct catalog_jobs *jobs);
/* Returns whether readiness still waits for that file. Any thread may ask, also before the open. */
bool catalog_jobs_delay_ready(const struct catalog_jobs *jobs, const struct config *config);

/* Only a fiber may call this. The errors are ERR_BUSY, ERR_SHUTDOWN and ERR_SLOW_DOWN. */
_must_check_ int catalog_job_start(struct catalog_jobs *jobs, const struct catalog_request *request,
                                   char ret_id[ID128_HEX_LEN + 1]);
/* Returns the job's report (docs/reference/admin.md) within `wait_ms`. Its "state" is "running",
 * "done", "refused" or "failed", and only a running job can be awaited again. Returns NULL if there
 * is no such job, or if another caller waits for it. */
_waits_ json_t *catalog_job_wait(struct catalog_jobs *jobs, const char *id, uint64_t wait_ms);

/* Runs the export for a site's backup in the caller's fiber, and returns its report. */
_waits_ json_t *catalog_export(struct s3 *s3, bool secrets);

#endif
