/* policy.c: see policy.h. */
#include "server/import/policy.h"

#include <fnmatch.h>

#include "config/base/alloc.h"
#include "config/base/text.h"
#include "config/words.h"
#include "server/catalog/entry.h"
#include "server/identity/policy/policy_flaw.h"

json_t *import_policy_sorted(const json_t *document) {
  json_t *copy = json_copy((json_t *)document), *value;
  const char *key;
  size_t i, texts = 0;
  json_object_foreach((json_t *)document, key, value) {
    if (json_object_set_new(copy, key, import_policy_sorted(value)) < 0) json_decref(TAKE(copy));
  }
  json_array_foreach(document, i, value) {
    texts += json_is_string(value);
    if (json_array_set_new(copy, i, import_policy_sorted(value)) < 0) json_decref(TAKE(copy));
  }
  if (texts == 0 || texts < json_array_size(document)) return copy;
  json_decref(copy);
  return catalog_sorted_set(document);
}

static bool is_of_other_service(const json_t *item) {
  const char *text = json_string_value(item) ?: "";
  if (slice_starts_with(slice_str(text), SLICE_LIT("arn:aws:"))) text += strlen("arn:aws:");
  const size_t len = strcspn(text, ":*?");
  return text[len] == ':' && !words_have("s3 admin kms sts arn", slice_of(text, len));
}

/* Returns whether that has emptied the list. */
static bool others_remove(json_t *list) {
  const size_t count = json_array_size(list);
  for (size_t i = count; i-- > 0;)
    if (is_of_other_service(json_array_get(list, i))) json_array_remove(list, i);
  return count && !json_array_size(list);
}

static bool any_matches(const json_t *patterns, const char *name) {
  for (size_t i = 0; i < json_array_size(patterns); i++)
    if (fnmatch(json_string_value(json_array_get(patterns, i)) ?: "", name, 0) == 0) return true;
  return false;
}

/* For a request about a bucket, MinIO matches resources only with BUCKET/. Silo also tries BUCKET
 * in a Deny, and demands it in an Allow of these actions. Returns a resource where that matters. */
static const char *resource_stricter_in_silo(const json_t *s) {
  static const char *const guarded[] = {"s3:DeleteBucket",
                                        "s3:PutBucketPolicy",
                                        "s3:DeleteBucketPolicy",
                                        "s3:PutBucketVersioning",
                                        "s3:PutLifecycleConfiguration",
                                        "s3:PutReplicationConfiguration",
                                        "s3:PutBucketCors",
                                        "s3:PutBucketObjectLockConfiguration"};
  const bool denies = strcmp(text_of(s, "Effect"), "Deny") == 0;
  const json_t *excepted = denies ? nullptr : json_object_get(s, "NotResource");
  const json_t *list = excepted ?: json_object_get(s, "Resource");
  bool is_guarded = json_object_get(s, "NotAction");
  for (size_t i = 0; i < ARRAY_LEN(guarded); i++)
    is_guarded |= any_matches(json_object_get(s, "Action"), guarded[i]);
  for (size_t i = 0; i < json_array_size(list); i++) {
    const char *text = json_string_value(json_array_get(list, i)) ?: "", *slash = strchr(text, '/');
    _cleanup_free_ char *bucket = xmemdup(text, strcspn(text, "/"));
    if (denies || excepted
            ? !slash && strpbrk(text, "*?") && !ends_with(text, "*")
            : is_guarded && slash && strcmp(slash, "/*") == 0 && !any_matches(list, bucket))
      return text;
  }
  return nullptr;
}

/* In Silo, the actions for tables also cover reads and writes of objects, so their Deny matters. */
json_t *import_policy_for_s3(struct import_found *f, enum catalog_section section, const char *name,
                             const json_t *document) {
  json_t *policy = import_policy_sorted(document), *list = json_object_get(policy, "Statement");
  for (size_t i = json_array_size(list); i-- > 0;) {
    json_t *s = json_array_get(list, i);
    json_auto_t *whole = json_deep_copy(s);
    const bool is_void = others_remove(json_object_get(s, "Action")) ||
                         others_remove(json_object_get(s, "Resource"));
    if (!json_equal(s, whole) && strcmp(text_of(s, "Effect"), "Deny") == 0)
      import_unknown(f, "a Deny for another service in the %s %s", catalog_entry_nouns[section],
                     name);
    if (!is_void && f->of_silo && resource_stricter_in_silo(s))
      import_unknown(f, "Silo's stricter rule for the bucket itself (%s in the %s %s)",
                     resource_stricter_in_silo(s), catalog_entry_nouns[section], name);
    if (is_void) json_array_remove(list, i);
  }
  return policy;
}

/* These have only the actions that kofn checks. Silo's other policies are for tables. */
void import_silo_policies_add(json_t *files, bool of_silo) {
  static const char *const rows[][2] = {
      {"consolereadonly", "s3:GetBucketLocation s3:GetObject s3:ListBucket"},
      {"iamAdmin",
       "admin:AddUserToGroup admin:AttachUserOrGroupPolicy admin:CreatePolicy "
       "admin:CreateServiceAccount admin:CreateUser admin:DeletePolicy admin:DeleteUser "
       "admin:DisableGroup admin:DisableUser admin:EnableGroup admin:EnableUser admin:GetGroup "
       "admin:GetPolicy admin:GetUser admin:ListGroups admin:ListServiceAccounts "
       "admin:ListUserPolicies admin:ListUsers admin:RemoveServiceAccount "
       "admin:RemoveUserFromGroup admin:UpdatePolicyAssociation admin:UpdateServiceAccount"},
      {"infraAdmin",
       "admin:ConfigUpdate admin:DataUsageInfo admin:Decommission admin:ExportBucketMetadata "
       "admin:GetBucketQuota admin:Heal admin:ImportBucketMetadata admin:Rebalance "
       "admin:ServerInfo admin:ServiceRestart admin:SetBucketQuota admin:StartBatchJob"}};
  json_auto_t *links = json_pack("[O, O]", json_object_get(files, "user_mappings"),
                                 json_object_get(files, "group_mappings"));
  _cleanup_free_ char *named = json_dumps(links, JSON_COMPACT);
  json_t *policies = json_object_get(files, "policies");
  for (size_t i = 0; named && i < (of_silo ? ARRAY_LEN(rows) : 1); i++) {
    if (json_object_get(policies, rows[i][0]) || !strstr(named, rows[i][0])) continue;
    json_t *actions = json_array();
    const char *text = rows[i][1];
    for (struct slice word; words_next(&text, &word);)
      json_array_append_new(actions, json_stringn((const char *)word.data, word.len));
    json_object_set_new(
        policies, rows[i][0],
        json_pack("{s:s, s:[{s:s, s:o, s:[s]}]}", "Version", "2012-10-17", "Statement", "Effect",
                  "Allow", "Action", actions, "Resource", "arn:aws:s3:::*"));
  }
}

static void entry_warn(struct import_found *f, enum catalog_section section, const char *name,
                       const json_t *entry) {
  json_auto_t *document = section == CATALOG_POLICIES
                              ? catalog_policy_document(entry)
                              : json_incref(json_object_get(entry, "policy"));
  char words[POLICY_FLAW_BYTES];
  struct policy *policy = nullptr;
  const char *why = nullptr;
  if (!catalog_is_document(document) ||
      catalog_policy_parse(section, document, catalog_dialect(entry), &policy, &why) < 0)
    return;
  for (unsigned cursor = 0; policy_warning_next(policy, &cursor, words);)
    import_warn(f, section, name, "%s", words);
  policy_free(policy);
}

void import_policies_warn(struct import_found *f) {
  static const enum catalog_section sections[] = {CATALOG_POLICIES, CATALOG_KEYS, CATALOG_BUCKETS};
  const char *name;
  json_t *entry;
  for (size_t i = 0; i < ARRAY_LEN(sections); i++)
    json_object_foreach(catalog_entries(f->catalog, sections[i]), name, entry) {
      entry_warn(f, sections[i], name, entry);
    }
}
