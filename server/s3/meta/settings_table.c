/* settings_table.c: the parser and writer of each bucket setting, then their table; see
 * settings_table.h. Source: S3 API reference. */
#include "server/s3/meta/settings_table.h"

#include <errno.h>
#include <stdlib.h>

#include "config/config.h"
#include "config/words.h"
#include "server/identity/policy/policy_flaw.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/format/cors.h"
#include "server/s3/format/lifecycle.h"
#include "server/s3/format/logging.h"
#include "server/s3/format/notification.h"
#include "server/s3/format/schema.h"
#include "server/s3/format/tags.h"
#include "server/s3/meta/acl.h"
#include "server/s3/meta/encryption.h"
#include "server/s3/meta/events.h"
#include "server/s3/meta/lifecycle_header.h"
#include "server/s3/meta/replication.h"
#include "server/s3/request/answer.h"
#include "server/xml/read.h"

#define OWNERSHIP_ELEMENTS_MAX 16
#define SETTINGS_OFF_ELEMENTS_MAX 512

static enum s3_error refuse_parse(int err, enum s3_error e) {
  return err == -ENOMEM ? S3E_SLOW_DOWN : e;
}

/* ---- settings that are stored ---- */

static enum s3_error acl_parse(struct s3_op *op, struct slice body, struct byte_writer *w) {
  struct slice acl;
  enum s3_error refused = s3_acl_take(op, body, op->bucket.owner, &acl);
  if (!refused) put_bytes(w, acl);
  return refused;
}

static void acl_write(const struct s3_op *op, struct slice text, struct byte_writer *w) {
  s3_acl_write(w, op, op->bucket.owner, text);
}

static enum s3_error cors_parse(struct s3_op *op, struct slice body, struct byte_writer *w) {
  struct s3_cors *cors;
  int err = s3_cors_parse(body, &cors);
  if (err < 0) return refuse_parse(err, S3E_MALFORMED_XML);
  s3_cors_write(cors, w);
  s3_cors_free(cors);
  return S3E_NONE;
}

static int cors_load(struct s3_settings *settings, struct slice text) {
  return s3_cors_parse(text, &settings->cors);
}

static int encryption_load(struct s3_settings *settings, struct slice text) {
  const char *why = nullptr;
  return s3_sse_rule_read(text, &settings->sse, nullptr, &why) ? ERR_CORRUPT : 0;
}

static void encryption_write(const struct s3_op *op, struct slice text, struct byte_writer *w) {
  s3_sse_rule_show(text, w);
}

static enum s3_error lifecycle_parse(struct s3_op *op, struct slice body, struct byte_writer *w) {
  struct s3_lifecycle *l;
  enum s3_lifecycle_minimum minimum;
  const char *why;
  uint64_t seed;
  if (s3_lifecycle_minimum_read(http_header_find(op->req, S3_LIFECYCLE_MINIMUM), &minimum) < 0)
    return s3_refuse_words(op, S3E_INVALID_REQUEST,
                           S3_LIFECYCLE_MINIMUM
                           " is varies_by_storage_class or all_storage_classes_128K");
  int err = s3_lifecycle_parse(body, &l, &why);
  op->refusal = why;
  if (err == -ENOTSUP) return S3E_NOT_IMPLEMENTED;
  if (err < 0) return refuse_parse(err, why ? S3E_INVALID_ARGUMENT : S3E_MALFORMED_XML);
  env_random(op->s3->objects->env, &seed, sizeof seed);
  s3_lifecycle_write(l, seed, w);
  s3_lifecycle_minimum_write(minimum, w);
  s3_lifecycle_free(l);
  return S3E_NONE;
}

static int lifecycle_load(struct s3_settings *settings, struct slice text) {
  return s3_lifecycle_load(text, &settings->lifecycle);
}

/* bucket/logging.c has checked the target. */
static enum s3_error logging_parse(struct s3_op *op, struct slice body, struct byte_writer *w) {
  struct s3_logging logging;
  return s3_logging_read(body, &logging, w, &op->refusal);
}

static int logging_load(struct s3_settings *settings, struct slice text) {
  const char *why = nullptr;
  settings->logging = malloc(sizeof *settings->logging);
  if (!settings->logging) return -ENOMEM;
  return s3_logging_read(text, settings->logging, nullptr, &why) ? ERR_CORRUPT : 0;
}

/* A lock protects a version, so the bucket must have versioning enabled. */
static enum s3_error object_lock_parse(struct s3_op *op, struct slice body, struct byte_writer *w) {
  struct s3_lock_rule rule;
  enum s3_error refused = s3_lock_rule_read(body, &rule, w);
  if (refused || op->bucket.versioning == VERSIONING_ENABLED) return refused;
  op->refusal = "Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration";
  return S3E_INVALID_BUCKET_STATE;
}

static int object_lock_load(struct s3_settings *settings, struct slice text) {
  return s3_lock_rule_read(text, &settings->lock, nullptr) ? ERR_CORRUPT : 0;
}

static enum s3_error ownership_parse(struct s3_op *op, struct slice body, struct byte_writer *w) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  const enum s3_error refused =
      s3_xml_read(body, OWNERSHIP_ELEMENTS_MAX, "OwnershipControls", &doc);
  if (refused) return refused;
  const struct xml_node *rule = doc.root->child;
  if (!rule || !xml_is(rule, "Rule") || rule->next) return S3E_MALFORMED_XML;
  struct slice kind = xml_child_text(rule, "ObjectOwnership");
  if (!words_have(S3_OWNERSHIPS, kind)) return S3E_MALFORMED_XML;
  if (slice_eq(kind, SLICE_LIT(S3_OWNER_ENFORCED)) && op->settings->text[S3_SECTION_ACL].len > 0)
    return S3E_INVALID_ACL_OWNERSHIP;
  put_bytes(w, kind);
  return S3E_NONE;
}

static void ownership_write(const struct s3_op *op, struct slice text, struct byte_writer *w) {
  xml_begin(w, "OwnershipControls");
  xml_open(w, "Rule", nullptr);
  xml_text(w, "ObjectOwnership", text);
  xml_close(w, "Rule");
  xml_close(w, "OwnershipControls");
}

static enum s3_error policy_body_parse(struct s3_op *op, struct slice body, struct byte_writer *w) {
  struct policy *policy;
  const char *why = nullptr;
  int err = policy_parse(body, op->bucket.dialect, &policy, &why);
  op->refusal = why;
  if (err < 0) return refuse_parse(err, S3E_MALFORMED_POLICY);
  bool within = policy_within(policy, slice_str(op->bucket_name));
  bool public = policy_is_public(policy), others = policy_allows_others(policy);
  policy_text_write(policy, body, w);
  char flaw[POLICY_FLAW_BYTES];
  bool flawed = policy_flaw_find(policy, flaw);
  if (within && !flawed) policy_flaw_warn(policy, "bucket", op->bucket_name);
  policy_free(policy);
  op->refusal = within ? nullptr : "Policy has invalid resource";
  if (others) op->refusal = "Allow with NotPrincipal is not supported";
  if (!within || others) return S3E_MALFORMED_POLICY;
  if (flawed) return s3_refuse(op, S3E_MALFORMED_POLICY, "%s", flaw);
  if (public && op->settings->block_policy) {
    s3_op_note_reason(op, "the policy is public, and the bucket has BlockPublicPolicy");
    return S3E_ACCESS_DENIED;
  }
  return w->len > POLICY_BYTES_MAX ? s3_refuse(op, S3E_MALFORMED_POLICY, "The policy is too large")
                                   : S3E_NONE;
}

static int policy_load(struct s3_settings *settings, struct slice text) {
  const char *why = nullptr;
  return policy_parse(text, settings->policy_dialect, &settings->policy, &why);
}

static void policy_status_write(const struct s3_op *op, struct slice text, struct byte_writer *w) {
  const struct s3_settings *c = op->settings;
  bool acl = s3_grants_public(c->text[S3_SECTION_ACL]) && !c->ignore_acls &&
             !s3_behaviour(op->bucket.dialect)->ignores_acls;
  xml_begin(w, "PolicyStatus");
  xml_bool(w, "IsPublic", acl || (c->policy && policy_is_public(c->policy)));
  xml_close(w, "PolicyStatus");
}

static enum s3_error public_access_parse(struct s3_op *op, struct slice body,
                                         struct byte_writer *w) {
  struct s3_settings settings = {0};
  int err = s3_public_access_parse(body, &settings);
  if (err < 0) return refuse_parse(err, S3E_MALFORMED_XML);
  s3_public_access_write(&settings, w);
  return S3E_NONE;
}

static int public_access_load(struct s3_settings *settings, struct slice text) {
  return s3_public_access_parse(text, settings);
}

/* A bucket without tags has no tag set. */
static enum s3_error tagging_parse(struct s3_op *op, struct slice body, struct byte_writer *w) {
  struct s3_tags tags = {.max = S3_BUCKET_TAGS_MAX};
  int err = s3_tags_from_xml(&tags, body);
  op->refusal = tags.words;
  if (err < 0) return refuse_parse(err, s3_tags_error(&tags));
  if (tags.count > 0) s3_tags_xml(&tags, w);
  return S3E_NONE;
}

/* ---- settings that are always off ---- */

static bool settings_say_off(const struct xml_node *root) {
  const bool known = words_have(
      "AccelerateConfiguration NotificationConfiguration RequestPaymentConfiguration", root->name);
  if (!known || !root->child) return known;
  return slice_eq(xml_child_text(root, "Payer"), SLICE_LIT("BucketOwner")) ||
         slice_eq(xml_child_text(root, "Status"), SLICE_LIT("Suspended"));
}

/* Accepts a request to switch the feature off, which Terraform and others send as they clean up. */
static enum s3_error off_parse(struct s3_op *op, struct slice body, struct byte_writer *w) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  int err = xml_read(body, SETTINGS_OFF_ELEMENTS_MAX, &doc);
  if (err < 0) return refuse_parse(err, S3E_MALFORMED_XML);
  return settings_say_off(doc.root) ? S3E_NONE : S3E_NOT_IMPLEMENTED;
}

static void request_payment_write(const struct s3_op *op, struct slice text,
                                  struct byte_writer *w) {
  xml_begin(w, "RequestPaymentConfiguration");
  xml_text(w, "Payer", SLICE_LIT("BucketOwner"));
  xml_close(w, "RequestPaymentConfiguration");
}

/* ---- notifications, which are always off on a server without webhooks ---- */

static enum s3_error notification_parse(struct s3_op *op, struct slice body,
                                        struct byte_writer *w) {
  if (op->s3->config->webhook_count > 0) return s3_notification_take(op, body, w);
  enum s3_error refused = off_parse(op, body, w);
  if (refused == S3E_NOT_IMPLEMENTED)
    op->refusal =
        "The operation PutBucketNotificationConfiguration is not offered by this server, because "
        "its configuration has no webhooks.";
  return refused;
}

static int notification_load(struct s3_settings *settings, struct slice text) {
  char words[S3_NOTIFICATION_WORDS_BYTES];
  return s3_notification_parse(text, words, &settings->notification);
}

/* ---- the table; tests/cluster/bed/routes.py reads it too ---- */

const struct s3_setting s3_settings_table[] = {
    [S3_SECTION_ACL] = {.sub_resource = "acl",
                        .section = "acl",
                        .get = {"GetBucketAcl", "s3:GetBucketAcl"},
                        .put = {"PutBucketAcl", "s3:PutBucketAcl"},
                        .parse = acl_parse,
                        .body_bytes_max = S3_XML_BODY_BYTES_MAX,
                        .write = acl_write,
                        .skip_unchanged = true},
    [S3_SECTION_CORS] = {.sub_resource = "cors",
                         .section = "cors",
                         .get = {"GetBucketCors", "s3:GetBucketCORS"},
                         .put = {"PutBucketCors", "s3:PutBucketCORS"},
                         .remove = {"DeleteBucketCors", "s3:PutBucketCORS"},
                         .parse = cors_parse,
                         .body_bytes_max = S3_CORS_BYTES_MAX,
                         .load = cors_load,
                         .absent = S3E_NO_SUCH_CORS},
    [S3_SECTION_ENCRYPTION] = {.sub_resource = "encryption",
                               .section = "encryption",
                               .get = {"GetBucketEncryption", "s3:GetEncryptionConfiguration"},
                               .put = {"PutBucketEncryption", "s3:PutEncryptionConfiguration"},
                               .remove = {"DeleteBucketEncryption",
                                          "s3:PutEncryptionConfiguration"},
                               .parse = s3_sse_take_rule,
                               .body_bytes_max = S3_XML_BODY_BYTES_MAX,
                               .load = encryption_load,
                               .write = encryption_write,
                               .absent = S3E_ENCRYPTION_NOT_FOUND},
    [S3_SECTION_LIFECYCLE] = {.sub_resource = "lifecycle",
                              .section = "lifecycle",
                              .get = {"GetBucketLifecycleConfiguration",
                                      "s3:GetLifecycleConfiguration"},
                              .put = {"PutBucketLifecycleConfiguration",
                                      "s3:PutLifecycleConfiguration"},
                              .remove = {"DeleteBucketLifecycle", "s3:PutLifecycleConfiguration"},
                              .parse = lifecycle_parse,
                              .body_bytes_max = S3_LIFECYCLE_BYTES_MAX,
                              .load = lifecycle_load,
                              .absent = S3E_LIFECYCLE_NOT_FOUND,
                              .headers = s3_lifecycle_minimum_header},
    [S3_SECTION_NOTIFICATION] = {.sub_resource = "notification",
                                 .section = "notification",
                                 .get = {"GetBucketNotificationConfiguration",
                                         "s3:GetBucketNotification"},
                                 .put = {"PutBucketNotificationConfiguration",
                                         "s3:PutBucketNotification"},
                                 .parse = notification_parse,
                                 .body_bytes_max = S3_NOTIFICATION_BYTES_MAX,
                                 .load = notification_load,
                                 .empty = "NotificationConfiguration",
                                 .skip_unchanged = true},
    [S3_SECTION_LOGGING] = {.sub_resource = "logging",
                            .section = "logging",
                            .get = {"GetBucketLogging", "s3:GetBucketLogging"},
                            .put = {"PutBucketLogging", "s3:PutBucketLogging"},
                            .parse = logging_parse,
                            .body_bytes_max = S3_XML_BODY_BYTES_MAX,
                            .load = logging_load,
                            .empty = "BucketLoggingStatus"},
    [S3_SECTION_OBJECT_LOCK] = {.sub_resource = "object-lock",
                                .section = "objectLock",
                                .get = {"GetObjectLockConfiguration",
                                        "s3:GetBucketObjectLockConfiguration"},
                                .put = {"PutObjectLockConfiguration",
                                        "s3:PutBucketObjectLockConfiguration"},
                                .parse = object_lock_parse,
                                .body_bytes_max = S3_XML_BODY_BYTES_MAX,
                                .load = object_lock_load,
                                .absent = S3E_OBJECT_LOCK_NOT_FOUND,
                                .needs_versioning = true},
    [S3_SECTION_OWNERSHIP] =
        {.sub_resource = "ownershipControls",
         .section = "ownershipControls",
         .get = {"GetBucketOwnershipControls", "s3:GetBucketOwnershipControls"},
         .put = {"PutBucketOwnershipControls", "s3:PutBucketOwnershipControls"},
         .remove = {"DeleteBucketOwnershipControls", "s3:PutBucketOwnershipControls"},
         .parse = ownership_parse,
         .body_bytes_max = S3_XML_BODY_BYTES_MAX,
         .write = ownership_write,
         .absent = S3E_OWNERSHIP_NOT_FOUND},
    [S3_SECTION_POLICY] = {.sub_resource = "policy",
                           .section = "policy",
                           .get = {"GetBucketPolicy", "s3:GetBucketPolicy"},
                           .put = {"PutBucketPolicy", "s3:PutBucketPolicy"},
                           .remove = {"DeleteBucketPolicy", "s3:DeleteBucketPolicy"},
                           .parse = policy_body_parse,
                           .body_bytes_max = S3_XML_BODY_BYTES_MAX,
                           .load = policy_load,
                           .absent = S3E_NO_SUCH_POLICY,
                           .json = true,
                           .put_no_content = true},
    [S3_SECTION_PUBLIC_ACCESS] = {.sub_resource = "publicAccessBlock",
                                  .section = "publicAccessBlock",
                                  .get = {"GetPublicAccessBlock", "s3:GetBucketPublicAccessBlock"},
                                  .put = {"PutPublicAccessBlock", "s3:PutBucketPublicAccessBlock"},
                                  .remove = {"DeletePublicAccessBlock",
                                             "s3:PutBucketPublicAccessBlock"},
                                  .parse = public_access_parse,
                                  .body_bytes_max = S3_XML_BODY_BYTES_MAX,
                                  .load = public_access_load,
                                  .absent = S3E_PUBLIC_ACCESS_NOT_FOUND},
    [S3_SECTION_REGISTERS] = {.section = "versionRegisters"},
    [S3_SECTION_REPLICATION] = {.sub_resource = "replication",
                                .section = "replication",
                                .get = {"GetBucketReplication", "s3:GetReplicationConfiguration"},
                                .put = {"PutBucketReplication", "s3:PutReplicationConfiguration"},
                                .remove = {"DeleteBucketReplication",
                                           "s3:PutReplicationConfiguration"},
                                .parse = s3_replication_take,
                                .body_bytes_max = S3_REPLICATION_BYTES_MAX,
                                .load = s3_replication_load,
                                .write = s3_replication_show,
                                .absent = S3E_REPLICATION_NOT_FOUND},
    [S3_SECTION_SLASHES] = {.section = "leadingSlashes"},
    [S3_SECTION_SLASHES_FOUND] = {.section = "leadingSlashesFound"},
    [S3_SECTION_TAGGING] = {.sub_resource = "tagging",
                            .section = "tagging",
                            .get = {"GetBucketTagging", "s3:GetBucketTagging"},
                            .put = {"PutBucketTagging", "s3:PutBucketTagging"},
                            .remove = {"DeleteBucketTagging", "s3:PutBucketTagging"},
                            .parse = tagging_parse,
                            .body_bytes_max = S3_TAGS_XML_BYTES_MAX,
                            .absent = S3E_NO_SUCH_TAG_SET},
    [S3_SECTION_COMPRESSION] = {.section = "compression"},
    {.sub_resource = "policyStatus",
     .get = {"GetBucketPolicyStatus", "s3:GetBucketPolicyStatus"},
     .write = policy_status_write},

    /* kofn lacks these features, and answers as S3 does for a bucket that never used them. */
    {.sub_resource = "accelerate",
     .get = {"GetBucketAccelerateConfiguration", "s3:GetAccelerateConfiguration"},
     .put = {"PutBucketAccelerateConfiguration", "s3:PutAccelerateConfiguration"},
     .parse = off_parse,
     .body_bytes_max = S3_XML_BODY_BYTES_MAX,
     .empty = "AccelerateConfiguration"},
    {.sub_resource = "requestPayment",
     .get = {"GetBucketRequestPayment", "s3:GetBucketRequestPayment"},
     .put = {"PutBucketRequestPayment", "s3:PutBucketRequestPayment"},
     .parse = off_parse,
     .body_bytes_max = S3_XML_BODY_BYTES_MAX,
     .write = request_payment_write},
    {.sub_resource = "website",
     .get = {"GetBucketWebsite", "s3:GetBucketWebsite"},
     .put = {"PutBucketWebsite", "s3:PutBucketWebsite"},
     .remove = {"DeleteBucketWebsite", "s3:DeleteBucketWebsite"},
     .absent = S3E_NO_SUCH_WEBSITE},
};
const unsigned s3_settings_table_count = ARRAY_LEN(s3_settings_table);
static_assert(ARRAY_LEN(s3_settings_table) <= S3_SECTIONS_MAX, "every row needs a text");

const struct s3_setting *s3_setting_find(struct slice sub_resource) {
  for (unsigned i = 0; i < s3_settings_table_count; i++) {
    const struct s3_setting *s = &s3_settings_table[i];
    if (s->sub_resource && slice_eq(sub_resource, slice_str(s->sub_resource))) return s;
  }
  return nullptr;
}
