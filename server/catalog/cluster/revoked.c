/* revoked.c: see revoked.h. */
#include "server/catalog/cluster/revoked.h"

#include "server/identity/directory/directory.h"

static void note(struct catalog_plan *plan, const json_t *change, const char *what) {
  json_array_append_new(
      plan->notes,
      catalog_words("the %s %s %s; update the file, or enforce it with `kofn catalog apply`",
                    catalog_text(change, "kind"), catalog_text(change, "name"), what));
}

static bool field_drop(json_t *fields, const char *field) {
  for (size_t i = 0; i < json_array_size(fields); i++)
    if (strcmp(catalog_text(json_array_get(fields, i), "field"), field) == 0)
      return json_array_remove(fields, i) == 0;
  return false;
}

/* Returns 1 if something is left of the change, else 0 or an error. */
static _waits_ int change_trim(struct users *users, const struct catalog_stored *stored,
                               struct catalog_plan *plan, json_t *change) {
  const enum catalog_section section = catalog_change_section(change);
  if (section != CATALOG_KEYS && section != CATALOG_USERS) return 1;
  const char *name = catalog_text(change, "name");
  const json_t *target = catalog_entry(plan->target, section, name);
  int revoked = 0;
  if (catalog_change_has(change, "secret_key"))
    revoked = json_object_get(stored->orphans, name)
                  ? 1
                  : directory_is_revoked(users, name, catalog_text(target, "secret_key"));
  if (revoked < 0) return revoked;
  if (catalog_change_is(change, "create")) {
    if (revoked) note(plan, change, "stays removed");
    return !revoked;
  }
  json_t *fields = json_object_get(change, "fields");
  if (revoked && field_drop(fields, "secret_key"))
    note(plan, change, "keeps its secret, because the file's was revoked");
  if (!json_is_false(json_object_get(target, "enabled")) && field_drop(fields, "enabled"))
    note(plan, change, "stays disabled");
  if (!json_object_get(target, "expires") && field_drop(fields, "expires"))
    note(plan, change, "keeps its expiry");
  return json_array_size(fields) > 0;
}

_waits_ int catalog_plan_keep_revoked(struct users *users, const struct catalog_stored *stored,
                                      struct catalog_plan *plan) {
  for (size_t i = json_array_size(plan->changes); i-- > 0;) {
    const int left = change_trim(users, stored, plan, json_array_get(plan->changes, i));
    if (left < 0) return left;
    if (!left) json_array_remove(plan->changes, i);
  }
  return 0;
}
