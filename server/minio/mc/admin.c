/* admin.c: `mc admin user add` and `mc admin policy`, through MinIO's admin API. */
#include "config/base/random.h"
#include "server/identity/policy/policy.h"
#include "server/minio/admin/call.h"
#include "server/minio/mc/run.h"

static _waits_ bool api_send(struct mc *m, enum remote_method method, struct remote_call *call,
                             struct slice body) {
  call->bucket = SLICE_LIT("minio");
  /* Without this name, a bucket that is called minio would store the request as an object. */
  remote_call_header(call, "user-agent", SLICE_LIT("kofn/" KOFN_VERSION " (like madmin-go)"));
  request_set_body(call, body);
  if (mc_try(m, method, call)) return true;
  json_auto_t *error = json_loadb((const char *)call->answer.data, call->answer.len, 0, nullptr);
  if (strcmp(text_of(error, "Code"), "XMinioAdminPolicyChangeAlreadyApplied") == 0) return true;
  return error ? mc_fail("%s", text_of(error, "Message")) : mc_fail_call(m, call);
}

static _waits_ bool api_send_encrypted(struct mc *m, enum remote_method method,
                                       struct remote_call *call, const json_t *doc) {
  _cleanup_(byte_writer_free) struct byte_writer body = {.max = MADMIN_BODY_BYTES_MAX};
  _cleanup_free_ char *plain = json_dumps(doc, JSON_COMPACT);
  struct envelope_key key = {.suite = ENVELOPE_ARGON2ID_AES_GCM};
  uint8_t nonce[ENVELOPE_NONCE_LEN];
  if (!plain) return mc_fail("the arguments must be UTF-8");
  if (!random_is_available()) return false;
  random_fill(key.salt, sizeof key.salt);
  random_fill(nonce, sizeof nonce);
  int err = envelope_derive(&key, slice_str(text_of(m->alias, "secretKey")));
  if (err == 0) err = envelope_seal(&key, nonce, slice_str(plain), &body);
  if (err < 0) return mc_fail("cannot encrypt the request: %s", err_words(err));
  return api_send(m, method, call, slice_of(body.data, body.len));
}

_waits_ bool mc_user_add(struct mc *m) {
  _cleanup_free_ char *user = m->word_count > 1 ? mc_format("%s", m->words[1]) : mc_read_line();
  _cleanup_free_ char *secret = m->word_count > 2 ? mc_format("%s", m->words[2]) : mc_read_line();
  if (!user[0] || !secret[0]) return mc_fail("give the user's name and its secret");
  json_auto_t *doc = json_pack("{s:s, s:s}", "secretKey", secret, "status", "enabled");
  REQUEST call = {.key = SLICE_LIT("admin/v3/add-user")};
  remote_call_param(&call, "accessKey", slice_str(user));
  return mc_open(m, m->words[0]) && api_send_encrypted(m, REMOTE_PUT, &call, doc) &&
         mc_say("Added user `%s` successfully.", user);
}

_waits_ bool mc_policy_create(struct mc *m) {
  _cleanup_free_ char *policy = nullptr;
  REQUEST call = {.key = SLICE_LIT("admin/v3/add-canned-policy")};
  remote_call_param(&call, "name", slice_str(m->words[1]));
  return mc_open(m, m->words[0]) && mc_read_document(m->words[2], &policy) &&
         api_send(m, REMOTE_PUT, &call, slice_str(policy)) &&
         mc_say("Created policy `%s` successfully.", m->words[1]);
}

/* Unlike `attach`, this replaces the policies that the user or group had. */
_waits_ bool mc_policy_set(struct mc *m) {
  const char *holder = m->words[2];
  const bool group = policy_like(SLICE_LIT("group=?*"), slice_str(holder));
  if (!m->words[1][0] || (!group && !policy_like(SLICE_LIT("user=?*"), slice_str(holder))))
    return mc_fail("give a policy, and user=NAME or group=NAME");
  REQUEST call = {.key = SLICE_LIT("admin/v3/set-user-or-group-policy")};
  remote_call_param(&call, "isGroup", slice_str(group ? "true" : "false"));
  remote_call_param(&call, "policyName", slice_str(m->words[1]));
  remote_call_param(&call, "userOrGroup", slice_str(strchr(holder, '=') + 1));
  return mc_open(m, m->words[0]) && api_send(m, REMOTE_PUT, &call, SLICE_LIT("")) &&
         mc_say("Policy `%s` is set on %s", m->words[1], holder);
}

_waits_ bool mc_policy_attach(struct mc *m) {
  const char *user = m->flags[MC_USER], *group = m->flags[MC_GROUP];
  if (!user == !group) return mc_fail("give either --user or --group");
  json_t *policies = json_array();
  for (int i = 1; i < m->word_count; i++)
    if (json_array_append_new(policies, json_string(m->words[i])) < 0) json_decref(TAKE(policies));
  json_auto_t *doc =
      json_pack("{s:o, s:s}", "policies", policies, user ? "user" : "group", user ? user : group);
  REQUEST call = {.key = SLICE_LIT("admin/v3/idp/builtin/policy/attach")};
  if (!mc_open(m, m->words[0]) || !api_send_encrypted(m, REMOTE_POST, &call, doc)) return false;
  for (int i = 1; i < m->word_count; i++)
    printf("%s%s", i == 1 ? "Attached Policies: [" : " ", m->words[i]);
  return mc_say("]\nTo %s: %s", user ? "User" : "Group", user ? user : group);
}
