/* keys.c: makes, changes and removes what `mc admin user svcacct` and `mc admin accesskey` call
 * service accounts. They are keys, and their session policy is the key's policy in JSON. */
#include "server/json/member.h"
#include "server/minio/admin/document.h"
#include "server/minio/admin/handlers.h"

#define MC_ACCESS_KEY_LEN 20
#define MC_SECRET_LEN 40

/* MinIO has one name for each field of a new key, and another for a change. */
struct field_names {
  const char *secret, *name, *description, *policy, *expiration;
  bool is_new;
};

static bool take_text(json_t *in, const char *to, const json_t *body, const char *from) {
  const char *text = text_of(body, from);
  return !text[0] || json_object_set_new(in, to, json_string(text)) == 0;
}

/* A change that writes no policy leaves the dialect of the stored one alone. */
static bool take_policy(json_t *in, json_t *policy, bool is_new) {
  const bool absent = !policy || json_is_null(policy);
  if (absent && !is_new) return true;
  if (json_object_set_new(in, "dialect", json_string(dialect_name(DIALECT_MINIO))) < 0)
    return false;
  if (absent || madmin_document_inherits(policy, is_new))
    return json_object_set_new(in, "policy", json_string("readwrite")) == 0;
  /* Any other document without statements allows nothing. The parser wants a Version in it. */
  const json_t *statements = madmin_document_field(policy, "Statement");
  if (json_is_object(policy) && !json_is_object(statements) && json_array_size(statements) == 0 &&
      json_object_set_new(policy, "Version", json_string("2012-10-17")) < 0)
    return false;
  _cleanup_free_ char *text = json_dumps(policy, JSON_COMPACT | JSON_ENCODE_ANY);
  return json_object_set_new(in, "policy", json_string(text)) == 0;
}

/* Clients write "never" as the first moment of 1970, or of the year 1. */
static bool take_expiry(json_t *in, json_t *expiration) {
  const struct slice text = slice_str(json_string_value(expiration));
  const bool never = slice_starts_with(text, SLICE_LIT("1970-01-01T00:00:00")) ||
                     slice_starts_with(text, SLICE_LIT("0001-"));
  return !expiration || json_is_null(expiration) ||
         json_object_set(in, "expires", never ? json_null() : expiration) == 0;
}

/* Returns the body in the directory's words, or NULL without memory. */
static json_t *fields_of(const json_t *body, const struct field_names *names) {
  json_t *in = json_object();
  if (!take_text(in, "secret_key", body, names->secret) ||
      !take_text(in, "name", body, names->name) ||
      !take_text(in, "description", body, names->description) ||
      !take_policy(in, json_object_get(body, names->policy), names->is_new) ||
      !take_expiry(in, json_object_get(body, names->expiration)))
    json_decref(TAKE(in));
  return in;
}

/* ---- making ---- */

/* Only an operator may choose an access key, but mc makes up a pair if it is given none. It prints
 * the pair of the answer, so one of ours can take its place. */
static bool add_pair_is_made_up(const struct madmin_call *call) {
  const char *key = text_of(call->body, "accessKey");
  return call->only_own && strlen(key) == MC_ACCESS_KEY_LEN &&
         strspn(key, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") == MC_ACCESS_KEY_LEN &&
         strlen(text_of(call->body, "secretKey")) == MC_SECRET_LEN;
}

_waits_ bool madmin_key_add(struct madmin_call *call) {
  static const struct field_names names = {"secretKey", "name",       "description",
                                           "policy",    "expiration", true};
  const struct principal *caller = call->op->identity->principal;
  json_auto_t *taken = nullptr, *key = nullptr;
  if (caller->needs_policy && !caller->has_live_grant)
    return madmin_deny(call, "a user without a policy may do nothing");
  if (!madmin_read_encrypted(call)) return false;
  const char *user = madmin_user_named(call, text_of(call->body, "targetUser"));
  const char *access_key = text_of(call->body, "accessKey");
  const struct directory_request find = {DIRECTORY_KEYS, DIRECTORY_LIST, access_key};
  if (access_key[0] && !call->only_own && !madmin_ask_as_root(call, find, &taken)) return false;
  if (strcmp(access_key, user) == 0)
    return madmin_refuse(call, MADMIN_ACTION_NOT_ALLOWED,
                         "a service account cannot have the same name as its user");

  json_auto_t *in = fields_of(call->body, &names);
  if (json_object_set_new(in, "user", json_string(user)) < 0 ||
      !take_text(in, "access_key", call->body, "accessKey"))
    return madmin_fail(call, -ENOMEM);
  if (taken)
    return madmin_refuse(call, MADMIN_KEY_TAKEN, "the service account access key already taken: %s",
                         access_key);
  if (add_pair_is_made_up(call)) {
    json_object_del(in, "access_key");
    json_object_del(in, "secret_key");
  }
  const struct directory_request create = {DIRECTORY_KEYS, DIRECTORY_CREATE, .in = TAKE(in)};
  if (!madmin_ask(call, create, &key)) return false;
  const char *expiry = text_of(key, "expires");
  return madmin_answer_encrypted(
      call, json_pack("{s:{s:s, s:s, s:s}}", "credentials", "accessKey", text_of(key, "access_key"),
                      "secretKey", text_of(key, "secret_key"), "expiration",
                      expiry[0] ? expiry : MADMIN_NEVER));
}

/* ---- changing and removing ---- */

/* The directory judges the rest of the caller's rights. */
static _waits_ bool check_account_exists(struct madmin_call *call, const char *access_key) {
  const char *caller = call->op->identity->principal->name;
  json_auto_t *key = nullptr;
  if (!madmin_peek(call, DIRECTORY_KEYS, access_key, &key)) return false;
  const bool visible = !call->only_own || strcmp(text_of(key, "user"), caller) == 0;
  return (visible && madmin_is_service_account(key)) ||
         madmin_refuse(call, MADMIN_NO_SUCH_KEY, MADMIN_NO_SUCH_KEY_WORDS);
}

_waits_ bool madmin_key_update(struct madmin_call *call) {
  static const struct field_names names = {"newSecretKey", "newName", "newDescription", "newPolicy",
                                           "newExpiration"};
  const char *access_key = madmin_param(call, "accessKey");
  if (!check_account_exists(call, access_key) || !madmin_read_encrypted(call)) return false;
  const char *status = text_of(call->body, "newStatus");
  const bool on = strcmp(status, "on") == 0 || strcmp(status, "enabled") == 0;
  if (status[0] && !on && strcmp(status, "off") != 0 && strcmp(status, "disabled") != 0)
    return madmin_refuse(call, MADMIN_INVALID_ARGUMENT, "the status is on or off");
  json_auto_t *in = fields_of(call->body, &names);
  if (!in || (status[0] && json_object_set_new(in, "enabled", json_boolean(on)) < 0))
    return madmin_fail(call, -ENOMEM);
  if (json_object_size(in) > 0 && !madmin_change(call, DIRECTORY_KEYS, access_key, TAKE(in)))
    return false;
  return madmin_answer_empty(call, 204);
}

_waits_ bool madmin_key_remove(struct madmin_call *call) {
  const char *access_key = madmin_param(call, "accessKey");
  return check_account_exists(call, access_key) &&
         madmin_remove(call, DIRECTORY_KEYS, access_key) && madmin_answer_empty(call, 204);
}
