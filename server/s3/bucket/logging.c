/* logging.c: checks the target of a PutBucketLogging before the setting is stored.
 *
 *   the target exists and has the same owner -> the caller may write there -> no default retention
 *
 * The host later writes the log by itself, so this is the only place that asks a policy. */
#include "server/s3/format/logging.h"

#include <stdlib.h>

#include "config/config.h"
#include "server/s3/authorize/authorize.h"
#include "server/s3/bucket/handlers.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/request/answer.h"

struct target_check {
  struct s3_logging logging;
  struct bucket_info target;
  char key[OBJECT_KEY_BYTES_MAX + 1]; /* such as the log will have */
};

static void check_settings(void *arg, int err, struct s3_settings *settings) {
  struct s3_op *op = arg;
  if (s3_answer_failed(op, err, true)) return;
  bool retains = settings->lock.days > 0;
  s3_settings_unref(settings);
  free(TAKE(op->state));
  if (retains)
    s3_answer_error_words(op, S3E_INVALID_LOG_TARGET, "The target bucket has a default retention.");
  else
    s3_bucket_setting_put(op);
}

static void check_allowed(void *arg, int err) {
  struct s3_op *op = arg;
  const struct target_check *c = op->state;
  if (err == ERR_REFUSED)
    s3_answer_error_words(op, S3E_ACCESS_DENIED, "You need s3:PutObject under the target prefix.");
  else if (!s3_answer_failed(op, err, true))
    s3_settings_get(op->s3, &c->target, check_settings, op);
}

static void check_found(void *arg, int err, const struct bucket_info *target) {
  struct s3_op *op = arg;
  struct target_check *c = op->state;
  if (err == ERR_NO_SUCH_BUCKET || (err == 0 && strcmp(target->owner, op->bucket.owner) != 0)) {
    s3_answer_error(op, S3E_INVALID_LOG_TARGET);
  } else if (!s3_answer_failed(op, err, true)) {
    uint64_t now_ms = env_wall_ms(op->s3->objects->env);
    c->target = *target;
    s3_logging_key(&c->logging, &op->bucket, op->s3->config->server.region, now_ms, now_ms, 0,
                   c->key);
    s3_may(op, target, slice_str(c->key), nullptr, "s3:PutObject", check_allowed, op);
  }
}

static void check_body(struct s3_op *op, struct slice body) {
  struct target_check c = {.key = ""};
  enum s3_error refused = s3_logging_read(body, &c.logging, nullptr, &op->refusal);
  if (refused) {
    s3_answer_refusal(op, refused);
  } else if (!c.logging.target[0]) {
    s3_bucket_setting_put(op);
  } else if (!(op->state = malloc(sizeof c))) {
    s3_answer_error(op, S3E_SLOW_DOWN);
  } else {
    struct target_check *kept = memcpy(op->state, &c, sizeof c);
    bucket_lookup_anew(op->s3->objects, slice_str(kept->logging.target), check_found, op);
  }
}

void s3_bucket_logging_put(struct s3_op *op) {
  s3_body_read(op, S3_XML_BODY_BYTES_MAX, check_body);
}
