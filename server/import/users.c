/* users.c: see users.h. The sections are read in the catalog's order, so import_add can tell
 * whether an entry's policies, groups and user have come through. */
#include "server/import/users.h"

#include <errno.h>
#include <stdio.h>

#include "codec/zip/zip.h"
#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/trim.h"
#include "server/catalog/shape.h"
#include "server/http/token.h"
#include "server/identity/builtin.h"
#include "server/identity/principal.h"
#include "server/import/policy.h"
#include "server/minio/drives/format/iam.h"
#include "server/xml/read.h"

#define FILE_BYTES_MAX (64u << 20)
#define TEMPORARY_KEY_LEN 20

enum file { POLICIES, USERS, GROUPS, ACCOUNTS, OF_USERS, OF_GROUPS, OF_OUTSIDERS, FILES };
static const char *const file_names[FILES] = {"policies",        "users",         "groups",
                                              "svcaccts",        "user_mappings", "group_mappings",
                                              "stsuser_mappings"};

struct export {
  struct import_found *f;
  json_t *files[FILES];
  json_t *groups_of; /* a list for each user */
  const char *root;  /* NULL: unknown */
};

/* Older releases leave out a file that would be empty. */
static int file_load(const struct zip *zip, const char *name, json_t **ret_file) {
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = FILE_BYTES_MAX};
  char path[64];
  snprintf(path, sizeof path, "iam-assets/%s.json", name);
  const int err = zip_read(zip, slice_str(path), &text);
  if (err == ERR_NOT_FOUND) return 0;
  if (err == 0) *ret_file = json_loadb((const char *)text.data, text.len, JSON_DECODE_ANY, nullptr);
  if (text.data) explicit_bzero(text.data, text.len);
  return *ret_file ? 0 : ERR_CORRUPT;
}

static bool is_enabled(const json_t *record) {
  const char *status = text_of(record, "status");
  return strcmp(status, "disabled") != 0 && strcmp(status, "off") != 0;
}

static void entry_add(struct export *e, enum catalog_section section, const char *name,
                      json_t *entry) {
  if (json_is_object(entry)) import_put(e->f, entry, "dialect", json_string("minio"));
  import_add(e->f, section, name, entry);
}

/* ---- policies and groups ---- */

/* The export has the built-in policies too. One that differs from kofn's becomes an override. */
static void policy_add(struct export *e, const char *name, json_t *policy) {
  const int builtin = builtin_policy_find(name);
  if (builtin >= 0) {
    json_auto_t *ours = json_loads(builtin_policies[builtin].document, 0, nullptr);
    json_auto_t *sorted = import_policy_sorted(ours);
    if (json_equal(sorted, policy)) {
      json_decref(policy);
      return;
    }
    import_warn(e->f, CATALOG_POLICIES, name, BUILTIN_OVERRIDE_WARNING);
  }
  entry_add(e, CATALOG_POLICIES, name, policy);
}

/* Returns an entry with the policies of a mapping. MinIO passes over those that are gone. */
static json_t *holder_of(struct export *e, const json_t *mapping, bool enabled) {
  json_t *links = json_array();
  for (struct slice rest = slice_str(text_of(mapping, "policy")); rest.len;) {
    const struct slice word = trim(http_cut(&rest, ','));
    json_auto_t *name = json_stringn((const char *)word.data, word.len);
    if (json_object_get(e->files[POLICIES], json_string_value(name)))
      import_put(e->f, links, nullptr, TAKE(name));
  }
  return json_pack("{s:b, s:o}", "enabled", enabled, "policies", links);
}

static void group_add(struct export *e, const char *name, const json_t *group) {
  const json_t *member;
  size_t i;
  import_add(e->f, CATALOG_GROUPS, name,
             holder_of(e, json_object_get(e->files[OF_GROUPS], name), is_enabled(group)));
  json_array_foreach(json_object_get(group, "members"), i, member) {
    const char *user = json_string_value(member);
    if (!user) continue;
    if (!json_object_get(e->groups_of, user)) import_put(e->f, e->groups_of, user, json_array());
    import_put(e->f, json_object_get(e->groups_of, user), nullptr, json_string(name));
  }
}

/* ---- users and keys ---- */

static void user_add(struct export *e, const char *name, const json_t *record) {
  json_t *groups = json_object_get(e->groups_of, name);
  if (strcmp(name, S3_ROOT_NAME) == 0) {
    import_leave(e->f, CATALOG_USERS, name,
                 "in kofn, this name is reserved for the user who may do everything");
    return;
  }
  json_t *user = holder_of(e, json_object_get(e->files[OF_USERS], name), is_enabled(record));
  if (groups) import_put(e->f, user, "groups", json_incref(groups));
  if (!groups && json_array_size(json_object_get(user, "policies")) == 0)
    import_put(e->f, user, "create_buckets", json_false());
  entry_add(e, CATALOG_USERS, name, user);
  entry_add(e, CATALOG_KEYS, name,
            json_pack("{s:s, s:s}", "user", name, "secret_key", text_of(record, "secretKey")));
}

/* A key is not left out for a remark that is too long, or has several lines. */
static void text_put(struct export *e, json_t *key, const char *field, const char *text) {
  char line[CATALOG_WORDS_BYTES], wants[CATALOG_WORDS_BYTES];
  json_t *value = nullptr;
  snprintf(line, sizeof line, "%s", text);
  for (char *c = line; *c; c++)
    if ((uint8_t)*c < ' ' || *c == 0x7f) *c = ' ';
  for (size_t len = strlen(line); !value && len > 0; line[--len] = 0)
    value = catalog_value_of(catalog_field(catalog_entry_shape(CATALOG_KEYS), field), line, wants);
  if (value) import_put(e->f, key, field, value);
}

/* MinIO keeps the keys of a user that it no longer has, such as an earlier root, but gives them no
 * rights. A key of LDAP or OpenID has further claims. */
static bool account_is_orphan(const struct export *e, const json_t *record) {
  static const char *const usual[] = {"accessKey", "parent", "exp", "sa-policy", "sessionPolicy"};
  const char *parent = text_of(record, "parent");
  const json_t *claims = json_object_get(record, "claims");
  size_t count = 0;
  for (size_t i = 0; i < ARRAY_LEN(usual); i++)
    count += json_object_get(claims, usual[i]) != nullptr;
  return e->root && count > 0 && count == json_object_size(claims) &&
         !json_object_get(e->files[USERS], parent) &&
         !json_object_get(e->files[OF_OUTSIDERS], parent);
}

static void account_add(struct export *e, const char *name, const json_t *record) {
  const char *parent = text_of(record, "parent");
  const json_t *limit = json_object_get(record, "sessionPolicy");
  const bool of_root = e->root && strcmp(parent, e->root) == 0;
  uint64_t expires_ms = 0;
  if (!of_root && !catalog_entry(e->f->named, CATALOG_USERS, parent)) {
    import_put(e->f, catalog_entries(e->f->named, CATALOG_KEYS), name, json_true());
    import_leave_as(e->f, account_is_orphan(e, record), CATALOG_KEYS, name,
                    "its user %s cannot be imported%s", parent,
                    e->root ? "" : "; if it is MinIO's root, import with root's key pair");
    return;
  }
  json_t *key = json_pack("{s:s, s:s, s:b}", "user", of_root ? S3_ROOT_NAME : parent, "secret_key",
                          text_of(record, "secretKey"), "enabled", is_enabled(record));
  text_put(e, key, "name", text_of(record, "name"));
  text_put(e, key, "description", text_of(record, "description"));
  /* The year 1 and 1970 both mean never. */
  if (xml_timestamp(slice_str(text_of(record, "expiration")), &expires_ms) == 0 && expires_ms)
    import_put(e->f, key, "expires", catalog_time_of(expires_ms));
  if (text_of(limit, "Version")[0] || text_of(limit, "ID")[0] ||
      json_is_array(json_object_get(limit, "Statement")))
    import_put(e->f, key, "policy", import_policy_for_s3(e->f, CATALOG_KEYS, name, limit));
  entry_add(e, CATALOG_KEYS, name, key);
}

/* Releases of 2021 and before keep a mapping for each temporary key, such as that of a session of
 * the console, and later ones for the user behind it. */
static bool is_of_temporary_key(const struct export *e, const char *name) {
  const size_t len = strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789");
  return (len == TEMPORARY_KEY_LEN && !name[len]) || json_object_get(e->files[USERS], name) ||
         (e->root && strcmp(name, e->root) == 0);
}

/* These mappings give no rights unless there is a provider, which is reported by itself. */
static void outsiders_name(struct export *e) {
  const char *name;
  json_t *value;
  json_object_foreach(e->files[OF_OUTSIDERS], name, value) {
    if (is_of_temporary_key(e, name))
      import_note(e->f, CATALOG_USERS, "*", "the policies of temporary keys are not imported");
    else
      import_leave_as(e->f, true, CATALOG_USERS, name, "it signs in through LDAP or OpenID");
  }
  json_object_foreach(e->files[OF_GROUPS], name, value) {
    if (!json_object_get(e->files[GROUPS], name) && text_of(value, "policy")[0])
      import_leave_as(e->f, true, CATALOG_GROUPS, name,
                      "it is a group of LDAP, or has been deleted");
  }
}

static void export_read(struct export *e, const char *secret_key) {
  const char *name;
  json_t *value;
  json_object_foreach(e->files[POLICIES], name, value) {
    policy_add(e, name, import_policy_for_s3(e->f, CATALOG_POLICIES, name, value));
  }
  json_object_foreach(e->files[GROUPS], name, value) group_add(e, name, value);
  json_object_foreach(e->files[USERS], name, value) user_add(e, name, value);
  json_object_foreach(e->files[ACCOUNTS], name, value) account_add(e, name, value);
  if (e->root && !secret_key)
    import_put(e->f, catalog_entries(e->f->named, CATALOG_KEYS), e->root, json_true());
  else if (e->root)
    entry_add(e, CATALOG_KEYS, e->root,
              json_pack("{s:s, s:s, s:s}", "user", S3_ROOT_NAME, "name", "MinIO's root",
                        "secret_key", secret_key));
  outsiders_name(e);
}

int import_users_take(struct import_found *f, const json_t *files, const char *access_key,
                      const char *secret_key) {
  json_auto_t *groups_of = alloc_checked(json_object());
  struct export e = {f, .groups_of = groups_of};
  for (unsigned i = 0; i < FILES; i++) e.files[i] = json_object_get(files, file_names[i]);
  if (!e.files[POLICIES]) return ERR_CORRUPT;
  if (access_key && !json_object_get(e.files[USERS], access_key) &&
      !json_object_get(e.files[ACCOUNTS], access_key))
    e.root = access_key;
  export_read(&e, secret_key);
  return f->err;
}

/* The groups of temporary keys had a file of their own until 2024. */
static void archive_check(struct import_found *f, const struct zip *zip, json_t *files) {
  const char *file, *name, *field;
  json_t *records, *record;
  struct slice path;
  for (uint64_t at = 0; zip_name_next(zip, &at, &path) > 0;) {
    _cleanup_free_ char *text = xmemdup(path.data, path.len);
    const char *base = basename(text);
    if (base[0] && !json_object_getn(files, base, strcspn(base, ".")) &&
        strcmp(base, "stsgroup_mappings.json") != 0)
      import_unknown(f, "the exported file %s", text);
  }
  json_object_foreach(files, file, records) json_object_foreach(records, name, record) {
    if ((field = minio_iam_unknown_field(record)))
      import_unknown(f, "the field %s of %s in the exported %s", field, name, file);
  }
}

int import_users_read(struct import_found *f, struct slice archive, const char *access_key,
                      const char *secret_key) {
  json_auto_t *files = json_object();
  struct zip zip;
  int err = zip_open(archive, &zip);
  for (unsigned i = 0; err == 0 && i < FILES; i++) {
    json_t *file = nullptr;
    err = file_load(&zip, file_names[i], &file);
    if (file && json_object_set_new(files, file_names[i], file) < 0) err = -ENOMEM;
  }
  if (err == 0) archive_check(f, &zip, files);
  return err < 0 ? err : import_users_take(f, files, access_key, secret_key);
}
