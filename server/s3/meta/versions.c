/* versions.c: version ids, GetBucketVersioning and PutBucketVersioning. Source: S3 API
 * reference. */
#include "server/s3/meta/versions.h"

#include <stdlib.h>

#include "server/xml/read.h"

#define VERSIONING_BODY_BYTES_MAX 4096
#define VERSIONING_ELEMENTS_MAX 16
#define VERSIONING_ROUNDS_MAX 4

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

int s3_version_asked(struct s3_op *op, struct object_version *ret_version, bool *ret_named) {
  struct slice id = s3_param(op, "versionId");
  *ret_named = false;
  if (!id.data) return 0;
  if (s3_version_parse(id, ret_version) < 0) {
    op->refusal = id.len ? "Invalid version id specified." : "A version id cannot be empty.";
    return S3E_INVALID_ARGUMENT;
  }
  *ret_named = !ret_version->is_null || op->bucket.versioning != VERSIONING_OFF;
  return 0;
}

int s3_version_look(struct s3_op *op, const struct object_get_ops *ops) {
  struct object_version version;
  bool named;
  int refused = s3_version_asked(op, &version, &named);
  if (refused > 0) return refused;
  int err = object_get_version_start(op->s3->objects, &op->bucket, op->key, named ? &version : NULL,
                                     false, ops, op, &op->get);
  return err < 0 ? S3E_SLOW_DOWN : 0;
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

/* ---- the bucket's ---- */

void s3_bucket_versioning_get(struct s3_op *op) {
  static const char *const names[] = {
      [VERSIONING_ENABLED] = "Enabled", [VERSIONING_SUSPENDED] = "Suspended"};
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  xml_prolog(&w);
  xml_open(&w, "VersioningConfiguration", XML_S3_NAMESPACE);
  if (op->bucket.versioning != VERSIONING_OFF)
    xml_text(&w, "Status", slice_str(names[op->bucket.versioning]));
  xml_close(&w, "VersioningConfiguration");
  s3_answer_xml(op, &w);
}

struct versioning_op {
  enum bucket_versioning to;
  unsigned rounds;
};

static void versioning_set(struct s3_op *op);

static void versioning_anew(void *arg, int err, const struct bucket_info *info) {
  struct s3_op *op = arg;
  if (err == 0 && !id128_eq(&info->uuid, &op->bucket.uuid)) err = ERR_NO_SUCH_BUCKET;
  if (err < 0 || op->gone) {
    s3_answer_error(op, op->gone ? S3E_INTERNAL : s3_error_of(err, true));
    return;
  }
  op->bucket = *info;
  s3_settings_unref(TAKE(op->settings));
  s3_settings_need(op, versioning_set);
}

/* A conflict: the bucket has another document by now, which may be about something else. */
static void versioning_done(void *arg, int err, const struct bucket_info *info) {
  struct s3_op *op = arg;
  struct versioning_op *v = op->state;
  (void)info;
  if (err == ERR_CONFLICT && !op->gone && ++v->rounds < VERSIONING_ROUNDS_MAX)
    bucket_lookup(op->s3->objects, slice_str(op->bucket_name), true, versioning_anew, op);
  else if (err < 0)
    s3_answer_error(op, s3_error_of(err, true));
  else
    s3_answer(op, 200, (struct slice){NULL, 0});
}

static void versioning_set(struct s3_op *op) {
  const struct versioning_op *v = op->state;
  if (v->to != VERSIONING_ENABLED && op->settings->lock.on) {
    s3_answer_error_words(op, S3E_INVALID_BUCKET_STATE,
                          "An Object Lock configuration is present on this bucket, so the "
                          "versioning state cannot be changed.");
    return;
  }
  bucket_set_versioning(op->s3->objects, slice_str(op->bucket_name), v->to,
                        v->to == VERSIONING_ENABLED ? NULL : &op->bucket.settings, versioning_done,
                        op);
}

/* 0, or an S3 error. */
static int versioning_parse(struct slice xml, enum bucket_versioning *ret_to) {
  struct xml_doc doc = {0};
  int err = xml_read(xml, VERSIONING_ELEMENTS_MAX, &doc);
  if (err < 0) return err == ERR_INVALID ? S3E_MALFORMED_XML : S3E_SLOW_DOWN;
  struct slice status = xml_child_text(doc.root, "Status");
  struct slice mfa = xml_child_text(doc.root, "MfaDelete");
  int refused = 0;
  if (!xml_is(doc.root, "VersioningConfiguration"))
    refused = S3E_MALFORMED_XML;
  else if (mfa.data && !slice_eq(mfa, SLICE_LIT("Disabled")))
    refused = S3E_NOT_IMPLEMENTED;
  else if (slice_eq(status, SLICE_LIT("Enabled")))
    *ret_to = VERSIONING_ENABLED;
  else if (slice_eq(status, SLICE_LIT("Suspended")))
    *ret_to = VERSIONING_SUSPENDED;
  else
    refused = S3E_ILLEGAL_VERSIONING;
  xml_doc_free(&doc);
  return refused;
}

static void versioning_read(struct s3_op *op, struct slice body) {
  struct versioning_op *v = op->state = calloc(1, sizeof *v);
  int refused = v ? versioning_parse(body, &v->to) : S3E_SLOW_DOWN;
  if (refused > 0)
    s3_answer_refusal(op, refused);
  else
    versioning_set(op);
}

void s3_bucket_versioning_put(struct s3_op *op) {
  s3_body_read(op, VERSIONING_BODY_BYTES_MAX, versioning_read);
}
