/* rules.c: what all handlers share: who may do what, and the fields of a request. See job.h. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "server/identity/directory/job.h"
#include "server/identity/operator.h"
#include "server/identity/rights.h"
#include "server/xml/read.h"
#include "storage/object/layer.h"

const char *const directory_actions[] = {"admin:AddUserToGroup",
                                         "admin:AttachUserOrGroupPolicy",
                                         "admin:CreatePolicy",
                                         "admin:CreateServiceAccount",
                                         "admin:CreateUser",
                                         "admin:DeletePolicy",
                                         "admin:DeleteUser",
                                         "admin:DisableGroup",
                                         "admin:DisableUser",
                                         "admin:EnableGroup",
                                         "admin:EnableUser",
                                         "admin:GetGroup",
                                         "admin:GetPolicy",
                                         "admin:GetUser",
                                         "admin:ListGroups",
                                         "admin:ListServiceAccounts",
                                         "admin:ListUserPolicies",
                                         "admin:ListUsers",
                                         "admin:RemoveServiceAccount",
                                         "admin:RemoveUserFromGroup",
                                         "admin:UpdatePolicyAssociation",
                                         "admin:UpdateServiceAccount",
                                         NULL};

/* ---- who may ---- */

bool directory_serves_own_keys(const struct s3_identity *caller) {
  return caller->principal->is_stored && !s3_identity_is_limited(caller);
}

const char *directory_action_for(const struct s3_identity *caller, const char *action) {
  static const struct {
    const char *aws, *minio;
  } rows[] = {{"admin:DisableUser", "admin:EnableUser"},
              {"admin:DisableGroup", "admin:EnableGroup"},
              {"admin:RemoveUserFromGroup", "admin:AddUserToGroup"}};
  if (!caller || caller->principal->dialect != DIALECT_MINIO) return action;
  for (size_t i = 0; i < ARRAY_LEN(rows); i++)
    if (strcasecmp(action, rows[i].aws) == 0) return rows[i].minio;
  return action;
}

void directory_add_duration(struct s3_values *values, const json_t *expires, uint64_t wall_ms) {
  uint64_t expires_ms = 0;
  char seconds[24];
  if (!json_is_string(expires) ||
      xml_timestamp(slice_str(json_string_value(expires)), &expires_ms) < 0 || expires_ms == 0)
    return;
  snprintf(seconds, sizeof seconds, "%" PRIu64, (expires_ms - MIN(wall_ms, expires_ms)) / 1000);
  s3_values_add(values, "svc:durationseconds", slice_str(seconds));
}

bool directory_admits(const struct directory_request *request, uint64_t wall_ms) {
  const struct operator_asks asks = {request->caller, request->req, wall_ms};
  if (!request->caller) return true;
  for (const char *const *action = directory_actions; *action; action++)
    if (operator_judge(&asks, *action, false, NULL) == POLICY_ALLOW) return true;
  return request->kind == DIRECTORY_KEYS && directory_serves_own_keys(request->caller);
}

bool job_is_root(const struct job *j) {
  return !j->r.caller || (operator_is_root(j->r.caller) && !s3_identity_is_limited(j->r.caller));
}

static enum policy_verdict judge(const struct job *j, const char *action, struct reason *why) {
  if (!j->r.caller) return POLICY_ALLOW;
  _cleanup_(s3_values_free) struct s3_values given = {NULL};
  const struct operator_asks asks = {j->r.caller, j->r.req, env_wall_ms(j->o->env), &given};
  if (j->r.kind == DIRECTORY_KEYS)
    directory_add_duration(&given, json_object_get(j->r.in, "expires"), asks.wall_ms);
  return operator_judge(&asks, directory_action_for(j->r.caller, action), false, why);
}

enum policy_verdict job_judge(const struct job *j, const char *action) {
  return judge(j, action, NULL);
}

bool job_needs(struct job *j, const char *action) {
  struct reason why = {REASON_NO_POLICY};
  char words[REASON_BYTES];
  if (judge(j, action, &why) == POLICY_ALLOW) return true;
  reason_words(&why, directory_action_for(j->r.caller, action), words);
  return job_refuse(j, 403, "%s", words);
}

bool job_needs_any(struct job *j, const char *const *actions) {
  while (actions[1] && job_judge(j, actions[0]) != POLICY_ALLOW) actions++;
  return job_needs(j, actions[0]);
}

bool job_needs_to_see(struct job *j, const char *all, const char *one) {
  const bool by_one =
      j->r.name && (job_judge(j, one) != POLICY_NOTHING || job_judge(j, all) != POLICY_ALLOW);
  return job_needs(j, by_one ? one : all);
}

/* MinIO has two names for this right. */
bool job_needs_attach(struct job *j) {
  static const char first[] = "admin:AttachUserOrGroupPolicy";
  static const char second[] = "admin:UpdatePolicyAssociation";
  const enum policy_verdict one = job_judge(j, first), other = job_judge(j, second);
  return job_needs(j, one == POLICY_NOTHING && other != POLICY_NOTHING ? second : first);
}

bool job_needs_level(struct job *j, const char *what) {
  return object_layer_level(j->o) >= LEVEL_HOLDERS ||
         job_refuse(j, 409, "%s must wait until every host runs this release", what);
}

/* ---- fields ---- */

bool job_has(const struct job *j, const char *field) {
  return json_object_get(j->r.in, field) != NULL;
}

bool job_take_text(struct job *j, const char *field, char *out, size_t cap, const char *rule) {
  const json_t *value = json_object_get(j->r.in, field);
  const char *text = json_string_value(value);
  const size_t len = json_string_length(value);
  if (!value) return true;
  if (!text || len >= cap || strlen(text) != len) return job_refuse(j, 400, "%s", rule);
  memcpy(out, text, len + 1);
  return true;
}

bool job_take_label(struct job *j, const char *field, char *out, size_t cap) {
  char rule[96];
  snprintf(rule, sizeof rule, "%s: up to %zu bytes without control characters", field, cap - 1);
  return job_take_text(j, field, out, cap, rule) &&
         (!out[0] || display_text_valid(out, cap - 1) || job_refuse(j, 400, "%s", rule));
}

bool job_take_flag(struct job *j, const char *field, bool *out) {
  const json_t *value = json_object_get(j->r.in, field);
  if (value && !json_is_boolean(value)) return job_refuse(j, 400, "%s: true or false", field);
  if (value) *out = json_is_true(value);
  return true;
}

bool job_take_dialect(struct job *j, enum dialect *dialect) {
  const json_t *name = json_object_get(j->r.in, "dialect");
  if (j->r.dialect != DIALECT_UNSET)
    *dialect = j->r.dialect;
  else if (name && dialect_parse(slice_str(json_string_value(name)), dialect) < 0)
    return job_refuse(j, 400, "dialect: aws or minio");
  return *dialect != DIALECT_MINIO || object_layer_level(j->o) >= LEVEL_DIALECTS ||
         job_refuse(j, 409, "the dialect minio must wait until every host runs this release");
}

bool job_has_link_name(struct job *j) {
  return (j->r.name && link_name_valid(j->r.name)) ||
         job_refuse(j, 400,
                    "name: 1 to %d of A-Z a-z 0-9 . _ - @ + = :", USERS_LINK_NAME_BYTES_MAX);
}

/* It is not 0, and fits the integers of every JSON reader. */
uint64_t job_new_id(struct job *j) {
  uint64_t id;
  env_random(j->o->env, &id, sizeof id);
  return id >> 11 | 1;
}

void job_audit_policy(struct job *j, const char *operation, const char *subject,
                      const char *of_user, const char *text, enum dialect dialect) {
  const bool named =
      dialect == DIALECT_MINIO || j->r.dialect != DIALECT_UNSET || job_has(j, "dialect");
  json_t *both = named ? json_sprintf("dialect %s: %s", dialect_name(dialect), text) : NULL;
  job_audit(j, operation, subject, of_user, both ? json_string_value(both) : text);
  json_decref(both);
}

void job_audit_fields(struct job *j, const char *operation, const char *subject) {
  static const char *const fields[] = {"enabled",      "create_buckets",  "policies",
                                       "add_policies", "remove_policies", "groups",
                                       "add_groups",   "remove_groups",   "dialect"};
  json_t *shown = json_object();
  for (size_t i = 0; i < ARRAY_LEN(fields); i++)
    if (job_has(j, fields[i]))
      json_object_set(shown, fields[i], json_object_get(j->r.in, fields[i]));
  const bool plain =
      json_object_size(shown) == 0 || (json_object_size(j->r.in) == 1 && job_has(j, "enabled"));
  char *text = plain ? NULL : json_dumps(shown, JSON_COMPACT);
  job_audit(j, operation, subject, NULL, text);
  json_decref(shown);
  free(text);
}

/* ---- links ---- */

bool job_is_idle(const struct job *j, struct links_change change) {
  return change.asked && !change.adds && !change.removes && json_object_size(j->r.in) == 1;
}

bool job_link_is_live(struct job *j, const char *prefix, const struct users_link *link) {
  uint64_t id;
  return job_find_id(j, prefix, link->name, &id) && (id == link->id || id == RIGHTS_ANY_ID);
}

json_t *job_link_names(struct job *j, const char *prefix, const struct users_links *links) {
  json_t *names = json_array();
  for (unsigned i = 0; names && i < links->count; i++)
    if (job_link_is_live(j, prefix, &links->items[i]) &&
        json_array_append_new(names, json_string(links->items[i].name)) < 0)
      json_decref(TAKE(names));
  return names;
}

static int link_find(const struct users_links *links, const char *name) {
  for (unsigned i = 0; i < links->count; i++)
    if (strcmp(links->items[i].name, name) == 0) return (int)i;
  return -1;
}

static void link_drop(struct users_links *links, int at) {
  if (at >= 0) links->items[at] = links->items[--links->count];
}

/* Returns the list of names in a field, or NULL if it is absent or refused. */
static const json_t *names_in(struct job *j, const char *verb, const char *field) {
  char name[32];
  snprintf(name, sizeof name, "%s%s", verb, field);
  const json_t *names = json_object_get(j->r.in, name);
  bool good = !names || json_is_array(names);
  for (size_t i = 0; good && i < json_array_size(names); i++) {
    const char *one = json_string_value(json_array_get(names, i));
    good = one && link_name_valid(one);
  }
  if (good) return names;
  job_refuse(j, 400, "%s: a list of names, each 1 to %d of A-Z a-z 0-9 . _ - @ + = :", name,
             USERS_LINK_NAME_BYTES_MAX);
  return NULL;
}

/* It goes on after a name that is missing, so that all are read at once. */
static void links_add(struct job *j, const char *field, const char *prefix, const json_t *names,
                      const struct users_links *before, struct users_links *links) {
  const int kind_len = (int)strlen(prefix) - 1;
  for (size_t i = 0; i < json_array_size(names); i++) {
    const char *name = json_string_value(json_array_get(names, i));
    if (link_find(links, name) >= 0) continue;
    if (links->count == USERS_LINKS_MAX) {
      j->status = 0;
      job_refuse(j, 400, "%s: at most %d", field, USERS_LINKS_MAX);
      return;
    }
    struct users_link *link = &links->items[links->count++];
    const int had = link_find(before, name);
    snprintf(link->name, sizeof link->name, "%s", name);
    if (had >= 0)
      link->id = before->items[had].id;
    else if (!job_find_id(j, prefix, name, &link->id))
      job_refuse(j, 404, "no such %.*s: %s", kind_len, prefix, name);
    else if (link->id == RIGHTS_ANY_ID)
      job_refuse(j, 409, "the %.*s %s cannot be read", kind_len, prefix, name);
  }
}

bool job_take_links(struct job *j, const char *field, const char *prefix, struct users_links *links,
                    struct links_change *ret_change) {
  const json_t *all = names_in(j, "", field), *more = names_in(j, "add_", field);
  const json_t *less = names_in(j, "remove_", field);
  *ret_change = (struct links_change){.asked = all || more || less};
  if (j->status != 0 || !ret_change->asked) return j->status == 0;
  for (unsigned i = links->count; i-- > 0;)
    if (!job_link_is_live(j, prefix, &links->items[i])) link_drop(links, (int)i);
  const struct users_links before = *links;
  if (all) links->count = 0;
  for (size_t i = 0; i < json_array_size(less); i++) {
    const char *name = json_string_value(json_array_get(less, i));
    uint64_t id;
    /* A mistyped name must not look as if it had been taken away. */
    if (!job_find_id(j, prefix, name, &id))
      job_refuse(j, 404, "no such %.*s: %s", (int)strlen(prefix) - 1, prefix, name);
    link_drop(links, link_find(links, name));
  }
  links_add(j, field, prefix, all, &before, links);
  links_add(j, field, prefix, more, &before, links);
  for (unsigned i = 0; i < links->count; i++)
    ret_change->adds |= link_find(&before, links->items[i].name) < 0;
  for (unsigned i = 0; i < before.count; i++)
    ret_change->removes |= link_find(links, before.items[i].name) < 0;
  return j->status == 0;
}
