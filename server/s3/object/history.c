/* history.c: the requests that record and ask whether the source of a backup bucket still has a
 * version (docs/internals/history.md). Neither deletes anything. */
#include "server/s3/history/history.h"

#include "server/s3/meta/import.h"
#include "server/s3/meta/versions.h"
#include "server/s3/object/handlers.h"
#include "server/s3/request/answer.h"
#include "storage/loop/wall_clock.h"

#define ROUNDS_MAX 6

static void attr_change(struct byte_writer *attrs, const char *name, struct slice value,
                        uint64_t now_ms) {
  struct byte_writer w = {.max = DOC_BYTES_MAX, .failed = attrs->failed};
  s3_journal_set(slice_of(attrs->data, attrs->len), name, value, now_ms, &w);
  byte_writer_free(attrs);
  *attrs = w;
}

static _waits_ int loss_write(struct s3_op *op, const struct s3_history_version *v) {
  _cleanup_(byte_writer_free) struct byte_writer attrs = {.max = DOC_BYTES_MAX};
  const struct s3_op_import *i = &op->import;
  const bool adopts = !id128_is_zero(&i->sender) && !id128_eq(&i->sender, &v->entry.sender);
  const uint64_t now_ms = env_date_ms(fiber_env());
  uint8_t loss[S3_LOSS_BYTES];
  char text[S3_LOCK_TEXT_BYTES];
  /* It is expiring. The source will try again, and then send the version itself. */
  if (v->lock.deleted) return i->lost ? 0 : ERR_SLOW_DOWN;
  if (v->entry.lost == i->lost && !adopts) return 0;
  if (!wall_clock_retain_ms()) return ERR_CLOCK; /* The expiry counts from this date. */
  put_bytes(&attrs, v->said.text);
  if (adopts) attr_change(&attrs, S3_SENDER_ATTR, slice_of(&i->sender, sizeof i->sender), now_ms);
  if (v->entry.lost != i->lost)
    attr_change(&attrs, S3_LOSS_ATTR, s3_loss_encode(i->lost, now_ms, loss), now_ms);
  /* The source has lifted its hold before the deletion, and cannot copy that change any more. */
  const bool set_here =
      s3_attr_find(v->said.text, (const char *)s3_import_claim(S3_LOCK_ATTR).name.data).data;
  if (i->lost && v->lock.hold == S3_HOLD_ON && !set_here) {
    const struct s3_lock lifted = {v->lock.mode, v->lock.until_ms, S3_HOLD_OFF};
    attr_change(&attrs, S3_LOCK_ATTR, s3_lock_encode(&lifted, text), now_ms);
  }
  return s3_history_write(op->s3->objects, &op->bucket, op->key, v, &attrs);
}

static _waits_ int attempt(struct s3_op *op, const struct object_version *version) {
  _cleanup_(s3_history_version_free) struct s3_history_version v = {0};
  const uint64_t at_ms = op->import.records ? S3_HISTORY_NOW : op->import.at_ms;
  const int err = s3_history_read(op->s3->objects, &op->bucket, op->key, version, at_ms, &v);
  if (err < 0) return err;
  if (op->import.records) return loss_write(op, &v);
  return v.entry.lost || v.entry.arrived_ms > at_ms ? ERR_NO_SUCH_VERSION : 0;
}

static _waits_ void history_run(void *arg) {
  struct s3_op *op = arg;
  struct object_version version;
  bool named = false;
  int err = ERR_CONFLICT;
  if (s3_version_asked(op, &version, &named) || !named || !s3_import_keeps_history(op)) {
    s3_answer_error_words(op, S3E_INVALID_REQUEST,
                          "This request needs a version id, and a bucket that keeps history.");
    return;
  }
  for (unsigned i = 0; i < ROUNDS_MAX && s3_register_raced(err) && !op->gone; i++)
    err = attempt(op, &version);
  if (err < 0)
    s3_answer_error(op, s3_register_raced(err) ? S3E_SLOW_DOWN : s3_op_error(op, err, false));
  else
    s3_answer(op, 204, (struct slice){nullptr, 0});
}

void s3_object_history(struct s3_op *op) {
  if (fiber_start(op->s3->objects->env, nullptr, "history", history_run, op) < 0)
    s3_answer_error(op, S3E_SLOW_DOWN);
}
