/* bucket_log.c: see bucket_log.h. */
#include "server/s3/report/bucket_log.h"

#include "config/base/log_limit.h"
#include "config/config.h"
#include "server/s3/format/log_line.h"
#include "server/s3/format/logging.h"
#include "server/s3/key/keys.h"
#include "server/s3/meta/changes.h"
#include "server/s3/meta/encryption.h"
#include "server/s3/meta/settings_document.h"
#include "storage/protocol/instance.h"

#define DAY_MS 86400000u
#define STOP_WAIT_MS 3000 /* A host that stops begins no PUT after this time. */

struct batch {
  struct list link;
  struct s3_bucket_logs *logs;
  struct bucket_info source;
  struct s3_logging logging;
  uint64_t opened_wall_ms;
  struct byte_writer text;
  unsigned lines;
  char key[OBJECT_KEY_BYTES_MAX + 1];
};

static struct env *logs_env(const struct s3_bucket_logs *logs) {
  return logs->s3->objects->env;
}

static void logs_wait_interval(struct s3_bucket_logs *logs) {
  if (logs->interval.armed || logs->give_up_ms) return;
  env_timer_start(logs_env(logs), &logs->interval, logs->s3->config->server.bucket_log_interval_ms);
}

/* ---- storing one batch ---- */

/* The op has no request. Encryption keeps its state there. */
static void op_freep(struct s3_op **op) {
  s3_settings_unref((*op)->settings);
  explicit_bzero(&(*op)->sse, sizeof(*op)->sse);
  key_write_end(&(*op)->write.key_write);
  free(*op);
}

/* Returns NULL after a success, and otherwise what went wrong. */
static _waits_ const char *batch_put(const struct batch *b, int *ret_err) {
  struct s3 *s3 = b->logs->s3;
  _cleanup_(op_freep) struct s3_op *op = xcalloc(1, sizeof *op);
  op->s3 = s3;
  op->key = slice_str(b->key);
  *ret_err = await_bucket_lookup(s3->objects, slice_str(b->logging.target), true, &op->bucket);
  if (*ret_err < 0) return err_words(*ret_err);
  if (strcmp(op->bucket.owner, b->source.owner) != 0) return "the target now has another owner";
  memcpy(op->bucket_name, op->bucket.name, sizeof op->bucket_name);
  *ret_err = await_settings(s3, &op->bucket, &op->settings);
  if (*ret_err < 0) return err_words(*ret_err);
  if (op->settings->lock.days > 0) return "the target has a default retention";
  if (s3_key_may_change(&op->bucket, op->key)) {
    op->key.data = memcpy(op->key_bytes, op->key.data, op->key.len);
    *ret_err = s3_key_normalise(s3, &op->bucket, &op->key);
    if (*ret_err < 0 && *ret_err != ERR_INVALID) return err_words(*ret_err);
  }
  op->write.attrs[op->write.attr_count++] =
      (struct attr){SLICE_LIT("content-type"), SLICE_LIT("text/plain")};
  if (s3_sse_collect(op, nullptr, 0) != S3E_NONE)
    return "this host lacks the target's encryption key";

  struct memory_body body;
  memory_body_init(&body, fiber_env(), slice_of(b->text.data, b->text.len));
  struct object_put_args args = {.bucket = &op->bucket,
                                 .key = op->key,
                                 .kind = ROW_PUT,
                                 .body = &body.body,
                                 .attrs = op->write.attrs,
                                 .attr_count = op->write.attr_count};
  s3_sse_put(op, &args);
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  *ret_err = fiber_await(&wait, s3_change_put(s3_change_by(op, op->key, S3_EVENT_NONE), &args,
                                              await_put_done, &wait, &op->running.put));
  return *ret_err < 0 ? err_words(*ret_err) : nullptr;
}

/* A target that is gone or full must not use up the memory that other buckets' logs need. */
static bool is_transient(int err) {
  return err == -ENOMEM || err == ERR_UNKNOWN_OUTCOME ||
         s3_error_status(s3_error_of(err, false)) == 503;
}

static _waits_ void batch_store(struct batch *b) {
  struct s3_bucket_logs *logs = b->logs;
  const bool too_late = logs->give_up_ms && env_now_ms(fiber_env()) >= logs->give_up_ms;
  int err = ERR_SHUTDOWN;
  const char *trouble = too_late ? err_words(err) : batch_put(b, &err);
  const bool again = err < 0 && is_transient(err) && !logs->give_up_ms;
  if (trouble)
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "s3",
                "the log of bucket %s for bucket %s %s: %s", b->source.name, b->logging.target,
                again ? "is delayed" : "is lost", trouble);
  if (again) {
    list_push_back(&logs->postponed, &b->link);
    logs_wait_interval(logs);
    return;
  }
  if (trouble)
    STAT_ADD(logs->lines_lost, b->lines);
  else
    STAT_ADD(logs->lines_stored, b->lines);
  logs->bytes -= sizeof *b + b->text.len;
  byte_writer_free(&b->text);
  free(b);
}

static _waits_ void queue_store(void *arg) {
  struct s3_bucket_logs *logs = arg;
  fiber_shield(true); /* A host that stops still stores its logs. */
  while (!list_empty(&logs->queue) && fiber_sleep(0) == 0)
    batch_store(container_of(list_pop_front(&logs->queue), struct batch, link));
}

static void logs_kick(struct s3_bucket_logs *logs) {
  if (logs->writer.count == 0 &&
      fiber_start(logs_env(logs), &logs->writer, "bucket logs", queue_store, logs) < 0)
    logs_wait_interval(logs);
}

/* ---- collecting ---- */

static void batch_close(struct batch *b) {
  struct s3_bucket_logs *logs = b->logs;
  uint64_t unique;
  env_random(logs_env(logs), &unique, sizeof unique);
  s3_logging_key(&b->logging, &b->source, logs->s3->config->server.region, b->opened_wall_ms,
                 env_wall_ms(logs_env(logs)), unique, b->key);
  list_remove(&b->link);
  list_push_back(&logs->queue, &b->link);
  logs_kick(logs);
}

static void logs_flush(struct env_timer *t) {
  struct s3_bucket_logs *logs = container_of(t, struct s3_bucket_logs, interval);
  list_splice_back(&logs->queue, &logs->postponed);
  for (unsigned i = 0; i < S3_BUCKET_LOG_CHAINS; i++)
    while (!list_empty(&logs->open[i]))
      batch_close(container_of(logs->open[i].next, struct batch, link));
  logs_kick(logs);
}

/* Finds or opens the batch for the bucket, its settings and day. Returns NULL without memory. */
static struct batch *batch_for(struct s3_bucket_logs *logs, const struct bucket_info *source,
                               const struct s3_logging *logging) {
  uint64_t now_ms = env_wall_ms(logs_env(logs));
  struct list *chain = &logs->open[source->uuid.bytes[0] % S3_BUCKET_LOG_CHAINS];
  list_foreach(it, chain) {
    struct batch *b = container_of(it, struct batch, link);
    if (!bucket_is_same(&b->source.uuid, &source->uuid)) continue;
    if (id128_eq(&b->source.settings, &source->settings) &&
        b->opened_wall_ms / DAY_MS == now_ms / DAY_MS)
      return b;
    batch_close(b);
    break;
  }
  struct batch *b = malloc(sizeof *b);
  if (!b) return nullptr;
  *b = (struct batch){.logs = logs,
                      .source = *source,
                      .logging = *logging,
                      .opened_wall_ms = now_ms,
                      .text.max = S3_BUCKET_LOG_BATCH_BYTES + S3_LOG_LINE_BYTES_MAX};
  logs->bytes += sizeof *b;
  list_push_back(chain, &b->link);
  logs_wait_interval(logs);
  return b;
}

void s3_bucket_logs_add(struct s3_bucket_logs *logs, const struct bucket_info *source,
                        const struct s3_logging *logging, struct slice line) {
  bool fits = line.len > 0 && logs->bytes + line.len <= S3_BUCKET_LOG_BYTES_MAX;
  struct batch *b = fits && !logs->give_up_ms ? batch_for(logs, source, logging) : nullptr;
  if (b) put_bytes(&b->text, line);
  if (!b || b->text.failed) {
    STAT_ADD(logs->lines_lost, 1);
    return;
  }
  b->lines++;
  logs->bytes += line.len;
  if (b->text.len >= S3_BUCKET_LOG_BATCH_BYTES) batch_close(b);
}

void s3_bucket_logs_start(struct s3_bucket_logs *logs, struct s3 *s3) {
  *logs = (struct s3_bucket_logs){.s3 = s3, .interval.fire = logs_flush};
  for (unsigned i = 0; i < S3_BUCKET_LOG_CHAINS; i++) list_init(&logs->open[i]);
  list_init(&logs->queue);
  list_init(&logs->postponed);
}

void s3_bucket_logs_stop(struct s3_bucket_logs *logs) {
  logs->give_up_ms = env_now_ms(logs_env(logs)) + STOP_WAIT_MS;
  env_timer_stop(logs_env(logs), &logs->interval);
  logs_flush(&logs->interval);
}
