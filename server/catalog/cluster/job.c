/* job.c: see job.h. */
#include "server/catalog/cluster/job.h"

#include <malloc.h>

#include "config/base/invariant.h"
#include "config/config.h"
#include "config/util/backoff.h"
#include "server/catalog/cluster/apply.h"
#include "server/catalog/cluster/file.h"
#include "server/catalog/cluster/read.h"
#include "server/catalog/cluster/revoked.h"
#include "storage/await/await.h"

#define RACES_MAX 12 /* attempts that a request may lose to others */
#define RETRY_MS 200
#define RETRY_MS_MAX 2000
#define LATE_RETRY_MS_MAX 10000 /* for a file that has failed QUICK_RETRIES times */
#define QUICK_RETRIES 30
#define REPORT_KEPT_MS 60000
/* Readiness waits no longer for a file. That may need a new pool's drives, or a lost quorum. */
#define FILE_AWAITED_MS 30000
#define RELOAD_AWAITED_MS 8000 /* The command waits for 30 s in all. */
#define EXPORT_BYTES_MAX (48u << 20)

struct job {
  struct s3 *s3;
  struct catalog_request request;
  struct catalog_jobs *jobs;
  struct list link;
  char id[ID128_HEX_LEN + 1];
  struct catalog_parsed parsed;
  json_t *made, *made_names; /* the changes of all attempts, and the set of their subjects */
  json_t *report;            /* from the job's end until it is fetched */
  struct fiber_cond ended, fetched;
  bool has_waiter, for_backup;
};

/* One pass from reading the cluster to the last change. */
struct attempt {
  struct job *job;
  struct catalog_stored stored;
  struct config config;
  struct catalog_ground ground;
  struct catalog_plan plan;
  struct catalog_plan disabling; /* what a file with problems still does */
  json_t *export;
  char failure[CATALOG_WORDS_BYTES]; /* explains an error; may be empty */
};

static void attempt_free(struct attempt *a) {
  catalog_plan_free(&a->plan);
  catalog_plan_free(&a->disabling);
  catalog_stored_close(&a->stored);
  json_decref(a->export);
}

/* ---- on a CPU thread ---- */

static void text_free(struct slice text) {
  if (text.data) explicit_bzero((void *)text.data, text.len);
  free((void *)text.data);
}

static int request_parse(void *arg) {
  struct job *job = arg;
  if (job->request.file) return catalog_file_read(job->request.file, nullptr, &job->parsed);
  const int err = catalog_parse(job->request.text, nullptr, &job->parsed);
  text_free(job->request.text);
  return err;
}

static int export_write(void *arg) {
  struct attempt *a = arg;
  struct byte_writer text = {.max = EXPORT_BYTES_MAX};
  int err = catalog_stored_finish(&a->stored);
  if (err == 0 && a->job->request.secrets) err = catalog_stored_need_secrets(&a->stored);
  if (err > 0 && a->job->for_backup) { /* It must not replace a copy that has the secrets. */
    snprintf(a->failure, sizeof a->failure, "secret keys need an encryption key that is missing");
    return ERR_UNAVAILABLE;
  }
  if (err >= 0) err = catalog_stored_write(&a->stored, a->job->request.secrets, &text);
  if (err == 0 && !(a->export = json_stringn((const char *)text.data, text.len))) err = -ENOMEM;
  text_free(slice_of(text.data, text.len));
  return err;
}

/* A mistake elsewhere in the file must not keep a leaked key working. */
static int disabling_make(struct attempt *a) {
  static const enum catalog_section sections[] = {CATALOG_GROUPS, CATALOG_USERS, CATALOG_KEYS};
  json_auto_t *wanted = alloc_checked(catalog_new());
  const char *name;
  json_t *entry;
  for (size_t i = 0; i < ARRAY_LEN(sections); i++) {
    json_object_foreach(catalog_entries(a->job->parsed.catalog, sections[i]), name, entry) {
      json_t *stored = catalog_entry(a->stored.catalog, sections[i], name);
      if (!stored || !json_is_false(json_object_get(entry, "enabled"))) continue;
      json_t *disabled = alloc_checked(json_copy(stored));
      json_object_set_new(disabled, "enabled", json_false());
      json_object_set_new(catalog_entries(wanted, sections[i]), name, disabled);
    }
  }
  a->ground.named = nullptr;
  return catalog_plan_make(wanted, &a->ground, false, &a->disabling);
}

static int plan_make(void *arg) {
  struct attempt *a = arg;
  int err = catalog_stored_finish(&a->stored);
  if (err == 0)
    err = catalog_plan_make(a->job->parsed.catalog, &a->ground, a->job->request.prune, &a->plan);
  const bool refused = err == 0 && a->job->request.file && json_array_size(a->plan.problems);
  return refused ? disabling_make(a) : err;
}

/* ---- reports and logs ---- */

static json_t *report_refused(json_t *problems) {
  json_t *first = catalog_problem_words(json_array_get(problems, 0), "catalog");
  return json_pack("{s:s, s:O*, s:o*}", "state", "refused", "problems", problems, "error", first);
}

static json_t *report_failed(const char *words) {
  return json_pack("{s:s, s:o*}", "state", "failed", "error", catalog_words("%s", words));
}

/* Returns the report of an attempt that has ended without an error. */
static json_t *report_of(const struct attempt *a) {
  if (a->export)
    return json_pack("{s:s, s:O, s:I}", "state", "done", "catalog", a->export, "damaged",
                     (json_int_t)json_object_size(a->stored.damaged));
  if (json_array_size(a->plan.problems) == 0)
    return json_pack("{s:s, s:O, s:O}", "state", "done", "changes", a->plan.changes, "notes",
                     a->plan.notes);
  catalog_problems_place(a->plan.problems, a->job->parsed.lines);
  return report_refused(a->plan.problems);
}

static void file_mark(struct catalog_jobs *jobs, bool runs, bool unapplied) {
  jobs->file_runs = runs;
  jobs->file_unapplied = unapplied;
  if (jobs->file_changed && !fiber_cancelled()) jobs->file_changed(jobs);
}

static void file_report(const struct job *job, const json_t *report) {
  const char *file = job->request.file;
  const json_t *item;
  size_t i, created = 0;
  json_array_foreach(json_object_get(report, "problems"), i, item) {
    json_auto_t *words = catalog_problem_words(item, file);
    log_error("catalog", "%s", words ? json_string_value(words) : file);
  }
  json_array_foreach(json_object_get(report, "notes"), i, item) {
    log_warn("catalog", "%s: %s", file, json_string_value(item));
  }
  json_array_foreach(json_object_get(report, "warnings"), i, item) {
    log_warn("catalog", "%s: %s", file, json_string_value(item));
  }
  json_array_foreach(job->made, i, item) created += catalog_change_is(item, "create");
  const char *state = text_of(report, "state");
  file_mark(job->jobs, false, strcmp(state, "done") != 0);
  if (strcmp(state, "done") == 0)
    log_info("catalog", "applied %s: %zu created, %zu changed", file, created,
             json_array_size(job->made) - created);
  else
    log_line(fiber_cancelled() ? LOG_WARN : LOG_ERROR, "catalog",
             "%s is not applied: %s; `kofn reload` tries it again", file,
             strcmp(state, "refused") == 0 ? "it has errors" : text_of(report, "error"));
}

static void change_audit(void *arg, const json_t *change) {
  struct job *job = arg;
  const char *action = text_of(change, "action"), *kind = text_of(change, "kind");
  const char *name = text_of(change, "name");
  char subject[CATALOG_WORDS_BYTES], operation[32], ip[IP_TEXT_BYTES];
  _cleanup_(byte_writer_free) struct byte_writer document = {.max = CATALOG_BYTES_MAX};
  snprintf(subject, sizeof subject, "%s %s", kind, name);
  if (json_object_get(job->made_names, subject)) return;
  json_object_set(job->made_names, subject, json_true());
  json_array_append(job->made, (json_t *)change);
  snprintf(operation, sizeof operation, "catalog.%s.%s", kind, action);
  const json_t *field;
  size_t i;
  json_array_foreach(json_object_get(change, "fields"), i, field) {
    const char *to = text_of(field, "to");
    put_bytes(&document, slice_str(i ? ", " : ""));
    put_bytes(&document, slice_str(text_of(field, "field")));
    put_bytes(&document, SLICE_LIT(": "));
    put_bytes(&document, slice_str(to[0] ? to : "null"));
  }
  const struct log_field fields[] = {
      {"request", slice_str(job->request.id)},
      {"operation", slice_str(operation)},
      {"caller", slice_str(job->request.caller)},
      {"from", slice_str(job->request.file ? "" : ip_format(&job->request.from, ip))},
      {"subject", slice_str(name)},
      {"document", slice_of(document.data, document.len)}};
  const struct log_event e = {LOG_AUDIT, "admin", "changed", fields, ARRAY_LEN(fields)};
  log_write(&e);
  s3_logs_audit(job->jobs->logs, &e);
}

/* ---- attempts ---- */

static int attempt_fail(struct attempt *a, int err, const char *words) {
  snprintf(a->failure, sizeof a->failure, "%s", words);
  return err;
}

static _waits_ int attempt_plan(struct attempt *a) {
  /* A reload may change the loop's configuration while a CPU thread makes the plan. */
  struct config *config = &a->config;
  *config = *a->job->s3->config;
  [[maybe_unused]] _cleanup_(config_unpin) struct config *pin = config_pin(config);
  const struct object_layer *o = a->job->s3->objects;
  /* A cluster creates root only while it has no user (users_root.h). */
  if (!config->server.anonymous && json_object_size(a->stored.ids) == 0)
    return attempt_fail(a, ERR_CONFLICT, "the cluster has not made the user root yet");
  json_auto_t *pools = json_object();
  for (unsigned i = 0; i < o->map->pool_count; i++) {
    if (i == MAP_POOL_SYSTEM || o->map->pools[i].state != POOL_IN_USE) continue;
    json_t *open = json_boolean(placement_is_open(o->placement, i));
    json_object_set_new(pools, o->map->pools[i].name, open);
  }
  a->ground = (struct catalog_ground){&a->stored, config, pools};
  if (a->job->request.file) a->ground.named = a->job->parsed.named;
  env_random(o->env, &a->ground.seed, sizeof a->ground.seed);
  return await_work(plan_make, a, CATALOG_BYTES_MAX);
}

/* Returns the set of buckets that already have the policy which the catalog gives them. */
static json_t *buckets_declared(const struct attempt *a) {
  json_t *set = json_object(), *wanted;
  const char *name;
  json_object_foreach(catalog_entries(a->job->parsed.catalog, CATALOG_BUCKETS), name, wanted) {
    const json_t *stored = catalog_entry(a->stored.catalog, CATALOG_BUCKETS, name);
    if (json_equal(json_object_get(wanted, "policy"), json_object_get(stored, "policy")))
      json_object_set(set, name, json_true());
  }
  return set;
}

static _waits_ int attempt_run(struct attempt *a, json_t *warnings) {
  struct job *job = a->job;
  const struct catalog_request *request = &job->request;
  int err = catalog_read(job->s3, request->prune ? job->parsed.catalog : nullptr, job->for_backup,
                         &a->stored);
  if (err < 0) return err;
  if (request->verb == CATALOG_EXPORT) return await_work(export_write, a, CATALOG_BYTES_MAX);
  err = attempt_plan(a);
  if (err < 0) return err;
  const json_t *problem = json_array_get(a->plan.problems, 0), *change;
  if (problem && a->plan.only_early && request->file)
    return attempt_fail(a, ERR_UNAVAILABLE, text_of(problem, "cause"));
  struct catalog_plan *plan = problem && request->file ? &a->disabling : &a->plan;
  if (json_array_size(plan->problems) || request->verb == CATALOG_PLAN) return 0;
  size_t i;
  json_array_foreach(plan->changes, i, change) {
    INVARIANT(request->prune || !catalog_change_is(change, "delete"));
  }
  if (request->file) err = catalog_plan_keep_revoked(job->s3->users, &a->stored, plan);
  if (err < 0) return err;
  json_auto_t *declared = buckets_declared(a);
  return catalog_apply(&(struct catalog_apply){job->s3, &a->stored, plan, change_audit, job,
                                               a->failure, request->file != nullptr, declared,
                                               warnings});
}

/* A file is retried after every transient error, but a request only after a lost race. */
static bool is_retryable(const struct job *job, int err, unsigned attempts) {
  if (!job->request.file) return err == ERR_CONFLICT && attempts < RACES_MAX;
  return err < 0 && err != ERR_INVALID && err != ERR_TOO_LARGE && err != ERR_CORRUPT;
}

static _waits_ void retry_pause(unsigned retries) {
  const uint64_t max_ms = retries < QUICK_RETRIES ? RETRY_MS_MAX : LATE_RETRY_MS_MAX;
  uint32_t random;
  env_random(fiber_env(), &random, sizeof random);
  fiber_sleep(backoff_jitter(backoff_ms(RETRY_MS, max_ms, retries), random));
}

static _waits_ json_t *attempts_run(struct job *job) {
  char logged[CATALOG_WORDS_BYTES] = "";
  json_auto_t *warnings = alloc_checked(json_array());
  for (unsigned attempts = 1;; attempts++) {
    if (attempts > 1) retry_pause(attempts - 2);
    _cleanup_(attempt_free) struct attempt a = {job};
    const int err = attempt_run(&a, warnings);
    const char *words = a.failure[0] ? a.failure : err_words(err);
    if (err < 0 && fiber_cancelled()) return report_failed(err_words(ERR_SHUTDOWN));
    if (!is_retryable(job, err, attempts)) {
      json_t *report = err < 0 ? report_failed(words) : report_of(&a);
      json_array_extend(warnings, a.plan.warnings);
      if (a.plan.warnings || json_array_size(warnings))
        json_object_set(report, "warnings", warnings);
      return report;
    }
    const bool ordinary_race = err == ERR_CONFLICT && attempts < RACES_MAX;
    if (job->request.file && !ordinary_race && strcmp(logged, words) != 0) {
      snprintf(logged, sizeof logged, "%s", words);
      log_info("catalog", "%s waits: %s", job->request.file, words);
    }
  }
}

_waits_ json_t *catalog_export(struct s3 *s3, bool secrets) {
  json_t *report =
      attempts_run(&(struct job){s3, {CATALOG_EXPORT, .secrets = secrets}, .for_backup = true});
  malloc_trim(0); /* A large catalog has been millions of small allocations. */
  return alloc_checked(report);
}

/* ---- jobs ---- */

static _waits_ json_t *job_run(struct job *job) {
  if (job->request.verb == CATALOG_EXPORT) return attempts_run(job);
  job->made = alloc_checked(json_array());
  job->made_names = alloc_checked(json_object());
  const int err = await_work(request_parse, job, CATALOG_BYTES_MAX);
  json_t *report = err == ERR_INVALID ? report_refused(job->parsed.problems)
                   : err < 0          ? report_failed(err_words(-ENOMEM))
                                      : attempts_run(job);
  if (job->request.verb == CATALOG_APPLY) json_object_set(report, "changes", job->made);
  if (job->request.file) file_report(job, report);
  catalog_parsed_free(&job->parsed);
  json_decref(TAKE(job->made));
  json_decref(TAKE(job->made_names));
  return report;
}

static _waits_ void job_main(void *arg) {
  struct job job = *(struct job *)arg;
  list_push_back(&job.jobs->all, &job.link);
  job.jobs->count++;
  job.report = alloc_checked(job_run(&job));
  fiber_cond_broadcast(&job.ended);
  if (!job.request.file) fiber_cond_wait(&job.fetched, REPORT_KEPT_MS);
  list_remove(&job.link);
  job.jobs->count--;
  json_decref(job.report);
  malloc_trim(0);
}

int catalog_job_start(struct catalog_jobs *jobs, const struct catalog_request *request,
                      char ret_id[ID128_HEX_LEN + 1]) {
  if (!jobs->s3 || fiber_cancelled()) return ERR_SHUTDOWN;
  if (jobs->count >= CATALOG_JOBS_MAX) return ERR_BUSY;
  struct job job = {jobs->s3, *request, jobs};
  struct id128 id;
  env_random(fiber_env(), &id, sizeof id);
  id128_hex(&id, job.id);
  id128_hex(&id, ret_id);
  return fiber_start(fiber_env(), nullptr, "catalog", job_main, &job);
}

static struct job *job_find(struct catalog_jobs *jobs, const char *id) {
  for (struct list *l = jobs->all.next; l && l != &jobs->all; l = l->next) {
    struct job *job = container_of(l, struct job, link);
    if (strcmp(job->id, id) == 0) return job;
  }
  return nullptr;
}

_waits_ json_t *catalog_job_wait(struct catalog_jobs *jobs, const char *id, uint64_t wait_ms) {
  struct job *job = job_find(jobs, id);
  if (!job || job->has_waiter) return nullptr;
  job->has_waiter = true;
  if (!job->report) fiber_cond_wait(&job->ended, wait_ms);
  job = job_find(jobs, id); /* A file's job and a cancelled one do not keep their reports. */
  if (!job) return nullptr;
  if (job->report) {
    fiber_cond_broadcast(&job->fetched);
    return TAKE(job->report);
  }
  job->has_waiter = false;
  return alloc_checked(json_pack("{s:s, s:s, s:I}", "state", "running", "job", id, "made",
                                 (json_int_t)json_array_size(job->made)));
}

static _waits_ void file_apply(struct catalog_jobs *jobs, uint64_t wait_ms) {
  const char *file = jobs->s3->config->server.catalog_file;
  const struct catalog_request request = {CATALOG_APPLY, .file = file, .caller = "catalog_file"};
  char id[ID128_HEX_LEN + 1];
  jobs->file_runs = true;
  const int err = catalog_job_start(jobs, &request, id);
  if (err < 0)
    log_error("catalog", "%s is not applied: %s", file, err_words(err));
  else
    json_decref(catalog_job_wait(jobs, id, wait_ms));
  if (jobs->file_runs) file_mark(jobs, err == 0, true);
}

static _waits_ void file_await(void *arg) {
  struct catalog_jobs *jobs = arg;
  file_apply(jobs, FILE_AWAITED_MS);
  __atomic_store_n(&jobs->file_awaited, true, __ATOMIC_SEQ_CST);
}

int catalog_jobs_open(struct catalog_jobs *jobs, struct s3 *s3, struct s3_logs *logs) {
  jobs->s3 = s3;
  jobs->logs = logs;
  list_init(&jobs->all);
  if (!s3->config->server.catalog_file) return 0;
  return fiber_start(s3->objects->env, nullptr, "catalog_file", file_await, jobs);
}

_waits_ bool catalog_jobs_reload_file(struct catalog_jobs *jobs) {
  const char *file = jobs->s3 ? jobs->s3->config->server.catalog_file : nullptr;
  if (jobs->file_runs) return false;
  if (file && !catalog_file_is_pipe(file)) file_apply(jobs, RELOAD_AWAITED_MS);
  return !jobs->file_unapplied;
}

bool catalog_jobs_delay_ready(const struct catalog_jobs *jobs, const struct config *config) {
  return config->server.catalog_file && !__atomic_load_n(&jobs->file_awaited, __ATOMIC_SEQ_CST);
}
