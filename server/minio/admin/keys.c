/* keys.c: makes, changes and removes what `mc admin user svcacct` and `mc admin accesskey` call
 * service accounts. They are keys, and their session policy is the key's policy in JSON. */
#include <stdlib.h>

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
  const char *text = madmin_text(body, from);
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
  char *text = json_dumps(policy, JSON_COMPACT | JSON_ENCODE_ANY);
  const bool taken = json_object_set_new(in, "policy", json_string(text)) == 0;
  free(text);
  return taken;
}

/* Clients write "never" as the first moment of 1970, or of the year 1. */
static bool take_end(json_t *in, json_t *expiration) {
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
      !take_end(in, json_object_get(body, names->expiration)))
    json_decref(TAKE(in));
  return in;
}

/* ---- making ---- */

static void add_made(struct madmin_call *call, json_t *key) {
  const char *end = madmin_text(key, "expires");
  madmin_answer_encrypted(
      call, json_pack("{s:{s:s, s:s, s:s}}", "credentials", "accessKey",
                      madmin_text(key, "access_key"), "secretKey", madmin_text(key, "secret_key"),
                      "expiration", end[0] ? end : MADMIN_NEVER));
}

/* Only an operator may choose an access key, but mc makes up a pair if it is given none. It prints
 * the pair of the answer, so one of ours can take its place. */
static bool add_pair_is_made_up(const struct madmin_call *call) {
  const char *key = madmin_text(call->body, "accessKey");
  return call->only_own && strlen(key) == MC_ACCESS_KEY_LEN &&
         strspn(key, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") == MC_ACCESS_KEY_LEN &&
         strlen(madmin_text(call->body, "secretKey")) == MC_SECRET_LEN;
}

static void add_refuse_taken(struct madmin_call *call) {
  madmin_refuse(call, MADMIN_KEY_TAKEN, "the service account access key already taken: %s",
                madmin_text(call->body, "accessKey"));
}

static void add_repaired(struct madmin_call *call) {
  madmin_settle(call, add_refuse_taken);
}

static void add_has_key(struct madmin_call *call, json_t *taken) {
  static const struct field_names names = {"secretKey", "name",       "description",
                                           "policy",    "expiration", true};
  const char *user = madmin_user_named(call, madmin_text(call->body, "targetUser"));
  const char *access_key = madmin_text(call->body, "accessKey");
  if (strcmp(access_key, user) == 0) {
    madmin_refuse(call, MADMIN_ACTION_NOT_ALLOWED, "a service account is not named like its user");
    return;
  }
  json_t *in = fields_of(call->body, &names);
  if (json_object_set_new(in, "user", json_string(user)) < 0 ||
      !take_text(in, "access_key", call->body, "accessKey"))
    json_decref(TAKE(in));
  if (taken) {
    madmin_repair_key(call, taken, in, add_repaired);
    json_decref(in);
    return;
  }
  if (add_pair_is_made_up(call)) {
    json_object_del(in, "access_key");
    json_object_del(in, "secret_key");
  }
  madmin_ask(call, (struct directory_request){DIRECTORY_KEYS, DIRECTORY_CREATE, .in = in},
             add_made);
}

static void add_has_body(struct madmin_call *call) {
  const char *access_key = madmin_text(call->body, "accessKey");
  if (access_key[0] && !call->only_own)
    madmin_ask_as_root(
        call,
        (struct directory_request){DIRECTORY_KEYS, DIRECTORY_LIST, access_key, .secrets = true},
        add_has_key);
  else
    add_has_key(call, NULL);
}

void madmin_key_add(struct madmin_call *call) {
  const struct principal *caller = call->op->identity->principal;
  if (caller->needs_policy && caller->grant_count == 0)
    madmin_deny(call, "a user without a policy may do nothing");
  else
    madmin_read_encrypted(call, add_has_body);
}

/* ---- changing and removing ---- */

static void change_settled(struct madmin_call *call) {
  madmin_answer_empty(call, 204);
}

static void change_done(struct madmin_call *call, json_t *found) {
  madmin_settle(call, change_settled);
}

static void update_has_body(struct madmin_call *call) {
  static const struct field_names names = {"newSecretKey", "newName", "newDescription", "newPolicy",
                                           "newExpiration"};
  const char *status = madmin_text(call->body, "newStatus");
  const bool on = strcmp(status, "on") == 0 || strcmp(status, "enabled") == 0;
  if (status[0] && !on && strcmp(status, "off") != 0 && strcmp(status, "disabled") != 0) {
    madmin_refuse(call, MADMIN_INVALID_ARGUMENT, "the status is on or off");
    return;
  }
  json_t *in = fields_of(call->body, &names);
  if (status[0] && json_object_set_new(in, "enabled", json_boolean(on)) < 0) json_decref(TAKE(in));
  if (in && json_object_size(in) == 0) {
    json_decref(in);
    change_settled(call);
    return;
  }
  madmin_ask(call,
             (struct directory_request){DIRECTORY_KEYS, DIRECTORY_CHANGE,
                                        madmin_param(call, "accessKey"), .in = in},
             change_done);
}

/* Returns false after it has refused. The directory judges the rest of the caller's reach. */
static bool key_is_there(struct madmin_call *call, const json_t *key) {
  const char *caller = call->op->identity->principal->name;
  if (madmin_is_service_account(key) &&
      (!call->only_own || strcmp(madmin_text(key, "user"), caller) == 0))
    return true;
  madmin_refuse(call, MADMIN_NO_SUCH_KEY, MADMIN_NO_SUCH_KEY_WORDS);
  return false;
}

static void update_has_key(struct madmin_call *call, json_t *key) {
  if (key_is_there(call, key)) madmin_read_encrypted(call, update_has_body);
}

void madmin_key_update(struct madmin_call *call) {
  madmin_peek(call, DIRECTORY_KEYS, madmin_param(call, "accessKey"), update_has_key);
}

static void remove_has_key(struct madmin_call *call, json_t *key) {
  if (key_is_there(call, key))
    madmin_ask(call,
               (struct directory_request){DIRECTORY_KEYS, DIRECTORY_REMOVE,
                                          madmin_param(call, "accessKey")},
               change_done);
}

void madmin_key_remove(struct madmin_call *call) {
  madmin_peek(call, DIRECTORY_KEYS, madmin_param(call, "accessKey"), remove_has_key);
}
