/* versions.c: see versions.h. */
#include "server/s3/meta/versions.h"

#include "server/s3/request/answer.h"

int s3_version_parse(struct slice id, struct object_version *ret_version) {
  struct object_version version = {.is_null = slice_eq(id, SLICE_LIT("null"))};
  if (!version.is_null) {
    if (!version_id_valid(id)) return ERR_INVALID;
    version.op_id = version_id_name(id);
    version.by_name = true;
    memcpy(version.id, id.data, id.len);
  }
  *ret_version = version;
  return 0;
}

/* A bucket without versions has no foreign ids. */
int s3_version_parse_in(const struct bucket_info *bucket, struct slice id,
                        struct object_version *ret_version) {
  struct id128 own;
  const bool possible = bucket->versioning != VERSIONING_OFF || slice_eq(id, SLICE_LIT("null")) ||
                        hex_decode(id, own.bytes, sizeof own.bytes) == 0;
  return possible ? s3_version_parse(id, ret_version) : ERR_INVALID;
}

enum s3_error s3_version_asked(struct s3_op *op, struct object_version *ret_version,
                               bool *ret_named) {
  struct slice id = s3_param(op, "versionId");
  *ret_named = false;
  if (!id.data) return S3E_NONE;
  if (s3_version_parse_in(&op->bucket, id, ret_version) < 0) {
    op->refusal = id.len ? "Invalid version id specified." : "A version id cannot be empty.";
    return S3E_INVALID_ARGUMENT;
  }
  *ret_named = !ret_version->is_null || op->bucket.versioning != VERSIONING_OFF;
  return S3E_NONE;
}

void s3_version_unread(void *arg, int err, bool sent_any) {}

void s3_version_look(struct s3_op *op, const struct object_get_ops *ops) {
  struct object_version version;
  bool named;
  enum s3_error refused = s3_version_asked(op, &version, &named);
  if (!refused &&
      object_get_version_start(op->s3->objects, &op->bucket, op->key, named ? &version : nullptr,
                               false, ops, op, &op->running.get) < 0)
    refused = S3E_SLOW_DOWN;
  if (refused) s3_answer_refusal(op, refused);
}

struct object_version s3_version_of_row(const struct row *row) {
  struct object_version version = {.is_null = !row->keep, .op_id = row->op_id};
  row_version_id(row, version.id);
  return version;
}

struct object_version s3_version_of_item(const struct object_version_item *item) {
  struct object_version version = {.is_null = !item->keep, .op_id = item->op_id};
  if (item->foreign_id.len) memcpy(version.id, item->foreign_id.data, item->foreign_id.len);
  return version;
}

void s3_version_text(const struct object_version *version, char id[S3_VERSION_ID_BYTES]) {
  if (version->id[0])
    memcpy(id, version->id, sizeof version->id);
  else if (version->is_null)
    memcpy(id, "null", sizeof "null");
  else
    id128_hex(&version->op_id, id);
}

void s3_version_show(struct s3_op *op, const struct row *row) {
  char id[S3_VERSION_ID_BYTES];
  if (op->bucket.versioning == VERSIONING_OFF) return;
  row_version_id(row, id);
  http_header_add(op->req, "x-amz-version-id", id);
}

void s3_version_header(struct s3_op *op, bool keep, const struct id128 *op_id) {
  char id[S3_VERSION_ID_BYTES];
  if (op->bucket.versioning == VERSIONING_OFF) return;
  const struct slice foreign = op->import.version.id;
  s3_version_text(&(struct object_version){!keep, *op_id}, id);
  http_header_add_slice(op->req, SLICE_LIT("x-amz-version-id"),
                        foreign.len ? foreign : slice_str(id));
}

void s3_version_written(struct s3_op *op, bool keep, const struct id128 *op_id) {
  if (keep) s3_version_header(op, keep, op_id);
}

void s3_version_marker_headers(struct s3_op *op, int err, const struct row *marker) {
  http_header_add(op->req, "x-amz-delete-marker", "true");
  s3_version_show(op, marker);
  if (err != ERR_DELETE_MARKER) return;
  s3_date_header(op, "Last-Modified", marker->mtime_ms);
  http_header_add(op->req, "Allow", "DELETE");
}
