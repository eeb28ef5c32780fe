/* amend.c: see amend.h. */
#include "server/s3/meta/amend.h"

#include <errno.h>

#include "server/s3/format/lock.h"
#include "server/s3/format/tags.h"
#include "server/s3/meta/changes.h"
#include "server/s3/meta/import.h"
#include "server/s3/meta/lock_state.h"
#include "server/s3/meta/register.h"
#include "server/s3/meta/replication.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/meta/stored_headers.h"
#include "server/s3/meta/versions.h"
#include "server/s3/request/answer.h"
#include "storage/object/bucket/settings.h"
#include "storage/object/quorum/latch.h"

#define AMEND_ROUNDS_MAX 6

static void amend_fail(struct s3_op *op, int err) {
  if (!s3_answer_if_gone(op))
    s3_answer_error(op, s3_op_error(op, err == -ENOMEM ? ERR_SLOW_DOWN : err, false));
}

static enum feed_kind amend_kind(const struct s3_amend *a) {
  return strcmp(a->name, S3_TAGS_ATTR) == 0 ? FEED_TAGS : FEED_ACL;
}

static struct s3_change amend_change(const struct s3_op *op) {
  if (amend_kind(op->state) == FEED_ACL) return s3_change_by(op, op->key, S3_EVENT_ACL_PUT);
  const bool deletes = op->req->method == HTTP_M_DELETE;
  return s3_change_by(op, op->key, deletes ? S3_EVENT_TAGS_DELETE : S3_EVENT_TAGS_PUT);
}

struct revision s3_amend_revision(const struct object_version *version, struct slice value) {
  return revision_of(slice_of(&version->op_id, sizeof version->op_id), value);
}

/* Answers a request that expects another value. An earlier round may have stored its own. */
static bool amend_is_stale(struct s3_op *op, struct revision current) {
  const struct s3_amend *a = op->state;
  if (revision_is_expected(op->req, current) ||
      strcmp(current.text, s3_amend_revision(&a->version, a->value).text) == 0)
    return false;
  s3_answer_error(op, S3E_PRECONDITION);
  return true;
}

static void amend_answer(struct s3_op *op) {
  const struct s3_amend *a = op->state;
  revision_answer(op->req, s3_amend_revision(&a->version, a->value));
  if (op->bucket.versioning != VERSIONING_OFF)
    http_header_add(op->req, "x-amz-version-id", a->version.id);
  s3_answer(op, a->status, (struct slice){nullptr, 0});
}

/* ---- in the register ---- */

static void amend_register(void *arg);

static void amend_written(void *arg, int err) {
  struct s3_op *op = arg;
  struct s3_amend *a = op->state;
  if (s3_register_raced(err) && !op->gone && ++a->rounds < AMEND_ROUNDS_MAX)
    amend_register(op);
  else if (err < 0)
    amend_fail(op, s3_register_raced(err) ? ERR_CONFLICT : err);
  else
    amend_answer(op);
}

static void amend_read(void *arg, int err, const struct s3_register *r) {
  struct s3_op *op = arg;
  const struct s3_amend *a = op->state;
  struct s3_lock lock = {S3_LOCK_NONE};
  struct s3_register claimed;
  _cleanup_(byte_writer_free) struct byte_writer w = {0};
  const struct slice held = err == 0 ? s3_register_get(r, a->name) : (struct slice){0};
  if (err == 0 && amend_is_stale(op, held.data ? s3_amend_revision(&a->version, held) : a->in_row))
    return;
  if (err == 0 && a->foreign) {
    const enum s3_error refused = s3_import_register(op, r, a->name, &w, &claimed);
    if (refused) {
      s3_answer_error(op, refused);
      return;
    }
    r = &claimed;
  }
  if (err == 0) err = s3_lock_decode(s3_register_get(r, S3_LOCK_ATTR), &lock);
  if (err == 0 && lock.deleted) err = ERR_NO_SUCH_VERSION; /* it is going */
  if (err == 0)
    err = s3_register_change(amend_change(op), amend_kind(a), &a->version, r, a->name, a->value,
                             amend_written, op);
  if (err < 0) amend_fail(op, err);
}

static void amend_register(void *arg) {
  struct s3_op *op = arg;
  const struct s3_amend *a = op->state;
  if (!latch_take_to_read(op->latch, amend_register, op)) return;
  int err =
      s3_register_find(op->s3->objects, &op->bucket, op->key, &a->version.op_id, amend_read, op);
  if (err < 0) amend_fail(op, err);
}

/* ---- the bucket's mark ---- */

/* Keeps an existing mark. The change then only waits until every gateway has it. */
static int mark_soon(void *arg, struct slice document, struct byte_writer *ret) {
  const struct s3_op *op = arg;
  struct s3_settings *settings = nullptr;
  int err = document.len ? s3_settings_parse(document, op->bucket.dialect, &settings) : 0;
  bool marked = err == 0 && settings && settings->text[S3_SECTION_REGISTERS].data;
  s3_settings_unref(settings);
  if (err == 0 && !marked)
    return s3_settings_edit(document, S3_SECTION_REGISTERS, SLICE_LIT(S3_REGISTERS_SOON), ret);
  if (err == 0) put_bytes(ret, document);
  return err;
}

static int mark_on(void *arg, struct slice document, struct byte_writer *ret) {
  return s3_settings_edit(document, S3_SECTION_REGISTERS, SLICE_LIT(S3_REGISTERS_ON), ret);
}

/* A request that does not see the mark yet sets it again. */
static void marked_on(void *arg, int err, const struct bucket_info *info) {}

static void marked_soon(void *arg, int err, const struct bucket_info *info) {
  struct s3_op *op = arg;
  if (err < 0 || op->gone) {
    amend_fail(op, err);
    return;
  }
  bucket_settings_change(op->s3->objects, info, mark_on, marked_on, nullptr);
  amend_register(op);
}

/* ---- in the row ---- */

static void amend_found(void *arg, struct object_get *get, int err, const struct row *row) {
  struct s3_op *op = arg;
  const struct s3_amend *a = op->state;
  op->running.get = nullptr;
  if (s3_answer_failed(op, err, false)) return;
  op->body.len = 0; /* of an earlier round */
  if (!s3_answer_if_gone(op)) a->change(op, row);
  object_get_close(get);
}

static const struct object_get_ops amend_get_ops = {amend_found, s3_version_unread};

static void amend_again(void *arg) {
  struct s3_op *op = arg;
  if (latch_take_to_read(op->latch, amend_again, op)) s3_version_look(op, &amend_get_ops);
}

static void amend_done(void *arg, int err) {
  struct s3_op *op = arg;
  struct s3_amend *a = op->state;
  const bool raced = err == ERR_PRECONDITION || err == ERR_OVERTAKEN;
  if (err == 0) {
    amend_answer(op);
  } else if (raced && !op->gone && ++a->rounds < AMEND_ROUNDS_MAX) {
    /* It may also be gone, which the next look tells. */
    a->older = err == ERR_PRECONDITION && s3_param(op, "versionId").data;
    amend_again(op);
  } else {
    amend_fail(op, raced ? ERR_CONFLICT : err);
  }
}

static void amend_row(struct s3_op *op, const struct row *row) {
  const struct s3_amend *a = op->state;
  if (amend_is_stale(op, a->in_row)) return;
  op->write.attr_count = 0; /* of an earlier round */
  enum s3_error refused = s3_attrs_copy(op, row, a->keeps);
  const struct attr claim = s3_import_claim(a->name);
  const bool claims =
      a->foreign && !op->import.on && !row_attr_find(row, (const char *)claim.name.data).data;
  if (refused || op->write.attr_count + claims >= ATTR_COUNT_MAX) {
    s3_answer_error(op, S3E_METADATA_TOO_LARGE);
    return;
  }
  if (claims) op->write.attrs[op->write.attr_count++] = claim;
  if (a->value.len > 0)
    op->write.attrs[op->write.attr_count++] = (struct attr){slice_str(a->name), a->value};
  uint8_t date[sizeof(uint64_t)];
  store_be64(date, env_date_ms(op->s3->objects->env));
  /* The date must not take the last free attribute, which a change of the ACL needs. */
  if (amend_kind(a) == FEED_TAGS && op->settings->replication &&
      op->write.attr_count + 2 < ATTR_COUNT_MAX)
    op->write.attrs[op->write.attr_count++] =
        (struct attr){SLICE_LIT(S3_TAGGED_ATTR), slice_of(date, sizeof date)};
  struct object_amend_args args = {.bucket = &op->bucket,
                                   .key = op->key,
                                   .op_id = a->version.op_id,
                                   .read = row->ver,
                                   .latch = op->latch,
                                   .attrs = op->write.attrs,
                                   .attr_count = op->write.attr_count};
  _cleanup_(byte_writer_free) struct byte_writer note = {0};
  const struct s3_change change = amend_change(op);
  int err = s3_change_note(&change, amend_kind(a), &note, &args.note);
  if (err == 0) err = object_amend_start(op->s3->objects, &args, amend_done, op);
  if (err < 0) amend_fail(op, err);
}

void s3_amend_begin(struct s3_op *op) {
  op->latch = latch_try_exclusive(op->s3->objects, op->bucket.pool, &op->bucket.uuid, op->key);
  s3_version_look(op, &amend_get_ops);
}

void s3_amend(struct s3_op *op, const struct row *row, struct slice value) {
  struct s3_amend *a = op->state;
  if (a->rounds == 0 && latch_was_contended(op->latch)) { /* The row is about to change. */
    a->rounds++;
    amend_again(op);
    return;
  }
  a->value = value;
  a->version = s3_version_of_row(row);
  a->in_row = s3_amend_revision(&a->version, row_attr_find(row, a->name));
  a->foreign = row_attr_find(row, ATTR_FOREIGN).data;
  enum s3_error refused = s3_import_may_change(op, row);
  if (!refused) refused = s3_import_may_set(op, row->attrs_raw, a->name);
  if (refused)
    s3_answer_refusal(op, refused);
  else if (slice_eq(op->settings->text[S3_SECTION_REGISTERS], SLICE_LIT(S3_REGISTERS_ON)) ||
           (s3_import_keeps_history(op) && s3_lock_is_possible(row)))
    amend_register(op);
  else if (a->older || op->settings->text[S3_SECTION_REGISTERS].data)
    bucket_settings_change(op->s3->objects, &op->bucket, mark_soon, marked_soon, op);
  else
    amend_row(op, row);
}
