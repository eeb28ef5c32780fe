/* keys.c: what `mc admin user svcacct` and `mc admin accesskey` call service accounts. They are
 * keys, and their session policy is the key's policy in JSON. Tokens are stored nowhere, so no list
 * has them. */
#include <strings.h>

#include "server/identity/builtin.h"
#include "server/json/member.h"
#include "server/minio/admin/handlers.h"

#define MC_ACCESS_KEY_LEN 20
#define MC_SECRET_LEN 40

/* MinIO has one name for each field of a new key, and another for a change. */
struct field_names {
  const char *secret, *name, *description, *policy, *expiration;
  bool is_new;
};

/* Returns a field as MinIO finds it: the last of that name, in any case. A null is absent. */
static json_t *document_field(json_t *object, const char *name) {
  const char *key;
  json_t *value, *found = nullptr;
  json_object_foreach(object, key, value) {
    if (strcasecmp(key, name) == 0 && !json_is_null(value)) found = value;
  }
  return found;
}

static bool is_blank(json_t *object, const char *name) {
  const json_t *value = document_field(object, name);
  return !value || (json_is_string(value) && json_string_length(value) == 0);
}

/* Returns whether an inline policy leaves a service account all rights of its user. MinIO's test
 * for a new account is stricter than that for a change. */
static bool document_inherits(json_t *document, bool is_new) {
  json_t *statements = document_field(document, "Statement");
  if (!json_is_object(document) || !is_blank(document, "Version")) return false;
  if (is_new) return !statements && is_blank(document, "Id");
  return !statements || (json_is_array(statements) && json_array_size(statements) == 0);
}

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
  if (absent || document_inherits(policy, is_new))
    return json_object_set_new(in, "policy", json_string("readwrite")) == 0;
  /* Any other document without statements allows nothing. The parser wants a Version in it. */
  const json_t *statements = document_field(policy, "Statement");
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
  if (access_key[0] && !call->only_own && !madmin_peek(call, DIRECTORY_KEYS, access_key, &taken))
    return false;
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

/* ---- lists ---- */

static bool has_inline_policy(const json_t *key) {
  return strcmp(text_of(key, "policy"), "readwrite") != 0;
}

/* `never` is the expiration of a key that does not expire, or NULL to leave it out. */
static json_t *key_json(const struct madmin_call *call, const json_t *key, const char *never) {
  const char *end = text_of(key, "expires");
  return json_pack("{s:s, s:s, s:s, s:b, s:s, s:s, s:s*}", "accessKey", text_of(key, "access_key"),
                   "parentUser", madmin_user_shown(call, text_of(key, "user")), "accountStatus",
                   json_is_true(json_object_get(key, "enabled")) ? "on" : "off", "impliedPolicy",
                   !has_inline_policy(key), "name", text_of(key, "name"), "description",
                   text_of(key, "description"), "expiration", end[0] ? end : never);
}

/* Returns an object that maps each user's name to its service accounts. */
static json_t *accounts_by_user(const struct madmin_call *call, const json_t *keys) {
  json_t *by_user = json_object();
  for (size_t i = 0; i < json_array_size(keys); i++) {
    const json_t *key = json_array_get(keys, i);
    const char *user = text_of(key, "user");
    if (!madmin_is_service_account(key)) continue;
    if (!json_object_get(by_user, user)) json_object_set_new(by_user, user, json_array());
    if (json_array_append_new(json_object_get(by_user, user), key_json(call, key, MADMIN_NEVER)) <
        0)
      json_decref(TAKE(by_user));
  }
  return by_user;
}

_waits_ bool madmin_key_list(struct madmin_call *call) {
  const char *user = madmin_user_named(call, madmin_param(call, "user"));
  const struct directory_request r = {DIRECTORY_KEYS, DIRECTORY_LIST, .user = user};
  json_auto_t *keys = nullptr;
  if (!madmin_ask(call, r, &keys)) return false;
  json_auto_t *by_user = accounts_by_user(call, keys);
  if (!by_user) return madmin_fail(call, -ENOMEM);
  return madmin_answer_encrypted(call,
                                 json_pack("{s:O?}", "accounts", json_object_get(by_user, user)));
}

static bool bulk_asks_all(const struct madmin_call *call) {
  return strcmp(madmin_param(call, "all"), "true") == 0;
}

static bool bulk_asks_for(const struct madmin_call *call, const char *user) {
  const json_t *names = json_object_get(call->query, "users");
  if (!names) return bulk_asks_all(call) || strcmp(user, madmin_user_named(call, "")) == 0;
  for (size_t i = 0; i < json_array_size(names); i++)
    if (strcmp(user, madmin_user_named(call, names_at(names, i))) == 0) return true;
  return false;
}

_waits_ bool madmin_key_list_bulk(struct madmin_call *call) {
  const json_t *names = json_object_get(call->query, "users");
  const char *first = madmin_user_named(call, madmin_param(call, "users"));
  const bool is_own = json_array_size(names) <= 1 && !bulk_asks_all(call) &&
                      strcmp(first, madmin_user_named(call, "")) == 0;
  json_auto_t *keys = nullptr, *users = nullptr;
  if (call->only_own && !is_own)
    return madmin_deny(call, "no policy allows admin:ListServiceAccounts");
  if (bulk_asks_all(call) && !madmin_may(call, "admin:ListUsers"))
    return madmin_deny(call, "no policy allows admin:ListUsers");
  if (!madmin_list(call, DIRECTORY_KEYS, nullptr, &keys)) return false;
  if (!madmin_peek(call, DIRECTORY_USERS, nullptr, &users)) return false;

  const char *type = madmin_param(call, "listType");
  const bool only_users = strcmp(type, "users-only") == 0;
  const bool only_holders = strcmp(type, "svcacc-only") == 0;
  json_auto_t *by_user = accounts_by_user(call, keys);
  json_t *doc = by_user ? json_object() : nullptr;
  for (size_t i = 0; strcmp(type, "sts-only") != 0 && i < json_array_size(users); i++) {
    const char *user = text_of(json_array_get(users, i), "name");
    json_t *accounts = only_users ? nullptr : json_object_get(by_user, user);
    if (!bulk_asks_for(call, user) || (only_holders && !accounts)) continue;
    if (json_object_set_new(doc, madmin_user_shown(call, user),
                            json_pack("{s:O?}", "serviceAccounts", accounts)) < 0)
      json_decref(TAKE(doc));
  }
  return madmin_answer_encrypted(call, doc);
}

/* ---- one key ---- */

/* Takes over `statements`. */
static json_t *policy_of(json_t *statements) {
  return json_pack("{s:s, s:o}", "Version", "2012-10-17", "Statement", statements);
}

static json_t *statement_of(const char *bucket, bool write) {
  return json_pack("{s:s, s:o, s:[s+, s++]}", "Effect", "Allow", "Action",
                   write ? json_pack("[s]", "s3:*") : json_pack("[s, s]", "s3:Get*", "s3:List*"),
                   "Resource", "arn:aws:s3:::", bucket, "arn:aws:s3:::", bucket, "/*");
}

/* Returns an inline policy as a document, even if it is one of kofn's own short forms. */
static json_t *inline_policy_of(const char *text) {
  struct key_policy words;
  if (key_policy_parse(text, &words) < 0 || words.kind == KEY_POLICY_JSON)
    return json_loads(text, 0, nullptr);
  if (words.kind == KEY_POLICY_READONLY)
    return policy_of(json_pack("[o]", statement_of("*", false)));
  json_t *statements = json_array();
  for (unsigned i = 0; i < words.count; i++)
    json_array_append_new(statements, statement_of(words.buckets[i].name, words.buckets[i].write));
  return policy_of(statements);
}

/* Merges the policies of a user into one. A user who is disabled or gone has none. */
static _waits_ bool inherited_policy(struct madmin_call *call, const char *user_name,
                                     json_t **ret) {
  struct principal *user = nullptr;
  const int err = await_users_principal(call->worker->users, user_name, &user);
  if (err < 0 && err != ERR_NOT_FOUND) return madmin_fail(call, err);
  const bool uses_overrides = user && !user->is_root && user->dialect == DIALECT_MINIO;
  json_auto_t *names = user && user->is_root ? json_pack("[s]", "consoleAdmin") : json_array();
  for (unsigned i = 0; user && i < user->grant_count; i++)
    if (user->grants[i].name && !user->grants[i].only_denies &&
        !names_have(names, user->grants[i].name))
      json_array_append_new(names, json_string(user->grants[i].name));
  principal_unref(user);

  json_auto_t *statements = json_array();
  for (size_t i = 0; i < json_array_size(names); i++) {
    json_auto_t *policy = nullptr;
    if (!madmin_peek(call, DIRECTORY_POLICIES, names_at(names, i), &policy)) return false;
    const int builtin = uses_overrides ? -1 : builtin_policy_find(names_at(names, i));
    json_auto_t *document = builtin >= 0
                                ? json_loads(builtin_policies[builtin].document, 0, nullptr)
                                : json_incref(json_object_get(policy, "document"));
    json_t *more = document_field(document, "Statement");
    if (json_is_object(more)) json_array_append(statements, more);
    if (json_is_array(more)) json_array_extend(statements, more);
  }
  *ret = policy_of(TAKE(statements));
  return true;
}

_waits_ bool madmin_key_info(struct madmin_call *call) {
  json_auto_t *key = nullptr, *policy = nullptr;
  if (!madmin_list(call, DIRECTORY_KEYS, madmin_param(call, "accessKey"), &key)) return false;
  if (!madmin_is_service_account(key))
    return madmin_refuse(call, MADMIN_NO_SUCH_KEY, MADMIN_NO_SUCH_KEY_WORDS);
  if (has_inline_policy(key))
    policy = inline_policy_of(text_of(key, "policy"));
  else if (!inherited_policy(call, text_of(key, "user"), &policy))
    return false;
  _cleanup_free_ char *text = json_dumps(policy, JSON_INDENT(1));
  json_t *doc = key_json(call, key, nullptr);
  if (json_object_update_new(doc, json_pack("{s:s, s:s, s:s}", "policy", text, "userType",
                                            "Service Account", "userProvider", "builtin")) < 0)
    json_decref(TAKE(doc));
  return madmin_answer_encrypted(call, doc);
}
