/* folders.c: see folders.h. */
#include "server/identity/directory/folders.h"

#include "server/identity/policy/policy_grantee.h"
#include "server/identity/users_root.h"
#include "storage/await/iter.h"

#define FOLDER_ITEMS_MAX 10000 /* A longer search ends, and the folder counts as not empty. */

/* ---- a bucket's policy ---- */

/* `folder` is a pattern of policy_folders. */
static bool folder_has_key(const char *folder, const struct bucket_info *b, struct slice key) {
  const size_t skip = strlen(b->name) + 1;
  _cleanup_free_ char *path = xcalloc(1, skip + key.len + 1);
  snprintf(path, skip + 1, "%s/", b->name);
  memcpy(path + skip, key.data, key.len);
  return policy_like(slice_str(folder), slice_of(path, skip + key.len));
}

/* Returns what all keys of the folder begin with. */
static struct slice folder_prefix(const char *folder) {
  const size_t plain = strcspn(folder, "*?"), skip = MIN(plain, strcspn(folder, "/") + 1);
  return slice_of(folder + skip, plain - skip);
}

static _waits_ int folder_has_data(struct object_layer *o, const struct bucket_info *b,
                                   const char *folder) {
  const struct slice prefix = folder_prefix(folder);
  _cleanup_(iter_free) struct iter versions = {o, b, .prefix = prefix};
  _cleanup_(iter_free) struct iter uploads = {o, b, .prefix = prefix};
  unsigned seen = 0;
  for (const struct object_version_item *v; (v = iter_next_version(&versions));)
    if (++seen > FOLDER_ITEMS_MAX ||
        (!v->marker && v->size > 0 && folder_has_key(folder, b, v->key)))
      return 1;
  if (versions.err < 0) return versions.err;
  for (const struct upload_item *u; (u = iter_next_upload(&uploads));)
    if (++seen > FOLDER_ITEMS_MAX || folder_has_key(folder, b, u->key)) return 1;
  return uploads.err;
}

_waits_ int folders_have_data(struct object_layer *o, const struct bucket_info *b,
                              const struct policy *policy, const char *name) {
  json_auto_t *folders = policy_folders(policy, name);
  const char *folder;
  int found = folders ? 0 : -ENOMEM;
  NAMES_FOREACH(folder, folders) {
    if (found == 0) found = folder_has_data(o, b, folder);
  }
  return found;
}

/* ---- named policies ---- */

static _waits_ bool has_predecessor(struct txn *t, const struct user_record *u) {
  struct slice id = {0};
  return txn_read(t, REMOVED_PREFIX, u->name, &id) &&
         (id.data || txn_read(t, RETIRED_PREFIX, u->name, &id)) && id.data &&
         !slice_eq(id, slice_str(u->canonical_id));
}

/* Returns NULL for a policy that is gone, built in or damaged. None of them goes by name. */
static _waits_ struct policy *link_policy(struct txn *t, const struct users_link *link) {
  _cleanup_free_ struct policy_record *record = xcalloc(1, sizeof *record);
  struct policy *policy = nullptr;
  struct slice text = {0};
  const char *why;
  if (txn_read(t, POLICY_KEY_PREFIX, link->name, &text) && text.data &&
      txn_link_is_live(t, POLICY_KEY_PREFIX, link) && policy_record_parse(text, record) == 0 &&
      policy_parse_identity(slice_str(record->document), record->dialect, &policy, &why) == -ENOMEM)
    txn_fail(t, -ENOMEM);
  return policy;
}

static _waits_ void policies_warn(struct txn *t, const struct users_links *policies,
                                  const char *name, json_t *answer) {
  for (unsigned i = 0; i < policies->count; i++) {
    struct policy *policy = link_policy(t, &policies->items[i]);
    json_auto_t *grants = alloc_checked(policy_folders(policy, name));
    const char *grant;
    if (policy_grants_to_name(policy, slice_str(name), false))
      txn_append(t, grants, json_string("what its conditions allow to that name"));
    policy_free(policy);
    NAMES_FOREACH(grant, grants) {
      txn_warn(t, answer,
               json_sprintf(REUSED_NAME_WARNING "%s, and the policy %s gives the new one %s", name,
                            policies->items[i].name, grant));
    }
  }
}

_waits_ void folders_check_user(struct txn *t, const struct user_record *u, json_t *answer) {
  const bool policies = txn_has(t, "policies") || txn_has(t, "add_policies");
  const bool groups = txn_has(t, "groups") || txn_has(t, "add_groups");
  if (!(policies || groups) || !has_predecessor(t, u)) return;
  if (policies) policies_warn(t, &u->policies, u->name, answer);
  for (unsigned i = 0; groups && i < u->groups.count; i++) {
    struct group_record g;
    struct slice text = {0};
    if (txn_read(t, GROUP_KEY_PREFIX, u->groups.items[i].name, &text) && text.data &&
        group_record_parse(text, &g) == 0)
      policies_warn(t, &g.policies, u->name, answer);
  }
}

/* All users are read to find the members, so that is done only if a policy has folders. */
_waits_ void folders_check_group(struct txn *t, const struct group_record *g, json_t *answer) {
  json_auto_t *probe = alloc_checked(json_object());
  policies_warn(t, &g->policies, "", probe);
  json_auto_t *names = json_object_size(probe) ? txn_scan(t, USER_KEY_PREFIX, nullptr) : nullptr;
  const char *name;
  NAMES_FOREACH(name, names) {
    txn_want(t, REMOVED_PREFIX, name);
    txn_want(t, RETIRED_PREFIX, name);
  }
  if (!txn_fetch(t)) return;
  NAMES_FOREACH(name, names) {
    struct user_record u;
    if (user_record_parse(txn_doc(t, USER_KEY_PREFIX, name), &u) < 0) continue;
    for (unsigned i = 0; i < u.groups.count; i++)
      if (u.groups.items[i].id == g->id && has_predecessor(t, &u))
        policies_warn(t, &g->policies, u.name, answer);
  }
}
