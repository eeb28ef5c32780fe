/* settings.c: the sub-resources of a bucket that are one section of its document: GET, PUT and
 * DELETE of tagging, policy, CORS, ownership controls, public access block, lifecycle, encryption
 * and ACL; and S3's answers where there is nothing to set. */
#include "storage/object/bucket/settings.h"

#include <errno.h>
#include <stdlib.h>

#include "server/access/policy.h"
#include "server/s3/bucket/handlers.h"
#include "server/s3/format/cors.h"
#include "server/s3/format/lifecycle.h"
#include "server/s3/format/tags.h"
#include "server/s3/meta/acl.h"
#include "server/s3/meta/encryption.h"
#include "server/s3/meta/lifecycle_header.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/request/answer.h"
#include "server/s3/request/list.h"
#include "server/xml/read.h"

#define OWNERSHIP_ELEMENTS_MAX 16
#define SETTINGS_OFF_ELEMENTS_MAX 512

struct settings_change {
  enum s3_section section;
  struct slice text;
  int status;
};

static int settings_edit(void *arg, struct slice document, struct byte_writer *ret) {
  struct s3_op *op = arg;
  const struct settings_change *change = op->state;
  return s3_settings_edit(document, change->section, change->text, ret);
}

static void settings_changed(void *arg, int err, const struct bucket_info *info) {
  struct s3_op *op = arg;
  const struct settings_change *change = op->state;
  bool locks = err == 0 && change->section == S3_SECTION_OBJECT_LOCK;
  if (locks && info->versioning != VERSIONING_ENABLED) { /* suspended while we wrote that */
    bucket_set_versioning(op->s3->objects, slice_str(op->bucket_name), VERSIONING_ENABLED, NULL,
                          settings_changed, op);
    return;
  }
  if (err == ERR_TOO_LARGE) {
    s3_answer_error(op, S3E_MAX_MESSAGE_LENGTH);
  } else if (err < 0) {
    s3_answer_error(op, s3_error_of(err, true));
  } else {
    if (change->section == S3_SECTION_LIFECYCLE && change->text.data)
      s3_lifecycle_minimum_header(op, change->text);
    s3_answer(op, change->status, (struct slice){NULL, 0});
  }
}

static void settings_set(struct s3_op *op, enum s3_section section, struct slice text, int status) {
  struct settings_change *change = op->state = malloc(sizeof *change);
  if (!change) {
    s3_answer_error(op, S3E_SLOW_DOWN);
    return;
  }
  change->section = section;
  change->text = text;
  change->status = status;
  bucket_settings_change(op->s3->objects, &op->bucket, settings_edit, settings_changed, op);
}

/* ---- PUT: the body becomes the section's text, in op->body ---- */

/* 0, or an S3 error with words in op->refusal. */
typedef int (*settings_take)(struct s3_op *op, struct slice body);

static int refuse_parse(int err, enum s3_error e) {
  return err == 0 ? 0 : err == -ENOMEM ? S3E_SLOW_DOWN : e;
}

/* A bucket without tags has no tag set. */
static int take_tagging(struct s3_op *op, struct slice body) {
  struct s3_tags tags = {.max = S3_BUCKET_TAGS_MAX};
  int err = s3_tags_from_xml(&tags, body);
  op->refusal = tags.words;
  if (err < 0) return refuse_parse(err, tags.words ? S3E_INVALID_TAG : S3E_MALFORMED_XML);
  if (tags.count > 0) s3_tags_xml(&tags, &op->body);
  return 0;
}

static int take_policy(struct s3_op *op, struct slice body) {
  struct policy *policy;
  const char *why = NULL;
  int err = policy_parse(body, &policy, &why);
  op->refusal = why;
  if (err < 0) return refuse_parse(err, S3E_MALFORMED_POLICY);
  bool within = policy_within(policy, slice_str(op->bucket_name));
  bool public = policy_is_public(policy), others = policy_allows_others(policy);
  policy_free(policy);
  op->refusal = within ? NULL : "Policy has invalid resource";
  if (others) op->refusal = "Allow with NotPrincipal is not supported";
  if (!within || others) return S3E_MALFORMED_POLICY;
  if (public && op->settings->block_policy) return S3E_ACCESS_DENIED;
  put_bytes(&op->body, body);
  return 0;
}

static int take_cors(struct s3_op *op, struct slice body) {
  struct s3_cors *cors;
  int err = s3_cors_parse(body, &cors);
  if (err < 0) return refuse_parse(err, S3E_MALFORMED_XML);
  s3_cors_write(cors, &op->body);
  s3_cors_free(cors);
  return 0;
}

static int take_ownership(struct s3_op *op, struct slice body) {
  static const char *const kinds[] = {"BucketOwnerEnforced", "BucketOwnerPreferred",
                                      "ObjectWriter"};
  _cleanup_(xml_doc_free) struct xml_doc doc = {NULL};
  int err = xml_read(body, OWNERSHIP_ELEMENTS_MAX, &doc);
  if (err < 0) return refuse_parse(err, S3E_MALFORMED_XML);
  const struct xml_node *rule = xml_child(doc.root, NULL);
  if (!xml_is(doc.root, "OwnershipControls") || !rule || !xml_is(rule, "Rule") ||
      xml_next(rule, NULL))
    return S3E_MALFORMED_XML;
  struct slice kind = xml_child_text(rule, "ObjectOwnership");
  bool known = false;
  for (size_t i = 0; i < ARRAY_LEN(kinds); i++) known |= slice_eq(kind, slice_str(kinds[i]));
  if (!known) return S3E_MALFORMED_XML;
  if (slice_eq(kind, slice_str(kinds[0])) && op->settings->text[S3_SECTION_ACL].len > 0)
    return S3E_INVALID_ACL_OWNERSHIP;
  put_bytes(&op->body, kind);
  return 0;
}

static int take_public_access(struct s3_op *op, struct slice body) {
  struct s3_settings settings = {0};
  int err = s3_public_access_parse(body, &settings);
  if (err < 0) return refuse_parse(err, S3E_MALFORMED_XML);
  s3_public_access_write(&settings, &op->body);
  return 0;
}

static int take_lifecycle(struct s3_op *op, struct slice body) {
  struct s3_lifecycle *l;
  enum s3_lifecycle_minimum minimum;
  const char *why;
  uint64_t seed;
  if (s3_lifecycle_minimum_read(http_header_find(op->req, S3_LIFECYCLE_MINIMUM), &minimum) < 0) {
    op->refusal = S3_LIFECYCLE_MINIMUM " is varies_by_storage_class or all_storage_classes_128K";
    return S3E_INVALID_REQUEST;
  }
  int err = s3_lifecycle_parse(body, &l, &why);
  op->refusal = why;
  if (err == -ENOTSUP) return S3E_NOT_IMPLEMENTED;
  if (err < 0) return refuse_parse(err, why ? S3E_INVALID_ARGUMENT : S3E_MALFORMED_XML);
  env_random(op->s3->objects->env, &seed, sizeof seed);
  s3_lifecycle_write(l, seed, &op->body);
  s3_lifecycle_minimum_write(minimum, &op->body);
  s3_lifecycle_free(l);
  return 0;
}

/* Locks are of versions: without them there is nothing to lock. */
static int take_object_lock(struct s3_op *op, struct slice body) {
  struct s3_lock_rule rule;
  int refused = s3_lock_rule_read(body, &rule, &op->body);
  if (refused > 0 || op->bucket.versioning == VERSIONING_ENABLED) return refused;
  op->refusal = "Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration";
  return S3E_INVALID_BUCKET_STATE;
}

static int take_encryption(struct s3_op *op, struct slice body) {
  return s3_sse_take_rule(op, body);
}

static void settings_take_body(struct s3_op *op, enum s3_section section, settings_take take,
                               struct slice body) {
  op->body.max = S3_ANSWER_BYTES_MAX;
  int refused = take(op, body);
  if (refused > 0)
    s3_answer_refusal(op, refused);
  else if (op->body.failed)
    s3_answer_error(op, S3E_SLOW_DOWN);
  else
    settings_set(op, section, slice_of(op->body.len ? op->body.data : NULL, op->body.len),
                 section == S3_SECTION_POLICY ? 204 : 200);
}

/* Each PUT is a pair: read the body, then take it. */
#define SETTINGS_PUT(what, section, max_bytes)                   \
  static void what##_body(struct s3_op *op, struct slice body) { \
    settings_take_body(op, section, take_##what, body);          \
  }                                                              \
  void s3_put_##what(struct s3_op *op) {                         \
    s3_body_read(op, max_bytes, what##_body);                    \
  }
SETTINGS_PUT(tagging, S3_SECTION_TAGGING, S3_XML_BODY_BYTES_MAX)
SETTINGS_PUT(policy, S3_SECTION_POLICY, S3_XML_BODY_BYTES_MAX)
SETTINGS_PUT(cors, S3_SECTION_CORS, S3_CORS_BYTES_MAX)
SETTINGS_PUT(ownership, S3_SECTION_OWNERSHIP, S3_XML_BODY_BYTES_MAX)
SETTINGS_PUT(public_access, S3_SECTION_PUBLIC_ACCESS, S3_XML_BODY_BYTES_MAX)
SETTINGS_PUT(lifecycle, S3_SECTION_LIFECYCLE, S3_LIFECYCLE_BYTES_MAX)
SETTINGS_PUT(encryption, S3_SECTION_ENCRYPTION, S3_XML_BODY_BYTES_MAX)
SETTINGS_PUT(object_lock, S3_SECTION_OBJECT_LOCK, S3_XML_BODY_BYTES_MAX)

static void acl_body(struct s3_op *op, struct slice body) {
  struct slice acl, none = {NULL, 0}, is = op->settings->text[S3_SECTION_ACL];
  int refused = s3_acl_take(op, body, op->bucket.owner, &acl);
  if (refused > 0)
    s3_answer_refusal(op, refused);
  else if (slice_eq(acl, is))
    s3_answer(op, 200, none);
  else
    settings_set(op, S3_SECTION_ACL, acl.len > 0 ? acl : none, 200);
}

void s3_put_bucket_acl(struct s3_op *op) {
  s3_body_read(op, S3_XML_BODY_BYTES_MAX, acl_body);
}

/* ---- GET ---- */

static void settings_answer(struct s3_op *op, struct slice text, enum s3_error absent,
                            const char *type) {
  if (!text.data) {
    s3_answer_error(op, absent);
    return;
  }
  http_header_add(op->req, "Content-Type", type);
  s3_answer(op, 200, text);
}

static void settings_get(struct s3_op *op, enum s3_section section, enum s3_error absent,
                         const char *type) {
  settings_answer(op, op->settings->text[section], absent, type);
}

void s3_get_tagging(struct s3_op *op) {
  settings_get(op, S3_SECTION_TAGGING, S3E_NO_SUCH_TAG_SET, "application/xml");
}
void s3_get_policy(struct s3_op *op) {
  settings_get(op, S3_SECTION_POLICY, S3E_NO_SUCH_POLICY, "application/json");
}
void s3_get_cors(struct s3_op *op) {
  settings_get(op, S3_SECTION_CORS, S3E_NO_SUCH_CORS, "application/xml");
}
void s3_get_public_access(struct s3_op *op) {
  settings_get(op, S3_SECTION_PUBLIC_ACCESS, S3E_PUBLIC_ACCESS_NOT_FOUND, "application/xml");
}
void s3_get_object_lock(struct s3_op *op) {
  settings_get(op, S3_SECTION_OBJECT_LOCK, S3E_OBJECT_LOCK_NOT_FOUND, "application/xml");
}
void s3_get_encryption(struct s3_op *op) {
  settings_get(op, S3_SECTION_ENCRYPTION, S3E_ENCRYPTION_NOT_FOUND, "application/xml");
}
void s3_get_lifecycle(struct s3_op *op) {
  struct slice text = op->settings->text[S3_SECTION_LIFECYCLE];
  if (text.data) text = s3_lifecycle_minimum_header(op, text);
  settings_answer(op, text, S3E_LIFECYCLE_NOT_FOUND, "application/xml");
}

void s3_get_ownership(struct s3_op *op) {
  struct slice kind = op->settings->text[S3_SECTION_OWNERSHIP];
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  if (!kind.data) {
    s3_answer_error(op, S3E_OWNERSHIP_NOT_FOUND);
    return;
  }
  xml_prolog(&w);
  xml_open(&w, "OwnershipControls", XML_S3_NAMESPACE);
  xml_open(&w, "Rule", NULL);
  xml_text(&w, "ObjectOwnership", kind);
  xml_close(&w, "Rule");
  xml_close(&w, "OwnershipControls");
  s3_answer_xml(op, &w);
}

void s3_get_bucket_acl(struct s3_op *op) {
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  s3_acl_write(&w, op, op->bucket.owner, op->settings->text[S3_SECTION_ACL]);
  s3_answer_xml(op, &w);
}

void s3_get_policy_status(struct s3_op *op) {
  const struct s3_settings *c = op->settings;
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  bool acl = s3_grants_public(c->text[S3_SECTION_ACL]) && !c->ignore_acls;
  xml_prolog(&w);
  xml_open(&w, "PolicyStatus", XML_S3_NAMESPACE);
  xml_bool(&w, "IsPublic", acl || (c->policy && policy_is_public(c->policy)));
  xml_close(&w, "PolicyStatus");
  s3_answer_xml(op, &w);
}

/* ---- DELETE ---- */

#define SETTINGS_DELETE(what, section)      \
  void s3_delete_##what(struct s3_op *op) { \
    struct slice none = {NULL, 0};          \
    if (op->settings->text[section].data)   \
      settings_set(op, section, none, 204); \
    else                                    \
      s3_answer(op, 204, none);             \
  }
SETTINGS_DELETE(tagging, S3_SECTION_TAGGING)
SETTINGS_DELETE(policy, S3_SECTION_POLICY)
SETTINGS_DELETE(cors, S3_SECTION_CORS)
SETTINGS_DELETE(ownership, S3_SECTION_OWNERSHIP)
SETTINGS_DELETE(public_access, S3_SECTION_PUBLIC_ACCESS)
SETTINGS_DELETE(lifecycle, S3_SECTION_LIFECYCLE)
SETTINGS_DELETE(encryption, S3_SECTION_ENCRYPTION)

/* ---- what kofn never has: S3's answer for a bucket where it was never set ---- */

static void settings_empty(struct s3_op *op, const char *root) {
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  xml_prolog(&w);
  xml_open(&w, root, XML_S3_NAMESPACE);
  xml_close(&w, root);
  s3_answer_xml(op, &w);
}

void s3_get_accelerate(struct s3_op *op) {
  settings_empty(op, "AccelerateConfiguration");
}
void s3_get_logging(struct s3_op *op) {
  settings_empty(op, "BucketLoggingStatus");
}
void s3_get_notification(struct s3_op *op) {
  settings_empty(op, "NotificationConfiguration");
}
void s3_get_website(struct s3_op *op) {
  s3_answer_error(op, S3E_NO_SUCH_WEBSITE);
}
void s3_get_replication(struct s3_op *op) {
  s3_answer_error(op, S3E_REPLICATION_NOT_FOUND);
}
void s3_delete_nothing(struct s3_op *op) {
  s3_answer(op, 204, (struct slice){NULL, 0});
}

void s3_get_request_payment(struct s3_op *op) {
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  xml_prolog(&w);
  xml_open(&w, "RequestPaymentConfiguration", XML_S3_NAMESPACE);
  xml_text(&w, "Payer", SLICE_LIT("BucketOwner"));
  xml_close(&w, "RequestPaymentConfiguration");
  s3_answer_xml(op, &w);
}

/* ---- what can only be switched off ---- */

/* Terraform and others say so when they are done with it; it is so already. */
static bool settings_say_off(const struct xml_node *root) {
  static const char *const roots[] = {"AccelerateConfiguration", "BucketLoggingStatus",
                                      "NotificationConfiguration", "RequestPaymentConfiguration"};
  const struct xml_node *first = xml_child(root, NULL);
  bool known = false;
  for (size_t i = 0; i < ARRAY_LEN(roots); i++) known |= xml_is(root, roots[i]);
  if (!known || !first) return known;
  return slice_eq(xml_child_text(root, "Payer"), SLICE_LIT("BucketOwner")) ||
         slice_eq(xml_child_text(root, "Status"), SLICE_LIT("Suspended"));
}

static void off_body(struct s3_op *op, struct slice body) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {NULL};
  int err = xml_read(body, SETTINGS_OFF_ELEMENTS_MAX, &doc);
  if (err < 0)
    s3_answer_refusal(op, refuse_parse(err, S3E_MALFORMED_XML));
  else if (settings_say_off(doc.root))
    s3_answer(op, 200, (struct slice){NULL, 0});
  else
    s3_answer_not_offered(op);
}

void s3_put_off(struct s3_op *op) {
  s3_body_read(op, S3_XML_BODY_BYTES_MAX, off_body);
}
