/* lock.c: GetObjectRetention, PutObjectRetention, GetObjectLegalHold, PutObjectLegalHold.
 *
 *   body -> (may governance be passed over? ->) the version -> its lock -> may it become this?
 *        -> its register -> (another was first: again)
 *
 * Source: Amazon S3 API reference. */

#include "server/http/revision.h"
#include "server/http/token.h"
#include "server/s3/authorize/authorize.h"
#include "server/s3/meta/import.h"
#include "server/s3/meta/lock_state.h"
#include "server/s3/meta/versions.h"
#include "server/s3/object/handlers.h"
#include "server/s3/request/answer.h"
#include "storage/loop/wall_clock.h"
#include "storage/object/quorum/latch.h"

#define LOCK_BODY_BYTES_MAX 4096
#define LOCK_ROUNDS_MAX 6

struct lock_op {
  bool foreign;
  bool hold, put; /* else: the retention, a GET */
  bool bypass;
  struct s3_lock to; /* what the body says of the one or the other */
  struct object_version version;
  unsigned rounds;
  bool unsure; /* The change has an unknown outcome, which does not matter if a delete has won. */
};

void s3_lock_may_bypass(struct s3_op *op, struct slice key, const struct object_version *version,
                        void (*cb)(void *arg, int err), void *arg) {
  struct slice asked = http_header_find(op->req, "x-amz-bypass-governance-retention");
  if (http_slice_is(asked, "true"))
    s3_may(op, &op->bucket, key, version, "s3:BypassGovernanceRetention", cb, arg);
  else
    cb(arg, ERR_REFUSED);
}

void s3_lock_headers(struct s3_op *op, const struct row *row) {
  char date[S3_LOCK_DATE_BYTES];
  struct s3_lock lock = {S3_LOCK_NONE};
  if (s3_lock_decode(row_attr_find(row, S3_LOCK_ATTR), &lock) < 0) return;
  if (lock.mode != S3_LOCK_NONE && s3_may_see(op, row, "s3:GetObjectRetention")) {
    s3_lock_date(lock.until_ms, date);
    http_header_add(op->req, "x-amz-object-lock-mode", s3_lock_mode_name(lock.mode));
    http_header_add(op->req, "x-amz-object-lock-retain-until-date", date);
  }
  if (lock.hold != S3_HOLD_UNSET && s3_may_see(op, row, "s3:GetObjectLegalHold"))
    http_header_add(op->req, "x-amz-object-lock-legal-hold",
                    lock.hold == S3_HOLD_ON ? "ON" : "OFF");
}

static void lock_begin(struct s3_op *op);

static void lock_again(void *arg) {
  struct s3_op *op = arg;
  if (latch_take_to_read(op->latch, lock_again, op)) lock_begin(op);
}

static void lock_show(struct s3_op *op, const struct s3_lock *lock) {
  const struct lock_op *l = op->state;
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  bool said = l->hold ? lock->hold != S3_HOLD_UNSET : lock->mode != S3_LOCK_NONE;
  if (!said) {
    s3_answer_error(op, S3E_NO_OBJECT_LOCK);
    return;
  }
  if (l->hold)
    s3_lock_hold_write(lock, &w);
  else
    s3_lock_retention_write(lock, &w);
  s3_answer_xml(op, &w);
}

static void lock_changed(void *arg, int err) {
  struct s3_op *op = arg;
  struct lock_op *l = op->state;
  l->unsure = err == ERR_UNKNOWN_OUTCOME;
  if (!op->gone && (l->unsure || (s3_register_raced(err) && ++l->rounds < LOCK_ROUNDS_MAX)))
    lock_again(op);
  else if (err < 0)
    s3_answer_error(op,
                    s3_register_raced(err) ? S3E_OPERATION_ABORTED : s3_op_error(op, err, false));
  else
    s3_answer(op, 200, (struct slice){nullptr, 0});
}

static struct revision retention_revision(const struct s3_lock *lock) {
  struct revision r = {"none"};
  if (lock->mode != S3_LOCK_NONE)
    snprintf(r.text, sizeof r.text, "%s %llu", s3_lock_mode_name(lock->mode),
             (unsigned long long)lock->until_ms);
  return r;
}

static void lock_judge(struct s3_op *op, const struct s3_lock_state *state) {
  const struct lock_op *l = op->state;
  struct s3_lock to = state->lock;
  struct object_layer *o = op->s3->objects;
  if (l->hold) {
    to.hold = l->to.hold;
  } else {
    to.mode = l->to.mode;
    to.until_ms = l->to.until_ms;
    /* A stored date may have been rounded up to a second. The same date again then keeps it. */
    if (!l->bypass && DIV_UP(to.until_ms, 1000) * 1000 == state->lock.until_ms)
      to.until_ms = state->lock.until_ms;
  }
  /* A replica may follow its source from GOVERNANCE to COMPLIANCE, which lifts nothing. */
  const bool bypass = l->bypass || (op->import.version.replica && to.mode == S3_LOCK_COMPLIANCE &&
                                    to.until_ms >= state->lock.until_ms);
  if (state->lock.deleted)
    s3_answer_error_words(op, S3E_OPERATION_ABORTED, "This version is being deleted.");
  else if (!l->hold && !revision_is_expected(op->req, retention_revision(&state->lock)))
    s3_answer_error(op, S3E_PRECONDITION);
  else if (!l->hold && !s3_lock_may_become(&state->lock, &to, env_wall_ms(o->env), bypass))
    s3_answer_error_words(op, S3E_ACCESS_DENIED, S3_LOCK_KEEPS);
  else if (!l->hold && !s3_lock_may_become(&state->lock, &to, wall_clock_sure_ms(), bypass))
    s3_answer_error(op, s3_op_error(op, ERR_CLOCK, false));
  else if (s3_lock_change(s3_change_by(op, op->key, S3_EVENT_NONE), &l->version, state, &to,
                          lock_changed, op) < 0)
    s3_answer_error(op, S3E_SLOW_DOWN);
}

static void lock_judge_foreign(struct s3_op *op, const struct s3_lock_state *state) {
  struct s3_register claimed;
  _cleanup_(byte_writer_free) struct byte_writer w = {0};
  const enum s3_error refused = s3_import_register(op, state->in, S3_LOCK_ATTR, &w, &claimed);
  if (refused)
    s3_answer_error(op, refused);
  else
    lock_judge(op, &(struct s3_lock_state){state->lock, &claimed});
}

/* A backup stores the source's retention as it is. Its own gets the stricter of the two modes, and
 * the later of the two dates. */
static void lock_follow(struct s3_op *op, const struct s3_lock_state *state) {
  const struct lock_op *l = op->state;
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = DOC_BYTES_MAX};
  char text[S3_LOCK_TEXT_BYTES];
  struct s3_register noted = *state->in;
  struct s3_lock own = state->lock;
  const uint64_t now_ms = env_date_ms(op->s3->objects->env);
  s3_journal_set(noted.attrs, S3_RETENTION_ATTR, s3_lock_encode(&l->to, text), now_ms, &w);
  noted.attrs = slice_of(w.data, w.len);
  if (l->to.mode != S3_LOCK_NONE && l->to.until_ms > now_ms) {
    own.mode = own.until_ms > wall_clock_sure_ms() ? MAX(own.mode, l->to.mode) : l->to.mode;
    own.until_ms = MAX(own.until_ms, l->to.until_ms);
  }
  if (w.failed || own.deleted ||
      s3_lock_change(s3_change_by(op, op->key, S3_EVENT_NONE), &l->version,
                     &(struct s3_lock_state){state->lock, &noted}, &own, lock_changed, op) < 0)
    s3_answer_error(op, S3E_SLOW_DOWN);
}

static void lock_is(void *arg, int err, const struct s3_lock_state *state) {
  struct s3_op *op = arg;
  const struct lock_op *l = op->state;
  if (l->unsure && (err < 0 || !state->lock.deleted)) err = ERR_UNKNOWN_OUTCOME;
  if (s3_answer_if_gone(op) || s3_answer_failed(op, err, false)) return;
  if (l->put && !l->hold && op->import.version.replica && s3_import_keeps_history(op))
    lock_follow(op, state);
  else if (l->put && l->foreign)
    lock_judge_foreign(op, state);
  else if (l->put)
    lock_judge(op, state);
  else
    lock_show(op, &state->lock);
}

static void lock_found(void *arg, struct object_get *get, int err, const struct row *row) {
  struct s3_op *op = arg;
  struct lock_op *l = op->state;
  if (l->unsure && err == ERR_UNAVAILABLE) err = ERR_UNKNOWN_OUTCOME;
  enum s3_error refused = err < 0 ? s3_op_error(op, err, false) : S3E_SLOW_DOWN;
  l->foreign = err == 0 && row_attr_find(row, ATTR_FOREIGN).data;
  op->running.get = nullptr;
  if (err == 0 && l->rounds == 0 && latch_was_contended(op->latch)) {
    l->rounds++;
    object_get_close(get);
    lock_again(op);
    return;
  }
  if (err == 0) {
    enum s3_error unfit = s3_import_may_change(op, row);
    struct foreign foreign;
    /* An import follows its source. The key that has sent a replica may be stolen with that. */
    l->bypass |= op->import.on && row_foreign(row, &foreign) && !foreign.replica;
    l->version = s3_version_of_row(row);
    if (!unfit && !s3_lock_is_possible(row))
      unfit = l->put ? S3E_NOT_IMPLEMENTED : S3E_NO_OBJECT_LOCK;
    if (unfit) refused = unfit;
    err =
        unfit ? ERR_INVALID : s3_lock_find(op->s3->objects, &op->bucket, op->key, row, lock_is, op);
    object_get_close(get);
  }
  if (err == 0) return;
  if (refused == S3E_NOT_IMPLEMENTED)
    s3_answer_error_words(op, refused, "The null version cannot be locked here; a copy of it can.");
  else
    s3_answer_error(op, refused);
}

static void lock_begin(struct s3_op *op) {
  static const struct object_get_ops ops = {lock_found, s3_version_unread};
  s3_version_look(op, &ops);
}

static void lock_may_bypass(void *arg, int err) {
  struct s3_op *op = arg;
  struct lock_op *l = op->state;
  l->bypass = err == 0;
  op->latch = latch_try_exclusive(op->s3->objects, op->bucket.pool, &op->bucket.uuid, op->key);
  if (!s3_answer_if_gone(op)) lock_begin(op);
}

static void lock_read(struct s3_op *op, struct slice body) {
  struct lock_op *l = op->state;
  struct object_version version;
  bool named;
  uint64_t now_ms = op->import.on ? 0 : env_wall_ms(op->s3->objects->env);
  enum s3_error refused = l->hold ? s3_lock_hold_read(body, &l->to)
                                  : s3_lock_retention_read(body, now_ms, &l->to, &op->refusal);
  if (!refused) refused = s3_version_asked(op, &version, &named);
  if (s3_answer_if_refused(op, refused)) return;
  s3_lock_may_bypass(op, op->key, named ? &version : nullptr, lock_may_bypass, op);
}

static void lock_start(struct s3_op *op, bool hold, bool put) {
  struct lock_op *l = s3_op_state_new(op, sizeof *l);
  if (!l) return;
  l->hold = hold;
  l->put = put;
  if (!op->settings->lock.on)
    s3_answer_error_words(op, S3E_INVALID_REQUEST, S3_LOCK_MISSING);
  else if (put)
    s3_body_read(op, LOCK_BODY_BYTES_MAX, lock_read);
  else
    lock_begin(op);
}

void s3_object_retention_get(struct s3_op *op) {
  lock_start(op, false, false);
}
void s3_object_retention_put(struct s3_op *op) {
  lock_start(op, false, true);
}
void s3_object_hold_get(struct s3_op *op) {
  lock_start(op, true, false);
}
void s3_object_hold_put(struct s3_op *op) {
  lock_start(op, true, true);
}
