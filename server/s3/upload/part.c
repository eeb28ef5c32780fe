/* part.c: UploadPart and UploadPartCopy.
 *
 *   register -> (source of the copy ->) the part's row, with its checksum as note
 *
 * The gateway computes a checksum of each part, with the upload's algorithm or the default one, and
 * verifies the one that the client sent. Source: Amazon S3 API reference. */
#include "server/http/token.h"
#include "server/s3/meta/compression.h"
#include "server/s3/meta/encryption.h"
#include "server/s3/object/copy.h"
#include "server/s3/object/copy_source.h"
#include "server/s3/request/answer.h"
#include "server/s3/request/error_details.h"
#include "server/s3/request/slow_answer.h"
#include "server/s3/upload/handlers.h"
#include "server/s3/upload/upload.h"

struct part_op {
  struct s3_upload upload;
  unsigned number;
  char note[CHECKSUM_TEXT_MAX + 1]; /* the part's checksum, once the body has ended */
  /* Only a copy uses the rest. */
  struct s3_copy_source source;
  struct s3_copy_part part;
  struct s3_copy *copy;
};

static struct part_op *part_begin(struct s3_op *op) {
  struct part_op *p = s3_op_state_new(op, sizeof *p);
  uint64_t number;
  if (!p) return nullptr;
  if (xml_number(s3_param(op, "partNumber"), PART_NUMBER_MAX, &number) == 0 && number > 0) {
    p->number = (unsigned)number;
    return p;
  }
  s3_answer_error_words(op, S3E_INVALID_ARGUMENT,
                        "Part number must be an integer between 1 and 10000, inclusive");
  return nullptr;
}

/* Returns the note, which already has its final length. */
static struct slice part_note(const struct part_op *p) {
  const struct s3_upload_sum *sum = &p->upload.sum;
  return slice_of(p->note, sum->on || sum->by_default ? checksum_text_len(sum->kind) : 0);
}

static unsigned part_sums(const struct part_op *p) {
  return 1u << p->upload.sum.kind;
}

static void part_note_fill(struct part_op *p, const struct object_put_sums *sums) {
  const struct s3_upload_sum *sum = &p->upload.sum;
  checksum_encode(sum->kind, sums->of[sum->kind], p->note);
}

/* ---- of a body ---- */

static int part_ended(void *arg, const struct object_put_sums *sums) {
  struct s3_op *op = arg;
  int err = s3_payload_ended(op, sums);
  if (err == 0) part_note_fill(op->state, sums);
  return err;
}

static void part_done(void *arg, const struct object_put_result *r) {
  struct s3_op *op = arg;
  const struct part_op *p = op->state;
  struct attr sum;
  op->running.put = nullptr;
  if (r->err < 0) {
    s3_detail_put(op, r);
    s3_payload_refuse(op, r->err);
    return;
  }
  http_header_addf(op->req, "ETag", "\"%s\"", r->etag);
  if (p->upload.sum.on)
    http_header_add(op->req, checksum_header(p->upload.sum.kind), p->note);
  else if (s3_payload_attr(op, &sum))
    http_header_add_slice(op->req, sum.name, sum.value);
  s3_op_note_size(op, r->size);
  s3_sse_answer(op);
  s3_answer(op, 200, (struct slice){nullptr, 0});
}

/* All parts of an upload use the same checksum algorithm. */
static enum s3_error part_sum_check(struct s3_op *op, struct part_op *p) {
  const struct s3_upload_sum *sum = &p->upload.sum;
  bool sent = op->payload.has_sum;
  /* A presigned URL carries the checksum in its query, where kofn ignores the value (payload.h). */
  bool may_omit = !sum->demanded || s3_param(op, checksum_header(sum->kind)).data;
  if (!sum->on || (sent ? op->payload.sum_kind == sum->kind : may_omit)) return S3E_NONE;
  return s3_refuse(
      op, S3E_INVALID_REQUEST,
      "Checksum Type mismatch occurred, expected checksum Type: %s, actual checksum Type: %s",
      checksum_name(sum->kind), sent ? checksum_name(op->payload.sum_kind) : "null");
}

/* A part is encrypted like the upload, whose key a client must send again. */
static enum s3_error part_sse(struct s3_op *op, const struct part_op *p) {
  const enum s3_error refused = s3_sse_upload(op, slice_str(p->upload.sse));
  return refused ? refused : s3_upload_digest_key(op, &p->upload, &op->sse.object.digests);
}

static void part_put(struct s3_op *op) {
  struct part_op *p = op->state;
  struct object_put_args put = {.body = nullptr};
  enum s3_error refused = part_sum_check(op, p);
  if (!refused) refused = part_sse(op, p);
  if (s3_answer_if_refused(op, refused)) return;
  s3_payload_put(op, &put);
  struct upload_part_args args = {.bucket = &op->bucket,
                                  .key = op->key,
                                  .upload = &p->upload.id,
                                  .number = p->number,
                                  .body = put.body,
                                  .content_md5 = put.content_md5,
                                  .want_body = put.want_body,
                                  .sums = put.sums | part_sums(p),
                                  .body_ended = part_ended,
                                  .note = part_note(p),
                                  .compression = s3_compression(op->settings),
                                  .cipher_key = s3_sse_key(op)};
  if (upload_part_start(op->s3->objects, &args, part_done, op, &op->running.put) < 0)
    s3_answer_error(op, S3E_SLOW_DOWN);
}

void s3_upload_part(struct s3_op *op) {
  struct part_op *p = part_begin(op);
  if (!p) return;
  if (!s3_answer_if_refused(op, s3_payload_check_length(op, false)))
    s3_upload_need(op, &p->upload, part_put);
}

/* ---- of another object ---- */

/* "bytes=FIRST-LAST", both there and within the object. */
static enum s3_error part_range(struct s3_op *op, uint64_t size, uint64_t *offset, uint64_t *len) {
  struct slice text = http_header_find(op->req, "x-amz-copy-source-range");
  uint64_t first, last;
  if (!text.data) return S3E_NONE;
  op->refusal =
      "The x-amz-copy-source-range value must be of the form bytes=first-last where first and last "
      "are the zero-based offsets of the first and last bytes to copy";
  if (!slice_starts_with(text, SLICE_LIT("bytes="))) return S3E_INVALID_ARGUMENT;
  text = slice_of(text.data + 6, text.len - 6);
  if (xml_number(http_cut(&text, '-'), UINT64_MAX, &first) < 0 ||
      xml_number(text, UINT64_MAX, &last) < 0 || last < first)
    return S3E_INVALID_ARGUMENT;
  op->refusal = nullptr;
  if (last >= size) {
    s3_detail_range(op, http_header_find(op->req, "x-amz-copy-source-range"), size);
    return S3E_INVALID_COPY_RANGE;
  }
  *offset = first;
  *len = last - first + 1;
  return S3E_NONE;
}

static enum s3_error part_copy_found(void *arg, struct object_get *get, const struct row *row,
                                     struct object_put_args *put, uint64_t *offset, uint64_t *len) {
  struct s3_op *op = arg;
  const struct part_op *p = op->state;
  enum s3_error refused = s3_copy_source_check(op, &p->source, get, row);
  if (!refused) refused = part_sse(op, p);
  if (!refused) refused = part_range(op, row->size, offset, len);
  if (refused) return refused;
  if (*len > OBJECT_BYTES_MAX)
    return s3_refuse_words(
        op, S3E_INVALID_REQUEST,
        "The specified copy source is larger than the maximum allowable size for a copy source: "
        "5368709120");
  put->bucket = &op->bucket;
  put->key = op->key;
  put->sums = part_sums(p);
  put->cipher_key = s3_sse_key(op);
  s3_op_note_size(op, *len);
  s3_sse_answer(op);
  return s3_slow_begin(op, S3_SLOW_AFTER_MS) ? S3E_NONE : S3E_SLOW_DOWN;
}

static int part_copy_ended(void *arg, const struct object_put_sums *sums) {
  struct s3_op *op = arg;
  part_note_fill(op->state, sums);
  return 0;
}

static void part_copy_done(void *arg, enum s3_error refused, const struct object_put_result *r) {
  struct s3_op *op = arg;
  struct part_op *p = op->state;
  p->copy = nullptr;
  if (!refused && r->err < 0) refused = s3_upload_error(op, r->err);
  if (refused) {
    s3_slow_error(op, refused, op->refusal);
    return;
  }
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  xml_begin(&w, "CopyPartResult");
  xml_time(&w, "LastModified", r->mtime_ms);
  xml_etag(&w, "ETag", slice_str(r->etag));
  if (p->upload.sum.on) xml_text(&w, checksum_element(p->upload.sum.kind), slice_str(p->note));
  xml_close(&w, "CopyPartResult");
  s3_slow_xml(op, &w);
}

static void part_copy_begin(struct s3_op *op) {
  struct part_op *p = op->state;
  p->part =
      (struct s3_copy_part){.upload = &p->upload.id, .number = p->number, .note = part_note(p)};
  struct s3_copy_args args = {.op = op,
                              .source = &p->source.info,
                              .source_key = p->source.key,
                              .version = p->source.named ? &p->source.asked : nullptr,
                              .part = &p->part,
                              .change.settings = op->settings,
                              .found = part_copy_found,
                              .ended = part_copy_ended,
                              .done = part_copy_done,
                              .arg = op};
  if (s3_copy_start(op->s3, &args, &p->copy) < 0) s3_answer_error(op, S3E_SLOW_DOWN);
}

static void part_copy_source(struct s3_op *op) {
  struct part_op *p = op->state;
  s3_copy_source_need(op, &p->source, part_copy_begin);
}

static void part_copy_cancel(struct s3_op *op) {
  struct part_op *p = op->state;
  if (p->copy) s3_copy_cancel(p->copy);
}

void s3_upload_part_copy(struct s3_op *op) {
  struct part_op *p = part_begin(op);
  if (!p) return;
  op->running.cancel = part_copy_cancel;
  enum s3_error refused = s3_copy_source_read(op, &p->source);
  if (!s3_answer_if_refused(op, refused)) s3_upload_need(op, &p->upload, part_copy_source);
}
