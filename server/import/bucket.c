/* bucket.c: see bucket.h. The catalog's own table (catalog/shape.c) reads most of the XML, and an
 * element that the table does not know is named. */
#include "server/import/bucket.h"

#include <stdio.h>

#include "server/catalog/document.h"
#include "server/catalog/settings.h"
#include "server/catalog/xml_fields.h"
#include "server/import/policy.h"
#include "server/s3/format/event.h"

#define ELEMENTS_MAX (1u << 16)
#define OLD_KEEP "MaxNoncurrentVersions" /* MinIO's name of 2021 for NewerNoncurrentVersions */
#define KMS_ARN "arn:aws:kms:"
#define LEAVE(b, ...) import_leave((b)->found, CATALOG_BUCKETS, (b)->name, __VA_ARGS__)
#define LEAVE_MINOR(b, ...) \
  import_leave_as((b)->found, true, CATALOG_BUCKETS, (b)->name, __VA_ARGS__)
#define TEXT(s) (int)(s).len, (const char *)(s).data

static const struct catalog_shape *shape_of(const char *field) {
  return catalog_field(catalog_entry_shape(CATALOG_BUCKETS), field);
}

static json_t *string_of(struct slice text) {
  return json_stringn(text.len ? (const char *)text.data : "", text.len);
}

static bool child_is(const struct xml_node *node, const char *name, const char *text) {
  return node && slice_eq(xml_child_text(node, name), slice_str(text));
}

static void set(struct import_bucket *b, const char *field, json_t *value) {
  import_put(b->found, b->entry, field, value);
}

/* ---- what the catalog's table reads ---- */

static bool shape_knows(const struct catalog_shape *shape, struct slice name) {
  for (const char *at = shape->element; at && *at; at += *at != 0) {
    const size_t len = strcspn(at, "/|");
    if (slice_eq(name, slice_of(at, len))) return true;
    at += len;
  }
  if (shape->kind == CATALOG_TABLE)
    return slice_eq(name, SLICE_LIT("Key")) || slice_eq(name, SLICE_LIT("Value"));
  for (const struct catalog_shape *f = shape->of; f && f->name; f++)
    if (shape_knows(f, name)) return true;
  return false;
}

static bool says_nothing(const struct xml_node *node) {
  const struct slice text = xml_trimmed(node);
  return !node->child && (text.len == 0 || slice_eq(text, SLICE_LIT("false")));
}

/* Without one of these actions, a lifecycle rule deletes nothing earlier. */
static bool is_spare_action(const struct xml_node *node) {
  return xml_is(node, "Transition") || xml_is(node, "NoncurrentVersionTransition") ||
         xml_is(node, "ExpiredObjectAllVersions") || xml_is(node, "DelMarkerExpiration") ||
         xml_is(node, "AllVersionsExpiration");
}

/* Names each element below `node` that the shape does not know, and returns how many there are. */
static unsigned unknown_name(struct import_bucket *b, const struct catalog_shape *shape,
                             const char *what, const struct xml_node *node) {
  unsigned count = 0;
  for (const struct xml_node *n = node ? node->child : nullptr; n; n = n->next) {
    if (shape_knows(shape, n->name)) {
      count += unknown_name(b, shape, what, n);
    } else if (!says_nothing(n) && !xml_is(n, "ObjectLockEnabled") && !xml_is(n, OLD_KEEP)) {
      import_leave_as(b->found, is_spare_action(n), CATALOG_BUCKETS, b->name,
                      "%s has %.*s, which kofn lacks", what, TEXT(n->name));
      count++;
    }
  }
  return count;
}

static void field_read(struct import_bucket *b, const char *field, const struct xml_node *root) {
  const int err = catalog_xml_read(b->entry, shape_of(field), root);
  if (err < 0) b->found->err = err;
  unknown_name(b, shape_of(field), field, root);
}

/* Takes a rule, and adds it to a list of the entry if kofn accepts it there. */
static void rule_add(struct import_bucket *b, const char *field, const char *what, json_t *rule) {
  struct import_fault fault;
  json_auto_t *alone = json_pack("{s:[o]}", field, rule);
  json_auto_t *settled = import_entry_settle(CATALOG_BUCKETS, "bucket", alone, &fault);
  if (!settled) {
    LEAVE_MINOR(b, "%s is left out: %s", what, fault.words);
    return;
  }
  if (!json_object_get(b->entry, field)) set(b, field, json_array());
  import_put(b->found, json_object_get(b->entry, field), nullptr, json_incref(rule));
}

/* ---- the settings ---- */

static void versioning_read(struct import_bucket *b, const char *field,
                            const struct xml_node *root) {
  if (child_is(root, "Status", "Enabled")) set(b, field, json_string("enabled"));
  if (child_is(root, "Status", "Suspended")) set(b, field, json_string("suspended"));
  if (child_is(root, "MfaDelete", "Enabled"))
    LEAVE(b, "versioning has MfaDelete, which kofn lacks");
  if (xml_child(root, "ExcludedPrefixes") || child_is(root, "ExcludeFolders", "true"))
    LEAVE(b, "its versioning excludes prefixes or folders, and kofn excludes none");
}

static void lock_read(struct import_bucket *b, const char *field, const struct xml_node *root) {
  if (!child_is(root, "ObjectLockEnabled", "Enabled")) return;
  set(b, field, json_true());
  field_read(b, "retention", root);
}

static void encryption_read(struct import_bucket *b, const char *field,
                            const struct xml_node *root) {
  const int err = catalog_xml_read(b->entry, shape_of(field), root);
  json_t *rule = json_object_get(b->entry, field);
  const char *key = text_of(rule, "key");
  if (err < 0) b->found->err = err;
  if (strncmp(key, KMS_ARN, strlen(KMS_ARN)) == 0) key += strlen(KMS_ARN);
  if (text_of(rule, "algorithm")[0]) import_use(b->found, b->found->kms_keys, slice_str(key));
  if (import_list_has(b->keys, slice_str(key))) {
    import_put(b->found, rule, "key", json_string(key));
  } else if (key[0]) {
    json_object_del(rule, "key"); /* needs.h names it. */
  }
}

/* MinIO takes a number of versions to keep without a number of days, and then deletes the others
 * at once. Returns false if that number cannot be read. */
static bool kept_versions_read(struct import_bucket *b, const char *what,
                               const struct xml_node *node, json_t *rule) {
  const struct xml_node *action = xml_child(node, "NoncurrentVersionExpiration");
  const struct xml_node *old = action ? xml_child(action, OLD_KEEP) : nullptr;
  if (old) {
    const struct slice text = xml_trimmed(old);
    json_auto_t *count = json_loadb((const char *)text.data, text.len, JSON_DECODE_ANY, nullptr);
    if (!json_is_integer(count)) {
      LEAVE_MINOR(b, "%s is left out: " OLD_KEEP " is not a number", what);
      return false;
    }
    if (json_integer_value(count)) import_put(b->found, rule, "keep_noncurrent", TAKE(count));
  }
  if (b->of_minio && json_object_get(rule, "keep_noncurrent") &&
      !json_object_get(rule, "noncurrent_days")) {
    import_put(b->found, rule, "noncurrent_days", json_integer(1));
    import_note(b->found, CATALOG_BUCKETS, b->name,
                "%s deletes the surplus versions after one noncurrent day, and not at once", what);
  }
  return true;
}

/* Without a part of its filter, a rule would delete more than it did. */
static void lifecycle_read(struct import_bucket *b, const char *field,
                           const struct xml_node *root) {
  const struct catalog_shape *shape = shape_of(field);
  for (const struct xml_node *n = xml_child(root, "Rule"); n; n = xml_next(n, "Rule")) {
    const struct slice id = xml_child_text(n, "ID");
    char what[300];
    snprintf(what, sizeof what, "the lifecycle rule `%.*s`", TEXT(id.data ? id : SLICE_LIT("")));
    if (unknown_name(b, shape, what, xml_child(n, "Filter"))) continue;
    const bool lacks = unknown_name(b, shape, what, n) > 0;
    json_auto_t *rule = catalog_xml_read_fields(shape, n);
    const char *name;
    json_t *value;
    bool acts = false;
    if (!kept_versions_read(b, what, n, rule)) continue;
    json_object_foreach(rule, name, value) {
      acts = acts || strstr(name, "expire_") || strstr(name, "current") || strstr(name, "_days");
    }
    if (acts || !lacks) rule_add(b, field, what, TAKE(rule));
  }
}

static json_t *events_read(struct import_bucket *b, const struct xml_node *rule, const char *what) {
  json_t *events = json_array();
  for (const struct xml_node *n = xml_child(rule, "Event"); n; n = xml_next(n, "Event")) {
    const struct slice event = xml_trimmed(n);
    if (s3_event_types(event))
      import_put(b->found, events, nullptr, string_of(event));
    else
      LEAVE_MINOR(b, "%s has %.*s, which kofn does not send", what, TEXT(event));
  }
  return events;
}

static void notification_read(struct import_bucket *b, const struct xml_node *node,
                              const char *kind, struct slice target) {
  const struct xml_node *filter = xml_child(node, "Filter");
  const struct xml_node *keys = filter ? xml_child(filter, "S3Key") : nullptr;
  const struct slice id = xml_child_text(node, "Id");
  char what[300];
  snprintf(what, sizeof what, "the notification to %.*s", TEXT(target));
  json_auto_t *rule =
      json_pack("{s:o, s:o, s:s, s:o}", "id", string_of(id), "webhook", string_of(target), "kind",
                kind, "events", events_read(b, node, what));
  for (const struct xml_node *n = keys ? keys->child : nullptr; n; n = n->next) {
    const struct slice name = xml_child_text(n, "Name");
    const struct xml_node *value = xml_child(n, "Value");
    const bool prefix = name.len > 0 && (name.data[0] == 'p' || name.data[0] == 'P');
    if (value) import_put(b->found, rule, prefix ? "prefix" : "suffix", string_of(value->text));
  }
  const struct slice webhook = catalog_rule_webhook(rule);
  /* A webhook cannot stand in for MinIO's other targets, such as Kafka. */
  if (!b->of_minio || strstr(text_of(rule, "webhook"), ":webhook"))
    import_use(b->found, b->found->webhooks, webhook);
  if (!import_list_has(b->webhooks, webhook))
    LEAVE_MINOR(b, "%s is left out: the configuration has no webhook `%.*s`", what, TEXT(webhook));
  else if (json_array_size(json_object_get(rule, "events")))
    rule_add(b, "notifications", what, TAKE(rule));
}

static void notifications_read(struct import_bucket *b, const char *field,
                               const struct xml_node *root) {
  static const char *const kinds[][2] = {
      {"Queue", "queue"}, {"Topic", "topic"}, {"CloudFunction", "function"}};
  b->found->notifies |= root->child != nullptr;
  for (const struct xml_node *n = root->child; n; n = n->next) {
    size_t i = 0;
    while (i < ARRAY_LEN(kinds) && !xml_child(n, kinds[i][0])) i++;
    if (i < ARRAY_LEN(kinds))
      notification_read(b, n, kinds[i][1], xml_child_text(n, kinds[i][0]));
    else
      LEAVE_MINOR(b, "%s has %.*s, which kofn lacks", field, TEXT(n->name));
  }
}

static void ownership_read(struct import_bucket *b, const char *field,
                           const struct xml_node *root) {
  const struct xml_node *rule = xml_child(root, "Rule");
  const struct slice ownership = rule ? xml_child_text(rule, "ObjectOwnership") : SLICE_LIT("");
  if (ownership.len) set(b, field, string_of(ownership));
}

static json_t *grant_read(const struct import_bucket *b, const struct xml_node *grant,
                          struct slice owner) {
  const struct xml_node *to = xml_child(grant, "Grantee");
  const struct slice none = {nullptr, 0};
  const struct slice uri = to ? xml_child_text(to, "URI") : none;
  struct slice who = to ? xml_child_text(to, "ID") : none;
  const uint8_t *slash = uri.len ? memrchr(uri.data, '/', uri.len) : nullptr;
  if (slash)
    who = slice_of(slash + 1, (size_t)(uri.data + uri.len - slash - 1));
  else if (slice_eq(who, owner))
    who = slice_str(b->owner);
  else if (who.len && json_object_getn(b->users, (const char *)who.data, who.len))
    who = slice_str(json_string_value(json_object_getn(b->users, (const char *)who.data, who.len)));
  return json_pack("{s:o, s:o}", slash ? "group" : "user", string_of(who), "permission",
                   string_of(xml_child_text(grant, "Permission")));
}

/* S3 shows a canned ACL as its grants. */
static void acl_read(struct import_bucket *b, const char *field, const struct xml_node *root) {
  static const char *const canned[][2] = {{"private", ""},
                                          {"public-read", "AllUsers READ "},
                                          {"public-read-write", "AllUsers READ AllUsers WRITE "},
                                          {"authenticated-read", "AuthenticatedUsers READ "}};
  const struct xml_node *owner = xml_child(root, "Owner");
  const struct xml_node *list = xml_child(root, "AccessControlList");
  json_auto_t *grants = json_array();
  char others[128] = "";
  for (const struct xml_node *n = list && owner ? list->child : nullptr; n; n = n->next) {
    json_t *grant = grant_read(b, n, xml_child_text(owner, "ID"));
    const char *permission = text_of(grant, "permission");
    const size_t len = strlen(others);
    if (strcmp(text_of(grant, "user"), b->owner) != 0 || strcmp(permission, "FULL_CONTROL") != 0)
      snprintf(others + len, sizeof others - len, "%s %s ", text_of(grant, "group"), permission);
    import_put(b->found, grants, nullptr, grant);
  }
  /* The source has ACLs, so its objects may rely on them. Its ownership controls are read later. */
  if (owner && xml_child_text(owner, "ID").len) set(b, "ownership", json_string("none"));
  size_t i = 0;
  while (i < ARRAY_LEN(canned) && strcmp(others, canned[i][1]) != 0) i++;
  if (i < ARRAY_LEN(canned))
    set(b, field, json_string(canned[i][0]));
  else
    set(b, "grants", TAKE(grants));
}

static void replication_read(struct import_bucket *b, const char *field,
                             const struct xml_node *root) {
  bool protects = false;
  for (const struct xml_node *n = xml_child(root, "Rule"); n; n = xml_next(n, "Rule"))
    protects |= !child_is(n, "Status", "Disabled");
  b->found->replicates |= protects;
  if (xml_child(root, "Rule"))
    import_leave_as(b->found, !protects, CATALOG_BUCKETS, b->name,
                    "its replication rules name the source's targets, so they are not taken over");
}

static void website_read(struct import_bucket *b, const char *field, const struct xml_node *root) {
  if (root->child) LEAVE(b, "kofn serves no websites");
}

static void payment_read(struct import_bucket *b, const char *field, const struct xml_node *root) {
  if (child_is(root, "Payer", "Requester")) LEAVE(b, "kofn has no Requester Pays");
}

static void policy_read(struct import_bucket *b, json_t *document, struct slice text) {
  set(b, "policy", b->of_minio ? import_policy_sorted(document) : catalog_document_of(text));
}

/* Later releases of MinIO say "size". */
static void quota_read(struct import_bucket *b, json_t *document, struct slice text) {
  json_int_t bytes = json_integer_value(json_object_get(document, "size"));
  if (bytes <= 0) bytes = json_integer_value(json_object_get(document, "quota"));
  if (bytes <= 0) return;
  if (strcmp(text_of(document, "quotatype"), "fifo") == 0)
    LEAVE_MINOR(b, "its quota deletes the oldest objects when it is full, which kofn cannot do");
  else
    set(b, "quota", json_pack("{s:I}", "bytes", bytes));
}

const struct import_document import_documents[] = {
    {"versioning", "versioning.xml", true, "versioning", versioning_read},
    {"object-lock", "object-lock.xml", true, "object_lock", lock_read},
    {"encryption", "bucket-encryption.xml", true, "encryption", encryption_read},
    {"tagging", "tagging.xml", false, "tags", field_read},
    {"policy", "policy.json", false, "policy", nullptr, policy_read},
    {"lifecycle", "lifecycle.xml", false, "lifecycle", lifecycle_read},
    {"notification", "notification.xml", false, "notifications", notifications_read},
    {"replication", "replication.xml", false, "replication", replication_read},
    {nullptr, "quota.json", false, "quota", nullptr, quota_read},
    {"acl", nullptr, false, "acl", acl_read},
    {"cors", "cors.xml", false, "cors", field_read},
    {"logging", nullptr, false, "logging", field_read},
    {"ownershipControls", nullptr, false, "ownership", ownership_read},
    {"publicAccessBlock", nullptr, false, "public_access_block", field_read},
    {"website", nullptr, false, "website", website_read},
    {"requestPayment", nullptr, false, "payment", payment_read},
    {0},
};

/* A store that does not know a parameter lists the bucket, perhaps with keys that XML forbids. */
static bool is_bucket_list(struct slice text) {
  static const char root[] = "<ListBucketResult";
  return text.data[0] == '<' && memmem(text.data, MIN(text.len, 128), root, sizeof root - 1);
}

bool import_document_read(struct import_bucket *b, const struct import_document *d,
                          struct slice text) {
  if (text.len == 0 || is_bucket_list(text)) return true;
  if (d->read_json) {
    json_auto_t *json = json_loadb((const char *)text.data, text.len, 0, nullptr);
    if (json_is_object(json)) d->read_json(b, json, text);
    return json_is_object(json);
  }
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  if (xml_read(text, ELEMENTS_MAX, &doc) < 0) return false;
  d->read(b, d->field, doc.root);
  return true;
}
