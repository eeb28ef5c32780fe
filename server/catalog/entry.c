/* entry.c: see entry.h. */
#include "server/catalog/entry.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "config/base/err.h"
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

int catalog_policy_parse(enum catalog_section section, const json_t *document,
                         struct policy **ret_policy, const char **ret_why) {
  const bool of_key = section == CATALOG_KEYS;
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = of_key ? KEY_POLICY_BYTES_MAX
                                                                    : POLICY_BYTES_MAX};
  int err = catalog_document_write(document, &w);
  *ret_why = of_key ? "as JSON it is longer than 4096 bytes" : "as JSON it is longer than 20 KiB";
  if (err < 0 || w.failed) return err < 0 ? err : ERR_INVALID;
  const struct slice text = slice_of(w.data, w.len);
  err = section == CATALOG_BUCKETS ? policy_parse(text, DIALECT_AWS, ret_policy, ret_why)
                                   : policy_parse_identity(text, DIALECT_AWS, ret_policy, ret_why);
  return err < 0 && err != -ENOMEM ? ERR_INVALID : err;
}

static int policy_check(enum catalog_section section, const json_t *document, const char *field,
                        struct catalog_fault *fault) {
  struct policy *policy = NULL;
  const char *why = NULL;
  if (!json_is_object(document)) return 0;
  int err = catalog_policy_parse(section, document, &policy, &why);
  policy_free(policy);
  return err == ERR_INVALID ? refuse(fault, field, "%s", why ? why : "it is no policy") : err;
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
  if (!secrets) return refuse(fault, field, "a host reads no file for a request; give secret_key");
  const int len = secrets->read(secrets->arg, path, secret);
  if (len < 0 && len != ERR_TOO_LARGE)
    return refuse(fault, field, "cannot read %.300s: %s", path, err_words(len));
  json_t *value = NULL;
  if (len >= 0 && strlen((const char *)secret) == (size_t)len) {
    const size_t mark = slice_starts_with(slice_of(secret, (size_t)len), SLICE_LIT("\xef\xbb\xbf"));
    value = catalog_value_of(catalog_field(catalog_entry_shape(CATALOG_KEYS), "secret_key"),
                             (const char *)secret + 3 * mark, wants);
  }
  explicit_bzero(secret, sizeof secret);
  if (!value)
    return refuse(fault, field, "%.300s must hold 8 to 256 printable characters, in UTF-8", path);
  json_object_del(key, field);
  return json_object_set_new(key, "secret_key", value) < 0 ? -ENOMEM : 0;
}

static int bucket_settle(json_t *bucket, struct catalog_fault *fault) {
  int err = policy_check(CATALOG_BUCKETS, json_object_get(bucket, "policy"), "policy", fault);
  if (err == 0) err = catalog_settings_settle(bucket, fault);
  if (err < 0 || !json_is_true(json_object_get(bucket, "object_lock"))) return err;
  const char *versioning = catalog_text(bucket, "versioning");
  if (versioning[0] && strcmp(versioning, "enabled") != 0)
    return refuse(fault, "versioning", "object lock needs it to be enabled");
  return json_object_set_new(bucket, "versioning", json_string("enabled")) < 0 ? -ENOMEM : 0;
}

int catalog_entry_settle(enum catalog_section section, const char *name, json_t *entry,
                         const struct catalog_secrets *secrets, struct catalog_fault *ret_fault) {
  int err;
  switch (section) {
    case CATALOG_POLICIES:
      if (builtin_policy_find(name) >= 0)
        return refuse(ret_fault, NULL, "this policy is built in; attach it without declaring it");
      return policy_check(section, entry, NULL, ret_fault);
    case CATALOG_KEYS:
      if (strcmp(catalog_text(entry, "policy"), "readwrite") == 0) json_object_del(entry, "policy");
      err = policy_check(section, json_object_get(entry, "policy"), "policy", ret_fault);
      return err < 0 ? err : secret_take(entry, secrets, ret_fault);
    case CATALOG_BUCKETS:
      return bucket_settle(entry, ret_fault);
    default:
      if (strcmp(catalog_text(entry, "display_name"), name) == 0)
        json_object_del(entry, "display_name");
      err = links_check(entry, "groups", ret_fault);
      return err < 0 ? err : links_check(entry, "policies", ret_fault);
  }
}
