/* retired.c: see retired.h. */
#include "server/catalog/retired.h"

#include <ctype.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>

#include "config/base/alloc.h"
#include "config/config.h"
#include "server/identity/policy/policy_grantee.h"
#include "server/identity/principal.h"
#include "server/identity/users_record.h"
#include "server/identity/users_root.h"

#define TAG_LEN 6

bool catalog_revoked_name_valid(const char *name) {
  const char *slash = strchr(name, '/');
  return slash && access_key_valid(slice_of(name, (size_t)(slash - name))) &&
         strspn(slash + 1, "0123456789abcdef") == TAG_LEN && !slash[1 + TAG_LEN];
}

/* Returns how many secrets an entry stands for. "secret" counts as all. */
static unsigned long kind_count(const char *kind) {
  return strcmp(kind, "secret") == 0 ? ULONG_MAX : strtoul(kind, NULL, 10);
}

bool catalog_revoked_kind_valid(const char *kind) {
  const char *noun = kind + strspn(kind, "0123456789");
  if (noun == kind) return strcmp(kind, "secret") == 0 || strcmp(kind, "term") == 0;
  return strcmp(noun, " secret") == 0 || strcmp(noun, " secrets") == 0;
}

int catalog_revoked_add(struct catalog_stored *s, struct slice key) {
  const bool is_term = slice_starts_with(key, SLICE_LIT(TERM_PREFIX));
  if (!is_term && !slice_starts_with(key, SLICE_LIT(REVOKED_PREFIX))) return 0;
  _cleanup_free_ char *text = xmemdup(key.data, key.len);
  const char *name = text + strlen(is_term ? TERM_PREFIX : REVOKED_PREFIX);
  json_t *table = json_object_get(s->catalog, CATALOG_REVOKED);
  if (!catalog_revoked_name_valid(name)) return 0;
  if (s->for_backup && json_object_size(table) == CATALOG_REVOKED_MAX) return 0;
  if (!table && json_object_set_new(s->catalog, CATALOG_REVOKED, table = json_object()) < 0)
    return -ENOMEM;
  json_t *kind = json_string(is_term ? "term" : "secret");
  return json_object_set_new(table, name, kind) < 0 ? -ENOMEM : 0;
}

int catalog_revoked_add_secret(struct catalog_stored *s, const char *access_key,
                               const char *secret) {
  char key[USERS_KEY_BYTES_MAX] = REVOKED_PREFIX;
  tombstone_pair_name(access_key, secret, key + strlen(REVOKED_PREFIX));
  return catalog_revoked_add(s, slice_str(key));
}

/* The empty secret stands for all. */
bool catalog_revoked_has(const json_t *catalog, const char *access_key, const char *secret) {
  const json_t *table = json_object_get(catalog, CATALOG_REVOKED);
  char one[PAIR_NAME_BYTES], all[PAIR_NAME_BYTES];
  tombstone_pair_name(access_key, secret, one);
  tombstone_pair_name(access_key, "", all);
  return json_object_get(table, one) || json_object_get(table, all);
}

json_t *catalog_revoked_mask(const json_t *catalog) {
  json_t *table = json_object_get(catalog, CATALOG_REVOKED), *kind;
  json_t *masked = alloc_checked(json_object());
  const char *name;
  json_object_foreach(table, name, kind) {
    _cleanup_free_ char *access_key = xmemdup(name, strcspn(name, "/"));
    char all[PAIR_NAME_BYTES];
    tombstone_pair_name(access_key, "", all);
    if (strcmp(json_string_value(kind), "term") == 0 || strcmp(name, all) == 0) {
      json_object_set(masked, name, kind);
    } else if (!json_object_get(table, all)) {
      const unsigned long count = kind_count(catalog_text(masked, all)) + 1;
      json_object_set_new(masked, all, json_sprintf("%lu secret%s", count, count == 1 ? "" : "s"));
    }
  }
  return masked;
}

/* A cluster's own export must not revoke the secrets that server.catalog_file gives later. */
json_t *catalog_revoked_missing(const json_t *wanted, const json_t *stored) {
  json_auto_t *masked = catalog_revoked_mask(stored);
  json_t *missing = json_object(), *kind;
  const char *name;
  json_object_foreach(json_object_get(wanted, CATALOG_REVOKED), name, kind) {
    const unsigned long known = kind_count(catalog_text(masked, name));
    if (!json_object_get(json_object_get(stored, CATALOG_REVOKED), name) &&
        (!known || known < kind_count(json_string_value(kind))))
      json_object_set(missing, name, kind);
  }
  return alloc_checked(json_pack("{s:o}", CATALOG_REVOKED, missing));
}

bool catalog_name_is_configured(const struct config *config, const char *name) {
  for (unsigned i = 0; config && i < config->user_count; i++) {
    const struct config_user *u = &config->users[i];
    if (strcmp(u->name, name) == 0 || strcmp(u->access_key, name) == 0) return true;
    for (unsigned k = 0; k < u->key_count; k++)
      if (strcmp(u->keys[k].access_key, name) == 0) return true;
  }
  return false;
}

const char *catalog_retired_unadopted(const char *name) {
  const size_t len = strlen(UNADOPTED_PREFIX);
  return strncmp(name, UNADOPTED_PREFIX, len) == 0 ? name + len : "";
}

bool catalog_retired_name_valid(const char *name) {
  return user_name_valid(name) || access_key_valid(slice_str(name)) ||
         strcmp(name, RETIRED_ANY_NAME) == 0 || user_name_valid(catalog_retired_unadopted(name));
}

int catalog_retired_add(struct catalog_stored *s, const char *name, struct slice text) {
  char id[CONFIG_CANONICAL_ID_LEN + 1] = "";
  if (!catalog_retired_name_valid(name)) return 0;
  /* The record of an existing user decides, and has been added before. */
  if (json_object_get(s->ids, catalog_retired_unadopted(name))) return 0;
  if (!s->for_backup && catalog_name_is_configured(s->config, name)) return 0;
  if (text.len == CONFIG_CANONICAL_ID_LEN) memcpy(id, text.data, text.len);
  json_t *holder = json_string(!text.len || canonical_id_valid(id) ? id : UNKNOWN_ID);
  return json_object_set_new(s->retired, name, holder) < 0 ? -ENOMEM : 0;
}

int catalog_retired_add_admission(struct catalog_stored *s, const char *name, struct slice text) {
  json_auto_t *record = json_loadb((const char *)text.data, text.len, 0, NULL);
  if (!canonical_id_valid(catalog_text(record, "id")) ||
      !access_key_valid(slice_str(catalog_text(record, "access_key"))))
    return 0;
  if (!catalog_text(record, "predecessor")[0]) json_object_del(record, "predecessor");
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
  if (!document || strcmp(catalog_text(bucket, "dialect"), "minio") == 0) return NULL;
  _cleanup_free_ char *dumped = json_dumps(document, JSON_COMPACT);
  const char *text = dumped ? dumped : catalog_text(bucket, "policy"), *why;
  struct policy *policy = NULL;
  if (policy_parse(slice_str(text), DIALECT_AWS, &policy, &why) < 0) return NULL;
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
    json_object_set(set, folded(catalog_text(item, "author"), name), json_true());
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

json_t *catalog_retired_survey(const json_t *catalog) {
  json_t *table = alloc_checked(json_object()), *entry, *grantee;
  json_auto_t *unknown = alloc_checked(json_pack("{s:s}", "id", UNKNOWN_ID));
  const char *bucket;
  size_t i;
  if (has_folders(catalog)) json_object_set(table, RETIRED_ANY_NAME, unknown);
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
  return table;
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
      json_object_del(table, catalog_text(value, "access_key"));
    } else if (json_object_get(s->retired, name) &&
               strcmp(catalog_text(user, "canonical_id"), catalog_text(value, "id")) != 0) {
      json_object_set(table, name, value);
    }
  }
  return table;
}
