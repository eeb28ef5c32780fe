/* users.c: the directory's handlers for users. See job.h. */
#include <stdio.h>

#include "codec/sum/digest.h"
#include "config/base/err.h"
#include "config/base/hex.h"
#include "config/config.h"
#include "server/identity/directory/job.h"

#define NAME_RULE "name: 1 to 63 of A-Z a-z 0-9 . _ - @ +"
#define ID_RULE "canonical_id: 64 lower-case hex digits"
#define REMOVED_WARNING                                                                         \
  "a bucket policy that names this user stays as it is, and will apply to any new user of the " \
  "same name; remove the name from such policies before you use it again"

static bool is_root(const char *name) {
  return strcmp(name, S3_ROOT_NAME) == 0;
}

/* ---- listing ---- */

static json_t *entry_of(struct job *j, const struct user_record *u, const char *source) {
  return json_pack("{s:s, s:s, s:s, s:s, s:b, s:b, s:o, s:o, s:s, s:s}", "name", u->name,
                   "canonical_id", u->canonical_id, "display_name", u->display_name, "email",
                   u->email, "enabled", (int)u->enabled, "create_buckets", (int)!u->needs_policy,
                   "policies", job_link_names(j, POLICY_KEY_PREFIX, &u->policies), "groups",
                   job_link_names(j, GROUP_KEY_PREFIX, &u->groups), "source", source, "dialect",
                   dialect_name(u->dialect));
}

static void list_configured(struct job *j, const char *name, json_t *list) {
  const struct principal *p = users_configured(j->users, name);
  struct user_record u = {.enabled = true};
  if (!p) return;
  memcpy(u.name, p->name, sizeof u.name);
  memcpy(u.canonical_id, p->canonical_id, sizeof u.canonical_id);
  memcpy(u.display_name, p->display_name, sizeof u.display_name);
  memcpy(u.email, p->email, sizeof u.email);
  job_append(j, list, entry_of(j, &u, "configuration"));
}

static void list_stored(struct job *j, const char *name, json_t *list) {
  const struct slice text = job_read(j, USER_KEY_PREFIX, name);
  struct user_record u;
  if (!text.data || user_record_parse(text, &u) < 0) return;
  json_t *entry = entry_of(j, &u, "stored");
  json_object_set_new(entry, "created", json_integer((json_int_t)u.created_ms));
  job_append(j, list, entry);
}

static bool has_name(struct job *j) {
  return (j->r.name && user_name_valid(j->r.name)) || job_refuse(j, 400, "name is missing or none");
}

void users_list(struct job *j) {
  const char *name = j->r.name;
  const struct config *config = users_config(j->users);
  if (!job_needs_to_see(j, "admin:ListUsers", "admin:GetUser") || (name && !has_name(j))) return;
  json_t *list = json_array();
  if (name) {
    list_configured(j, name, list);
    if (json_array_size(list) == 0) list_stored(j, name, list);
    if (json_array_size(list) == 0) job_refuse(j, 404, "no such user");
  } else {
    const json_t *names = job_names(j, USER_KEY_PREFIX);
    for (unsigned i = 0; i < config->user_count; i++)
      list_configured(j, config->users[i].name, list);
    for (size_t i = 0; i < json_array_size(names); i++)
      list_stored(j, json_string_value(json_array_get(names, i)), list);
  }
  job_answer_list(j, "users", list);
}

/* ---- making and changing ---- */

/* Only root may choose a canonical id, because that makes the user the owner of its buckets. */
static bool user_new(struct job *j, struct user_record *u) {
  uint8_t id[SHA256_LEN];
  if (!job_needs(j, "admin:CreateUser")) return false;
  if (!job_take_text(j, "name", u->name, sizeof u->name, NAME_RULE) || !user_name_valid(u->name))
    return job_refuse(j, 400, NAME_RULE);
  if (!job_take_text(j, "canonical_id", u->canonical_id, sizeof u->canonical_id, ID_RULE) ||
      (u->canonical_id[0] && !canonical_id_valid(u->canonical_id)))
    return job_refuse(j, 400, ID_RULE);
  if (!job_is_root(j) && (u->canonical_id[0] || is_root(u->name)))
    return job_refuse(j, 403, "only root may choose a canonical id, or make the user root");
  if (!user_name_suits_old_hosts(u->name) && !job_needs_level(j, "a name with @ or +"))
    return false;
  if (!u->canonical_id[0]) {
    env_random(j->o->env, id, sizeof id);
    hex_encode(id, sizeof id, u->canonical_id);
  }
  if (users_configured(j->users, u->name) || users_configured(j->users, u->canonical_id))
    return job_refuse(j, 409, "the configuration has that user");
  u->enabled = true;
  u->created_ms = env_wall_ms(j->o->env);
  return !job_read(j, USER_KEY_PREFIX, u->name).data ||
         job_refuse(j, 409, "there is one of that name already");
}

/* Returns the document of a user that this caller may change, or refuses. */
static struct slice user_named(struct job *j) {
  if (!has_name(j)) return (struct slice){NULL, 0};
  if (users_configured(j->users, j->r.name))
    job_refuse(j, 409, "the configuration has it: change it there");
  else if (is_root(j->r.name) && j->r.verb == DIRECTORY_REMOVE)
    job_refuse(j, 409, "root stays; disable it instead");
  else if (is_root(j->r.name) && !job_is_root(j))
    job_refuse(j, 403, "only root may change the user root");
  else if (job_read(j, USER_KEY_PREFIX, j->r.name).data)
    return job_read(j, USER_KEY_PREFIX, j->r.name);
  else
    job_refuse(j, 404, "no such user");
  return (struct slice){NULL, 0};
}

/* A caller that may change nothing of a user does not learn which users exist. */
static bool user_existing(struct job *j, struct user_record *u) {
  static const char *const actions[] = {"admin:EnableUser",
                                        "admin:DisableUser",
                                        "admin:AttachUserOrGroupPolicy",
                                        "admin:AddUserToGroup",
                                        "admin:RemoveUserFromGroup",
                                        "admin:UpdatePolicyAssociation",
                                        "admin:CreateUser",
                                        NULL};
  if (!job_needs_any(j, actions)) return false;
  const struct slice text = user_named(j);
  if (!text.data) return false;
  return user_record_parse(text, u) == 0 || job_refuse(j, 503, "%s", err_words(ERR_CORRUPT));
}

static bool take_profile(struct job *j, struct user_record *u) {
  const bool changes = j->r.verb == DIRECTORY_CHANGE;
  if (!job_take_label(j, "display_name", u->display_name, sizeof u->display_name) ||
      !job_take_label(j, "email", u->email, sizeof u->email) ||
      !job_take_flag(j, "enabled", &u->enabled))
    return false;
  if (!u->display_name[0]) snprintf(u->display_name, sizeof u->display_name, "%s", u->name);
  if (changes && job_has(j, "enabled")) {
    u->times_disabled += !u->enabled;
    if (!job_needs(j, u->enabled ? "admin:EnableUser" : "admin:DisableUser")) return false;
  }
  return !(job_has(j, "display_name") || job_has(j, "email")) || job_needs(j, "admin:CreateUser");
}

/* Taking a user's last policy away must not give it more, so `needs_policy` stays set. */
static bool take_rights(struct job *j, struct user_record *u, bool *ret_asked, bool *ret_idle) {
  struct links_change policies, groups;
  const bool had_none = u->policies.count + u->groups.count == 0, needed = u->needs_policy;
  if (!job_take_links(j, "policies", POLICY_KEY_PREFIX, &u->policies, &policies) ||
      !job_take_links(j, "groups", GROUP_KEY_PREFIX, &u->groups, &groups))
    return false;
  const bool gains = policies.adds || groups.adds;
  bool creates = !needed && !(had_none && gains);
  if (!job_take_flag(j, "create_buckets", &creates)) return false;
  u->needs_policy = !creates;
  *ret_idle = job_is_idle(j, policies) || job_is_idle(j, groups);
  *ret_asked = policies.asked || groups.asked || job_has(j, "create_buckets");
  if ((gains || u->needs_policy) && is_root(u->name))
    return job_refuse(j, 409, "root may do everything, and takes no policies or groups");
  const bool sets =
      j->r.verb == DIRECTORY_CHANGE && job_has(j, "create_buckets") && u->needs_policy != needed;
  return (!(policies.adds || policies.removes || sets) || job_needs_attach(j)) &&
         (!groups.adds || job_needs(j, "admin:AddUserToGroup")) &&
         (!groups.removes || job_needs(j, "admin:RemoveUserFromGroup")) &&
         (!(gains || u->needs_policy) || job_needs_level(j, "policies and groups"));
}

/* The dialect decides what the user's policies mean, so changing it is like attaching one. */
static bool take_dialect(struct job *j, struct user_record *u) {
  const bool was_minio = u->dialect == DIALECT_MINIO;
  if (!job_take_dialect(j, &u->dialect)) return false;
  const bool is_minio = u->dialect == DIALECT_MINIO;
  if (j->r.verb == DIRECTORY_CHANGE && is_minio != was_minio && !job_needs_attach(j)) return false;
  if (!is_minio) return true;
  if (is_root(u->name))
    return job_refuse(j, 409, "root has no dialect of its own; it follows server.dialect");
  u->needs_policy = true;
  return !json_is_true(json_object_get(j->r.in, "create_buckets")) ||
         job_refuse(j, 400, "create_buckets: a user of the dialect minio needs a policy for that");
}

void users_change(struct job *j) {
  struct user_record u = {.name = ""};
  const bool creates = j->r.verb == DIRECTORY_CREATE;
  bool rights = false, idle = false;
  if (!(creates ? user_new(j, &u) : user_existing(j, &u))) return;
  if (!take_profile(j, &u) || !take_rights(j, &u, &rights, &idle) || !take_dialect(j, &u)) return;
  user_record_write(&u, &j->text);
  if (creates) {
    job_audit_fields(j, "CreateUser", u.name);
    job_write(j, USER_KEY_PREFIX, u.name, "created",
              json_pack("{s:s, s:s, s:s, s:s, s:s}", "name", u.name, "canonical_id", u.canonical_id,
                        "display_name", u.display_name, "email", u.email, "dialect",
                        dialect_name(u.dialect)));
    return;
  }
  const bool more =
      rights || job_has(j, "dialect") || job_has(j, "display_name") || job_has(j, "email");
  if (!more && !job_has(j, "enabled"))
    job_refuse(j, 400,
               "enabled: true or false; or display_name, email, dialect, policies or groups");
  job_audit_fields(j, more ? "ChangeUser" : u.enabled ? "EnableUser" : "DisableUser", u.name);
  job_write(j, USER_KEY_PREFIX, j->r.name,
            more        ? "changed"
            : u.enabled ? "enabled"
                        : "disabled",
            json_pack("{s:s, s:s*}", "status", idle ? "unchanged" : "changed", "dialect",
                      job_has(j, "dialect") ? dialect_name(u.dialect) : NULL));
}

void users_remove(struct job *j) {
  if (!job_needs(j, "admin:DeleteUser") || !user_named(j).data) return;
  job_audit(j, "RemoveUser", j->r.name, NULL, NULL);
  job_write(j, USER_KEY_PREFIX, j->r.name, "removed",
            json_pack("{s:s, s:[s]}", "status", "removed", "warnings", REMOVED_WARNING));
}
