/* scan.c: see scan.h. */
#include "server/lifecycle/scan.h"

#include "config/util/site_mutant.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/report/report.h"
#include "storage/await/await.h"
#include "storage/protocol/instance.h"

/* A few deletions run one at a time, so that clients hardly notice them. The rest of a backlog
 * runs in batches, which share the drives' syncs. */
#define JOBS_MAX 64
#define SERIAL_JOBS 32

struct job {
  const struct scan *scan;
  void (*run)(struct scan *s, void *arg);
  struct slice arg;
};

/* A pass can take hours, so each deletion is judged again by the current rules and versioning. */
_waits_ bool scan_refresh(struct scan *s) {
  const struct slice name = slice_str(s->bucket.name);
  struct bucket_info now;
  struct s3_settings *settings;
  if (SITE_MUTANT(rules_not_refreshed)) return true;
  if (scan_note_read(s, await_bucket_lookup(s->s3->objects, name, true, &now)) < 0 ||
      !bucket_is_same(&now.uuid, &s->bucket.uuid) ||
      scan_note_read(s, await_settings(s->s3, &now, &settings)) < 0)
    return false;
  s3_settings_unref(s->settings);
  s->settings = settings;
  s->bucket = now;
  return true;
}

static _waits_ void job_run(void *arg) {
  const struct job job = *(struct job *)arg;
  struct scan own = {job.scan->s3,       job.scan->day_ms,  job.scan->bucket,
                     job.scan->settings, job.scan->outcome, job.scan->hold};
  _cleanup_free_ void *own_arg = xmemdup(job.arg.data, job.arg.len);
  own.settings->refs++;
  if (!fiber_cancelled()) job.run(&own, own_arg);
  s3_settings_unref(own.settings);
}

_waits_ void scan_spawn(struct scan *s, void (*run)(struct scan *s, void *arg), const void *arg,
                        size_t arg_bytes) {
  const unsigned width = s->jobs_started++ < SERIAL_JOBS ? 1 : JOBS_MAX;
  if (s->jobs.count >= width) fiber_join(&s->jobs); /* Jobs that start together stay in step. */
  if (s->jobs.count == 0 && !scan_refresh(s)) return;
  fiber_spawn(&s->jobs, width, job_run, &(struct job){s, run, slice_of(arg, arg_bytes)});
}

/* An object that is locked, gone or changed is no failure. */
int scan_note_read(const struct scan *s, int err) {
  static const int failures[] = {ERR_UNAVAILABLE, ERR_UNKNOWN_OUTCOME, ERR_TIMEOUT, ERR_NO_SPACE,
                                 ERR_SLOW_DOWN,   ERR_CORRUPT,         ERR_CLOCK};
  for (size_t i = 0; i < ARRAY_LEN(failures); i++)
    if (err == failures[i]) s->outcome->err = err;
  return err;
}

int scan_note_deletion(const struct scan *s, const char *operation, struct slice key,
                       const struct object_version *version, int err) {
  struct s3_change change = expiry_of(s, key);
  change.version = version;
  if (err == 0) s3_report_deletion(&change, operation);
  s->outcome->deleted |= err == 0;
  return scan_note_read(s, err);
}

struct s3_change expiry_of(const struct scan *s, struct slice key) {
  return (struct s3_change){s->s3, nullptr,          &s->bucket,      s->settings,
                            key,   S3_EVENT_EXPIRED, "kofn:lifecycle"};
}
