/* documents.c: see documents.h. */
#include "server/minio/drives/format/documents.h"

#include <ctype.h>

#include "codec/sum/digest.h"
#include "config/base/alloc.h"
#include "config/base/hex.h"
#include "config/util/base64.h"
#include "server/minio/drives/format/msgpack.h"

bool format_json_parse(const json_t *doc, struct minio_format *f) {
  const struct slice kind = minio_json_text(doc, "format"), id = minio_json_text(doc, "id");
  const json_t *xl = json_object_get(doc, "xl"), *sets = json_object_get(xl, "sets"), *set;
  uint8_t hash[SHA256_LEN];
  size_t i, found = 0;
  *f =
      (struct minio_format){.fs_mode = slice_eq(kind, SLICE_LIT("fs")), .set_count = 1, .width = 1};
  if (id.len >= sizeof f->deployment) return false;
  if (id.len) memcpy(f->deployment, id.data, id.len);
  if (f->fs_mode) return true;
  if (!slice_eq(kind, SLICE_LIT("xl")) && !slice_eq(kind, SLICE_LIT("xl-single"))) return false;
  f->set_count = json_array_size(sets);
  f->width = (unsigned)MIN(json_array_size(json_array_get(sets, 0)), MINIO_SHARDS_MAX);
  json_array_foreach(sets, i, set) {
    if (json_array_size(set) != f->width) return false;
    for (unsigned position = 0; position < f->width; position++) {
      if (!json_equal(json_array_get(set, position), json_object_get(xl, "this"))) continue;
      f->set = i;
      f->position = position;
      found++;
    }
  }
  if (found != 1) return false;
  _cleanup_free_ char *text = alloc_checked(json_dumps(sets, JSON_COMPACT));
  sha256(text, strlen(text), hash);
  hex_encode(hash, sizeof hash, f->pool);
  return true;
}

bool minio_bucket_setting(struct slice metadata, const char *file, struct slice *ret_text) {
  static const char *const members[][2] = {{"versioning.xml", "VersioningConfigXML"},
                                           {"object-lock.xml", "ObjectLockConfigXML"},
                                           {"bucket-encryption.xml", "EncryptionConfigXML"},
                                           {"tagging.xml", "TaggingConfigXML"},
                                           {"policy.json", "PolicyConfigJSON"},
                                           {"lifecycle.xml", "LifecycleConfigXML"},
                                           {"notification.xml", "NotificationConfigXML"},
                                           {"replication.xml", "ReplicationConfigXML"},
                                           {"quota.json", "QuotaConfigJSON"}};
  struct byte_reader in = byte_reader_of(metadata);
  const char *member = "";
  for (size_t i = 0; i < ARRAY_LEN(members); i++)
    if (strcmp(file, members[i][0]) == 0) member = members[i][1];
  if (!slice_eq(get_bytes(&in, 4), SLICE_LIT("\1\0\1\0"))) return false;
  in = msgpack_member(in, member);
  *ret_text = msgpack_bytes(&in);
  return !in.failed;
}

/* ---- users ---- */

static json_t *as_it_is(json_t *doc) {
  return json_incref(doc);
}

static json_t *policy_convert(json_t *doc) {
  json_t *inner = json_object_get(doc, "Policy");
  return json_incref(inner ? inner : doc);
}

static json_t *user_convert(json_t *doc) {
  json_t *credentials = json_object_get(doc, "credentials");
  return minio_json_text(credentials, "secretKey").len ? json_copy(credentials) : NULL;
}

static json_t *token_claims(const char *token) {
  const char *dot = token ? strchr(token, '.') : NULL;
  if (!dot) return NULL;
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = strlen(dot)};
  if (!base64url_decode(slice_of(dot + 1, strcspn(dot + 1, ".")), &text)) return NULL;
  return json_loadb((const char *)text.data, text.len, 0, NULL);
}

/* An account whose policy cannot be read must not get all the rights of its user. */
static json_t *account_convert(json_t *doc) {
  json_auto_t *account = user_convert(doc);
  json_auto_t *claims = token_claims(json_string_value(json_object_get(account, "sessionToken")));
  json_auto_t *policy = minio_base64_json(minio_json_text(claims, "sessionPolicy"));
  const bool inherits =
      slice_eq(minio_json_text(claims, "sa-policy"), SLICE_LIT("inherited-policy"));
  if (!policy && !inherits) return NULL;
  json_object_set(account, "parent", json_object_get(account, "parentUser"));
  if (policy) json_object_set(account, "sessionPolicy", policy);
  return json_incref(account);
}

const struct minio_iam_kind minio_iam_kinds[] = {
    {"config/iam/policies/", "/policy.json", "policies", policy_convert},
    {"config/iam/users/", "/identity.json", "users", user_convert},
    {"config/iam/groups/", "/members.json", "groups", as_it_is},
    {"config/iam/service-accounts/", "/identity.json", "svcaccts", account_convert},
    {"config/iam/policydb/users/", ".json", "user_mappings", as_it_is},
    {"config/iam/policydb/groups/", ".json", "group_mappings", as_it_is},
    {"config/iam/policydb/sts-users/", ".json", "stsuser_mappings", as_it_is},
    {0},
};

/* ---- the server's settings ---- */

static void variable_add(json_t *variables, const char *subsystem, const char *target,
                         const json_t *pair) {
  const char *key = json_string_value(json_object_get(pair, "key"));
  char head[160], name[2 * sizeof head];
  if (!key || !minio_json_text(pair, "value").len) return;
  snprintf(head, sizeof head, "MINIO_%.64s_%.64s", subsystem, key);
  for (char *c = head; *c; c++) *c = (char)toupper((unsigned char)*c);
  snprintf(name, sizeof name, "%s_%.128s", head, target);
  json_object_set(variables, strcmp(target, "_") == 0 ? head : name,
                  json_object_get(pair, "value"));
}

void minio_config_variables(json_t *config, json_t *variables) {
  const char *subsystem, *target;
  json_t *targets, *pairs;
  json_object_foreach(config, subsystem, targets) {
    json_object_foreach(targets, target, pairs) {
      for (size_t i = 0; i < json_array_size(pairs); i++)
        variable_add(variables, subsystem, target, json_array_get(pairs, i));
    }
  }
}
