/* versioning.c: GetBucketVersioning and PutBucketVersioning. Source: S3 API reference. */
#include <stdlib.h>

#include "server/http/revision.h"
#include "server/s3/bucket/handlers.h"
#include "server/s3/format/schema.h"
#include "server/s3/meta/import.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/request/answer.h"
#include "server/xml/read.h"
#include "storage/protocol/instance.h"

#define VERSIONING_BODY_BYTES_MAX 4096
#define VERSIONING_ELEMENTS_MAX 64
#define VERSIONING_ROUNDS_MAX 4

static const char *const names[] = {
    [VERSIONING_OFF] = "", [VERSIONING_ENABLED] = "Enabled", [VERSIONING_SUSPENDED] = "Suspended"};

static struct revision revision_for(enum bucket_versioning versioning) {
  return revision_of(SLICE_LIT(""), slice_str(names[versioning]));
}

void s3_bucket_versioning_get(struct s3_op *op) {
  char uuid[ID128_HEX_LEN + 1];
  const struct id128 identity = bucket_identity(&op->bucket.uuid);
  id128_hex(&identity, uuid);
  if (slice_eq(http_header_find(op->req, S3_SOURCE_BUCKET), slice_str(uuid))) {
    s3_answer_error_words(op, S3E_INVALID_REQUEST,
                          "The remote is this cluster, and a bucket cannot replicate to itself");
    return;
  }
  if (s3_caller_is_backup(op)) {
    if (!op->settings->lock.on) { /* Its creation was interrupted, and the caller repeats it. */
      s3_answer_error(op, S3E_NO_SUCH_BUCKET);
      return;
    }
    http_header_add(op->req, S3_BACKUP_HEADER, "true");
  }
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  revision_answer(op->req, revision_for(op->bucket.versioning));
  xml_begin(&w, "VersioningConfiguration");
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
  if (err == 0 && !bucket_is_same(&info->uuid, &op->bucket.uuid)) err = ERR_NO_SUCH_BUCKET;
  if (s3_answer_if_gone(op) || s3_answer_failed(op, err, true)) return;
  op->bucket = *info;
  s3_settings_unref(TAKE(op->settings));
  s3_settings_need(op, versioning_set);
}

/* A conflict means that the bucket's settings have changed meanwhile, perhaps in another
 * section. */
static void versioning_done(void *arg, int err, const struct bucket_info *info) {
  struct s3_op *op = arg;
  struct versioning_op *v = op->state;
  (void)info;
  if (err == 0) revision_answer(op->req, revision_for(v->to));
  if (err == ERR_CONFLICT && !op->gone && ++v->rounds < VERSIONING_ROUNDS_MAX)
    bucket_lookup(op->s3->objects, slice_str(op->bucket_name), true, versioning_anew, op);
  else if (!s3_answer_failed(op, err, true))
    s3_answer(op, 200, (struct slice){nullptr, 0});
}

static void versioning_set(struct s3_op *op) {
  const struct versioning_op *v = op->state;
  if (!revision_is_expected(op->req, revision_for(op->bucket.versioning))) {
    s3_answer_error(op, S3E_PRECONDITION);
    return;
  }
  if (v->to != VERSIONING_ENABLED && op->settings->lock.on) {
    s3_answer_error_words(op, S3E_INVALID_BUCKET_STATE,
                          "An Object Lock configuration is present on this bucket, so the "
                          "versioning state cannot be changed.");
    return;
  }
  bucket_set_versioning(op->s3->objects, slice_str(op->bucket_name), v->to,
                        v->to == VERSIONING_ENABLED ? nullptr : &op->bucket.settings,
                        versioning_done, op);
}

/* Returns an element that asks for what kofn lacks, such as MfaDelete, or NULL. */
static const struct xml_node *versioning_lacked(const struct xml_node *root) {
  for (const struct xml_node *n = root->child; n; n = n->next) {
    struct slice text = xml_trimmed(n);
    bool off = text.len == 0 || slice_eq(text, SLICE_LIT("Disabled")) ||
               slice_eq(text, SLICE_LIT("false"));
    if (!xml_is(n, "Status") && (n->child || !off)) return n;
  }
  return nullptr;
}

static enum s3_error versioning_parse(struct s3_op *op, struct slice xml,
                                      enum bucket_versioning *ret_to) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {0};
  const enum s3_error refused =
      s3_xml_read(xml, VERSIONING_ELEMENTS_MAX, "VersioningConfiguration", &doc);
  if (refused) return refused;
  const struct xml_node *lacked = versioning_lacked(doc.root);
  if (lacked)
    return s3_refuse(op, S3E_NOT_IMPLEMENTED, "%.*s is not offered by this server.",
                     (int)lacked->name.len, (const char *)lacked->name.data);
  const struct slice status = xml_child_text(doc.root, "Status");
  *ret_to = slice_eq(status, SLICE_LIT("Enabled")) ? VERSIONING_ENABLED : VERSIONING_SUSPENDED;
  return slice_eq(status, slice_str(names[*ret_to])) ? S3E_NONE : S3E_ILLEGAL_VERSIONING;
}

static void versioning_read(struct s3_op *op, struct slice body) {
  struct versioning_op *v = op->state = calloc(1, sizeof *v);
  enum s3_error refused = v ? versioning_parse(op, body, &v->to) : S3E_SLOW_DOWN;
  if (!s3_answer_if_refused(op, refused)) versioning_set(op);
}

void s3_bucket_versioning_put(struct s3_op *op) {
  s3_body_read(op, VERSIONING_BODY_BYTES_MAX, versioning_read);
}
