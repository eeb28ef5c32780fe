/* policies.c: the directory's handlers for named policies. See job.h. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/config.h"
#include "server/identity/builtin.h"
#include "server/identity/directory/job.h"

#define HOLDERS_NAMED_BYTES 160 /* Further holders are only counted. */

json_t *job_describe_policy(struct job *j, json_t *entry, const char *text, enum dialect dialect) {
  struct policy *parsed = NULL;
  const char *why = NULL;
  char words[POLICY_FLAW_BYTES];
  json_object_set_new(entry, "dialect", json_string(dialect_name(dialect)));
  if (!strchr(text, '{') || policy_parse_identity(slice_str(text), dialect, &parsed, &why) < 0)
    return entry;
  json_t *warnings = json_array();
  for (unsigned at = 0; policy_warning_next(parsed, &at, words);)
    job_append(j, warnings, json_string(words));
  if (json_array_size(warnings) > 0) json_object_set(entry, "warnings", warnings);
  json_decref(warnings);
  policy_free(parsed);
  return entry;
}

static void describe_stored(struct job *j, json_t *entry, const char *name,
                            const struct policy_record *p) {
  job_describe_policy(j, entry, p->document, p->dialect);
  if (builtin_policy_find(name) < 0) return;
  if (!json_object_get(entry, "warnings")) json_object_set_new(entry, "warnings", json_array());
  job_append(j, json_object_get(entry, "warnings"), json_string(BUILTIN_OVERRIDE_WARNING));
}

/* A built-in document has no dialect of its own. It is read in that of its user. */
static void list_one(struct job *j, const char *name, json_t *list) {
  const int builtin = builtin_policy_find(name);
  const struct slice stored = job_read(j, POLICY_KEY_PREFIX, name);
  struct policy_record p;
  if (!stored.data && builtin < 0) return;
  const char *text = stored.data ? NULL : builtin_policies[builtin].document;
  p.created_ms = 0;
  if (stored.data && policy_record_parse(stored, &p) == 0) text = p.document;
  json_t *document = text ? json_loads(text, 0, NULL) : NULL;
  json_t *entry =
      json_pack("{s:s, s:b, s:o?}", "name", name, "builtin", builtin >= 0, "document", document);
  if (p.created_ms) json_object_set_new(entry, "created", json_integer((json_int_t)p.created_ms));
  if (!document) json_object_set_new(entry, "unreadable", json_true());
  if (stored.data && builtin >= 0) json_object_set_new(entry, "overridden", json_true());
  if (stored.data && document) describe_stored(j, entry, name, &p);
  job_append(j, list, entry);
}

void policies_list(struct job *j) {
  const char *name = j->r.name;
  if (!job_needs_to_see(j, "admin:ListUserPolicies", "admin:GetPolicy")) return;
  if (name && !job_has_link_name(j)) return;
  const json_t *names = name ? NULL : job_names(j, POLICY_KEY_PREFIX);
  json_t *list = json_array();
  if (name) list_one(j, name, list);
  for (int i = 0; !name && i < BUILTIN_POLICIES; i++) list_one(j, builtin_policies[i].name, list);
  for (size_t i = 0; i < json_array_size(names); i++) {
    const char *stored = json_string_value(json_array_get(names, i));
    if (builtin_policy_find(stored) < 0) list_one(j, stored, list);
  }
  if (json_array_size(list) == 0) job_refuse(j, 404, "no such policy");
  job_answer_list(j, "policies", list);
}

static void refuse_not_stored(struct job *j) {
  if (builtin_policy_find(j->r.name) < 0)
    job_refuse(j, 404, "no such policy");
  else
    job_refuse(j, 409, "%s is built in and has no override to change or remove", j->r.name);
}

static bool check_override(struct job *j, enum dialect dialect, bool only_dialect) {
  return builtin_policy_find(j->r.name) < 0 || dialect == DIALECT_MINIO ||
         job_refuse(j, 409,
                    "%s is built in, and only a policy of the dialect minio can override it%s",
                    j->r.name, only_dialect ? "" : "; choose another name");
}

bool job_check_policy(struct job *j, int err, const char *why, const struct policy *parsed) {
  char flaw[POLICY_FLAW_BYTES];
  if (err == -ENOMEM) return job_refuse(j, 503, "out of memory");
  if (err < 0) return job_refuse(j, 400, "policy: %s", why);
  return j->r.flaws_checked || !policy_flaw_find(parsed, flaw) ||
         job_refuse(j, 400, "policy: %s", flaw);
}

static bool take_document(struct job *j, char out[POLICY_BYTES_MAX + 1]) {
  json_t *document = json_copy(j->r.in);
  json_object_del(document, "dialect");
  const size_t len = json_dumpb(document, out, POLICY_BYTES_MAX, JSON_COMPACT);
  json_decref(document);
  if (len > POLICY_BYTES_MAX)
    return job_refuse(j, 400, "policy: it has %zu bytes without white space, and at most %d fit",
                      len, POLICY_BYTES_MAX);
  out[len] = 0;
  return true;
}

static bool check_document(struct job *j, const struct policy_record *p) {
  struct policy *parsed = NULL;
  const char *why = NULL;
  const int err = policy_parse_identity(slice_str(p->document), p->dialect, &parsed, &why);
  const bool good = job_check_policy(j, err, why, parsed);
  policy_free(parsed);
  return good;
}

void policies_change(struct job *j) {
  struct policy_record p = {job_new_id(j), env_wall_ms(j->o->env),
                            .dialect = users_config(j->users)->server.dialect};
  const bool only_dialect =
      j->r.dialect == DIALECT_UNSET && job_has(j, "dialect") && json_object_size(j->r.in) == 1;
  if (!job_needs(j, "admin:CreatePolicy") || !job_has_link_name(j)) return;
  if (!job_needs_level(j, "named policies")) return;
  const struct slice text = job_read(j, POLICY_KEY_PREFIX, j->r.name);
  if (text.data && j->r.verb == DIRECTORY_CREATE)
    job_refuse(j, 409, "there is one of that name already");
  else if (text.data && policy_record_parse(text, &p) < 0)
    job_refuse(j, 409, "the policy cannot be read; remove it and make it anew");
  else if (!text.data && only_dialect)
    refuse_not_stored(j);
  if (j->status != 0 || !job_take_dialect(j, &p.dialect) ||
      !check_override(j, p.dialect, only_dialect))
    return;
  if ((!only_dialect && !take_document(j, p.document)) || !check_document(j, &p)) return;
  const char *done = text.data ? "changed" : "created";
  policy_record_write(&p, &j->text);
  job_audit_policy(j, text.data ? "ChangePolicy" : "CreatePolicy", j->r.name, NULL, p.document,
                   p.dialect);
  job_write(j, POLICY_KEY_PREFIX, j->r.name, done, NULL);
  describe_stored(j, j->answer, j->r.name, &p);
}

struct holders {
  char names[HOLDERS_NAMED_BYTES + USERS_KEY_BYTES_MAX + 2];
  size_t unnamed;
};

static void holders_add(struct job *j, struct holders *h, const char *kind, const char *name,
                        const struct users_links *policies) {
  for (unsigned i = 0; i < policies->count; i++) {
    const struct users_link *link = &policies->items[i];
    if (strcmp(link->name, j->r.name) != 0 || !job_link_is_live(j, POLICY_KEY_PREFIX, link))
      continue;
    const size_t len = strlen(h->names);
    if (len < HOLDERS_NAMED_BYTES)
      snprintf(h->names + len, sizeof h->names - len, "%s%s %s", len ? ", " : "", kind, name);
    else
      h->unnamed++;
  }
}

/* Removing a policy lifts its Deny statements, which must not happen unseen. */
static void refuse_if_attached(struct job *j) {
  const json_t *users = job_names(j, USER_KEY_PREFIX), *groups = job_names(j, GROUP_KEY_PREFIX);
  struct holders h = {""};
  struct user_record u;
  struct group_record g;
  char more[40] = "";
  for (size_t i = 0; i < json_array_size(users); i++) {
    const char *name = json_string_value(json_array_get(users, i));
    const struct slice text = job_read(j, USER_KEY_PREFIX, name);
    if (text.data && user_record_parse(text, &u) == 0)
      holders_add(j, &h, "user", name, &u.policies);
  }
  for (size_t i = 0; i < json_array_size(groups); i++) {
    const char *name = json_string_value(json_array_get(groups, i));
    const struct slice text = job_read(j, GROUP_KEY_PREFIX, name);
    if (text.data && group_record_parse(text, &g) == 0)
      holders_add(j, &h, "group", name, &g.policies);
  }
  if (h.unnamed) snprintf(more, sizeof more, " and %zu more", h.unnamed);
  if (h.names[0])
    job_refuse(j, 409, "the policy is attached to %s%s; detach it first, or use --force%s", h.names,
               more, builtin_policy_find(j->r.name) < 0 ? "" : " to restore the built-in policy");
}

void policies_remove(struct job *j) {
  if (!job_needs(j, "admin:DeletePolicy") || !job_has_link_name(j)) return;
  if (!job_read(j, POLICY_KEY_PREFIX, j->r.name).data) refuse_not_stored(j);
  if (j->status == 0 && j->r.only_unattached) refuse_if_attached(j);
  job_audit(j, "RemovePolicy", j->r.name, NULL, NULL);
  job_write(j, POLICY_KEY_PREFIX, j->r.name, "removed", NULL);
  if (builtin_policy_find(j->r.name) >= 0)
    json_object_set_new(j->answer, "warnings", json_pack("[s]", BUILTIN_RESTORE_WARNING));
}
