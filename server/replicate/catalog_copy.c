/* catalog_copy.c: see catalog_copy.h. The steps stand in reverse order. */
#include "server/replicate/catalog_copy.h"

#include <errno.h>
#include <stdio.h>
#include <time.h>

#include "config/base/err.h"
#include "config/config.h"
#include "server/catalog/cluster/sealed.h"
#include "storage/object/doc/doc.h"

#define RETRY_MS 10000

struct s3_target_key catalog_copy_key(const struct config_remote *remote) {
  struct s3_target_key key;
  snprintf(key.text, sizeof key.text, "catalog:%s", remote->name);
  return key;
}

void catalog_copy_name(const struct object_layer *o, uint64_t wall_ms,
                       char out[CATALOG_COPY_NAME_BYTES]) {
  const time_t seconds = (time_t)(wall_ms / 1000);
  struct tm tm;
  char when[24] = "";
  if (gmtime_r(&seconds, &tm)) strftime(when, sizeof when, "%Y-%m-%dT%H-%M-%S", &tm);
  snprintf(out, CATALOG_COPY_NAME_BYTES, "%.63s/%s.%03uZ.catalog", o->map->name, when,
           (unsigned)(wall_ms % 1000));
}

static void round_end(void *arg, int err) {
  struct catalog_copy *c = arg;
  const uint64_t every_ms = c->site->config->catalog_every_ms;
  const bool failed = err < 0 || c->record.error[0];
  c->due_ms = env_now_ms(c->site->o->env) + (failed ? MIN(every_ms, RETRY_MS) : every_ms);
  if (!failed && !c->stopping) c->through_ms = c->began_wall_ms;
  if (!failed) c->refused_ms = 0;
  if (c->sealed.len) c->owed = failed;
  if (err == ERR_PRECONDITION || err == ERR_CONFLICT) c->due_ms = 0;
  c->busy = false;
  json_decref(TAKE(c->report));
  s3_progress_free(&c->record);
  remote_call_reset(&c->call);
  byte_writer_free(&c->sealed);
}

/* Stores the outcome if it is news. `error` is "" after a success. */
static void round_record(struct catalog_copy *c, const char *error) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = DOC_BYTES_MAX};
  struct s3_progress *p = &c->record;
  const bool copied = !error[0] && c->sealed.len;
  if (c->stopping || (!copied && strncmp(p->error, error, sizeof p->error - 1) == 0)) {
    round_end(c, 0);
    return;
  }
  if (error[0] && !p->error[0])
    log_warn("replicate", "the catalog is not copied to %s: %s", c->site->config->name, error);
  if (copied) p->since_ms = c->began_wall_ms;
  if (copied) p->rules_ms = c->hash;
  p->owed_ms = !error[0] ? 0 : p->owed_ms ? p->owed_ms : c->began_wall_ms;
  snprintf(p->error, sizeof p->error, "%.*s", (int)sizeof p->error - 1, error);
  s3_progress_encode(p, &w);
  const int err = w.failed ? -ENOMEM
                           : doc_write_start(c->site->o, &replicate_set,
                                             slice_str(catalog_copy_key(c->site->config).text),
                                             slice_of(w.data, w.len), c->etag[0] ? c->etag : NULL,
                                             round_end, c);
  if (err < 0) round_end(c, err);
}

static void put_start(struct catalog_copy *c, void (*done)(struct remote_call *call)) {
  remote_call_reset(&c->call);
  catalog_copy_name(c->site->o, c->began_wall_ms, c->name);
  c->call.key = slice_str(c->name);
  c->call.body = slice_of(c->sealed.data, c->sealed.len);
  c->call.done = done;
  site_put(c->site, &c->call, c->site->config->catalog_bucket);
}

/* A bucket that is missing is made, once in a round. */
static void put_answered(struct remote_call *call) {
  struct catalog_copy *c = container_of(call, struct catalog_copy, call);
  const bool ok = remote_call_ok(call);
  if (!c->stopping && ok && call->key.len == 0) {
    put_start(c, put_answered);
  } else if (!c->stopping && !c->made_bucket && strcmp(call->code, "NoSuchBucket") == 0) {
    c->made_bucket = true;
    remote_call_reset(call);
    call->done = put_answered;
    site_make_bucket(c->site, call, c->site->config->catalog_bucket, false, c->body);
  } else {
    if (!ok && !remote_call_may_pass(call)) c->refused_ms = c->began_wall_ms;
    round_record(c, ok ? "" : call->words);
  }
}

/* This runs on a CPU thread. Another key or place needs a new copy too. */
static void seal_run(struct env_work *w) {
  struct catalog_copy *c = container_of(w, struct catalog_copy, work);
  const struct config_remote *remote = c->site->config;
  const struct slice text = slice_str(catalog_text(c->report, "catalog"));
  const struct slice parts[] = {slice_str(remote->catalog_key), slice_str(remote->url),
                                slice_str(remote->catalog_bucket), text};
  uint8_t sum[SHA256_LEN] = {0}, key[SHA256_LEN];
  for (size_t i = 0; i < ARRAY_LEN(parts); i++)
    hmac_sha256(slice_of(memcpy(key, sum, sizeof key), sizeof key), parts[i], sum);
  c->hash = load_be64(sum);
  const bool copied = c->hash == c->record.rules_ms && !c->owed;
  c->work_err = copied ? 0 : catalog_seal(text, parts[0], &c->salt, &c->sealed);
}

/* Only a 404 counts, because the remote may be away, and its key need not be able to read. */
static void last_copy_answered(struct remote_call *call) {
  struct catalog_copy *c = container_of(call, struct catalog_copy, call);
  c->owed = call->status == 404;
  if (c->owed && !c->stopping)
    env_work(c->site->o->env, &c->work);
  else
    round_record(c, "");
}

static void last_copy_ask(struct catalog_copy *c) {
  catalog_copy_name(c->site->o, c->record.since_ms, c->name);
  c->call.bucket = slice_str(c->site->config->catalog_bucket);
  c->call.key = slice_str(c->name);
  c->call.head_only = true;
  c->call.done = last_copy_answered;
  remote_read(remote_of(c->site->remote), &c->call);
}

static void seal_done(struct env_work *w) {
  struct catalog_copy *c = container_of(w, struct catalog_copy, work);
  if (c->work_err < 0 || c->stopping)
    round_record(c, c->work_err < 0 ? err_words(c->work_err) : "");
  else if (c->sealed.len == 0)
    last_copy_ask(c);
  else
    put_start(c, put_answered);
}

static _waits_ void exported(void *arg) {
  struct catalog_copy *c = arg;
  json_t *report = catalog_export(c->jobs->s3, true);
  if (strcmp(catalog_text(report, "state"), "done") != 0) {
    round_record(c, report ? catalog_text(report, "error") : err_words(-ENOMEM));
    json_decref(report);
    return;
  }
  c->report = report;
  c->sealed = (struct byte_writer){.max = CATALOG_BYTES_MAX};
  c->work = (struct env_work){seal_run, seal_done, CATALOG_BYTES_MAX};
  env_random(c->site->o->env, &c->salt, sizeof c->salt);
  env_work(c->site->o->env, &c->work);
}

static void record_was_read(void *arg, int err, struct slice text, const char *etag) {
  struct catalog_copy *c = arg;
  snprintf(c->etag, sizeof c->etag, "%s", err == 0 ? etag : "");
  if (err == 0) err = s3_progress_decode(text, &c->record);
  if (err == 0 || err == ERR_NO_SUCH_KEY || err == ERR_CORRUPT)
    err = fiber_start(c->site->o->env, NULL, "catalog copy", exported, c);
  if (err < 0) round_end(c, err);
}

void catalog_copy_turn(struct catalog_copy *c) {
  struct object_layer *o = c->site->o;
  if (!c->site->config->catalog_bucket || c->busy || c->stopping) return;
  if (env_now_ms(o->env) < c->due_ms && !c->site->has_new_rules) return;
  c->made_bucket = c->site->has_new_rules = false;
  c->began_wall_ms = env_date_ms(o->env);
  c->busy = doc_read_start(o, &replicate_set, slice_str(catalog_copy_key(c->site->config).text),
                           record_was_read, c) == 0;
}

void catalog_copy_follow_clock(struct catalog_copy *c) {
  const uint64_t latest_ms = MAX(c->through_ms, c->refused_ms);
  if (s3_date_is_ahead(latest_ms, env_date_ms(c->site->o->env)))
    c->due_ms = c->through_ms = c->refused_ms = 0;
}

void catalog_copy_hurry(struct catalog_copy *c, uint64_t since_ms) {
  if (c->through_ms >= since_ms) return;
  if (c->began_wall_ms < since_ms) c->due_ms = 0;
  catalog_copy_turn(c);
}

bool catalog_copy_stop(struct catalog_copy *c) {
  c->stopping = true;
  remote_cancel(&c->call);
  return !c->busy;
}
