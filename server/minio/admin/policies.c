/* policies.c: `mc admin policy create`, `ls`, `info` and `rm`. */
#include "server/minio/admin/handlers.h"

static const char *name_asked(const struct madmin_call *call) {
  return madmin_param(call, "name");
}

static void list_has_policies(struct madmin_call *call, json_t *policies) {
  json_t *doc = json_object();
  for (size_t i = 0; i < json_array_size(policies); i++) {
    const json_t *policy = json_array_get(policies, i);
    if (json_object_set(doc, madmin_text(policy, "name"), json_object_get(policy, "document")) < 0)
      json_decref(TAKE(doc));
  }
  madmin_answer(call, doc);
}

void madmin_policy_list(struct madmin_call *call) {
  madmin_ask(call, (struct directory_request){DIRECTORY_POLICIES, DIRECTORY_LIST},
             list_has_policies);
}

static void info_has_policy(struct madmin_call *call, json_t *policy) {
  json_t *document = json_object_get(policy, "document");
  if (madmin_param(call, "v")[0])
    madmin_answer(call,
                  json_pack("{s:s, s:O}", "PolicyName", name_asked(call), "Policy", document));
  else
    madmin_answer(call, json_incref(document));
}

void madmin_policy_info(struct madmin_call *call) {
  madmin_ask(call, (struct directory_request){DIRECTORY_POLICIES, DIRECTORY_LIST, name_asked(call)},
             info_has_policy);
}

/* ---- making ---- */

static void add_has_policy(struct madmin_call *call, json_t *policy) {
  const enum directory_verb verb = policy ? DIRECTORY_CHANGE : DIRECTORY_CREATE;
  json_t *stored = json_object_get(policy, "document");
  if (madmin_entry_is_minio(policy) && json_equal(stored, call->body))
    madmin_done(call, NULL);
  else
    madmin_ask(call,
               (struct directory_request){DIRECTORY_POLICIES, verb, name_asked(call),
                                          .in = json_incref(call->body), .dialect = DIALECT_MINIO},
               madmin_done);
}

static void add_has_body(struct madmin_call *call) {
  madmin_peek(call, DIRECTORY_POLICIES, name_asked(call), add_has_policy);
}

void madmin_policy_add(struct madmin_call *call) {
  madmin_read(call, add_has_body);
}

/* ---- removing ---- */

/* Returns true after it has refused. */
static bool remove_is_barred(struct madmin_call *call, const json_t *entries, const char *kind) {
  for (size_t i = 0; i < json_array_size(entries); i++) {
    const json_t *entry = json_array_get(entries, i);
    if (!names_have(json_object_get(entry, "policies"), name_asked(call))) continue;
    madmin_refuse(call, MADMIN_POLICY_IN_USE, "the %s %s has this policy; detach it first", kind,
                  madmin_text(entry, "name"));
    return true;
  }
  return false;
}

static void remove_has_groups(struct madmin_call *call, json_t *groups) {
  if (!remove_is_barred(call, groups, "group"))
    madmin_ask(call,
               (struct directory_request){DIRECTORY_POLICIES, DIRECTORY_REMOVE, name_asked(call)},
               madmin_done);
}

static void remove_has_users(struct madmin_call *call, json_t *users) {
  if (!remove_is_barred(call, users, "user"))
    madmin_peek(call, DIRECTORY_GROUPS, NULL, remove_has_groups);
}

static void remove_has_policy(struct madmin_call *call, json_t *policy) {
  if (policy)
    madmin_peek(call, DIRECTORY_USERS, NULL, remove_has_users);
  else
    madmin_done(call, NULL);
}

void madmin_policy_remove(struct madmin_call *call) {
  madmin_peek(call, DIRECTORY_POLICIES, name_asked(call), remove_has_policy);
}
