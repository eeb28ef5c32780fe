/* entry.c: see entry.h. */
#include "server/catalog/entry.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "config/base/err.h"
#include "config/base/text.h"
#include "server/catalog/settings.h"
#include "server/catalog/shape.h"
#include "server/identity/builtin.h"
#include "server/identity/users_record.h"

static _printf_(3, 4) int refuse(struct catalog_fault *fault, const char *field, const char *fmt,
                                 ...) {
  va_list args;
  va_start(args, fmt);
  vsnprintf(fault->words, sizeof fault->words, fmt, args);
  va_end(args);
  fault->field = field;
  return ERR_INVALID;
}

int catalog_policy_parse(enum catalog_section section, const json_t *document, enum dialect dialect,
                         struct policy **ret_policy, const char **ret_why) {
  const bool of_key = section == CATALOG_KEYS;
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = of_key ? KEY_POLICY_BYTES_MAX
                                                                    : POLICY_BYTES_MAX};
  int err = catalog_document_write(document, &w);
  *ret_why = of_key ? "as JSON it is longer than 4096 bytes" : "as JSON it is longer than 20 KiB";
  if (err < 0 || w.failed) return err < 0 ? err : ERR_INVALID;
  const struct slice text = slice_of(w.data, w.len);
  err = section == CATALOG_BUCKETS ? policy_parse(text, dialect, ret_policy, ret_why)
                                   : policy_parse_identity(text, dialect, ret_policy, ret_why);
  return err < 0 && err != -ENOMEM ? ERR_INVALID : err;
}

/* Checks a document, and appends its JSON to `text`. Without a dialect it must be valid as aws. */
static int policy_check(enum catalog_section section, const json_t *document, enum dialect dialect,
                        struct byte_writer *text, struct catalog_fault *fault) {
  struct policy *policy = nullptr;
  const char *why = nullptr, *why_minio = nullptr;
  const int err = catalog_policy_parse(section, document, dialect, &policy, &why);
  const bool suits_minio =
      err == ERR_INVALID && dialect == DIALECT_UNSET &&
      catalog_policy_parse(section, document, DIALECT_MINIO, &policy, &why_minio) == 0;
  policy_free(policy);
  if (err == ERR_INVALID)
    return refuse(fault, section == CATALOG_POLICIES ? nullptr : "policy", "%s%s",
                  why ? why : "it is not a policy",
                  suits_minio ? " (a policy from MinIO needs `dialect: minio`)" : "");
  if (err < 0) return err;
  return catalog_document_write(document, text) < 0 || text->failed ? -ENOMEM : 0;
}

static int policy_field_settle(enum catalog_section section, json_t *entry,
                               struct catalog_fault *fault) {
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = POLICY_BYTES_MAX};
  const json_t *document = json_object_get(entry, "policy");
  if (!catalog_is_document(document)) return 0;
  if (json_object_get(document, "dialect") && catalog_dialect(entry) != DIALECT_MINIO)
    return refuse(fault, "policy", "`dialect` belongs beside `policy`, not inside it");
  const int err = policy_check(section, document, catalog_dialect(entry), &text, fault);
  if (err < 0) return err;
  json_t *settled = catalog_document_of(slice_of(text.data, text.len));
  return json_object_set_new(entry, "policy", settled) < 0 ? -ENOMEM : 0;
}

static int named_policy_settle(json_t *entry, struct catalog_fault *fault) {
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = POLICY_BYTES_MAX};
  json_auto_t *document = catalog_policy_document(entry);
  const enum dialect dialect = catalog_dialect(entry);
  if (!document) return -ENOMEM;
  if (dialect == DIALECT_UNSET && json_object_get(entry, "dialect"))
    return refuse(fault, "dialect", "must be aws or minio");
  const int err = policy_check(CATALOG_POLICIES, document, dialect, &text, fault);
  if (err < 0) return err;
  json_auto_t *settled = catalog_policy_entry(slice_of(text.data, text.len), dialect);
  json_object_clear(entry);
  return json_object_update(entry, settled) < 0 ? -ENOMEM : 0;
}

static int links_check(const json_t *entry, const char *field, struct catalog_fault *fault) {
  if (json_array_size(json_object_get(entry, field)) <= USERS_LINKS_MAX) return 0;
  return refuse(fault, field, "at most %d are allowed", USERS_LINKS_MAX);
}

static int secret_take(json_t *key, const struct catalog_secrets *secrets,
                       struct catalog_fault *fault) {
  static const char field[] = "secret_key_file";
  const char *path = json_string_value(json_object_get(key, field));
  uint8_t secret[CONFIG_SECRET_BYTES_MAX + 1];
  char wants[CATALOG_WORDS_BYTES];
  if (!path) return 0;
  if (json_object_get(key, "secret_key")) return refuse(fault, field, "secret_key is given too");
  if (!path[0]) return refuse(fault, field, "it names no file");
  if (!secrets)
    return refuse(fault, field,
                  "the server does not read files on behalf of a request; give secret_key");
  const int len = secrets->read(secrets->arg, path, secret);
  if (len < 0 && len != ERR_TOO_LARGE)
    return refuse(fault, field, "cannot read %.300s: %s", path, err_words(len));
  json_t *value = nullptr;
  if (len >= 0 && strlen((const char *)secret) == (size_t)len) {
    value =
        catalog_value_of(catalog_field(catalog_entry_shape(CATALOG_KEYS), "secret_key"),
                         (const char *)text_skip_bom(slice_of(secret, (size_t)len)).data, wants);
  }
  explicit_bzero(secret, sizeof secret);
  if (!value)
    return refuse(fault, field, "%.300s must hold 8 to 256 printable characters, in UTF-8", path);
  json_object_del(key, field);
  return json_object_set_new(key, "secret_key", value) < 0 ? -ENOMEM : 0;
}

static int bucket_settle(json_t *bucket, struct catalog_fault *fault) {
  int err = policy_field_settle(CATALOG_BUCKETS, bucket, fault);
  if (err == 0) err = catalog_settings_settle(bucket, fault);
  if (err < 0 || !json_is_true(json_object_get(bucket, "object_lock"))) return err;
  const char *versioning = text_of(bucket, "versioning");
  if (versioning[0] && strcmp(versioning, "enabled") != 0)
    return refuse(fault, "versioning", "object lock needs versioning to be enabled");
  return json_object_set_new(bucket, "versioning", json_string("enabled")) < 0 ? -ENOMEM : 0;
}

int catalog_entry_settle(enum catalog_section section, const char *name, json_t *entry,
                         const struct catalog_secrets *secrets, struct catalog_fault *ret_fault) {
  int err;
  switch (section) {
    case CATALOG_POLICIES:
      if (builtin_policy_find(name) >= 0 && catalog_dialect(entry) != DIALECT_MINIO)
        return refuse(ret_fault, nullptr,
                      "this policy is built in; attach it without declaring it, or override it "
                      "with `dialect: minio`");
      return named_policy_settle(entry, ret_fault);
    case CATALOG_KEYS:
      if (strcmp(text_of(entry, "policy"), "readwrite") == 0) json_object_del(entry, "policy");
      err = policy_field_settle(section, entry, ret_fault);
      return err < 0 ? err : secret_take(entry, secrets, ret_fault);
    case CATALOG_BUCKETS:
      return bucket_settle(entry, ret_fault);
    default:
      if (strcmp(text_of(entry, "display_name"), name) == 0) json_object_del(entry, "display_name");
      err = links_check(entry, "groups", ret_fault);
      return err < 0 ? err : links_check(entry, "policies", ret_fault);
  }
}
