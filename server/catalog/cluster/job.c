/* job.c: see job.h. */
#include "server/catalog/cluster/job.h"

#include <errno.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/config.h"
#include "server/catalog/cluster/change.h"
#include "server/catalog/cluster/file.h"
#include "server/catalog/cluster/read.h"
#include "server/identity/users.h"

#define RACES_MAX 12 /* rounds that a request may lose to others */
#define PAUSE_MS 200
#define PAUSE_MS_MAX 10000
#define REPORT_KEPT_MS 60000
/* Readiness waits no longer for a file. That may need the next host's upgrade, or a lost quorum. */
#define FILE_AWAITED_MS 30000
#define EXPORT_BYTES_MAX (48u << 20)

struct catalog_job {
  struct list link;
  struct catalog_jobs *jobs;
  struct object_layer *o;
  struct catalog_order order;
  char id[ID128_HEX_LEN + 1];
  struct catalog_parsed parsed;
  json_t *made, *made_names;      /* the changes of all rounds, and the set of their subjects */
  char said[CATALOG_WORDS_BYTES]; /* why a file waits, as last logged */
  unsigned rounds;
  struct env_timer pause;

  /* One round. A CPU thread has these while `work` runs. */
  struct env_work work;
  int work_err;
  struct catalog_stored stored;
  struct catalog_ground ground;
  json_t *pools, *export;
  struct catalog_plan plan;
  struct catalog_changing changing;

  /* The report. */
  bool ended;
  json_t *report;
  struct env_timer patience; /* of the caller or of readiness, or until the report is dropped */
  catalog_report_cb cb;
  void *arg;
};

static void round_begin(struct env_timer *t);

static void round_clear(struct catalog_job *job) {
  catalog_plan_free(&job->plan);
  catalog_stored_close(&job->stored);
  json_decref(TAKE(job->pools));
  json_decref(TAKE(job->export));
}

static void text_drop(struct byte_writer *text) {
  if (text->data) explicit_bzero(text->data, text->len);
  byte_writer_free(text);
}

static void job_free(struct catalog_job *job) {
  env_timer_stop(job->o->env, &job->patience);
  list_remove(&job->link);
  job->jobs->count--;
  json_decref(job->report);
  free(job);
}

/* ---- the report ---- */

static void job_report(struct env_timer *t) {
  struct catalog_job *job = container_of(t, struct catalog_job, patience);
  const catalog_report_cb cb = TAKE(job->cb);
  void *arg = job->arg;
  json_t *report = job->ended ? TAKE(job->report)
                              : json_pack("{s:s, s:s, s:I}", "state", "running", "job", job->id,
                                          "made", (json_int_t)json_array_size(job->made));
  const bool ended = job->ended;
  if (job->order.file) __atomic_store_n(&job->jobs->file_awaited, true, __ATOMIC_SEQ_CST);
  if (ended) job_free(job);
  if (cb)
    cb(arg, report);
  else
    json_decref(report);
  if (ended) malloc_trim(0); /* A large catalog has been millions of small pieces. */
}

static void file_log(const struct catalog_job *job, const json_t *report) {
  const char *file = job->order.file;
  const json_t *item;
  size_t i, created = 0;
  json_array_foreach(json_object_get(report, "problems"), i, item) {
    _cleanup_(catalog_unrefp) json_t *words = catalog_problem_words(item, file);
    log_error("catalog", "%s", words ? json_string_value(words) : file);
  }
  json_array_foreach(json_object_get(report, "notes"), i, item) {
    log_warn("catalog", "%s: %s", file, json_string_value(item));
  }
  json_array_foreach(json_object_get(report, "warnings"), i, item) {
    log_warn("catalog", "%s: %s", file, json_string_value(item));
  }
  json_array_foreach(job->made, i, item) created += catalog_change_is(item, "create");
  const char *state = catalog_text(report, "state");
  if (strcmp(state, "done") == 0)
    log_info("catalog", "applied %s: %zu created, %zu changed", file, created,
             json_array_size(job->made) - created);
  else
    log_line(job->jobs->stop ? LOG_WARN : LOG_ERROR, "catalog",
             "%s is not applied: %s; `kofn catalog apply` tries it again", file,
             strcmp(state, "refused") == 0 ? "it has faults" : catalog_text(report, "error"));
}

/* Takes the report over, which holds what is special about the outcome. */
static void job_end(struct catalog_job *job, json_t *report) {
  if (job->order.verb == CATALOG_APPLY) json_object_set(report, "changes", job->made);
  if (job->plan.warnings) json_object_set(report, "warnings", job->plan.warnings);
  if (job->order.file) file_log(job, report);
  round_clear(job);
  catalog_parsed_free(&job->parsed);
  json_decref(TAKE(job->made));
  json_decref(TAKE(job->made_names));
  job->report = report;
  job->ended = true;
  job->o->running--;
  if (job->cb || job->order.file || job->jobs->stop)
    job_report(&job->patience);
  else
    env_timer_start(job->o->env, &job->patience, REPORT_KEPT_MS);
}

static void job_refuse(struct catalog_job *job, json_t *problems) {
  json_t *first = catalog_problem_words(json_array_get(problems, 0), "catalog");
  job_end(job,
          json_pack("{s:s, s:O, s:o}", "state", "refused", "problems", problems, "error", first));
}

/* ---- a round ---- */

/* A file waits for whatever time may mend. A request only goes on after a race. */
static void round_fail(struct catalog_job *job, int err, const char *words) {
  const bool passes = err != ERR_INVALID && err != ERR_TOO_LARGE && err != ERR_CORRUPT;
  const bool again = job->order.file ? passes : err == ERR_CONFLICT && job->rounds < RACES_MAX;
  if (job->jobs->stop) words = err_words(ERR_SHUTDOWN);
  if (!words || !words[0]) words = err_words(err);
  if (!again || job->jobs->stop) {
    job_end(job, json_pack("{s:s, s:o}", "state", "failed", "error", catalog_words("%s", words)));
    return;
  }
  const bool news = err != ERR_CONFLICT || job->rounds >= RACES_MAX;
  if (job->order.file && news && strncmp(job->said, words, sizeof job->said - 1) != 0) {
    snprintf(job->said, sizeof job->said, "%s", words);
    log_info("catalog", "%s waits: %s", job->order.file, words);
  }
  uint32_t dice;
  env_random(job->o->env, &dice, sizeof dice);
  const uint64_t pause_ms = MIN(PAUSE_MS * (uint64_t)job->rounds, PAUSE_MS_MAX);
  round_clear(job);
  env_timer_start(job->o->env, &job->pause, pause_ms / 2 + dice % pause_ms);
}

static void change_made(struct catalog_changing *c, const json_t *change) {
  struct catalog_job *job = container_of(c, struct catalog_job, changing);
  const char *action = catalog_text(change, "action"), *kind = catalog_text(change, "kind");
  const char *name = catalog_text(change, "name");
  char subject[CATALOG_WORDS_BYTES], operation[32], ip[IP_TEXT_BYTES];
  _cleanup_(byte_writer_free) struct byte_writer told = {.max = CATALOG_BYTES_MAX};
  snprintf(subject, sizeof subject, "%s %s", kind, name);
  if (json_object_get(job->made_names, subject)) return;
  json_object_set(job->made_names, subject, json_true());
  json_array_append(job->made, (json_t *)change);
  snprintf(operation, sizeof operation, "catalog.%s.%s", kind, action);
  const json_t *field;
  size_t i;
  json_array_foreach(json_object_get(change, "fields"), i, field) {
    const char *to = catalog_text(field, "to");
    put_bytes(&told, slice_str(i ? ", " : ""));
    put_bytes(&told, slice_str(catalog_text(field, "field")));
    put_bytes(&told, SLICE_LIT(": "));
    put_bytes(&told, slice_str(to[0] ? to : "null"));
  }
  const struct log_field fields[] = {
      {"request", slice_str(job->order.request)},
      {"operation", slice_str(operation)},
      {"caller", slice_str(job->order.caller)},
      {"from", slice_str(job->order.file ? "" : ip_format(&job->order.from, ip))},
      {"subject", slice_str(name)},
      {"document", slice_of(told.data, told.len)}};
  const struct log_event e = {LOG_AUDIT, "admin", "changed", fields, ARRAY_LEN(fields)};
  log_write(&e);
  s3_logs_audit(job->jobs->logs, &e);
}

static void round_changed(struct catalog_changing *c, int err) {
  struct catalog_job *job = container_of(c, struct catalog_job, changing);
  if (err < 0)
    round_fail(job, err, c->failure);
  else
    job_end(job, json_pack("{s:s, s:O}", "state", "done", "notes", job->plan.notes));
}

static void round_think(struct env_work *w) {
  struct catalog_job *job = container_of(w, struct catalog_job, work);
  struct byte_writer text = {.max = EXPORT_BYTES_MAX};
  int err = catalog_stored_finish(&job->stored);
  if (err == 0 && job->order.verb != CATALOG_EXPORT) {
    err = catalog_plan_make(job->parsed.catalog, &job->ground, job->order.prune, &job->plan);
  } else if (err == 0) {
    err = catalog_stored_write(&job->stored, job->order.secrets, &text);
    job->export = err == 0 ? json_stringn((const char *)text.data, text.len) : NULL;
    text_drop(&text);
  }
  job->work_err = err;
}

static void round_thought(struct env_work *w) {
  struct catalog_job *job = container_of(w, struct catalog_job, work);
  const struct catalog_plan *plan = &job->plan;
  if (job->work_err < 0 || job->jobs->stop) {
    round_fail(job, job->work_err, NULL);
  } else if (job->order.verb == CATALOG_EXPORT) {
    job_end(job, json_pack("{s:s, s:O, s:I}", "state", "done", "catalog", job->export, "damaged",
                           (json_int_t)json_object_size(job->stored.damaged)));
  } else if (json_array_size(plan->problems) && plan->only_early && job->order.file) {
    round_fail(job, ERR_UNAVAILABLE, catalog_text(json_array_get(plan->problems, 0), "cause"));
  } else if (json_array_size(plan->problems)) {
    catalog_problems_place(plan->problems, job->parsed.lines);
    job_refuse(job, plan->problems);
  } else if (job->order.verb == CATALOG_PLAN) {
    job_end(job, json_pack("{s:s, s:O, s:O}", "state", "done", "changes", plan->changes, "notes",
                           plan->notes));
  } else {
    job->changing =
        (struct catalog_changing){job->o,           job->jobs->s3->users, &job->stored, plan,
                                  &job->jobs->stop, change_made,          round_changed};
    catalog_change_start(&job->changing);
  }
}

static int ground_take(struct catalog_job *job) {
  const struct object_layer *o = job->o;
  job->pools = json_object();
  job->ground = (struct catalog_ground){&job->stored, job->jobs->s3->config, job->pools,
                                        object_layer_level(o)};
  env_random(o->env, &job->ground.seed, sizeof job->ground.seed);
  for (unsigned i = 0; i < o->map->pool_count; i++) {
    if (i == MAP_POOL_SYSTEM || o->map->pools[i].state != POOL_IN_USE) continue;
    json_t *open = json_boolean(placement_is_open(o->placement, i));
    if (json_object_set_new(job->pools, o->map->pools[i].name, open) < 0) return -ENOMEM;
  }
  return 0;
}

static void round_read(void *arg, int err) {
  struct catalog_job *job = arg;
  const struct config *config = job->jobs->s3->config;
  if (err == 0) err = ground_take(job);
  if (err < 0) {
    round_fail(job, err, NULL);
  } else if (job->order.verb != CATALOG_EXPORT && !config->server.anonymous &&
             json_object_size(job->stored.ids) == 0) {
    /* A cluster makes root only while it has no user (users_root.h). */
    round_fail(job, ERR_CONFLICT, "the cluster has not made the user root yet");
  } else {
    job->work = (struct env_work){round_think, round_thought, CATALOG_BYTES_MAX};
    env_work(job->o->env, &job->work);
  }
}

static void round_begin(struct env_timer *t) {
  struct catalog_job *job = container_of(t, struct catalog_job, pause);
  const struct s3 *s3 = job->jobs->s3;
  int err = job->jobs->stop ? ERR_SHUTDOWN : catalog_stored_open(&job->stored);
  job->rounds++;
  for (unsigned i = 0; err == 0 && i < s3->config->user_count; i++) {
    const struct principal *user = users_configured(s3->users, s3->config->users[i].name);
    err = catalog_stored_add_configured(&job->stored, user->name, user->canonical_id);
  }
  if (err < 0)
    round_fail(job, err, NULL);
  else
    catalog_read_start(&(struct catalog_reading){job->o, &job->stored,
                                                 job->order.prune ? job->parsed.catalog : NULL,
                                                 &job->jobs->stop, round_read, job});
}

/* ---- the job ---- */

static void job_parse(struct env_work *w) {
  struct catalog_job *job = container_of(w, struct catalog_job, work);
  struct byte_writer *text = &job->order.text;
  if (job->order.file)
    job->work_err = catalog_file_read(job->order.file, &job->parsed);
  else if (job->order.verb != CATALOG_EXPORT)
    job->work_err = catalog_parse(slice_of(text->data, text->len), NULL, &job->parsed);
  text_drop(text);
}

static void job_parsed(struct env_work *w) {
  struct catalog_job *job = container_of(w, struct catalog_job, work);
  if (job->work_err == ERR_INVALID)
    job_refuse(job, job->parsed.problems);
  else if (job->work_err < 0 || !job->made || !job->made_names)
    round_fail(job, ERR_INVALID, err_words(-ENOMEM));
  else
    round_begin(&job->pause);
}

int catalog_job_start(struct catalog_jobs *jobs, struct catalog_order *order,
                      struct catalog_job **ret_job) {
  const int err = !jobs->s3 || jobs->stop           ? ERR_SHUTDOWN
                  : jobs->count >= CATALOG_JOBS_MAX ? ERR_BUSY
                                                    : -ENOMEM;
  struct catalog_job *job = err == -ENOMEM ? calloc(1, sizeof *job) : NULL;
  struct id128 id;
  if (!job) {
    text_drop(&order->text);
    return err;
  }
  *job = (struct catalog_job){.jobs = jobs, .o = jobs->s3->objects, .order = *order};
  order->text = (struct byte_writer){0};
  env_random(job->o->env, &id, sizeof id);
  id128_hex(&id, job->id);
  job->made = json_array();
  job->made_names = json_object();
  job->pause.fire = round_begin;
  job->patience.fire = job_report;
  list_push_back(&jobs->all, &job->link);
  jobs->count++;
  job->o->running++;
  job->work = (struct env_work){job_parse, job_parsed, CATALOG_BYTES_MAX};
  env_work(job->o->env, &job->work);
  *ret_job = job;
  return 0;
}

struct catalog_job *catalog_job_find(struct catalog_jobs *jobs, const char *id) {
  for (struct list *l = jobs->all.next; l && l != &jobs->all; l = l->next) {
    struct catalog_job *job = container_of(l, struct catalog_job, link);
    if (strcmp(job->id, id) == 0 && !job->cb) return job;
  }
  return NULL;
}

void catalog_job_wait(struct catalog_job *job, uint64_t wait_ms, catalog_report_cb cb, void *arg) {
  job->cb = cb;
  job->arg = arg;
  if (job->ended)
    job_report(&job->patience);
  else
    env_timer_start(job->o->env, &job->patience, wait_ms);
}

int catalog_jobs_open(struct catalog_jobs *jobs, struct s3 *s3, struct s3_logs *logs) {
  struct catalog_order order = {CATALOG_APPLY, .file = s3->config->server.catalog_file,
                                .caller = "catalog_file"};
  struct catalog_job *job;
  jobs->s3 = s3;
  jobs->logs = logs;
  list_init(&jobs->all);
  if (!order.file) return 0;
  int err = catalog_job_start(jobs, &order, &job);
  if (err == 0) catalog_job_wait(job, FILE_AWAITED_MS, NULL, NULL);
  return err;
}

bool catalog_jobs_delay_ready(const struct catalog_jobs *jobs, const struct config *config) {
  return config->server.catalog_file && !__atomic_load_n(&jobs->file_awaited, __ATOMIC_SEQ_CST);
}

void catalog_jobs_stop(struct catalog_jobs *jobs) {
  jobs->stop = true;
  for (struct list *l = jobs->all.next, *next; l && l != &jobs->all; l = next) {
    struct catalog_job *job = container_of(l, struct catalog_job, link);
    next = l->next;
    if (job->ended)
      job_free(job);
    else if (job->pause.armed)
      env_timer_start(job->o->env, &job->pause, 0);
  }
}
