/* documents.c: see documents.h. */
#include "server/minio/drives/format/documents.h"

#include <ctype.h>

#include "codec/sum/digest.h"
#include "config/base/alloc.h"
#include "config/base/hex.h"
#include "config/words.h"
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

/* ---- buckets ---- */

static const char *const members[][2] = {{"versioning.xml", "VersioningConfigXML"},
                                         {"object-lock.xml", "ObjectLockConfigXML"},
                                         {"bucket-encryption.xml", "EncryptionConfigXML"},
                                         {"tagging.xml", "TaggingConfigXML"},
                                         {"policy.json", "PolicyConfigJSON"},
                                         {"lifecycle.xml", "LifecycleConfigXML"},
                                         {"notification.xml", "NotificationConfigXML"},
                                         {"replication.xml", "ReplicationConfigXML"},
                                         {"quota.json", "QuotaConfigJSON"},
                                         {"cors.xml", "CorsConfigXML"}};

static bool member_is_known(struct slice name) {
  bool known = words_have(
                   "Name Created LockEnabled BucketTargetsConfigJSON "
                   "BucketTargetsConfigMetaJSON",
                   name) ||
               (name.len && memmem(name.data, name.len, "UpdatedAt", strlen("UpdatedAt")));
  for (size_t i = 0; i < ARRAY_LEN(members); i++) known |= slice_eq(name, slice_str(members[i][1]));
  return known;
}

/* Nil, false, zero, and an empty text, list or map say nothing. */
static struct slice member_unknown(struct byte_reader *in) {
  for (size_t left = msgpack_map(in); left > 0 && !in->failed; left--) {
    const struct slice name = msgpack_bytes(in), value = msgpack_skip(in);
    if (in->failed || member_is_known(name) || slice_eq(value, SLICE_LIT("\xc4\0"))) continue;
    if (!strchr("\xc0\xc2\xa0\x90\x80", value.data[0])) return name;
  }
  return SLICE_LIT("");
}

bool minio_bucket_setting(struct slice metadata, const char *file, struct slice *ret_text) {
  struct byte_reader in = byte_reader_of(metadata);
  const char *member = nullptr;
  for (size_t i = 0; i < ARRAY_LEN(members); i++)
    if (strcmp(file, members[i][0]) == 0) member = members[i][1];
  if (!slice_eq(get_bytes(&in, 4), SLICE_LIT("\1\0\1\0"))) return false;
  if (member) in = msgpack_member(in, member);
  *ret_text = member ? msgpack_bytes(&in) : member_unknown(&in);
  return !in.failed;
}

/* ---- the server's settings ---- */

static void variable_add(json_t *variables, const char *subsystem, const char *key,
                         const char *target, json_t *value) {
  char head[160], name[2 * sizeof head];
  if (!key || (!json_string_length(value) && !json_is_boolean(value))) return;
  /* The first releases with subsystems called the switch "state". */
  snprintf(head, sizeof head, "MINIO_%.64s_%.64s", subsystem,
           strcmp(key, "state") == 0 ? "enable" : key);
  for (char *c = head; *c; c++) *c = (char)toupper((unsigned char)*c);
  snprintf(name, sizeof name, "%s_%.128s", head, target);
  json_object_set_new(
      variables, strcmp(target, "_") == 0 ? head : name,
      json_is_string(value) ? json_incref(value) : json_string(json_is_true(value) ? "on" : "off"));
}

/* Before October 2019, the file was a tree of objects with a version number. */
static void versioned_config_variables(json_t *config, json_t *variables) {
  static const struct {
    const char *path[3], *subsystem, *key;
  } rows[] = {{{"credential", "accessKey"}, "credentials", "access_key"},
              {{"credential", "secretKey"}, "credentials", "secret_key"},
              {{"region"}, "region", "name"},
              {{"worm"}, "worm", "enable"},
              {{"storageclass", "standard"}, "storage_class", "standard"},
              {{"kms", "vault", "endpoint"}, "kms_vault", "endpoint"},
              {{"openid", "jwks", "url"}, "identity_openid", "jwks_url"},
              {{"ldapserverconfig", "serverAddr"}, "identity_ldap", "server_addr"},
              {{"policy", "opa", "url"}, "policy_opa", "url"}};
  json_t *value;
  const char *target;
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    value = config;
    for (size_t n = 0; n < ARRAY_LEN(rows[i].path) && rows[i].path[n]; n++)
      value = json_object_get(value, rows[i].path[n]);
    variable_add(variables, rows[i].subsystem, rows[i].key, "_", value);
  }
  json_object_foreach(json_object_get(json_object_get(config, "notify"), "webhook"), target,
                      value) {
    variable_add(variables, "notify_webhook", "enable", target, json_object_get(value, "enable"));
    variable_add(variables, "notify_webhook", "endpoint", target,
                 json_object_get(value, "endpoint"));
  }
}

void minio_config_variables(json_t *config, json_t *variables) {
  const char *subsystem, *target;
  json_t *targets, *pairs, *pair;
  size_t i;
  if (minio_json_text(config, "version").len) versioned_config_variables(config, variables);
  json_object_foreach(config, subsystem, targets) {
    json_object_foreach(targets, target, pairs) {
      json_array_foreach(pairs, i, pair) {
        variable_add(variables, subsystem, text_or_null(pair, "key"), target,
                     json_object_get(pair, "value"));
      }
    }
  }
}
