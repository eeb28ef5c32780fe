/* retired.c: see retired.h. */
#include "server/catalog/retired.h"

#include <ctype.h>
#include <errno.h>

#include "config/base/alloc.h"
#include "config/config.h"
#include "server/identity/policy/policy_grantee.h"
#include "server/identity/principal.h"
#include "server/identity/users_record.h"
#include "server/identity/users_root.h"

#define TAG_LEN 6

static const struct {
  const char *name, *prefix;
} kinds[] = {{"secret", REVOKED_PREFIX}, {"id", REVOCATION_PREFIX}, {"term", TERM_PREFIX}};

bool catalog_revoked_name_valid(const char *name) {
  const char *slash = strchr(name, '/');
  return slash && access_key_valid(slice_of(name, (size_t)(slash - name))) &&
         strspn(slash + 1, "0123456789abcdef") == TAG_LEN && !slash[1 + TAG_LEN];
}

const char *catalog_revoked_prefix(const char *kind) {
  for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
    if (strcmp(kinds[i].name, kind) == 0) return kinds[i].prefix;
  return nullptr;
}

bool catalog_revoked_kind_valid(const char *kind) {
  return catalog_revoked_prefix(kind) != nullptr;
}

static int entry_add(struct catalog_stored *s, const char *name, const char *kind) {
  json_t *table = json_object_get(s->catalog, CATALOG_REVOKED);
  if (!catalog_revoked_name_valid(name)) return 0;
  if (s->for_backup && json_object_size(table) == CATALOG_REVOKED_MAX) return 0;
  if (!table && json_object_set_new(s->catalog, CATALOG_REVOKED, table = json_object()) < 0)
    return -ENOMEM;
  return json_object_set_new(table, name, json_string(kind)) < 0 ? -ENOMEM : 0;
}

int catalog_revoked_add(struct catalog_stored *s, struct slice key) {
  for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
    if (!slice_starts_with(key, slice_str(kinds[i].prefix))) continue;
    _cleanup_free_ char *text = xmemdup(key.data, key.len);
    return entry_add(s, text + strlen(kinds[i].prefix), kinds[i].name);
  }
  return 0;
}

/* No tombstone has been written, so the id is made from the key's record. */
int catalog_revoked_add_orphan(struct catalog_stored *s, const char *access_key,
                               const json_t *key) {
  char name[PAIR_NAME_BYTES], id[PAIR_NAME_BYTES];
  tombstone_pair_name(access_key, text_of(key, "secret_key"), name);
  json_auto_t *origin =
      catalog_words("%s %lld", text_of(key, "canonical_id"), number_of(key, "created"));
  if (!origin) return -ENOMEM;
  tombstone_pair_name(access_key, json_string_value(origin), id);
  const int err = entry_add(s, name, "secret");
  return err < 0 ? err : entry_add(s, id, "id");
}

/* The empty secret stands for all. */
bool catalog_revoked_has(const json_t *catalog, const char *access_key, const char *secret) {
  const json_t *table = json_object_get(catalog, CATALOG_REVOKED);
  char one[PAIR_NAME_BYTES], all[PAIR_NAME_BYTES];
  tombstone_pair_name(access_key, secret, one);
  tombstone_pair_name(access_key, "", all);
  return json_object_get(table, one) || json_object_get(table, all);
}

static bool kind_is(const json_t *kind, const char *name) {
  return strcmp(json_string_value(kind), name) == 0;
}

/* Writes the name that stands for all secrets of the access key in `name`. */
static const char *all_secrets_name(const char *name, char out[PAIR_NAME_BYTES]) {
  _cleanup_free_ char *access_key = xmemdup(name, strcspn(name, "/"));
  tombstone_pair_name(access_key, "", out);
  return out;
}

json_t *catalog_revoked_mask(const json_t *catalog) {
  json_t *masked = alloc_checked(json_object()), *kind;
  char all[PAIR_NAME_BYTES];
  const char *name;
  json_object_foreach(json_object_get(catalog, CATALOG_REVOKED), name, kind) {
    json_object_set(masked, kind_is(kind, "secret") ? all_secrets_name(name, all) : name, kind);
  }
  return masked;
}

/* A cluster that has all ids of a key knows which secrets they mean. The entry for all secrets
 * would also revoke those that server.catalog_file gives later. */
json_t *catalog_revoked_missing(const json_t *wanted, const json_t *stored) {
  const json_t *has = json_object_get(stored, CATALOG_REVOKED);
  json_t *table = json_object_get(wanted, CATALOG_REVOKED), *missing = json_object(), *kind;
  json_auto_t *known = alloc_checked(json_object());
  char all[PAIR_NAME_BYTES];
  const char *name;
  json_object_foreach(table, name, kind) {
    if (kind_is(kind, "id") && !json_is_false(json_object_get(known, all_secrets_name(name, all))))
      json_object_set(known, all, json_boolean(json_object_get(has, name)));
  }
  json_object_foreach(table, name, kind) {
    if (!json_object_get(has, name) && !json_is_true(json_object_get(known, name)))
      json_object_set(missing, name, kind);
  }
  return alloc_checked(json_pack("{s:o}", CATALOG_REVOKED, missing));
}

bool catalog_key_is_configured(const struct config *config, const char *access_key) {
  for (unsigned i = 0; config && i < config->user_count; i++) {
    const struct config_user *u = &config->users[i];
    if (strcmp(u->access_key, access_key) == 0) return true;
    for (unsigned k = 0; k < u->key_count; k++)
      if (strcmp(u->keys[k].access_key, access_key) == 0) return true;
  }
  return false;
}

bool catalog_name_is_configured(const struct config *config, const char *name) {
  for (unsigned i = 0; config && i < config->user_count; i++)
    if (strcmp(config->users[i].name, name) == 0) return true;
  return catalog_key_is_configured(config, name);
}

bool catalog_retired_is_marker(const char *name) {
  return name[0] == '*' && (!name[1] || (name[1] == '/' && user_name_valid(name + 2)));
}

bool catalog_retired_name_valid(const char *name) {
  return user_name_valid(name) || access_key_valid(slice_str(name)) ||
         catalog_retired_is_marker(name);
}

int catalog_retired_add(struct catalog_stored *s, const char *name, struct slice text) {
  char id[CONFIG_CANONICAL_ID_LEN + 1] = "";
  if (!catalog_retired_name_valid(name) || catalog_retired_is_marker(name)) return 0;
  if (!s->for_backup && catalog_name_is_configured(s->config, name)) return 0;
  if (text.len == CONFIG_CANONICAL_ID_LEN) memcpy(id, text.data, text.len);
  json_t *holder = json_string(!text.len || canonical_id_valid(id) ? id : UNKNOWN_ID);
  return json_object_set_new(s->retired, name, holder) < 0 ? -ENOMEM : 0;
}

int catalog_retired_add_admission(struct catalog_stored *s, const char *name, struct slice text) {
  json_auto_t *record = json_loadb((const char *)text.data, text.len, 0, nullptr);
  if (!canonical_id_valid(text_of(record, "id")) ||
      !access_key_valid(slice_str(text_of(record, "access_key"))))
    return 0;
  if (!text_of(record, "predecessor")[0]) json_object_del(record, "predecessor");
  if (s->for_backup) json_object_del(record, "host");
  return json_object_set(s->admissions, name, record) < 0 ? -ENOMEM : 0;
}

/* A condition can ignore the case of a name. */
static const char *folded(const char *name, char out[USERS_KEY_BYTES_MAX]) {
  snprintf(out, USERS_KEY_BYTES_MAX, "%s", name);
  for (char *c = out; *c; c++) *c = (char)tolower((unsigned char)*c);
  return out;
}

/* Returns a new array of the names that the bucket's policy grants to, or NULL. */
static json_t *grantees_of(const json_t *bucket) {
  const json_t *document = json_object_get(bucket, "policy");
  if (!document || strcmp(text_of(bucket, "dialect"), "minio") == 0) return nullptr;
  _cleanup_free_ char *dumped = json_dumps(document, JSON_COMPACT);
  const char *text = dumped ? dumped : text_of(bucket, "policy"), *why;
  struct policy *policy = nullptr;
  if (policy_parse(slice_str(text), DIALECT_AWS, &policy, &why) < 0) return nullptr;
  json_t *names = alloc_checked(policy_grantees(policy));
  policy_free(policy);
  return names;
}

static void grantees_add(json_t *set, const json_t *bucket) {
  json_auto_t *names = grantees_of(bucket);
  const json_t *item;
  char name[USERS_KEY_BYTES_MAX];
  size_t i;
  json_array_foreach(json_object_get(bucket, "replication"), i, item) {
    json_object_set(set, folded(text_of(item, "author"), name), json_true());
  }
  json_array_foreach(names, i, item) {
    json_object_set(set, folded(json_string_value(item), name), json_true());
  }
}

static bool has_folders(const json_t *catalog) {
  json_auto_t *sections = json_pack("[O, O]", catalog_entries(catalog, CATALOG_POLICIES),
                                    catalog_entries(catalog, CATALOG_BUCKETS));
  _cleanup_free_ char *text = json_dumps(sections, JSON_COMPACT);
  return !text || strcasestr(text, "${aws:user") || strcasestr(text, "${ldap:username");
}

void catalog_retired_survey(const json_t *catalog, json_t *into) {
  json_auto_t *table = alloc_checked(json_object());
  json_t *entry, *grantee;
  json_auto_t *unknown = alloc_checked(json_pack("{s:s}", "id", UNKNOWN_ID));
  const char *bucket;
  size_t i;
  json_object_foreach(catalog_entries(catalog, CATALOG_BUCKETS), bucket, entry) {
    json_auto_t *names = grantees_of(entry);
    json_array_foreach(names, i, grantee) {
      const char *name = json_string_value(grantee);
      if ((user_name_valid(name) || access_key_valid(slice_str(name))) &&
          !canonical_id_valid(name) && strcmp(name, S3_ROOT_NAME) != 0 &&
          !catalog_entry(catalog, CATALOG_USERS, name) &&
          !catalog_entry(catalog, CATALOG_KEYS, name))
        json_object_set(table, name, unknown);
    }
  }
  json_object_update(table, json_object_get(catalog, CATALOG_RETIRED));
  if (json_object_size(table)) json_object_set(into, CATALOG_RETIRED, table);
}

static void absent_names_add(json_t *table, json_t *names, const json_t *cluster) {
  const char *name;
  json_t *unused;
  json_object_foreach(names, name, unused) {
    if (strcmp(name, S3_ROOT_NAME) != 0 && !catalog_entry(cluster, CATALOG_USERS, name))
      json_object_set_new(table, name, json_pack("{s:s}", "id", UNKNOWN_ID));
  }
}

void catalog_retired_survey_buckets(const json_t *lost, const json_t *cluster, json_t *into) {
  json_auto_t *joined = alloc_checked(json_copy((json_t *)cluster));
  json_object_set(joined, "buckets", catalog_entries(into, CATALOG_BUCKETS));
  json_object_del(joined, CATALOG_RETIRED);
  catalog_retired_survey(joined, into);
  if (!has_folders(joined)) return;
  if (!json_object_get(into, CATALOG_RETIRED))
    json_object_set_new(into, CATALOG_RETIRED, alloc_checked(json_object()));
  json_t *table = json_object_get(into, CATALOG_RETIRED);
  absent_names_add(table, catalog_entries(lost, CATALOG_USERS), cluster);
  absent_names_add(table, json_object_get(lost, CATALOG_REMOVED), cluster);
  json_object_update(table, json_object_get(lost, CATALOG_RETIRED));
}

json_t *catalog_retired_select(const struct catalog_stored *s) {
  json_t *table = alloc_checked(json_object()), *value;
  if (json_object_size(s->retired) == 0) return table;
  json_auto_t *granted = alloc_checked(json_object());
  const bool folders = has_folders(s->catalog);
  char lower[USERS_KEY_BYTES_MAX];
  const char *name;
  json_object_foreach(catalog_entries(s->catalog, CATALOG_BUCKETS), name, value) {
    grantees_add(granted, value);
  }
  json_object_foreach(s->retired, name, value) {
    const char *id = json_string_value(value);
    if (json_object_get(s->ids, name) || catalog_entry(s->catalog, CATALOG_KEYS, name)) continue;
    /* An unknown holder may have been a user, with a folder. */
    if (json_object_get(granted, folded(name, lower)) || (folders && strcmp(id, UNKNOWN_ID) == 0))
      json_object_set_new(table, name, json_pack("{s:s}", "id", id[0] ? id : UNKNOWN_ID));
  }
  json_object_foreach(s->admissions, name, value) {
    const json_t *user = catalog_entry(s->catalog, CATALOG_USERS, name);
    if (json_object_get(value, "host")) {
      json_object_del(table, name);
      json_object_del(table, text_of(value, "access_key"));
    } else if (json_object_get(s->retired, name) &&
               strcmp(text_of(user, "canonical_id"), text_of(value, "id")) != 0) {
      json_object_set(table, name, value);
    }
  }
  return table;
}
