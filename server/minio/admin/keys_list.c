/* keys_list.c: lists and describes service accounts (keys.c). Tokens are stored nowhere, so no list
 * has them.
 *
 *   info   the key -> [its user's principal -> each of that one's policies] -> answer */
#include <stdlib.h>

#include "server/identity/builtin.h"
#include "server/minio/admin/document.h"
#include "server/minio/admin/handlers.h"

static bool has_no_limit(const json_t *key) {
  return strcmp(madmin_text(key, "policy"), "readwrite") == 0;
}

/* `never` is the expiration of a key without an end, or NULL to leave it out. */
static json_t *key_json(const struct madmin_call *call, const json_t *key, const char *never) {
  const char *end = madmin_text(key, "expires");
  return json_pack("{s:s, s:s, s:s, s:b, s:s, s:s, s:s*}", "accessKey",
                   madmin_text(key, "access_key"), "parentUser",
                   madmin_user_shown(call, madmin_text(key, "user")), "accountStatus",
                   json_is_true(json_object_get(key, "enabled")) ? "on" : "off", "impliedPolicy",
                   has_no_limit(key), "name", madmin_text(key, "name"), "description",
                   madmin_text(key, "description"), "expiration", end[0] ? end : never);
}

/* ---- lists ---- */

/* Returns an object that maps each user's name to its service accounts. */
static json_t *accounts_by_user(const struct madmin_call *call, const json_t *keys) {
  json_t *by_user = json_object();
  for (size_t i = 0; i < json_array_size(keys); i++) {
    const json_t *key = json_array_get(keys, i);
    const char *user = madmin_text(key, "user");
    if (!madmin_is_service_account(key)) continue;
    if (!json_object_get(by_user, user)) json_object_set_new(by_user, user, json_array());
    if (json_array_append_new(json_object_get(by_user, user), key_json(call, key, MADMIN_NEVER)) <
        0)
      json_decref(TAKE(by_user));
  }
  return by_user;
}

static void list_has_keys(struct madmin_call *call, json_t *keys) {
  json_t *by_user = accounts_by_user(call, keys);
  json_t *accounts = json_object_get(by_user, madmin_user_named(call, madmin_param(call, "user")));
  json_t *doc = by_user ? json_pack("{s:O?}", "accounts", accounts) : NULL;
  json_decref(by_user);
  madmin_answer_encrypted(call, doc);
}

void madmin_key_list(struct madmin_call *call) {
  const char *user = madmin_user_named(call, madmin_param(call, "user"));
  madmin_ask(call, (struct directory_request){DIRECTORY_KEYS, DIRECTORY_LIST, .user = user},
             list_has_keys);
}

static bool bulk_asks_all(const struct madmin_call *call) {
  return strcmp(madmin_param(call, "all"), "true") == 0;
}

static bool bulk_asks_for(const struct madmin_call *call, const char *user) {
  const json_t *names = json_object_get(call->query, "users");
  if (!names) return bulk_asks_all(call) || strcmp(user, madmin_user_named(call, "")) == 0;
  for (size_t i = 0; i < json_array_size(names); i++)
    if (strcmp(user, madmin_user_named(call, json_string_value(json_array_get(names, i)))) == 0)
      return true;
  return false;
}

static void bulk_has_users(struct madmin_call *call, json_t *users) {
  const char *type = madmin_param(call, "listType");
  const bool only_users = strcmp(type, "users-only") == 0;
  const bool only_holders = strcmp(type, "svcacc-only") == 0;
  json_t *by_user = accounts_by_user(call, json_object_get(call->kept, "keys"));
  json_t *doc = by_user ? json_object() : NULL;
  for (size_t i = 0; strcmp(type, "sts-only") != 0 && i < json_array_size(users); i++) {
    const char *user = madmin_text(json_array_get(users, i), "name");
    json_t *accounts = only_users ? NULL : json_object_get(by_user, user);
    if (!bulk_asks_for(call, user) || (only_holders && !accounts)) continue;
    if (json_object_set_new(doc, madmin_user_shown(call, user),
                            json_pack("{s:O?}", "serviceAccounts", accounts)) < 0)
      json_decref(TAKE(doc));
  }
  json_decref(by_user);
  madmin_answer_encrypted(call, doc);
}

static void bulk_has_keys(struct madmin_call *call, json_t *keys) {
  json_object_set(call->kept, "keys", keys);
  madmin_peek(call, DIRECTORY_USERS, NULL, bulk_has_users);
}

void madmin_key_list_bulk(struct madmin_call *call) {
  const json_t *names = json_object_get(call->query, "users");
  const char *first = madmin_user_named(call, madmin_param(call, "users"));
  const bool is_own = json_array_size(names) <= 1 && !bulk_asks_all(call) &&
                      strcmp(first, madmin_user_named(call, "")) == 0;
  if (call->only_own && !is_own)
    madmin_deny(call, "no policy allows admin:ListServiceAccounts");
  else if (bulk_asks_all(call) && !madmin_may(call, "admin:ListUsers"))
    madmin_deny(call, "no policy allows admin:ListUsers");
  else
    madmin_ask(call, (struct directory_request){DIRECTORY_KEYS, DIRECTORY_LIST}, bulk_has_keys);
}

/* ---- one key ---- */

/* Takes over `policy`. */
static void info_answer(struct madmin_call *call, json_t *policy) {
  json_t *doc = key_json(call, json_object_get(call->kept, "key"), NULL);
  char *text = json_dumps(policy, JSON_INDENT(1));
  if (json_object_update_new(doc, json_pack("{s:s, s:s, s:s}", "policy", text, "userType",
                                            "Service Account", "userProvider", "builtin")) < 0)
    json_decref(TAKE(doc));
  free(text);
  json_decref(policy);
  madmin_answer_encrypted(call, doc);
}

/* Takes over `statements`. */
static json_t *policy_of(json_t *statements) {
  return json_pack("{s:s, s:o}", "Version", "2012-10-17", "Statement", statements);
}

static json_t *statement_of(const char *bucket, bool write) {
  return json_pack("{s:s, s:o, s:[s+, s++]}", "Effect", "Allow", "Action",
                   write ? json_pack("[s]", "s3:*") : json_pack("[s, s]", "s3:Get*", "s3:List*"),
                   "Resource", "arn:aws:s3:::", bucket, "arn:aws:s3:::", bucket, "/*");
}

/* Returns a key's limit as a document, even if it is one of kofn's own short forms. */
static json_t *limit_of(const char *text) {
  struct key_policy words;
  if (key_policy_parse(text, &words) < 0 || words.kind == KEY_POLICY_JSON)
    return json_loads(text, 0, NULL);
  if (words.kind == KEY_POLICY_READONLY)
    return policy_of(json_pack("[o]", statement_of("*", false)));
  json_t *statements = json_array();
  for (unsigned i = 0; i < words.count; i++)
    json_array_append_new(statements, statement_of(words.buckets[i].name, words.buckets[i].write));
  return policy_of(statements);
}

/* Returns a reference to the document that applies to the key's user. */
static json_t *document_in_effect(const struct madmin_call *call, json_t *policy) {
  const int builtin = policy ? builtin_policy_find(madmin_text(policy, "name")) : -1;
  if (builtin >= 0 && !json_is_true(json_object_get(call->kept, "uses_overrides")))
    return json_loads(builtin_policies[builtin].document, 0, NULL);
  return json_incref(json_object_get(policy, "document"));
}

static void info_has_policy(struct madmin_call *call, json_t *policy) {
  json_t *all = json_object_get(call->kept, "statements");
  json_t *document = document_in_effect(call, policy);
  json_t *more = madmin_document_field(document, "Statement");
  if (json_is_object(more)) json_array_append(all, more);
  if (json_is_array(more)) json_array_extend(all, more);
  json_decref(document);
  const json_t *name = json_array_get(json_object_get(call->kept, "policies"), call->at++);
  if (name)
    madmin_peek(call, DIRECTORY_POLICIES, json_string_value(name), info_has_policy);
  else
    info_answer(call, policy_of(json_incref(all)));
}

/* A user who is disabled or gone has no policies. */
static void info_has_principal(void *arg, int err, struct principal *user) {
  struct madmin_call *call = arg;
  if (err < 0 && err != ERR_NOT_FOUND) {
    madmin_fail(call, err);
    return;
  }
  json_t *names = err == 0 && user->is_root ? json_pack("[s]", "consoleAdmin") : json_array();
  for (unsigned i = 0; err == 0 && i < user->grant_count; i++)
    if (user->grants[i].name && !names_have(names, user->grants[i].name))
      json_array_append_new(names, json_string(user->grants[i].name));
  if (err == 0 && !user->is_root && user->dialect == DIALECT_MINIO)
    json_object_set_new(call->kept, "uses_overrides", json_true());
  if (err == 0) principal_unref(user);
  json_object_set_new(call->kept, "policies", names);
  json_object_set_new(call->kept, "statements", json_array());
  info_has_policy(call, NULL);
}

static void info_has_key(struct madmin_call *call, json_t *key) {
  json_object_set(call->kept, "key", key);
  if (!madmin_is_service_account(key))
    madmin_refuse(call, MADMIN_NO_SUCH_KEY, MADMIN_NO_SUCH_KEY_WORDS);
  else if (has_no_limit(key))
    users_principal(call->worker->users, madmin_text(key, "user"), info_has_principal, call);
  else
    info_answer(call, limit_of(madmin_text(key, "policy")));
}

void madmin_key_info(struct madmin_call *call) {
  const char *name = madmin_param(call, "accessKey");
  madmin_ask(call, (struct directory_request){DIRECTORY_KEYS, DIRECTORY_LIST, name}, info_has_key);
}
