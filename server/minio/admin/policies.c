/* policies.c: `mc admin policy create`, `ls`, `info` and `rm`. */
#include "server/json/member.h"
#include "server/minio/admin/handlers.h"

_waits_ bool madmin_policy_list(struct madmin_call *call) {
  json_auto_t *policies = nullptr;
  if (!madmin_list(call, DIRECTORY_POLICIES, nullptr, &policies)) return false;
  json_t *doc = json_object();
  for (size_t i = 0; i < json_array_size(policies); i++) {
    const json_t *policy = json_array_get(policies, i);
    if (json_object_set(doc, text_of(policy, "name"), json_object_get(policy, "document")) < 0)
      json_decref(TAKE(doc));
  }
  return madmin_answer(call, doc);
}

_waits_ bool madmin_policy_info(struct madmin_call *call) {
  const char *name = madmin_param(call, "name");
  json_auto_t *policy = nullptr;
  if (!madmin_list(call, DIRECTORY_POLICIES, name, &policy)) return false;
  json_t *document = json_object_get(policy, "document");
  if (!madmin_param(call, "v")[0]) return madmin_answer(call, json_incref(document));
  return madmin_answer(call, json_pack("{s:s, s:O}", "PolicyName", name, "Policy", document));
}

_waits_ bool madmin_policy_add(struct madmin_call *call) {
  const char *name = madmin_param(call, "name");
  json_auto_t *policy = nullptr;
  if (!madmin_read(call) || !madmin_peek(call, DIRECTORY_POLICIES, name, &policy)) return false;
  if (madmin_entry_is_minio(policy) && json_equal(json_object_get(policy, "document"), call->body))
    return madmin_answer_empty(call, 200);
  const struct directory_request r = {DIRECTORY_POLICIES,
                                      policy ? DIRECTORY_CHANGE : DIRECTORY_CREATE, name,
                                      .in = json_incref(call->body), .dialect = DIALECT_MINIO};
  return madmin_ask(call, r, nullptr) && madmin_answer_empty(call, 200);
}

static _waits_ bool check_unattached(struct madmin_call *call, enum directory_kind kind,
                                     const char *policy) {
  json_auto_t *entries = nullptr;
  if (!madmin_peek(call, kind, nullptr, &entries)) return false;
  for (size_t i = 0; i < json_array_size(entries); i++) {
    const json_t *entry = json_array_get(entries, i);
    if (names_have(json_object_get(entry, "policies"), policy))
      return madmin_refuse(call, MADMIN_POLICY_IN_USE, "the %s %s has this policy; detach it first",
                           kind == DIRECTORY_USERS ? "user" : "group", text_of(entry, "name"));
  }
  return true;
}

_waits_ bool madmin_policy_remove(struct madmin_call *call) {
  const char *name = madmin_param(call, "name");
  json_auto_t *policy = nullptr;
  if (!madmin_peek(call, DIRECTORY_POLICIES, name, &policy)) return false;
  if (!policy) return madmin_answer_empty(call, 200);
  return check_unattached(call, DIRECTORY_USERS, name) &&
         check_unattached(call, DIRECTORY_GROUPS, name) &&
         madmin_remove(call, DIRECTORY_POLICIES, name) && madmin_answer_empty(call, 200);
}
