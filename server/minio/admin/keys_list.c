/* keys_list.c: lists and describes service accounts (keys.c). Tokens are stored nowhere, so no list
 * has them. */
#include "server/identity/builtin.h"
#include "server/json/member.h"
#include "server/minio/admin/document.h"
#include "server/minio/admin/handlers.h"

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

/* ---- lists ---- */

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
    json_t *more = madmin_document_field(document, "Statement");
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
