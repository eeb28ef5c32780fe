/* upload.c: CreateMultipartUpload and AbortMultipartUpload; see upload.h.
 * Source: Amazon S3 API reference. */
#include "server/s3/upload/upload.h"

#include <stdio.h>

#include "config/base/alloc.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/meta/acl.h"
#include "server/s3/meta/changes.h"
#include "server/s3/meta/encryption.h"
#include "server/s3/meta/lifecycle_header.h"
#include "server/s3/meta/stored_headers.h"
#include "server/s3/request/answer.h"
#include "server/s3/request/owner.h"
#include "server/s3/upload/handlers.h"
#include "storage/object/digests.h"

#define UPLOAD_ALGORITHM "upload-checksum-algorithm"
#define UPLOAD_TYPE "upload-checksum-type"
#define UPLOAD_INITIATOR "upload-initiator"
/* Marks a COMPOSITE upload whose client must send the parts' checksums. A released host did not
 * demand them, and an upload that it began keeps the rules that it began under. */
#define UPLOAD_DEMANDED "upload-checksum-demanded"
#define UPLOAD_IMPORTED "upload-imported" /* Its object gets no default checksum. */

int s3_upload_id_parse(struct slice text, struct id128 *ret_id) {
  return hex_decode(text, ret_id->bytes, sizeof ret_id->bytes);
}

static void text_copy(char *to, size_t room, struct slice s) {
  snprintf(to, room, "%.*s", (int)s.len, s.data ? (const char *)s.data : "");
}

void s3_upload_of_row(const struct row *row, struct s3_upload *ret) {
  const char *words;
  struct slice storage_class = row_attr_find(row, "x-amz-storage-class");
  ret->sum = (struct s3_upload_sum){.full = true, .kind = S3_CHECKSUM_DEFAULT};
  /* An algorithm of a later version counts as none, and the object gets no checksum. */
  (void)!s3_upload_sum_parse(row_attr_find(row, UPLOAD_ALGORITHM), row_attr_find(row, UPLOAD_TYPE),
                             &ret->sum, &words);
  ret->imported = row_attr_find(row, UPLOAD_IMPORTED).data != nullptr;
  ret->sum.by_default = !row_attr_find(row, UPLOAD_ALGORITHM).data && !ret->imported &&
                        s3_checksum_default_fits(row->attr_count, row_attr_find(row, S3_SSE_ATTR));
  ret->sum.demanded = ret->sum.on && row_attr_find(row, UPLOAD_DEMANDED).data;
  text_copy(ret->storage_class, sizeof ret->storage_class,
            storage_class.data ? storage_class : SLICE_LIT("STANDARD"));
  text_copy(ret->initiator, sizeof ret->initiator, row_attr_find(row, UPLOAD_INITIATOR));
  text_copy(ret->owner, sizeof ret->owner, row_attr_find(row, S3_OWNER_ATTR));
  text_copy(ret->sse, sizeof ret->sse, row_attr_find(row, S3_SSE_ATTR));
  text_copy(ret->digest_key_id, sizeof ret->digest_key_id, row_attr_find(row, DIGESTS_UPLOAD_ATTR));
}

enum s3_error s3_upload_digest_key(struct s3_op *op, const struct s3_upload *upload,
                                   struct digest_key *ret_key) {
  if (digest_key_find(&op->s3->objects->digest_keys, slice_str(upload->digest_key_id), ret_key))
    return S3E_NONE;
  op->refusal = "This host lacks the key that the data is encrypted with.";
  return S3E_UNAVAILABLE;
}

struct upload_part *s3_upload_open_parts(struct s3_op *op, const struct s3_upload *upload,
                                         const struct upload_part *parts, unsigned count) {
  struct digest_key key;
  if (s3_upload_digest_key(op, upload, &key)) return nullptr;
  struct upload_part *opened = xcalloc(count + 1, sizeof *opened);
  for (unsigned i = 0; i < count; i++) {
    opened[i] = parts[i];
    digests_toggle_part(&key, &opened[i]);
  }
  return opened;
}

enum s3_error s3_upload_error(struct s3_op *op, int err) {
  return err == ERR_NO_SUCH_KEY ? S3E_NO_SUCH_UPLOAD : s3_op_error(op, err, false);
}

void s3_upload_people(struct byte_writer *w, const struct s3_op *op,
                      const struct s3_upload *upload) {
  bool writers = upload->owner[0] && s3_acls_of(op) == S3_ACLS_ALL;
  const char *owner = writers ? upload->owner : op->bucket.owner;
  s3_owner_write(w, op, "Initiator", upload->initiator[0] ? upload->initiator : owner);
  s3_owner_write(w, op, "Owner", owner);
}

void s3_upload_sum_xml(struct byte_writer *w, const struct s3_upload_sum *sum) {
  if (!sum->on) return;
  xml_text(w, "ChecksumAlgorithm", slice_str(checksum_algorithm(sum->kind)));
  xml_text(w, "ChecksumType", slice_str(s3_upload_sum_type(sum)));
}

/* ---- looking one up ---- */

static void upload_found(void *arg, int err, const struct row *row) {
  struct s3_upload *upload = arg;
  struct s3_op *op = upload->op;
  if (s3_answer_if_gone(op)) return;
  if (err < 0) {
    s3_answer_error(op, s3_upload_error(op, err));
    return;
  }
  s3_upload_of_row(row, upload);
  upload->next(op);
}

void s3_upload_need(struct s3_op *op, struct s3_upload *upload, void (*next)(struct s3_op *op)) {
  upload->op = op;
  upload->next = next;
  if (s3_upload_id_parse(s3_param(op, "uploadId"), &upload->id) < 0)
    s3_answer_error(op, S3E_NO_SUCH_UPLOAD);
  else if (upload_find_start(op->s3->objects, &op->bucket, op->key, &upload->id, upload_found,
                             upload) < 0)
    s3_answer_error(op, S3E_SLOW_DOWN);
}

/* ---- create ---- */

static void create_done(void *arg, int err, const struct id128 *upload) {
  struct s3_op *op = arg;
  const struct s3_upload *u = op->state;
  char id[ID128_HEX_LEN + 1];
  if (s3_answer_failed(op, err, false)) return;
  if (u->sum.on) {
    http_header_add(op->req, "x-amz-checksum-algorithm", checksum_algorithm(u->sum.kind));
    http_header_add(op->req, S3_CHECKSUM_TYPE, s3_upload_sum_type(&u->sum));
  }
  s3_sse_answer(op);
  s3_lifecycle_abort_header(op, env_wall_ms(op->s3->objects->env));
  id128_hex(upload, id);
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  xml_begin(&w, "InitiateMultipartUploadResult");
  xml_text(&w, "Bucket", slice_str(op->bucket_name));
  xml_text(&w, "Key", op->key);
  xml_text(&w, "UploadId", slice_str(id));
  xml_close(&w, "InitiateMultipartUploadResult");
  s3_answer_xml(op, &w);
}

/* Adds the attributes that belong to the upload, not to the object. */
static enum s3_error create_note(struct s3_op *op, const struct s3_upload *u) {
  const struct attr notes[] = {
      {SLICE_LIT(UPLOAD_ALGORITHM), slice_str(checksum_name(u->sum.kind))},
      {SLICE_LIT(UPLOAD_TYPE), slice_str(s3_upload_sum_type(&u->sum))},
      {SLICE_LIT(UPLOAD_INITIATOR),
       slice_str(op->identity ? op->identity->principal->canonical_id : "")}};
  const struct slice key_id = slice_str(op->sse.object.digests.id);
  if (op->write.attr_count + ARRAY_LEN(notes) + (key_id.len > 0) > ATTR_COUNT_MAX)
    return S3E_METADATA_TOO_LARGE;
  if (key_id.len)
    op->write.attrs[op->write.attr_count++] = (struct attr){SLICE_LIT(DIGESTS_UPLOAD_ATTR), key_id};
  for (size_t i = u->sum.on ? 0 : 2; i < ARRAY_LEN(notes); i++)
    op->write.attrs[op->write.attr_count++] = notes[i];
  if ((op->import.on || !u->sum.full) && op->write.attr_count < ATTR_COUNT_MAX)
    op->write.attrs[op->write.attr_count++] =
        (struct attr){slice_str(op->import.on ? UPLOAD_IMPORTED : UPLOAD_DEMANDED), SLICE_LIT("1")};
  return S3E_NONE;
}

/* Refuses headers that would fail the complete, when the client has sent all parts. */
static enum s3_error create_check_size(struct s3_op *op) {
  _cleanup_(byte_writer_free) struct byte_writer note = {0};
  const struct s3_change change = s3_change_by(op, op->key, S3_EVENT_COMPLETE);
  struct slice bytes;
  if (s3_change_note(&change, FEED_CREATED, &note, &bytes) < 0) return S3E_SLOW_DOWN;
  const bool fits = upload_attrs_fit(op->write.attrs, op->write.attr_count, bytes.len);
  return fits ? S3E_NONE : S3E_METADATA_TOO_LARGE;
}

void s3_upload_create(struct s3_op *op) {
  const struct http_request *req = op->req;
  const char *words;
  struct s3_upload *u = s3_op_state_new(op, sizeof *u);
  if (!u) return;
  enum s3_error refused =
      s3_attrs_collect(op, req->headers, req->header_count, S3_ATTRS_ALL | S3_ATTRS_LOCK);
  if (!refused &&
      s3_upload_sum_parse(http_header_find(req, "x-amz-checksum-algorithm"),
                          http_header_find(req, S3_CHECKSUM_TYPE), &u->sum, &words) < 0) {
    op->refusal = words;
    refused = S3E_INVALID_REQUEST;
  }
  if (!refused) refused = create_note(op, u);
  if (!refused) refused = create_check_size(op);
  if (refused)
    s3_answer_refusal(op, refused);
  else if (upload_create_start(op->s3->objects, &op->bucket, op->key, op->write.attrs,
                               op->write.attr_count, create_done, op) < 0)
    s3_answer_error(op, S3E_SLOW_DOWN);
}

/* ---- abort ---- */

static void abort_done(void *arg, int err) {
  struct s3_op *op = arg;
  if (err == ERR_NO_SUCH_KEY && s3_behaviour(op->bucket.dialect)->abort_is_idempotent) err = 0;
  if (err < 0)
    s3_answer_error(op, s3_upload_error(op, err));
  else
    s3_answer(op, 204, (struct slice){nullptr, 0});
}

void s3_upload_abort(struct s3_op *op) {
  struct id128 id;
  if (s3_upload_id_parse(s3_param(op, "uploadId"), &id) < 0)
    abort_done(op, ERR_NO_SUCH_KEY);
  else if (upload_abort_start(op->s3->objects, &op->bucket, op->key, &id, abort_done, op) < 0)
    s3_answer_error(op, S3E_SLOW_DOWN);
}
