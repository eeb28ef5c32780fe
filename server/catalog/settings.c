/* settings.c: see settings.h.
 *
 *   store:  fields -> XML, by the paths in shape.c -> S3's parser -> S3's writer -> a section
 *   load:   a section -> XML's tree -> fields, by the same paths
 *
 * The table at the end has a row for each section, with the steps that differ. */
#include "server/catalog/settings.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/alloc.h"
#include "config/util/clock.h"
#include "server/catalog/document.h"
#include "server/catalog/shape.h"
#include "server/catalog/xml_fields.h"
#include "server/s3/format/cors.h"
#include "server/s3/format/lifecycle.h"
#include "server/s3/format/logging.h"
#include "server/s3/format/notification.h"
#include "server/s3/meta/acl.h"
#include "server/s3/meta/settings_table.h"
#include "server/s3/replication/rules.h"
#include "storage/object/bucket/settings.h"

#define WEBHOOK_ARN "arn:aws:sqs:::"
#define ELEMENTS_MAX (1u << 16)

struct setting {
  enum s3_section section;
  const char *fields[2];
  /* The root of its XML, or NULL. Without it and without steps, the section is the field's text. */
  const char *root;
  /* Writes the section for an entry that has one of the fields. If it is NULL, the fields are
   * written by their paths. */
  int (*write)(const json_t *bucket, struct byte_writer *w, char *why);
  /* Has S3 parse that XML and write it anew. If it is NULL, it is stored as it is. */
  int (*check)(struct slice xml, struct byte_writer *w, char *why);
  /* Sets the fields. If it is NULL, they are read by their paths. `root` is NULL without XML. */
  int (*read)(json_t *bucket, struct slice text, const struct xml_node *root);
};

static const struct catalog_shape *bucket_field(const char *name) {
  return catalog_field(catalog_entry_shape(CATALOG_BUCKETS), name);
}

static int refuse(char *why, const char *words) {
  snprintf(why, CATALOG_WORDS_BYTES, "%s", words);
  return ERR_INVALID;
}

static int refuse_s3(char *why, enum s3_error e, const char *words) {
  if (!e) return 0;
  return e == S3E_SLOW_DOWN ? -ENOMEM : refuse(why, words ? words : s3_error_message(e));
}

static int set(json_t *object, const char *field, json_t *value) {
  return json_object_set_new(object, field, value) < 0 ? -ENOMEM : 0;
}

static json_t *string_of(struct slice text) {
  return json_stringn(text.len ? (const char *)text.data : "", text.len);
}

/* ---- the ACL ---- */

static int acl_write(const json_t *bucket, struct byte_writer *w, char *why) {
  const json_t *grants = json_object_get(bucket, "grants"), *g;
  size_t i;
  if (grants && json_object_get(bucket, "acl")) return refuse(why, "give acl or grants, not both");
  if (json_array_size(grants) > S3_GRANTS_MAX) return refuse(why, "an ACL has at most 100 grants");
  if (strcmp(text_of(bucket, "ownership"), S3_OWNER_ENFORCED) == 0)
    return refuse(why, "a bucket whose ownership is " S3_OWNER_ENFORCED " has no ACL");
  if (!json_array_size(grants)) put_bytes(w, slice_str(grants ? "-" : text_of(bucket, "acl")));
  json_array_foreach(grants, i, g) {
    const char *user = text_of(g, "user"), *group = text_of(g, "group"), *to = user;
    if (!user[0] == !group[0]) return refuse(why, "each grant has either a user or a group");
    if (strcmp(user, text_of(bucket, "owner")) == 0) to = ".";
    if (group[0]) to = strcmp(group, "AllUsers") == 0 ? "*" : "+";
    const unsigned permission = s3_grant_permission(slice_str(text_of(g, "permission")));
    s3_grants_put(w, &(struct s3_grant){permission, slice_str(to)});
  }
  return 0;
}

static int acl_read(json_t *bucket, struct slice text, const struct xml_node *root) {
  struct s3_grant g;
  if (s3_grants_canned(text).data) return set(bucket, "acl", string_of(text));
  json_t *grants = json_array();
  while (s3_grants_next(&text, &g)) {
    const int sign = g.to.len == 1 ? g.to.data[0] : 0;
    const bool group = sign == '*' || sign == '+';
    struct slice to = sign ? slice_str(text_of(bucket, "owner")) : g.to;
    if (group) to = slice_str(sign == '*' ? "AllUsers" : "AuthenticatedUsers");
    json_t *grant = json_pack("{s:o, s:o}", group ? "group" : "user", string_of(to), "permission",
                              string_of(s3_grant_permission_name(g.permission)));
    if (json_array_append_new(grants, grant) < 0) json_decref(TAKE(grants));
  }
  return set(bucket, "grants", grants);
}

/* ---- CORS, encryption, lifecycle ---- */

static int cors_check(struct slice xml, struct byte_writer *w, char *why) {
  struct s3_cors *cors;
  int err = xml.len > S3_CORS_BYTES_MAX ? ERR_INVALID : s3_cors_parse(xml, &cors);
  if (err == -ENOMEM) return err;
  if (err < 0)
    return refuse(why,
                  "S3 takes up to 100 rules in 64 KiB, with at most one * in an origin or header, "
                  "and none in expose_headers");
  s3_cors_write(cors, w);
  s3_cors_free(cors);
  return 0;
}

static int encryption_check(struct slice xml, struct byte_writer *w, char *why) {
  struct s3_sse_rule rule;
  const char *words = nullptr;
  const enum s3_error e = s3_sse_rule_read(xml, &rule, w, &words);
  if (e == S3E_MALFORMED_XML || (!e && rule.implied && !rule.blocks_client))
    return refuse(why, "`algorithm` is missing");
  return refuse_s3(why, e, e == S3E_INVALID_ARGUMENT ? "a key needs the algorithm aws:kms" : words);
}

static int encryption_read(json_t *bucket, struct slice text, const struct xml_node *root) {
  _cleanup_(byte_writer_free) struct byte_writer shown = {.max = BUCKET_SETTINGS_BYTES_MAX};
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  s3_sse_rule_show(text, &shown);
  int err = xml_read(slice_of(shown.data, shown.len), ELEMENTS_MAX, &doc);
  return err < 0 ? err : catalog_xml_read(bucket, bucket_field("encryption"), doc.root);
}

static int lifecycle_check(struct slice xml, struct byte_writer *w, char *why) {
  struct s3_lifecycle *rules;
  const char *words;
  int err = s3_lifecycle_parse(xml, &rules, &words);
  if (err == -ENOMEM) return err;
  if (err < 0)
    return refuse(why, words ? words
                             : "S3 takes up to 1000 rules, each with a prefix of up to 1024 bytes "
                               "and up to 10 tags; keep_noncurrent needs noncurrent_days, and "
                               "expire_days, expire_date and expire_delete_markers exclude each "
                               "other");
  s3_lifecycle_write(rules, 0, w);
  s3_lifecycle_free(rules);
  return 0;
}

/* Writes `count` rules as a document. A rule without an id gets one from its place. */
static int lifecycle_rules_write(const json_t *rules, size_t first, size_t count,
                                 struct byte_writer *w, char *why) {
  _cleanup_(byte_writer_free) struct byte_writer xml = {.max = BUCKET_SETTINGS_BYTES_MAX};
  json_auto_t *named = json_array();
  for (size_t i = first; i < first + count; i++) {
    json_t *rule = json_copy(json_array_get(rules, i));
    if (json_array_append_new(named, rule) < 0) return -ENOMEM;
    if (json_is_false(json_object_get(rule, "expire_delete_markers")) &&
        (json_object_get(rule, "expire_days") || json_object_get(rule, "expire_date")))
      json_object_del(rule, "expire_delete_markers");
    if (!text_of(rule, "id")[0] && set(rule, "id", json_sprintf("rule-%zu", i + 1)) < 0)
      return -ENOMEM;
  }
  xml_open(&xml, "LifecycleConfiguration", nullptr);
  catalog_xml_write(&xml, bucket_field("lifecycle"), named);
  xml_close(&xml, "LifecycleConfiguration");
  return xml.failed ? ERR_TOO_LARGE : lifecycle_check(slice_of(xml.data, xml.len), w, why);
}

static int lifecycle_write(const json_t *bucket, struct byte_writer *w, char *why) {
  const json_t *rules = json_object_get(bucket, "lifecycle");
  if (!rules) return refuse(why, "it needs lifecycle rules");
  int err = lifecycle_rules_write(rules, 0, json_array_size(rules), w, why);
  for (size_t i = 0; err == ERR_INVALID && i < json_array_size(rules); i++) {
    char alone[CATALOG_WORDS_BYTES];
    if (lifecycle_rules_write(rules, i, 1, w, alone) != ERR_INVALID) continue;
    snprintf(why, CATALOG_WORDS_BYTES, "rule %zu: %.500s", i + 1, alone);
    break;
  }
  if (json_object_get(bucket, "transition_minimum"))
    s3_lifecycle_minimum_write(S3_LIFECYCLE_BY_CLASS, w);
  return err;
}

static int lifecycle_read(json_t *bucket, struct slice text, const struct xml_node *root) {
  const char *minimum = s3_lifecycle_minimum_take(&text);
  int err = catalog_xml_read(bucket, bucket_field("lifecycle"), root);
  if (err < 0 || strcmp(minimum, bucket_field("transition_minimum")->usual) == 0) return err;
  return set(bucket, "transition_minimum", json_string(minimum));
}

/* ---- notifications ---- */

static const struct {
  const char *name, *rule, *target;
} rule_kinds[] = {{"", "QueueConfiguration", "Queue"},
                  {"topic", "TopicConfiguration", "Topic"},
                  {"function", "CloudFunctionConfiguration", "CloudFunction"}};

struct slice catalog_rule_webhook(const json_t *rule) {
  const char *text = text_of(rule, "webhook"), *tail = strrchr(text, ':');
  size_t len = strlen(text);
  if (strncmp(text, "arn:minio:", 10) == 0 && tail && strcmp(tail, ":webhook") == 0)
    len = (size_t)(tail - text);
  const char *colon = memrchr(text, ':', len), *name = colon ? colon + 1 : text;
  return slice_of(name, len - (size_t)(name - text));
}

static void rule_filter_write(struct byte_writer *w, const json_t *rule, const char *name) {
  if (!json_object_get(rule, name)) return;
  xml_open(w, "FilterRule", nullptr);
  xml_text(w, "Name", slice_str(name));
  xml_text(w, "Value", slice_str(text_of(rule, name)));
  xml_close(w, "FilterRule");
}

static void rule_write(struct byte_writer *w, const json_t *rule) {
  const char *webhook = text_of(rule, "webhook");
  size_t kind = ARRAY_LEN(rule_kinds) - 1;
  while (kind > 0 && strcmp(rule_kinds[kind].name, text_of(rule, "kind")) != 0) kind--;
  xml_open(w, rule_kinds[kind].rule, nullptr);
  catalog_xml_write_fields(w, bucket_field("notifications"), rule);
  xml_open(w, rule_kinds[kind].target, nullptr);
  if (!strchr(webhook, ':')) put_bytes(w, SLICE_LIT(WEBHOOK_ARN));
  xml_escaped(w, slice_str(webhook));
  xml_close(w, rule_kinds[kind].target);
  put_bytes(w, SLICE_LIT("<Filter><S3Key>"));
  rule_filter_write(w, rule, "prefix");
  rule_filter_write(w, rule, "suffix");
  put_bytes(w, SLICE_LIT("</S3Key></Filter>"));
  xml_close(w, rule_kinds[kind].rule);
}

static int notification_write(const json_t *bucket, struct byte_writer *w, char *why) {
  const json_t *rule;
  size_t i;
  xml_open(w, "NotificationConfiguration", nullptr);
  json_array_foreach(json_object_get(bucket, "notifications"), i, rule) rule_write(w, rule);
  xml_close(w, "NotificationConfiguration");
  return 0;
}

static int notification_check(struct slice xml, struct byte_writer *w, char *why) {
  struct s3_notification *rules;
  int err = s3_notification_parse(xml, why, &rules);
  if (err < 0) return err == -ENOMEM ? err : ERR_INVALID;
  s3_notification_write(rules, w);
  s3_notification_free(rules);
  return 0;
}

static json_t *rule_read(const struct s3_notification_rule *from) {
  size_t kind = ARRAY_LEN(rule_kinds) - 1;
  while (kind > 0 && !xml_is(from->node, rule_kinds[kind].rule)) kind--;
  struct slice target = xml_child_text(from->node, rule_kinds[kind].target);
  if (target.len == strlen(WEBHOOK_ARN) + strlen(from->webhook) &&
      slice_starts_with(target, SLICE_LIT(WEBHOOK_ARN)))
    target = slice_str(from->webhook);
  json_t *rule = catalog_xml_read_fields(bucket_field("notifications"), from->node);
  int err = set(rule, "webhook", string_of(target));
  if (err == 0 && kind > 0) err = set(rule, "kind", json_string(rule_kinds[kind].name));
  if (err == 0 && from->prefix.data) err = set(rule, "prefix", string_of(from->prefix));
  if (err == 0 && from->suffix.data) err = set(rule, "suffix", string_of(from->suffix));
  if (err < 0) json_decref(TAKE(rule));
  return rule;
}

static int notification_read(json_t *bucket, struct slice text, const struct xml_node *root) {
  char words[S3_NOTIFICATION_WORDS_BYTES];
  struct s3_notification *n;
  int err = s3_notification_parse(text, words, &n);
  if (err < 0) return err;
  json_t *rules = json_array();
  for (unsigned i = 0; i < n->rule_count; i++)
    if (json_array_append_new(rules, rule_read(&n->rules[i])) < 0) json_decref(TAKE(rules));
  s3_notification_free(n);
  return set(bucket, "notifications", rules);
}

/* ---- replication ---- */

static void replication_rule_write(struct byte_writer *w, const json_t *rule) {
  static const struct catalog_shape tag = {"tags", CATALOG_TABLE, .element = "Tag"};
  const json_t *tags = json_object_get(rule, "tags");
  xml_open(w, "Rule", nullptr);
  catalog_xml_write_fields(w, bucket_field("replication"), rule);
  put_bytes(w, slice_str(tags ? "<Filter><And>" : "<Filter>"));
  xml_text(w, "Prefix", slice_str(text_of(rule, "prefix")));
  catalog_xml_write(w, &tag, tags);
  put_bytes(w, slice_str(tags ? "</And></Filter>" : "</Filter>"));
  put_bytes(w, SLICE_LIT("<Destination><Bucket>" S3_REPLICATION_ARN));
  xml_escaped(w, slice_str(text_of(rule, "to")));
  put_bytes(w, SLICE_LIT("</Bucket></Destination></Rule>"));
}

static int replication_write(const json_t *bucket, struct byte_writer *w, char *why) {
  const json_t *rule;
  size_t i;
  put_bytes(w, SLICE_LIT("<ReplicationConfiguration><Role></Role>"));
  json_array_foreach(json_object_get(bucket, "replication"), i, rule) {
    replication_rule_write(w, rule);
  }
  xml_close(w, "ReplicationConfiguration");
  return 0;
}

static int replication_check(struct slice xml, struct byte_writer *w, char *why) {
  struct s3_replication *rules;
  int err = s3_replication_parse(xml, why, &rules);
  if (err < 0) return err == -ENOMEM ? err : ERR_INVALID;
  s3_replication_write(rules, realtime_ms(), w);
  s3_replication_free(rules);
  return 0;
}

static json_t *replication_rule_read(const struct s3_replication *all,
                                     const struct s3_replication_rule *from) {
  json_t *rule = catalog_xml_read_fields(bucket_field("replication"), from->node);
  json_auto_t *tags = json_object();
  int err = set(rule, "to", json_string(all->targets[from->target].name));
  if (err == 0 && from->prefix.len) err = set(rule, "prefix", string_of(from->prefix));
  if (err == 0 && from->markers) err = set(rule, "delete_markers", json_true());
  for (const struct s3_tag *t = from->tags; err == 0 && t < from->tags + from->tag_count; t++)
    if (json_object_setn_new(tags, (const char *)t->key.data, t->key.len, string_of(t->value)) < 0)
      err = -ENOMEM;
  if (err == 0 && from->tag_count) err = set(rule, "tags", json_incref(tags));
  if (err < 0) json_decref(TAKE(rule));
  return rule;
}

static int replication_read(json_t *bucket, struct slice text, const struct xml_node *root) {
  char words[S3_REPLICATION_WORDS_BYTES];
  struct s3_replication *r;
  int err = s3_replication_parse(text, words, &r);
  if (err < 0) return err;
  json_t *rules = json_array();
  for (unsigned i = 0; i < r->rule_count; i++)
    if (json_array_append_new(rules, replication_rule_read(r, &r->rules[i])) < 0)
      json_decref(TAKE(rules));
  s3_replication_free(r);
  return set(bucket, "replication", rules);
}

/* ---- logging, object lock, ownership, policy, public access, tags ---- */

static int logging_check(struct slice xml, struct byte_writer *w, char *why) {
  struct s3_logging logging;
  const char *words = nullptr;
  const enum s3_error e = s3_logging_read(xml, &logging, w, &words);
  return refuse_s3(why, e, words);
}

static int lock_write(const json_t *bucket, struct byte_writer *w, char *why) {
  if (json_is_false(json_object_get(bucket, "object_lock")))
    return json_object_get(bucket, "retention")
               ? refuse(why, "it must be true if a retention is set")
               : 0;
  put_bytes(w,
            SLICE_LIT("<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>"));
  catalog_xml_write(w, bucket_field("retention"), json_object_get(bucket, "retention"));
  xml_close(w, "ObjectLockConfiguration");
  return 0;
}

static int lock_check(struct slice xml, struct byte_writer *w, char *why) {
  struct s3_lock_rule rule;
  return refuse_s3(why, s3_lock_rule_read(xml, &rule, w),
                   "a retention has either days or years, and lasts at most 100 years");
}

static int lock_read(json_t *bucket, struct slice text, const struct xml_node *root) {
  int err = set(bucket, "object_lock", json_true());
  return err < 0 ? err : catalog_xml_read(bucket, bucket_field("retention"), root);
}

static int policy_write(const json_t *bucket, struct byte_writer *w, char *why) {
  return catalog_document_write(json_object_get(bucket, "policy"), w);
}

static int policy_read(json_t *bucket, struct slice text, const struct xml_node *root) {
  json_auto_t *policy = catalog_document_of(text);
  return catalog_is_document(policy) ? set(bucket, "policy", TAKE(policy)) : ERR_CORRUPT;
}

static int public_access_check(struct slice xml, struct byte_writer *w, char *why) {
  struct s3_settings flags = {0};
  int err = s3_public_access_parse(xml, &flags);
  if (err == 0) s3_public_access_write(&flags, w);
  return err;
}

/* Unlike a request, a file may have the signs in its tags that earlier releases have stored. */
static int tags_write(const json_t *bucket, struct byte_writer *w, char *why) {
  _cleanup_free_ struct s3_tags *tags = xcalloc(1, sizeof *tags);
  const char *key;
  const json_t *value;
  int err = 0;
  s3_tags_init(tags, S3_BUCKET_TAGS_MAX);
  json_object_foreach(json_object_get(bucket, "tags"), key, value) {
    if (err == 0) err = s3_tags_add(tags, slice_str(key), slice_str(json_string_value(value)));
  }
  if (err == 0) s3_tags_xml(tags, w);
  if (err < 0) err = refuse_s3(why, s3_tags_error(tags), tags->words);
  return err;
}

/* clang-format off */
static const struct setting settings[] = {
  {S3_SECTION_ACL, {"acl", "grants"}, nullptr, acl_write, nullptr, acl_read},
  {S3_SECTION_COMPRESSION, {"compression"}},
  {S3_SECTION_CORS, {"cors"}, "CORSConfiguration", nullptr, cors_check},
  {S3_SECTION_ENCRYPTION, {"encryption"}, "ServerSideEncryptionConfiguration", nullptr,
   encryption_check, encryption_read},
  {S3_SECTION_LIFECYCLE, {"lifecycle", "transition_minimum"}, "LifecycleConfiguration",
   lifecycle_write, nullptr, lifecycle_read},
  {S3_SECTION_NOTIFICATION, {"notifications"}, nullptr, notification_write, notification_check,
   notification_read},
  {S3_SECTION_LOGGING, {"logging"}, "BucketLoggingStatus", nullptr, logging_check},
  {S3_SECTION_OBJECT_LOCK, {"retention", "object_lock"}, "ObjectLockConfiguration", lock_write,
   lock_check, lock_read},
  {S3_SECTION_OWNERSHIP, {"ownership"}},
  {S3_SECTION_POLICY, {"policy"}, nullptr, policy_write, nullptr, policy_read},
  {S3_SECTION_PUBLIC_ACCESS, {"public_access_block"}, "PublicAccessBlockConfiguration", nullptr,
   public_access_check},
  {S3_SECTION_REPLICATION, {"replication"}, nullptr, replication_write, replication_check,
   replication_read},
  {S3_SECTION_SLASHES, {"leading_slashes"}},
  {S3_SECTION_TAGGING, {"tags"}, "Tagging", tags_write},
};
/* clang-format on */

static const char *setting_section(const struct setting *s) {
  return s3_settings_table[s->section].section;
}

/* Returns the first of the setting's fields that the entry has, or NULL. */
static const char *setting_field_in(const struct setting *s, const json_t *bucket) {
  for (size_t i = 0; i < ARRAY_LEN(s->fields); i++)
    if (s->fields[i] && json_object_get(bucket, s->fields[i])) return s->fields[i];
  return nullptr;
}

static int setting_write(const struct setting *s, const json_t *bucket, struct byte_writer *w,
                         char *why) {
  _cleanup_(byte_writer_free) struct byte_writer xml = {.max = BUCKET_SETTINGS_BYTES_MAX};
  struct byte_writer *first = s->check ? &xml : w;
  int err = 0;
  if (!setting_field_in(s, bucket)) return 0;
  if (s->write) {
    err = s->write(bucket, first, why);
  } else if (!s->root) {
    put_bytes(first, slice_str(text_of(bucket, s->fields[0])));
  } else {
    xml_open(first, s->root, nullptr);
    catalog_xml_write(first, bucket_field(s->fields[0]), json_object_get(bucket, s->fields[0]));
    xml_close(first, s->root);
  }
  if (err == 0 && xml.len && !xml.failed) err = s->check(slice_of(xml.data, xml.len), w, why);
  if (err == ERR_TOO_LARGE || (err == 0 && (xml.failed || w->failed)))
    return refuse(why, "the settings of a bucket may take 1 MiB together");
  return err;
}

static int setting_read(const struct setting *s, json_t *bucket, struct slice text) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  if (text.len == 0) return 0;
  if (!s->root && !s->read) return set(bucket, s->fields[0], string_of(text));
  int err = s->root ? xml_read(text, ELEMENTS_MAX, &doc) : 0;
  if (err == 0)
    err = s->read ? s->read(bucket, text, doc.root)
                  : catalog_xml_read(bucket, bucket_field(s->fields[0]), doc.root);
  return err < 0 && err != -ENOMEM ? ERR_CORRUPT : err;
}

static json_t *document_load(struct slice document) {
  return document.len ? json_loadb((const char *)document.data, document.len, 0, nullptr)
                      : json_object();
}

int catalog_settings_settle(json_t *bucket, struct catalog_fault *ret_fault) {
  size_t room = BUCKET_SETTINGS_BYTES_MAX;
  for (const struct setting *s = settings; s < settings + ARRAY_LEN(settings); s++) {
    _cleanup_(byte_writer_free) struct byte_writer text = {.max = room};
    ret_fault->field = setting_field_in(s, bucket);
    int err = setting_write(s, bucket, &text, ret_fault->words);
    if (err < 0) return err;
    room -= text.len;
    /* The stored form of grants has no room for names. */
    if (!text.len || s->section == S3_SECTION_ACL) continue;
    for (size_t i = 0; i < ARRAY_LEN(s->fields) && s->fields[i]; i++)
      json_object_del(bucket, s->fields[i]);
    err = setting_read(s, bucket, slice_of(text.data, text.len));
    if (err < 0) return err == -ENOMEM ? err : refuse(ret_fault->words, "S3 cannot store it");
  }
  return 0;
}

int catalog_settings_load(json_t *bucket, struct slice document) {
  json_auto_t *sections = document_load(document);
  int err = json_is_object(sections) ? 0 : ERR_CORRUPT;
  for (const struct setting *s = settings; err == 0 && s < settings + ARRAY_LEN(settings); s++)
    err = setting_read(s, bucket, slice_str(text_of(sections, setting_section(s))));
  return err;
}

int catalog_settings_load_sections(json_t *bucket, const struct slice *texts) {
  int err = 0;
  for (const struct setting *s = settings; err == 0 && s < settings + ARRAY_LEN(settings); s++)
    err = setting_read(s, bucket, texts[s->section]);
  return err;
}

static bool setting_is_same(const struct setting *s, const json_t *bucket, const char *stored) {
  json_auto_t *is = json_pack("{s:s}", "owner", text_of(bucket, "owner"));
  bool same = is && setting_read(s, is, slice_str(stored)) == 0;
  for (size_t i = 0; same && i < ARRAY_LEN(s->fields) && s->fields[i]; i++) {
    const json_t *a = json_object_get(is, s->fields[i]), *b = json_object_get(bucket, s->fields[i]);
    same = a == b || json_equal(a, b);
  }
  return same;
}

int catalog_settings_store(const json_t *bucket, struct slice document, struct byte_writer *ret) {
  json_auto_t *sections = document_load(document);
  if (!json_is_object(sections)) return ERR_CORRUPT;
  for (const struct setting *s = settings; s < settings + ARRAY_LEN(settings); s++) {
    _cleanup_(byte_writer_free) struct byte_writer text = {.max = BUCKET_SETTINGS_BYTES_MAX};
    char why[CATALOG_WORDS_BYTES];
    if (setting_is_same(s, bucket, text_of(sections, setting_section(s)))) continue;
    int err = setting_write(s, bucket, &text, why);
    if (err == 0 && text.len)
      err = set(sections, setting_section(s), string_of(slice_of(text.data, text.len)));
    else if (err == 0 && s->section == S3_SECTION_OBJECT_LOCK)
      err = ERR_CONFLICT; /* The lock has come since the plan, and nothing may take it away. */
    else if (err == 0)
      json_object_del(sections, setting_section(s));
    if (err < 0) return err;
  }
  if (json_object_size(sections) == 0) return 0;
  _cleanup_free_ char *dump = json_dumps(sections, JSON_COMPACT | JSON_SORT_KEYS);
  if (!dump) return -ENOMEM;
  put_bytes(ret, slice_str(dump));
  return 0;
}

bool catalog_settings_cover(const char *section) {
  for (const struct setting *s = settings; s < settings + ARRAY_LEN(settings); s++)
    if (strcmp(setting_section(s), section) == 0) return true;
  return false;
}
