/* acl.c: GetObjectAcl and PutObjectAcl: an attribute of the version, as its tags are. */
#include "server/s3/meta/acl.h"

#include "server/s3/meta/amend.h"
#include "server/s3/meta/import.h"
#include "server/s3/meta/register.h"
#include "server/s3/meta/stored_headers.h"
#include "server/s3/meta/versions.h"
#include "server/s3/object/handlers.h"
#include "server/s3/request/answer.h"

#define ACL_BODY_BYTES_MAX (64u << 10)

struct acl_op {
  struct s3_amend amend;
  struct slice body; /* of the PUT */
};

static void acl_show(struct s3_op *op, const struct row *row) {
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  char owner[CONFIG_CANONICAL_ID_LEN + 1];
  s3_acl_write(&w, op, s3_acl_owner(op, row, owner), row_attr_find(row, S3_ACL_ATTR));
  s3_version_show(op, row);
  s3_answer_xml(op, &w);
}

static void acl_known(void *arg, struct object_get *get, int err, const struct row *row) {
  struct s3_op *op = arg;
  op->running.get = nullptr;
  if (s3_answer_failed(op, err, false)) return;
  acl_show(op, row);
  object_get_close(get);
}

static void acl_change(struct s3_op *op, const struct row *row) {
  const struct acl_op *a = op->state;
  char owner[CONFIG_CANONICAL_ID_LEN + 1];
  struct slice acl;
  if (s3_rights_sent(op).data) {
    s3_amend(op, row, s3_rights_attr(op).value);
    return;
  }
  enum s3_error refused = s3_acl_take(op, a->body, s3_acl_owner(op, row, owner), &acl);
  if (!s3_answer_if_refused(op, refused)) s3_amend(op, row, acl);
}

static void acl_found(void *arg, struct object_get *get, int err, const struct row *row) {
  struct s3_op *op = arg;
  s3_version_now(op->s3, &op->bucket, op->key, get, err, row, acl_known, op);
}

static void acl_read(struct s3_op *op, struct slice body) {
  struct acl_op *a = s3_op_state_new(op, sizeof *a);
  if (!a) return;
  a->body = body;
  a->amend = (struct s3_amend){
      .name = s3_rights_sent(op).data ? (const char *)s3_rights_attr(op).name.data : S3_ACL_ATTR,
      .keeps = S3_ATTRS_META | S3_ATTRS_CLASS | S3_ATTRS_TAGS | S3_ATTRS_OWNER | S3_ATTRS_LOCK,
      .status = 200,
      .change = acl_change};
  s3_amend_begin(op);
}

void s3_get_object_acl(struct s3_op *op) {
  static const struct object_get_ops ops = {acl_found, s3_version_unread};
  s3_version_look(op, &ops);
}

void s3_put_object_acl(struct s3_op *op) {
  s3_body_read(op, ACL_BODY_BYTES_MAX, acl_read);
}
