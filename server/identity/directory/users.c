/* users.c: the directory's handlers for users. See txn.h. */
#include "codec/sum/digest.h"
#include "config/base/hex.h"
#include "config/config.h"
#include "server/identity/builtin.h"
#include "server/identity/directory/folders.h"
#include "server/identity/users_root.h"

#define NAME_RULE "name: 1 to 63 of A-Z a-z 0-9 . _ - @ +"
#define ID_RULE "canonical_id: 64 lower-case hex digits"
#define REMOVED_WARNING                                                                         \
  "a bucket policy that names this user stays as it is, and will apply to any new user of the " \
  "same name; remove the name from such policies before you use it again"

static bool is_root(const char *name) {
  return strcmp(name, S3_ROOT_NAME) == 0;
}

/* ---- listing ---- */

static json_t *entry_of(struct txn *t, const struct user_record *u, const char *source) {
  return json_pack("{s:s, s:s, s:s, s:s, s:b, s:b, s:o, s:o, s:s, s:s}", "name", u->name,
                   "canonical_id", u->canonical_id, "display_name", u->display_name, "email",
                   u->email, "enabled", (int)u->enabled, "create_buckets", (int)!u->needs_policy,
                   "policies", txn_link_names(t, POLICY_KEY_PREFIX, &u->policies), "groups",
                   txn_link_names(t, GROUP_KEY_PREFIX, &u->groups), "source", source, "dialect",
                   dialect_name(u->dialect));
}

static void list_configured(struct txn *t, const char *name, json_t *list) {
  const struct principal *p = users_configured(t->users, name);
  struct user_record u = {.enabled = true};
  if (!p) return;
  memcpy(u.name, p->name, sizeof u.name);
  memcpy(u.canonical_id, p->canonical_id, sizeof u.canonical_id);
  memcpy(u.display_name, p->display_name, sizeof u.display_name);
  memcpy(u.email, p->email, sizeof u.email);
  txn_append(t, list, entry_of(t, &u, "configuration"));
}

static _waits_ bool list_stored(struct txn *t, json_t *list) {
  json_auto_t *names = txn_scan(t, USER_KEY_PREFIX, t->r.name);
  struct user_record u;
  const char *name;
  if (!names) return false;
  NAMES_FOREACH(name, names) {
    if (user_record_parse(txn_doc(t, USER_KEY_PREFIX, name), &u) < 0) continue;
    txn_want_links(t, POLICY_KEY_PREFIX, &u.policies);
    txn_want_links(t, GROUP_KEY_PREFIX, &u.groups);
  }
  if (!txn_fetch(t)) return false;
  NAMES_FOREACH(name, names) {
    if (user_record_parse(txn_doc(t, USER_KEY_PREFIX, name), &u) < 0) continue;
    json_t *entry = entry_of(t, &u, "stored");
    json_object_set_new(entry, "created", json_integer((json_int_t)u.created_ms));
    txn_append(t, list, entry);
  }
  return true;
}

static bool has_name(struct txn *t) {
  return (t->r.name && user_name_valid(t->r.name)) ||
         txn_refuse(t, DIRECTORY_INVALID, "name is missing or invalid");
}

_waits_ bool users_list(struct txn *t) {
  const char *name = t->r.name;
  const struct config *config = users_config(t->users);
  if (!txn_needs_to_see(t, "admin:ListUsers", "admin:GetUser") || (name && !has_name(t)))
    return false;
  json_auto_t *list = json_array();
  if (name) list_configured(t, name, list);
  for (unsigned i = 0; !name && i < config->user_count; i++)
    list_configured(t, config->users[i].name, list);
  if ((!name || json_array_size(list) == 0) && !list_stored(t, list)) return false;
  if (name && json_array_size(list) == 0)
    return txn_refuse(t, DIRECTORY_NO_SUCH_USER, "no such user");
  return txn_answer_list(t, "users", list);
}

/* ---- making and changing ---- */

/* Only root may choose a canonical id, because that makes the user the owner of its buckets. */
static _waits_ bool user_new(struct txn *t, struct user_record *u) {
  uint8_t id[SHA256_LEN];
  if (!txn_needs(t, "admin:CreateUser")) return false;
  if (!txn_take_text(t, "name", u->name, sizeof u->name, NAME_RULE) || !user_name_valid(u->name))
    return txn_refuse(t, DIRECTORY_INVALID, NAME_RULE);
  if (!txn_take_text(t, "canonical_id", u->canonical_id, sizeof u->canonical_id, ID_RULE) ||
      (u->canonical_id[0] && !canonical_id_valid(u->canonical_id)))
    return txn_refuse(t, DIRECTORY_INVALID, ID_RULE);
  if (!txn_is_root(t) && (u->canonical_id[0] || is_root(u->name)))
    return txn_refuse(t, DIRECTORY_DENIED,
                      "only root may choose a canonical id, or make the user root");
  if (!u->canonical_id[0]) {
    env_random(t->o->env, id, sizeof id);
    hex_encode(id, sizeof id, u->canonical_id);
  }
  if (users_configured(t->users, u->name) || users_configured(t->users, u->canonical_id))
    return txn_refuse(t, DIRECTORY_NOT_ALLOWED, "this user is defined in the configuration file");
  u->enabled = true;
  u->created_ms = env_wall_ms(t->o->env);
  struct slice text;
  return txn_read(t, USER_KEY_PREFIX, u->name, &text) && (!text.data || txn_refuse_taken(t));
}

/* Reads the document of a user that this caller may change. */
static _waits_ bool user_read(struct txn *t, struct slice *ret_text) {
  if (!has_name(t)) return false;
  if (users_configured(t->users, t->r.name))
    return txn_refuse(t, DIRECTORY_NOT_ALLOWED,
                      "it is defined in the configuration file; change it there");
  if (is_root(t->r.name) && t->r.verb == DIRECTORY_REMOVE)
    return txn_refuse(t, DIRECTORY_NOT_ALLOWED, "root cannot be removed; disable it instead");
  if (is_root(t->r.name) && !txn_is_root(t))
    return txn_refuse(t, DIRECTORY_DENIED, "only root may change the user root");
  return txn_read(t, USER_KEY_PREFIX, t->r.name, ret_text) &&
         (ret_text->data || txn_refuse(t, DIRECTORY_NO_SUCH_USER, "no such user"));
}

/* A caller that may change nothing of a user does not learn which users exist. */
static _waits_ bool user_existing(struct txn *t, struct user_record *u) {
  static const char *const actions[] = {"admin:EnableUser",
                                        "admin:DisableUser",
                                        "admin:AttachUserOrGroupPolicy",
                                        "admin:AddUserToGroup",
                                        "admin:RemoveUserFromGroup",
                                        "admin:UpdatePolicyAssociation",
                                        "admin:CreateUser",
                                        nullptr};
  struct slice text = {0};
  if (!txn_needs_any(t, actions) || !user_read(t, &text)) return false;
  return user_record_parse(text, u) == 0 || txn_fail(t, ERR_CORRUPT);
}

static bool take_profile(struct txn *t, struct user_record *u) {
  const bool changes = t->r.verb == DIRECTORY_CHANGE;
  if (!txn_take_label(t, "display_name", u->display_name, sizeof u->display_name) ||
      !txn_take_label(t, "email", u->email, sizeof u->email) ||
      !txn_take_flag(t, "enabled", &u->enabled))
    return false;
  if (!u->display_name[0]) snprintf(u->display_name, sizeof u->display_name, "%s", u->name);
  if (changes && txn_has(t, "enabled")) {
    u->times_disabled += !u->enabled;
    if (!txn_needs(t, u->enabled ? "admin:EnableUser" : "admin:DisableUser")) return false;
  }
  return !(txn_has(t, "display_name") || txn_has(t, "email")) || txn_needs(t, "admin:CreateUser");
}

/* Taking a user's last policy away must not give it more, so `needs_policy` stays set. */
static _waits_ bool take_rights(struct txn *t, struct user_record *u, bool *ret_asked,
                                bool *ret_idle) {
  struct links_change policies, groups;
  const bool had_none = u->policies.count + u->groups.count == 0, needed = u->needs_policy;
  if (!txn_take_links(t, "policies", POLICY_KEY_PREFIX, &u->policies, &policies) ||
      !txn_take_links(t, "groups", GROUP_KEY_PREFIX, &u->groups, &groups))
    return false;
  const bool gains = policies.adds || groups.adds;
  bool creates = !needed && !(had_none && gains);
  if (!txn_take_flag(t, "create_buckets", &creates)) return false;
  u->needs_policy = !creates;
  *ret_idle = txn_is_idle(t, policies) || txn_is_idle(t, groups);
  *ret_asked = policies.asked || groups.asked || txn_has(t, "create_buckets");
  if ((gains || u->needs_policy) && is_root(u->name))
    return txn_refuse(t, DIRECTORY_NOT_ALLOWED,
                      "root may do everything, and takes no policies or groups");
  const bool sets =
      t->r.verb == DIRECTORY_CHANGE && txn_has(t, "create_buckets") && u->needs_policy != needed;
  return (!(policies.adds || policies.removes || sets) || txn_needs_attach(t)) &&
         (!groups.adds || txn_needs(t, "admin:AddUserToGroup")) &&
         (!groups.removes || txn_needs(t, "admin:RemoveUserFromGroup"));
}

/* The dialect decides what the user's policies mean, so changing it is like attaching one. */
static bool take_dialect(struct txn *t, struct user_record *u) {
  const bool was_minio = u->dialect == DIALECT_MINIO;
  if (!txn_take_dialect(t, &u->dialect)) return false;
  const bool is_minio = u->dialect == DIALECT_MINIO;
  if (t->r.verb == DIRECTORY_CHANGE && is_minio != was_minio && !txn_needs_attach(t)) return false;
  if (!is_minio) return true;
  if (is_root(u->name))
    return txn_refuse(t, DIRECTORY_NOT_ALLOWED,
                      "root has no dialect of its own; it follows server.dialect");
  u->needs_policy = true;
  return !json_is_true(json_object_get(t->r.in, "create_buckets")) ||
         txn_refuse(t, DIRECTORY_INVALID,
                    "create_buckets: a user of the dialect minio needs a policy for that");
}

static bool take_adoption(struct txn *t) {
  bool adopts = false;
  if (!txn_take_flag(t, "adopt_files", &adopts)) return false;
  return !adopts || txn_is_root(t) ||
         txn_refuse(t, DIRECTORY_DENIED, "only root may let a user adopt files");
}

_waits_ void txn_warn_of_overrides(struct txn *t, const struct users_links *policies,
                                   const char *who, json_t *answer) {
  for (unsigned i = 0; i < policies->count; i++) {
    const char *name = policies->items[i].name;
    struct slice stored = {0};
    if (builtin_policy_find(name) < 0 || !txn_read(t, POLICY_KEY_PREFIX, name, &stored) ||
        !stored.data)
      continue;
    txn_warn(t, answer,
             json_sprintf(NO_OVERRIDE_WARNING "%s gets the built-in policy %s and not its override",
                          who, name));
  }
}

/* Returns `answer`. */
static _waits_ json_t *warn_of_overrides(struct txn *t, const struct user_record *u,
                                         json_t *answer) {
  if (u->dialect == DIALECT_MINIO) return answer;
  if (txn_has(t, "policies") || txn_has(t, "add_policies") || txn_has(t, "dialect"))
    txn_warn_of_overrides(t, &u->policies, u->name, answer);
  if (!txn_has(t, "groups") && !txn_has(t, "add_groups") && !txn_has(t, "dialect")) return answer;
  for (unsigned i = 0; i < u->groups.count; i++) {
    struct group_record g;
    struct slice text = {0};
    if (txn_read(t, GROUP_KEY_PREFIX, u->groups.items[i].name, &text) && text.data &&
        group_record_parse(text, &g) == 0)
      txn_warn_of_overrides(t, &g.policies, u->name, answer);
  }
  return answer;
}

_waits_ bool users_create(struct txn *t) {
  struct user_record u = {.name = ""};
  bool rights, idle;
  if (!user_new(t, &u) || !take_profile(t, &u) || !take_rights(t, &u, &rights, &idle) ||
      !take_dialect(t, &u) || !take_adoption(t))
    return false;
  INVARIANT(!is_root(u.name) || txn_is_root(t));
  json_auto_t *answer = json_pack("{s:s, s:s, s:s, s:s, s:s}", "name", u.name, "canonical_id",
                                  u.canonical_id, "display_name", u.display_name, "email", u.email,
                                  "dialect", dialect_name(u.dialect));
  if (!tombstone_check_name(t, u.name, u.canonical_id, answer)) return false;
  folders_check_user(t, &u, answer);
  /* A key that has outlasted the user's removal must not work again with the old canonical id. A
   * user that was lost with its drives has no tombstone, and gets its keys back. */
  const bool restores = txn_has(t, "canonical_id") && !is_root(u.name) && !t->result->error;
  const bool removed =
      txn_doc(t, REMOVED_PREFIX, u.name).data || txn_doc(t, RETIRED_PREFIX, u.name).data;
  if (restores && removed && !keys_remove_orphans(t, u.name)) return false;
  user_record_write(&u, &t->text);
  txn_audit_fields(t, "CreateUser", u.name);
  return txn_write(t, USER_KEY_PREFIX, u.name, "created", warn_of_overrides(t, &u, TAKE(answer)));
}

_waits_ bool users_change(struct txn *t) {
  struct user_record u = {.name = ""};
  bool rights = false, idle = false;
  if (!user_existing(t, &u) || !take_profile(t, &u) || !take_rights(t, &u, &rights, &idle) ||
      !take_dialect(t, &u))
    return false;
  const bool more =
      rights || txn_has(t, "dialect") || txn_has(t, "display_name") || txn_has(t, "email");
  if (!more && !txn_has(t, "enabled"))
    return txn_refuse(
        t, DIRECTORY_INVALID,
        "enabled: true or false; or display_name, email, dialect, policies or groups");
  INVARIANT(!is_root(t->r.name) || txn_is_root(t));
  user_record_write(&u, &t->text);
  txn_audit_fields(t, more ? "ChangeUser" : u.enabled ? "EnableUser" : "DisableUser", u.name);
  const char *done = more ? "changed" : u.enabled ? "enabled" : "disabled";
  json_t *answer = json_pack("{s:s, s:s*}", "status", idle ? "unchanged" : "changed", "dialect",
                             txn_has(t, "dialect") ? dialect_name(u.dialect) : nullptr);
  if (!idle) folders_check_user(t, &u, answer);
  return txn_write(t, USER_KEY_PREFIX, t->r.name, done, warn_of_overrides(t, &u, answer));
}

_waits_ bool users_remove(struct txn *t) {
  struct slice text = {0};
  if (!txn_needs(t, "admin:DeleteUser") || !user_read(t, &text) || !tombstone_write_user(t, text))
    return false;
  struct user_record u;
  const char *id = user_record_parse(text, &u) == 0 ? u.canonical_id : nullptr;
  txn_audit(t, "RemoveUser", t->r.name, nullptr, nullptr);
  json_t *answer = json_pack("{s:s, s:s*, s:[s*]}", "status", "removed", "canonical_id", id,
                             "warnings", t->too_full ? REMOVED_WARNING : nullptr);
  if (!txn_write(t, USER_KEY_PREFIX, t->r.name, "removed", answer)) return false;
  /* The user goes first, because that stops all its keys at once, whatever follows. */
  if (keys_remove_orphans(t, t->r.name)) return true;
  t->result->error = DIRECTORY_OK;
  txn_warn(t, answer, json_string("some access keys of the user are still listed, but never work"));
  return !t->result->error;
}
