/* tags.c: GetObjectTagging, PutObjectTagging, DeleteObjectTagging, ListObjectAnnotations.
 *
 *   body -> the version that is there -> s3_amend
 *
 * Tags are an attribute of the version: a HEAD tells their number. */
#include "server/s3/format/tags.h"

#include "server/s3/meta/amend.h"
#include "server/s3/meta/register.h"
#include "server/s3/meta/stored_headers.h"
#include "server/s3/meta/versions.h"
#include "server/s3/object/handlers.h"
#include "server/s3/request/answer.h"

#define TAGS_BODY_BYTES_MAX (64u << 10)

struct tags_op {
  struct s3_amend amend;
  struct s3_tags tags;
  uint8_t stored[S3_TAGS_STORED_BYTES_MAX];
  size_t stored_len;
};

static void tags_show(struct s3_op *op, const struct row *row) {
  struct s3_tags tags = {.max = S3_OBJECT_TAGS_MAX};
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  const struct object_version version = s3_version_of_row(row);
  revision_answer(op->req, s3_amend_revision(&version, row_attr_find(row, S3_TAGS_ATTR)));
  if (s3_tags_decode(&tags, row_attr_find(row, S3_TAGS_ATTR)) < 0)
    w.failed = true;
  else
    s3_tags_xml(&tags, &w);
  s3_answer_xml(op, &w);
}

/* No object has annotations, but an SDK that copies them lists them first. */
static void annotations_show(struct s3_op *op) {
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  xml_begin(&w, "ListObjectAnnotationsOutput");
  xml_text(&w, "Annotations", SLICE_LIT(""));
  xml_text(&w, "AnnotationCount", SLICE_LIT("0"));
  xml_close(&w, "ListObjectAnnotationsOutput");
  s3_answer_xml(op, &w);
}

static void tags_known(void *arg, struct object_get *get, int err, const struct row *row) {
  struct s3_op *op = arg;
  op->running.get = nullptr;
  if (s3_answer_failed(op, err, false)) return;
  s3_version_show(op, row);
  if (s3_param(op, "annotation").data)
    annotations_show(op);
  else
    tags_show(op, row);
  object_get_close(get);
}

static void tags_found(void *op, struct object_get *get, int err, const struct row *row) {
  s3_version_as_asked(op, get, err, row, tags_known);
}

static void tags_change(struct s3_op *op, const struct row *row) {
  const struct tags_op *t = op->state;
  s3_amend(op, row, slice_of(t->stored, t->stored_len));
}

static void tags_read(struct s3_op *op, struct slice body) {
  struct tags_op *t = op->state;
  struct byte_writer w = {t->stored, .cap = sizeof t->stored, .max = sizeof t->stored};
  int err = s3_tags_from_xml(&t->tags, body);
  if (err < 0) {
    op->refusal = t->tags.words;
    s3_answer_refusal(op, err == ERR_INVALID ? s3_tags_error(&t->tags) : S3E_SLOW_DOWN);
    return;
  }
  if (t->tags.count > 0) s3_tags_encode(&t->tags, &w);
  assert(!w.failed);
  t->stored_len = w.len;
  s3_amend_begin(op);
}

void s3_object_tagging_get(struct s3_op *op) {
  static const struct object_get_ops ops = {tags_found, s3_version_unread};
  s3_version_look(op, &ops);
}

void s3_object_annotations(struct s3_op *op) {
  if (s3_param(op, "annotationName").data)
    s3_answer_error_words(op, S3E_NOT_IMPLEMENTED,
                          "GetObjectAnnotation is not offered by this server.");
  else
    s3_object_tagging_get(op);
}

static bool tags_state(struct s3_op *op, int status) {
  struct tags_op *t = s3_op_state_new(op, sizeof *t);
  if (!t) return false;
  t->tags.max = S3_OBJECT_TAGS_MAX;
  t->amend = (struct s3_amend){
      .name = S3_TAGS_ATTR,
      .keeps = S3_ATTRS_META | S3_ATTRS_CLASS | S3_ATTRS_ACL | S3_ATTRS_OWNER | S3_ATTRS_LOCK,
      .status = status,
      .change = tags_change};
  return true;
}

void s3_object_tagging_put(struct s3_op *op) {
  if (tags_state(op, 200)) s3_body_read(op, TAGS_BODY_BYTES_MAX, tags_read);
}

void s3_object_tagging_delete(struct s3_op *op) {
  if (tags_state(op, 204)) s3_amend_begin(op);
}
