/* object.c: PutObject and DeleteObject. */
#include "server/s3/dialect/behaviour.h"
#include "server/s3/format/lifecycle.h"
#include "server/s3/meta/changes.h"
#include "server/s3/meta/encryption.h"
#include "server/s3/meta/import.h"
#include "server/s3/meta/lifecycle_header.h"
#include "server/s3/meta/lock_state.h"
#include "server/s3/meta/stored_headers.h"
#include "server/s3/meta/versions.h"
#include "server/s3/object/handlers.h"
#include "server/s3/request/answer.h"
#include "server/s3/request/conditions.h"
#include "server/s3/request/error_details.h"

static enum s3_error put_collect(struct s3_op *op) {
  const struct http_request *req = op->req;
  struct attr sum;
  enum s3_error refused = s3_attrs_collect(op, req->headers, req->header_count,
                                           S3_ATTRS_ALL | S3_ATTRS_LOCK | S3_ATTRS_RETAIN);
  if (!op->import.on) s3_payload_default_sum(op);
  if (refused || !s3_payload_attr(op, &sum)) return refused;
  return s3_attrs_add(op, sum.name, sum.value);
}

static void put_done(void *arg, const struct object_put_result *r) {
  struct s3_op *op = arg;
  op->running.put = nullptr;
  if (s3_import_result(op, r->err, r->unmet) < 0) {
    const enum s3_error own = s3_import_error(op, r->err, r->unmet, S3E_NONE);
    s3_detail_put(op, r);
    if (own)
      s3_answer_refusal(op, own);
    else
      s3_payload_refuse(op, r->err);
    return;
  }
  http_header_addf(op->req, "ETag", "\"%s\"", r->etag);
  s3_op_note_size(op, r->size);
  s3_sse_answer(op);
  s3_payload_answer(op);
  struct slice tags = {nullptr, 0};
  for (unsigned i = 0; i < op->write.attr_count; i++)
    if (slice_eq(op->write.attrs[i].name, SLICE_LIT(S3_TAGS_ATTR))) tags = op->write.attrs[i].value;
  s3_lifecycle_header(op, r->size, r->mtime_ms, tags);
  s3_version_written(op, r->keep, &r->op_id);
  s3_answer(op, 200, (struct slice){nullptr, 0});
}

void s3_object_put(struct s3_op *op) {
  struct write_conditions conditions;
  enum s3_error refused = put_collect(op);
  if (!refused) refused = s3_write_conditions(op, &conditions);
  if (!refused)
    refused = s3_payload_check_length(op, s3_behaviour(op->bucket.dialect)->length_is_optional);
  if (s3_answer_if_refused(op, refused)) return;
  struct object_put_args args = {.bucket = &op->bucket,
                                 .key = op->key,
                                 .kind = ROW_PUT,
                                 .attrs = op->write.attrs,
                                 .attr_count = op->write.attr_count,
                                 .conditions = conditions};
  s3_payload_put(op, &args);
  s3_sse_put(op, &args);
  refused = s3_import_put(op, &args);
  if (refused)
    s3_answer_refusal(op, refused);
  else if (s3_change_put(s3_change_by(op, op->key, S3_EVENT_PUT), &args, put_done, op,
                         &op->running.put) < 0)
    s3_answer_error(op, S3E_SLOW_DOWN);
}

static void delete_done(void *arg, const struct object_put_result *r) {
  struct s3_op *op = arg;
  op->running.put = nullptr;
  if (s3_import_result(op, r->err, r->unmet) < 0) {
    s3_detail_put(op, r);
    s3_answer_refusal(op, s3_import_error(op, r->err, r->unmet, s3_op_error(op, r->err, false)));
    return;
  }
  if (r->err < 0 && !op->import.version.id.len) { /* There was nothing to delete. */
    s3_answer(op, 204, (struct slice){nullptr, 0});
    return;
  }
  s3_version_header(op, r->keep, &r->op_id);
  if (op->bucket.versioning != VERSIONING_OFF)
    http_header_add(op->req, "x-amz-delete-marker", "true");
  s3_answer(op, 204, (struct slice){nullptr, 0});
}

/* The state of a DELETE with a version id. */
struct version_delete {
  struct object_version version;
  struct write_conditions conditions;
};

static void delete_killed(void *arg, const struct object_kill_result *r) {
  struct s3_op *op = arg;
  const struct version_delete *d = op->state;
  if (r->err == ERR_REFUSED) {
    s3_answer_error_words(op, S3E_ACCESS_DENIED, S3_LOCK_KEEPS);
    return;
  }
  const bool gone = r->err == ERR_NO_SUCH_VERSION &&
                    !write_conditions_need_object(&d->conditions) &&
                    (op->import.on || !s3_version_is_odd(s3_param(op, "versionId")));
  if (s3_import_result(op, gone ? ERR_PRECONDITION : r->err,
                       gone ? CONDITION_FOREIGN_THERE : r->unmet) < 0) {
    s3_detail_condition(op, r->err, r->unmet);
    s3_answer_refusal(op, s3_import_error(op, r->err, r->unmet, s3_op_error(op, r->err, false)));
    return;
  }
  http_header_add_slice(op->req, SLICE_LIT("x-amz-version-id"), s3_param(op, "versionId"));
  if (r->marker) http_header_add(op->req, "x-amz-delete-marker", "true");
  s3_answer(op, 204, (struct slice){nullptr, 0});
}

static void delete_version(void *arg, int err) {
  struct s3_op *op = arg;
  const struct version_delete *d = op->state;
  if (op->gone || s3_version_kill(s3_change_by(op, op->key, S3_EVENT_DELETE), &d->version,
                                  &d->conditions, err == 0, delete_killed, op) < 0)
    s3_answer_error(op, S3E_SLOW_DOWN);
}

void s3_object_delete(struct s3_op *op) {
  if (op->import.records) {
    s3_object_history(op);
    return;
  }
  struct write_conditions conditions;
  enum s3_error refused = s3_write_conditions(op, &conditions);
  if (!refused && (conditions.if_none_match_any || conditions.if_none_match.data))
    refused = S3E_INVALID_REQUEST;
  struct object_version version;
  bool named = false;
  if (!refused) refused = s3_version_asked(op, &version, &named);
  if (s3_answer_if_refused(op, refused)) return;
  if (named) {
    struct version_delete *d = s3_op_state_new(op, sizeof *d);
    if (!d) return;
    version.withdrawn = op->import.on;
    *d = (struct version_delete){version, conditions};
    s3_lock_may_bypass(op, op->key, &version, delete_version, op);
    return;
  }
  struct object_put_args args = {
      .bucket = &op->bucket, .key = op->key, .kind = ROW_TOMB, .conditions = conditions};
  if (s3_import_put(op, &args) || s3_change_put(s3_change_by(op, op->key, S3_EVENT_DELETE), &args,
                                                delete_done, op, &op->running.put) < 0)
    s3_answer_error(op, S3E_SLOW_DOWN);
}
