/* revoked.c: see revoked.h. */
#include "server/catalog/cluster/revoked.h"

#include <errno.h>

#include "server/identity/directory/tombstones.h"

struct trim {
  struct users *users;
  const struct catalog_stored *stored;
  struct catalog_plan *plan;
  json_t *removed; /* the set of the users that stay removed */
};

static void note(struct catalog_plan *plan, const json_t *change, const char *what) {
  json_array_append_new(
      plan->notes,
      catalog_words("the %s %s %s; update the file, or enforce it with `kofn catalog apply`",
                    text_of(change, "kind"), text_of(change, "name"), what));
}

static bool field_drop(json_t *fields, const char *field) {
  for (size_t i = 0; i < json_array_size(fields); i++)
    if (strcmp(text_of(json_array_get(fields, i), "field"), field) == 0)
      return json_array_remove(fields, i) == 0;
  return false;
}

static _waits_ int secret_is_revoked(const struct trim *t, const json_t *change,
                                     const json_t *target) {
  const char *name = text_of(change, "name");
  if (!catalog_change_has(change, "secret_key")) return 0;
  if (json_object_get(t->stored->orphans, name)) return 1;
  return tombstone_has_secret(t->users, name, text_of(target, "secret_key"));
}

/* Returns 1 if the entry may be created, else 0 or an error. */
static _waits_ int creation_trim(const struct trim *t, const json_t *change, const json_t *target) {
  const enum catalog_section section = catalog_change_section(change);
  const char *name = text_of(change, "name");
  if (json_object_get(t->removed, text_of(target, section == CATALOG_KEYS ? "user" : "owner"))) {
    note(t->plan, change, "is not created, because its user was removed");
    return 0;
  }
  if (key_is_of_import(text_of(target, "user"), text_of(target, "name"))) {
    note(t->plan, change, "is not created, because it belonged to an import");
    return 0;
  }
  const int revoked = section == CATALOG_USERS ? tombstone_has_user(t->users, name)
                                               : secret_is_revoked(t, change, target);
  if (revoked <= 0) return revoked < 0 ? revoked : 1;
  note(t->plan, change, "stays removed");
  return section == CATALOG_USERS && json_object_set(t->removed, name, json_true()) < 0 ? -ENOMEM
                                                                                        : 0;
}

/* The file may still shorten a key's life, or renew the key with a new date. */
static _waits_ int expiry_is_revoked(const struct trim *t, const char *name, const json_t *target) {
  const char *is = text_of(catalog_entry(t->stored->catalog, CATALOG_KEYS, name), "expires");
  const char *wanted = text_of(target, "expires");
  return is[0] && strcmp(wanted, is) > 0 ? tombstone_has_term(t->users, name, wanted) : 0;
}

static _waits_ int key_trim(const struct trim *t, const json_t *change, const json_t *target) {
  const char *name = text_of(change, "name");
  json_t *fields = json_object_get(change, "fields");
  int revoked = secret_is_revoked(t, change, target);
  if (revoked < 0) return revoked;
  if (revoked && field_drop(fields, "secret_key"))
    note(t->plan, change, "keeps its secret, because the file's was revoked");
  revoked = expiry_is_revoked(t, name, target);
  if (revoked < 0) return revoked;
  if (revoked && field_drop(fields, "expires")) note(t->plan, change, "keeps its expiry");
  if (!catalog_change_has(change, "policy") || json_object_get(target, "policy")) return 0;
  revoked = tombstone_has_term(t->users, name, "readwrite");
  if (revoked <= 0) return revoked;
  field_drop(fields, "policy");
  field_drop(fields, "dialect");
  note(t->plan, change, "keeps its inline policy");
  return 0;
}

/* Returns 1 if something is left of the change, else 0 or an error. */
static _waits_ int change_trim(const struct trim *t, const json_t *change) {
  const enum catalog_section section = catalog_change_section(change);
  if (section < CATALOG_USERS) return 1;
  const json_t *target = catalog_entry(t->plan->target, section, text_of(change, "name"));
  if (catalog_change_is(change, "create")) return creation_trim(t, change, target);
  if (section == CATALOG_BUCKETS) return 1;
  json_t *fields = json_object_get(change, "fields");
  if (!json_is_false(json_object_get(target, "enabled")) && field_drop(fields, "enabled"))
    note(t->plan, change, "stays disabled");
  const int err = section == CATALOG_KEYS ? key_trim(t, change, target) : 0;
  return err < 0 ? err : json_array_size(fields) > 0;
}

/* The plan has users before their keys and buckets. */
_waits_ int catalog_plan_keep_revoked(struct users *users, const struct catalog_stored *stored,
                                      struct catalog_plan *plan) {
  json_auto_t *removed = json_object();
  const struct trim t = {users, stored, plan, removed};
  for (size_t i = 0; i < json_array_size(plan->changes);) {
    const int left = change_trim(&t, json_array_get(plan->changes, i));
    if (left < 0) return left;
    if (left)
      i++;
    else
      json_array_remove(plan->changes, i);
  }
  return 0;
}
