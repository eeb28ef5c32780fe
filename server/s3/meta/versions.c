/* versions.c: see versions.h. */
#include "server/s3/meta/versions.h"

int s3_version_parse(struct slice id, struct object_version *ret_version) {
  struct object_version version = {.is_null = slice_eq(id, SLICE_LIT("null"))};
  if (!version.is_null) {
    if (id.len != 2 * sizeof version.op_id.bytes ||
        hex_decode(id, version.op_id.bytes, sizeof version.op_id.bytes) < 0 ||
        id128_is_zero(&version.op_id))
      return ERR_INVALID;
  }
  *ret_version = version;
  return 0;
}

enum s3_error s3_version_asked(struct s3_op *op, struct object_version *ret_version,
                               bool *ret_named) {
  struct slice id = s3_param(op, "versionId");
  *ret_named = false;
  if (!id.data) return S3E_NONE;
  if (s3_version_parse(id, ret_version) < 0) {
    op->refusal = id.len ? "Invalid version id specified." : "A version id cannot be empty.";
    return S3E_INVALID_ARGUMENT;
  }
  *ret_named = !ret_version->is_null || op->bucket.versioning != VERSIONING_OFF;
  return S3E_NONE;
}

enum s3_error s3_version_look(struct s3_op *op, const struct object_get_ops *ops) {
  struct object_version version;
  bool named;
  enum s3_error refused = s3_version_asked(op, &version, &named);
  if (refused) return refused;
  int err = object_get_version_start(op->s3->objects, &op->bucket, op->key, named ? &version : NULL,
                                     false, ops, op, &op->running.get);
  return err < 0 ? S3E_SLOW_DOWN : S3E_NONE;
}

void s3_version_id(bool keep, const struct id128 *op_id, char id[S3_VERSION_ID_BYTES]) {
  if (keep)
    id128_hex(op_id, id);
  else
    memcpy(id, "null", sizeof "null");
}

void s3_version_header(struct s3_op *op, bool keep, const struct id128 *op_id) {
  char id[S3_VERSION_ID_BYTES];
  if (op->bucket.versioning == VERSIONING_OFF) return;
  s3_version_id(keep, op_id, id);
  http_header_add(op->req, "x-amz-version-id", id);
}

void s3_version_written(struct s3_op *op, bool keep, const struct id128 *op_id) {
  if (keep) s3_version_header(op, keep, op_id);
}

void s3_version_marker_headers(struct s3_op *op, int err, const struct row *marker) {
  char date[30];
  http_header_add(op->req, "x-amz-delete-marker", "true");
  s3_version_header(op, marker->keep, &marker->op_id);
  if (err != ERR_DELETE_MARKER) return;
  http_date_format(marker->mtime_ms, date);
  http_header_add(op->req, "Last-Modified", date);
  http_header_add(op->req, "Allow", "DELETE");
}
