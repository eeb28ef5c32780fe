/* stored.c: see stored.h.
 *
 * Until catalog_stored_finish, entries name users by canonical ids, and links are objects of names
 * and ids as in the records. */
#include "server/catalog/stored.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "server/catalog/document.h"
#include "server/catalog/retired.h"
#include "server/catalog/settings.h"
#include "server/catalog/write.h"
#include "server/identity/builtin.h"
#include "server/identity/principal.h"
#include "server/identity/users_root.h"
#include "storage/object/quota/limits.h"

#define NAME_BYTES USERS_KEY_BYTES_MAX

/* Sets a member, or turns *err into -ENOMEM. */
static void put(json_t *object, const char *name, json_t *value, int *err) {
  if (json_object_set_new(object, name, value) < 0) *err = -ENOMEM;
}

/* A text that is empty or has its usual value is left out. */
static void put_text(json_t *object, const char *name, const char *text, const char *usual,
                     int *err) {
  if (text[0] && strcmp(text, usual) != 0) put(object, name, json_string(text), err);
}

static int entry_add(struct catalog_stored *s, enum catalog_section section, const char *name,
                     json_t *entry, int err) {
  put(catalog_entries(s->catalog, section), name, entry, &err);
  return err;
}

static int damage_note(struct catalog_stored *s, const char *section, const char *name) {
  json_auto_t *path = catalog_words("%s.%s", section, name);
  return json_object_set(s->damaged, json_string_value(path), json_true()) < 0 ? -ENOMEM : 0;
}

int catalog_stored_open(struct catalog_stored *s) {
  json_t **objects[] = {&s->ids,        &s->configured,  &s->quotas,  &s->orphans,
                        &s->damaged,    &s->moving,      &s->filled,  &s->link_ids,
                        &s->bucket_ids, &s->undecrypted, &s->retired, &s->admissions};
  *s = (struct catalog_stored){0};
  bool whole = (s->catalog = catalog_new());
  for (size_t i = 0; i < ARRAY_LEN(objects); i++) whole = (*objects[i] = json_object()) && whole;
  return whole ? 0 : -ENOMEM;
}

void catalog_stored_close(struct catalog_stored *s) {
  json_t *all[] = {s->catalog,     s->ids,     s->configured, s->quotas,   s->orphans,
                   s->damaged,     s->moving,  s->filled,     s->link_ids, s->bucket_ids,
                   s->undecrypted, s->retired, s->admissions};
  for (size_t i = 0; i < ARRAY_LEN(all); i++) json_decref(all[i]);
  *s = (struct catalog_stored){0};
}

/* ---- records ---- */

static void links_put(json_t *entry, const char *field, const struct users_links *links, int *err) {
  if (links->count == 0) return;
  json_t *ids = json_object();
  for (unsigned i = 0; i < links->count; i++)
    put(ids, links->items[i].name, json_integer((json_int_t)links->items[i].id), err);
  put(entry, field, ids, err);
}

static void link_key(enum catalog_section section, const char *name, char out[NAME_BYTES + 16]) {
  snprintf(out, NAME_BYTES + 16, "%u/%s", (unsigned)section, name);
}

static int link_id_note(struct catalog_stored *s, enum catalog_section section, const char *name,
                        uint64_t id) {
  char key[NAME_BYTES + 16];
  int err = 0;
  link_key(section, name, key);
  put(s->link_ids, key, json_integer((json_int_t)id), &err);
  return err;
}

static int policy_add(struct catalog_stored *s, const char *name, struct slice text) {
  struct policy_record r;
  if (!link_name_valid(name) || policy_record_parse(text, &r) < 0) return ERR_CORRUPT;
  const enum dialect dialect = r.dialect == DIALECT_MINIO ? DIALECT_MINIO : DIALECT_UNSET;
  json_auto_t *entry = catalog_policy_entry(slice_str(r.document), dialect);
  /* Only the dialect minio has valid documents that need the form of a text. */
  if (!entry || (dialect != DIALECT_MINIO && json_object_get(entry, "document")))
    return ERR_CORRUPT;
  return entry_add(s, CATALOG_POLICIES, name, TAKE(entry),
                   link_id_note(s, CATALOG_POLICIES, name, r.id));
}

static int group_add(struct catalog_stored *s, const char *name, struct slice text) {
  struct group_record r;
  if (!link_name_valid(name) || group_record_parse(text, &r) < 0) return ERR_CORRUPT;
  json_t *entry = json_object();
  int err = link_id_note(s, CATALOG_GROUPS, name, r.id);
  if (!r.enabled) put(entry, "enabled", json_false(), &err);
  links_put(entry, "policies", &r.policies, &err);
  return entry_add(s, CATALOG_GROUPS, name, entry, err);
}

static int user_add(struct catalog_stored *s, const char *name, struct slice text) {
  struct user_record r;
  int err = 0;
  if (user_record_parse(text, &r) < 0 || strcmp(r.name, name) != 0) return ERR_CORRUPT;
  json_t *entry = json_object();
  if (strcmp(name, S3_ROOT_NAME) != 0) put_text(entry, "canonical_id", r.canonical_id, "", &err);
  put_text(entry, "display_name", r.display_name, name, &err);
  put_text(entry, "email", r.email, "", &err);
  if (!r.enabled) put(entry, "enabled", json_false(), &err);
  put_text(entry, "dialect", dialect_name(r.dialect), "aws", &err);
  put(entry, "create_buckets", json_boolean(!r.needs_policy), &err);
  links_put(entry, "groups", &r.groups, &err);
  links_put(entry, "policies", &r.policies, &err);
  if (!json_object_get(s->configured, name)) put_text(s->ids, name, r.canonical_id, "", &err);
  return entry_add(s, CATALOG_USERS, name, entry, err);
}

static int removed_add(struct catalog_stored *s, const char *name, struct slice text) {
  char id[CONFIG_CANONICAL_ID_LEN + 1] = "";
  int err = 0;
  if (!user_name_valid(name)) return 0;
  if (text.len == CONFIG_CANONICAL_ID_LEN) memcpy(id, text.data, text.len);
  if (!json_object_get(s->catalog, CATALOG_REMOVED))
    put(s->catalog, CATALOG_REMOVED, json_object(), &err);
  put(json_object_get(s->catalog, CATALOG_REMOVED), name,
      json_string(canonical_id_valid(id) ? id : UNKNOWN_ID), &err);
  return err;
}

static int key_add(struct catalog_stored *s, const char *name, struct slice text) {
  struct key_record r;
  int err = 0;
  if (key_record_parse(text, &r) < 0 || strcmp(r.access_key, name) != 0) return ERR_CORRUPT;
  const bool readable = key_record_open(&r, s->config) == 0;
  if (!readable && json_object_set_new(s->undecrypted, name, json_true()) < 0) return -ENOMEM;
  json_t *entry = json_pack("{s:s, s:s, s:s*}", "user", r.user, "canonical_id", r.canonical_id,
                            "secret_key", readable ? r.secret_key : nullptr);
  json_t *policy = r.policy[0] == '{' ? catalog_document_of(slice_str(r.policy)) : nullptr;
  if (policy)
    put(entry, "policy", policy, &err);
  else
    put_text(entry, "policy", r.policy, "readwrite", &err);
  put_text(entry, "dialect", dialect_name(r.dialect), "aws", &err);
  put_text(entry, "name", r.name, "", &err);
  put_text(entry, "description", r.description, "", &err);
  if (!r.enabled) put(entry, "enabled", json_false(), &err);
  put(entry, "created", json_integer((json_int_t)r.created_ms), &err);
  if (r.expires_ms) put(entry, "expires", catalog_time_of(r.expires_ms), &err);
  explicit_bzero(r.secret_key, sizeof r.secret_key);
  return entry_add(s, CATALOG_KEYS, name, entry, err);
}

static void quota_put(json_t *quotas, const char *of, const struct quota_amount *most, int *err) {
  static const char *const names[] = {[QUOTA_BYTES] = "bytes", [QUOTA_OBJECTS] = "objects"};
  if (!quota_is_set(most)) return;
  json_t *quota = json_object();
  for (unsigned i = 0; i < QUOTA_KINDS; i++)
    if (most->of[i] != QUOTA_NONE) put(quota, names[i], json_integer((json_int_t)most->of[i]), err);
  put(quotas, of, quota, err);
}

/* Names a bucket, whichever instance of it serves. */
static void uuid_text(const struct id128 *uuid, char out[ID128_HEX_LEN + 1]) {
  const struct id128 first = instance_uuid(uuid, 0);
  id128_hex(&first, out);
}

static int limits_add(struct catalog_stored *s, const char *owner, struct slice text) {
  struct limits *limits;
  char uuid[ID128_HEX_LEN + 1];
  int err = text.len && canonical_id_valid(owner) ? limits_decode(text, "", &limits) : ERR_CORRUPT;
  if (err < 0) return err;
  quota_put(s->quotas, owner, &limits->most, &err);
  for (unsigned i = 0; i < limits->count; i++) {
    uuid_text(&limits->buckets[i].uuid, uuid);
    quota_put(s->quotas, uuid, &limits->buckets[i].most, &err);
  }
  free(limits);
  return err;
}

int catalog_stored_add_document(struct catalog_stored *s, struct slice key, struct slice text) {
  static const struct {
    const char *prefix, *section;
    int (*add)(struct catalog_stored *s, const char *name, struct slice text);
  } kinds[] = {{POLICY_KEY_PREFIX, "policies", policy_add},
               {GROUP_KEY_PREFIX, "groups", group_add},
               {USER_KEY_PREFIX, "users", user_add},
               {REMOVED_PREFIX, CATALOG_REMOVED, removed_add},
               {ACCESS_KEY_PREFIX, "keys", key_add},
               {LIMITS_KEY_PREFIX, "quotas", limits_add},
               {RETIRED_PREFIX, CATALOG_RETIRED, catalog_retired_add},
               {CONFIGURED_PREFIX, CATALOG_RETIRED, catalog_retired_add_admission}};
  for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
    const size_t skipped = strlen(kinds[i].prefix);
    char name[NAME_BYTES];
    if (!slice_starts_with(key, slice_str(kinds[i].prefix))) continue;
    snprintf(name, sizeof name, "%.*s", (int)(key.len - skipped), (const char *)key.data + skipped);
    const int err = kinds[i].add(s, name, text.data ? text : SLICE_LIT(""));
    return err == ERR_CORRUPT ? damage_note(s, kinds[i].section, name) : err;
  }
  return 0;
}

int catalog_stored_add_configured(struct catalog_stored *s, const char *name,
                                  const char *canonical_id) {
  int err = 0;
  put(s->configured, name, json_true(), &err);
  put_text(s->ids, name, canonical_id, "", &err);
  return err;
}

static json_t *bucket_ids_of(const struct bucket_info *info) {
  char uuid[ID128_HEX_LEN + 1], settings[ID128_HEX_LEN + 1];
  uuid_text(&info->uuid, uuid);
  id128_hex(&info->settings, settings);
  return json_pack("{s:s, s:s, s:i}", "uuid", uuid, "settings", settings, "dialect",
                   (int)info->dialect);
}

bool catalog_stored_has_seen(const struct catalog_stored *s, const struct bucket_info *info) {
  json_auto_t *ids = bucket_ids_of(info);
  return json_equal(ids, json_object_get(s->bucket_ids, info->name));
}

int catalog_stored_add_bucket(struct catalog_stored *s, const struct bucket_info *info,
                              const char *pool, struct slice settings) {
  static const char *const states[] = {[VERSIONING_OFF] = "",
                                       [VERSIONING_ENABLED] = "enabled",
                                       [VERSIONING_SUSPENDED] = "suspended"};
  json_t *entry = json_object();
  int err = 0;
  put_text(entry, "owner", info->owner, "", &err);
  put_text(entry, "pool", pool, "", &err);
  put_text(entry, "location", info->location, "", &err);
  if (info->dialect != DIALECT_UNSET)
    put_text(entry, "dialect", dialect_name(info->dialect), "", &err);
  put_text(entry, "versioning", states[info->versioning], "", &err);
  put(s->bucket_ids, info->name, bucket_ids_of(info), &err);
  if (err == 0 && !id128_is_zero(&info->settings))
    err = settings.len ? catalog_settings_load(entry, settings) : ERR_CORRUPT;
  if (err == ERR_CORRUPT) err = damage_note(s, "buckets", info->name);
  return entry_add(s, CATALOG_BUCKETS, info->name, entry, err);
}

/* ---- joining ---- */

/* Turns links into the sorted list of those that hold. */
static void links_join(struct catalog_stored *s, json_t *entry, enum catalog_section to, int *err) {
  const char *field = catalog_section_names[to], *name;
  json_auto_t *names = json_array();
  const json_t *id;
  json_object_foreach(json_object_get(entry, field), name, id) {
    char key[NAME_BYTES + 16];
    link_key(to, name, key);
    json_auto_t *path = catalog_words("%s.%s", field, name);
    const bool holds = (to == CATALOG_POLICIES && builtin_policy_find(name) >= 0) ||
                       json_equal(json_object_get(s->link_ids, key), id) ||
                       json_object_get(s->damaged, json_string_value(path));
    if (holds && json_array_append_new(names, json_string(name)) < 0) *err = -ENOMEM;
  }
  json_object_del(entry, field);
  if (json_array_size(names)) put(entry, field, catalog_sorted_set(names), err);
}

/* Gives each user its quota, and returns the names by canonical id. */
static json_t *users_join(struct catalog_stored *s, int *err) {
  json_t *users = catalog_entries(s->catalog, CATALOG_USERS), *names = json_object();
  _cleanup_free_ const char **sorted = catalog_sorted_keys(s->ids);
  if (!sorted) *err = -ENOMEM;
  for (const char **name = sorted; name && *name; name++) {
    const char *id = text_of(s->ids, *name);
    if (!json_object_get(names, id)) put_text(names, id, *name, "", err);
    if (json_object_get(s->configured, *name)) put(users, *name, json_object(), err);
    json_t *entry = json_object_get(users, *name), *quota = json_object_get(s->quotas, id);
    links_join(s, entry, CATALOG_GROUPS, err);
    links_join(s, entry, CATALOG_POLICIES, err);
    if (catalog_user_set_creates_buckets(entry, catalog_user_creates_buckets(entry)) < 0)
      *err = -ENOMEM;
    if (quota) put(entry, "quota", json_incref(quota), err);
    if (json_object_size(entry) == 0) json_object_del(users, *name);
  }
  return names;
}

static void member_translate(json_t *object, const char *field, const json_t *by, int *err) {
  json_t *other = json_object_get(by, text_of(object, field));
  if (other) put(object, field, json_incref(other), err);
}

json_t *catalog_bucket_translate(const json_t *bucket, const json_t *by) {
  json_t *copy = json_copy((json_t *)bucket), *grant;
  int err = 0;
  size_t i;
  if (json_object_get(bucket, "grants"))
    put(copy, "grants", json_deep_copy(json_object_get(bucket, "grants")), &err);
  member_translate(copy, "owner", by, &err);
  json_array_foreach(json_object_get(copy, "grants"), i, grant) {
    member_translate(grant, "user", by, &err);
  }
  if (err < 0) json_decref(TAKE(copy));
  return copy;
}

/* A user that is back with its canonical id is not removed. */
static void removed_join(struct catalog_stored *s) {
  json_t *removed = json_object_get(s->catalog, CATALOG_REMOVED), *id;
  const char *name;
  json_object_foreach(s->ids, name, id) {
    if (json_equal(id, json_object_get(removed, name))) json_object_del(removed, name);
  }
  if (json_object_size(removed) == 0) json_object_del(s->catalog, CATALOG_REMOVED);
}

/* Removing a user revokes its keys, but damage to its record does not. */
static int orphan_revoke(struct catalog_stored *s, const char *name, const json_t *key) {
  json_auto_t *user = catalog_words("users.%s", text_of(key, "user"));
  if (json_object_get(s->damaged, json_string_value(user))) return 0;
  return catalog_revoked_add_orphan(s, name, key);
}

int catalog_stored_finish(struct catalog_stored *s) {
  json_t *keys = catalog_entries(s->catalog, CATALOG_KEYS), *entry;
  json_t *buckets = catalog_entries(s->catalog, CATALOG_BUCKETS);
  const char *name;
  void *next;
  int err = 0;
  json_auto_t *names = users_join(s, &err);
  removed_join(s);
  json_object_foreach(catalog_entries(s->catalog, CATALOG_GROUPS), name, entry) {
    links_join(s, entry, CATALOG_POLICIES, &err);
  }
  json_object_foreach_safe(keys, next, name, entry) {
    const json_t *id = json_object_get(s->ids, text_of(entry, "user"));
    const bool his = json_equal(id, json_object_get(entry, "canonical_id"));
    if (!his && err == 0)
      err = catalog_retired_add(s, name, slice_str(text_of(entry, "canonical_id")));
    if (!his && err == 0) err = orphan_revoke(s, name, entry);
    json_object_del(entry, "canonical_id");
    json_object_del(entry, "created");
    if (!his) put_text(s->orphans, name, text_of(entry, "user"), "", &err);
    if (!his) json_object_del(keys, name);
  }
  json_object_foreach(buckets, name, entry) {
    const char *uuid = text_of(json_object_get(s->bucket_ids, name), "uuid");
    json_t *quota = json_object_get(s->quotas, uuid);
    if (quota) put(entry, "quota", json_incref(quota), &err);
    put(buckets, name, catalog_bucket_translate(entry, names), &err);
  }
  json_auto_t *retired = catalog_retired_select(s);
  if (json_object_size(retired)) put(s->catalog, CATALOG_RETIRED, json_incref(retired), &err);
  return err;
}

int catalog_stored_need_secrets(struct catalog_stored *s) {
  const char *name;
  json_t *unused;
  int count = 0;
  json_object_foreach(s->undecrypted, name, unused) {
    if (!catalog_entry(s->catalog, CATALOG_KEYS, name)) continue;
    json_auto_t *words = catalog_words("%s (its secret needs a missing encryption key)", name);
    if (!words || damage_note(s, "keys", json_string_value(words)) < 0) return -ENOMEM;
    count++;
  }
  return count;
}

int catalog_stored_write(const struct catalog_stored *s, bool secrets, struct byte_writer *w) {
  _cleanup_free_ const char **damaged = catalog_sorted_keys(s->damaged);
  if (!damaged) return -ENOMEM;
  put_bytes(w, SLICE_LIT("# A catalog of kofn; see `kofn help catalog`.\n"));
  put_bytes(w, slice_str(secrets ? "# It holds secret keys.\n"
                                 : "# It holds no secret keys; `--secrets` adds them.\n"));
  for (const char **path = damaged; *path; path++) {
    put_bytes(w, SLICE_LIT(CATALOG_INCOMPLETE));
    for (const char *c = *path; *c; c++) put_u8(w, *c >= ' ' && *c < 0x7f ? (uint8_t)*c : '?');
    put_u8(w, '\n');
  }
  put_u8(w, '\n');
  json_auto_t *catalog = alloc_checked(json_copy(s->catalog));
  int err = 0;
  if (!secrets && json_object_get(catalog, CATALOG_REVOKED))
    put(catalog, CATALOG_REVOKED, catalog_revoked_mask(catalog), &err);
  return err < 0 ? err : catalog_write(catalog, secrets, w);
}
