/* complete.c: CompleteMultipartUpload.
 *
 *   the list -> (the object layer finds the parts ->) what is chosen of them -> the object
 *
 * It may take long; see request/slow_answer.h. A repeated complete gets the same answer, made from
 * the stored object. Source: Amazon S3 API reference. */
#include <stdio.h>

#include "config/util/format.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/meta/changes.h"
#include "server/s3/meta/encryption.h"
#include "server/s3/meta/import.h"
#include "server/s3/meta/versions.h"
#include "server/s3/request/answer.h"
#include "server/s3/request/conditions.h"
#include "server/s3/request/error_details.h"
#include "server/s3/request/slow_answer.h"
#include "server/s3/request/virtual_host.h"
#include "server/s3/upload/handlers.h"
#include "server/s3/upload/upload.h"

struct complete_op {
  struct id128 id;
  struct s3_parts list;
  struct s3_parts_claim claim;
  struct write_conditions conditions;
  struct upload_complete_result result;
  enum s3_error refused; /* what the choice was refused with: an S3 error */
  char words[200];
  char sum_text[CHECKSUM_TEXT_MAX + 8];
  const char *sum_element, *sum_type; /* NULL: no checksum */
  bool sum_asked;
};

static void complete_refuse(struct s3_op *op, enum s3_error e, const char *words) {
  struct complete_op *c = op->state;
  s3_parts_free(&c->list);
  s3_slow_error(op, e, words && words[0] ? words : nullptr);
}

/* minio-java rejects an answer with an element that it does not know. */
static void complete_sum_write(const struct s3_op *op, struct byte_writer *w) {
  const struct complete_op *c = op->state;
  const bool brief = s3_behaviour(op->bucket.dialect)->completes_briefly;
  if (!c->sum_element || (brief && !c->sum_asked)) return;
  xml_text(w, c->sum_element, slice_str(c->sum_text));
  if (!brief) xml_text(w, "ChecksumType", slice_str(c->sum_type));
}

static void complete_answer(struct s3_op *op) {
  struct complete_op *c = op->state;
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX}, location = {.max = 4 * HTTP_HEAD_BYTES_MAX};
  s3_parts_free(&c->list);
  s3_version_written(op, c->result.keep, &c->result.op_id); /* too late where it has begun */
  s3_op_note_size(op, c->result.size);
  s3_sse_answer(op);
  if (s3_behaviour(op->bucket.dialect)->sends_etag_header)
    http_header_addf(op->req, "ETag", "\"%s\"", c->result.etag);
  s3_location(op, &location);
  xml_begin(&w, "CompleteMultipartUploadResult");
  xml_text(&w, "Location", slice_of(location.data, location.failed ? 0 : location.len));
  xml_text(&w, "Bucket", slice_str(op->bucket_name));
  xml_text(&w, "Key", op->key);
  xml_etag(&w, "ETag", slice_str(c->result.etag));
  complete_sum_write(op, &w);
  xml_close(&w, "CompleteMultipartUploadResult");
  byte_writer_free(&location);
  s3_slow_xml(op, &w);
}

/* ---- what is chosen ---- */

static void complete_keep_sum(struct complete_op *c, const struct s3_upload_sum *sum,
                              struct slice text) {
  if (!text.data) return;
  c->sum_element = checksum_element(sum->kind);
  c->sum_asked = sum->on || sum->kind != S3_CHECKSUM_DEFAULT || c->claim.value.data;
  c->sum_type = s3_upload_sum_type(sum);
  snprintf(c->sum_text, sizeof c->sum_text, "%.*s", (int)text.len, (const char *)text.data);
}

/* The bucket's default retention begins when the object is made. */
static int complete_retain(struct s3_op *op, const struct row *row, struct upload_choice *choice) {
  struct s3_lock lock;
  char *text = choice->room + sizeof choice->room - S3_LOCK_TEXT_BYTES;
  int err = s3_lock_decode(row_attr_find(row, S3_LOCK_ATTR), &lock);
  if (err == 0) err = s3_import_arrival(op, &lock, &choice->attrs[choice->attr_count]);
  if (err < 0) return err;
  choice->attr_count += (unsigned)err;
  const uint64_t own_ms = lock.until_ms;
  err = s3_import_retain(op, &lock);
  if (lock.until_ms == own_ms) return err;
  choice->attrs[choice->attr_count++] =
      (struct attr){SLICE_LIT(S3_LOCK_ATTR), s3_lock_encode(&lock, text)};
  return 0;
}

/* Parts keep their data: no key is needed, and older clients never send it. One that is sent must
 * be right. */
static enum s3_error complete_sse(struct s3_op *op, const struct row *row) {
  struct slice attr = row_attr_find(row, S3_SSE_ATTR);
  bool sent = http_header_find(op->req, S3_SSE_CUSTOMER "algorithm").data;
  if (s3_sse_is_client(attr) && !sent) return S3E_NONE;
  return s3_sse_upload(op, attr);
}

static int complete_choose(void *arg, const struct row *row, const struct upload_part *parts,
                           unsigned count, struct upload_choice *choice) {
  struct s3_op *op = arg;
  struct complete_op *c = op->state;
  struct s3_upload upload;
  s3_upload_of_row(row, &upload);
  c->refused = complete_sse(op, row);
  _cleanup_free_ struct upload_part *opened =
      c->refused ? nullptr : s3_upload_open_parts(op, &upload, parts, count);
  if (!c->refused && !opened) c->refused = S3E_UNAVAILABLE;
  if (c->refused)
    return reason_write(ERR_INVALID, c->words, sizeof c->words, "%s",
                        op->refusal ? op->refusal : "");
  c->refused = s3_parts_choose(&c->list, &c->claim, &upload.sum, opened, count, choice, c->words);
  if (c->refused) return ERR_INVALID;
  c->sum_element = nullptr;
  /* An event may tell the object's metadata, and is still right without it. */
  op->write.attr_count = 0;
  if (choice->attr_count > 0) complete_keep_sum(c, &upload.sum, choice->attrs[0].value);
  int err = s3_sse_complete(op, row_attr_find(row, S3_SSE_ATTR), parts, choice);
  if (err == 0) err = complete_retain(op, row, choice);
  if (err < 0 || !op->import.on) return err;
  const struct slice etag = op->import.etag;
  if (etag.data)
    snprintf(choice->etag, sizeof choice->etag, "%.*s", (int)etag.len, (const char *)etag.data);
  choice->attrs[choice->attr_count++] = s3_import_attr(op);
  return 0;
}

/* ---- the choice gave no checksum; an earlier request may have stored one with the object ---- */

static void complete_found(void *arg, struct object_get *get, int err, const struct row *row) {
  struct s3_op *op = arg;
  struct complete_op *c = op->state;
  bool same = err == 0 && id128_eq(&row->op_id, &c->result.op_id);
  if (same) {
    struct s3_upload_sum sum = {
        .full = !slice_eq(row_attr_find(row, S3_CHECKSUM_TYPE), SLICE_LIT("COMPOSITE"))};
    for (unsigned kind = 0; kind < CHECKSUM_KINDS; kind++) {
      sum.kind = (enum checksum_kind)kind;
      complete_keep_sum(c, &sum, row_attr_find(row, checksum_header(sum.kind)));
    }
    (void)!complete_sse(op, row); /* for the answer's headers */
  }
  if (err == 0) object_get_close(get);
  complete_answer(op); /* which is right without it, too */
}

static void complete_recall(struct s3_op *op) {
  static const struct object_get_ops ops = {complete_found, s3_version_unread};
  const struct complete_op *c = op->state;
  struct object_version version = {.op_id = c->result.op_id};
  struct object_get *get;
  if (object_get_version_start(op->s3->objects, &op->bucket, op->key,
                               c->result.keep ? &version : nullptr, false, &ops, op, &get) < 0)
    complete_answer(op);
}

/* ---- the end ---- */

static void complete_fail(struct s3_op *op, const struct upload_complete_result *r) {
  const enum s3_error usual = r->no_object ? S3E_NO_SUCH_KEY : s3_upload_error(op, r->err);
  const enum s3_error e = s3_import_error(op, r->err, r->unmet, usual);
  complete_refuse(op, e, op->import.on ? op->refusal : nullptr);
}

static void complete_aborted(void *arg, int err) {
  complete_answer(arg); /* The version is there, whatever has become of the upload. */
}

/* The upload's foreign version has come before, so its parts are of no use. */
static void complete_needless(struct s3_op *op) {
  const struct complete_op *c = op->state;
  if (upload_abort_start(op->s3->objects, &op->bucket, op->key, &c->id, complete_aborted, op) < 0)
    complete_answer(op);
}

static void complete_done(void *arg, const struct upload_complete_result *result) {
  struct s3_op *op = arg;
  struct complete_op *c = op->state;
  c->result = *result;
  s3_detail_condition(op, result->err, result->unmet);
  const int err = s3_import_result(op, result->err, result->unmet);
  /* Another request may have completed the upload. An import brings its own ETag. */
  if (result->err == 0 && !c->refused && !op->import.on)
    c->refused = s3_parts_match(&c->list, result->etag);
  if (c->refused)
    complete_refuse(op, c->refused, c->words);
  else if (err < 0)
    complete_fail(op, result);
  else if (result->err < 0)
    complete_needless(op);
  else if (c->sum_element)
    complete_answer(op);
  else
    complete_recall(op);
}

static void complete_listed(struct s3_op *op, struct slice body) {
  struct complete_op *c = op->state;
  enum s3_error refused = s3_parts_read(body, &c->list);
  if (s3_answer_if_refused(op, refused)) return;
  struct upload_complete_args args = {.bucket = &op->bucket,
                                      .key = op->key,
                                      .upload = &c->id,
                                      .conditions = c->conditions,
                                      .beneath = op->import.beneath,
                                      .choose = complete_choose};
  /* An answer that begins early cannot have the ETag in a header. */
  const bool early = op->import.on || !s3_behaviour(op->bucket.dialect)->sends_etag_header;
  if (!s3_slow_begin(op, early ? S3_SLOW_AFTER_MS : S3_SLOW_LATE_MS) ||
      s3_change_complete(s3_change_by(op, op->key, S3_EVENT_COMPLETE), &args, complete_done, op) <
          0)
    complete_refuse(op, S3E_SLOW_DOWN, nullptr);
}

/* x-amz-checksum-* of this request is the object's, not that of its own body. */
static enum s3_error complete_claim(struct s3_op *op, struct s3_parts_claim *claim) {
  for (unsigned kind = 0; kind < CHECKSUM_KINDS; kind++) {
    struct slice value = http_header_find(op->req, checksum_header((enum checksum_kind)kind));
    if (!value.data) continue;
    if (claim->value.data)
      return s3_refuse_words(
          op, S3E_INVALID_REQUEST,
          "Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.");
    claim->value = value;
    claim->kind = (enum checksum_kind)kind;
  }
  claim->small_parts = op->import.on;
  claim->type = http_header_find(op->req, S3_CHECKSUM_TYPE);
  claim->size = http_header_find(op->req, "x-amz-mp-object-size");
  return S3E_NONE;
}

void s3_upload_complete(struct s3_op *op) {
  struct complete_op *c = s3_op_state_new(op, sizeof *c);
  if (!c) return;
  enum s3_error refused = complete_claim(op, &c->claim);
  if (!refused) refused = s3_write_conditions(op, &c->conditions);
  if (!refused && s3_upload_id_parse(s3_param(op, "uploadId"), &c->id) < 0)
    refused = S3E_NO_SUCH_UPLOAD;
  if (!s3_answer_if_refused(op, refused)) s3_body_read(op, S3_PARTS_BYTES_MAX, complete_listed);
}
