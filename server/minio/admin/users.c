/* users.c: `mc admin user`. MinIO's user is two things here: a user of the dialect minio,
 * and a key of the same name.
 *
 *   add      look at key and user -> [remove a dead key] -> make or enable the user -> set the key
 *            -> [repair its dialect]
 *   remove   look at the user -> remove its keys -> remove it
 *
 * Each step can be repeated, so the same command finishes what a failure has left half done. */
#include "config/config.h"
#include "server/minio/admin/handlers.h"

#define SECRET_BYTES_MIN 8
/* This labels the key that a native user gets, so that repair.c does not take the user for mc's. */
#define NATIVE_KEY_LABEL "added by mc admin"

static const char *name_asked(const struct madmin_call *call) {
  return madmin_param(call, "accessKey");
}

static bool is_root(const char *name) {
  return strcmp(name, S3_ROOT_NAME) == 0;
}

static bool is_caller(const struct madmin_call *call, const char *name) {
  const struct principal *caller = call->op->identity->principal;
  return !caller->is_external && strcmp(name, caller->name) == 0;
}

static bool is_stored(const json_t *entry) {
  return strcmp(madmin_text(entry, "source"), "stored") == 0;
}

static bool is_enabled(const json_t *entry) {
  return json_is_true(json_object_get(entry, "enabled"));
}

/* ---- for all handlers ---- */

json_t *madmin_status_asked(struct madmin_call *call) {
  const char *status = madmin_param(call, "status");
  const bool enables = strcmp(status, "enabled") == 0;
  json_t *in =
      enables || strcmp(status, "disabled") == 0 ? json_pack("{s:b}", "enabled", enables) : NULL;
  if (!in) madmin_refuse(call, MADMIN_INVALID_ARGUMENT, "the status is enabled or disabled");
  return in;
}

const char *madmin_status_of(const json_t *entry) {
  return is_enabled(entry) ? "enabled" : "disabled";
}

const char *madmin_user_shown(const struct madmin_call *call, const char *name) {
  const struct config *config = call->worker->host->config;
  for (unsigned i = 0; is_root(name) && i < config->user_count; i++)
    if (is_root(config->users[i].name)) return config->users[i].access_key;
  return name;
}

const char *madmin_user_named(const struct madmin_call *call, const char *name) {
  const struct s3_identity *caller = call->op->identity;
  const bool is_own = !name[0] || strcmp(name, caller->access_key) == 0;
  /* An identity provider may call its user like one of ours. */
  if (is_own && !caller->principal->is_external) return caller->principal->name;
  return strcmp(name, madmin_user_shown(call, S3_ROOT_NAME)) == 0 ? S3_ROOT_NAME : name;
}

bool madmin_is_service_account(const json_t *key) {
  return is_stored(key) && strcmp(madmin_text(key, "access_key"), madmin_text(key, "user")) != 0;
}

/* ---- showing ---- */

static json_t *user_json(const json_t *user) {
  return json_pack("{s:s, s:o, s:o}", "status", madmin_status_of(user), "policyName",
                   names_joined(json_object_get(user, "policies")), "memberOf",
                   list_or_null(names_sorted(json_object_get(user, "groups"))));
}

static void list_has_users(struct madmin_call *call, json_t *users) {
  json_t *doc = json_object();
  for (size_t i = 0; i < json_array_size(users); i++) {
    const json_t *user = json_array_get(users, i);
    const char *name = madmin_text(user, "name");
    if (!is_root(name) && json_object_set_new(doc, name, user_json(user)) < 0)
      json_decref(TAKE(doc));
  }
  madmin_answer_encrypted(call, doc);
}

void madmin_user_list(struct madmin_call *call) {
  madmin_ask(call, (struct directory_request){DIRECTORY_USERS, DIRECTORY_LIST}, list_has_users);
}

static void info_has_user(struct madmin_call *call, json_t *user) {
  if (user)
    madmin_answer(call, user_json(user));
  else
    madmin_refuse(call, MADMIN_NO_SUCH_USER, "no such user: %s", name_asked(call));
}

void madmin_user_info(struct madmin_call *call) {
  if (call->only_own && !is_caller(call, name_asked(call)))
    madmin_deny(call, "no policy allows admin:GetUser");
  else
    madmin_peek(call, DIRECTORY_USERS, name_asked(call), info_has_user);
}

/* ---- adding ---- */

static bool add_enables(const struct madmin_call *call) {
  return strcmp(madmin_text(call->body, "status"), "disabled") != 0;
}

static void add_repaired(struct madmin_call *call) {
  madmin_done(call, NULL);
}

static void add_key_is_set(struct madmin_call *call, json_t *found) {
  if (json_object_get(call->kept, "key") && !is_caller(call, name_asked(call)))
    madmin_repair_user(call, json_object_get(call->kept, "user"), add_repaired);
  else
    madmin_done(call, NULL);
}

/* admin:CreateUser includes the first key only of a new user. An existing one may own a bucket or
 * be named in a bucket policy, so the caller needs the right to create keys. */
static void add_create_key(struct madmin_call *call) {
  const json_t *user = json_object_get(call->kept, "user");
  const bool is_native = user && !madmin_entry_is_minio(user);
  const struct directory_request r = {
      DIRECTORY_KEYS, DIRECTORY_CREATE,
      .in = json_pack("{s:s, s:s, s:s, s:s, s:s}", "user", name_asked(call), "access_key",
                      name_asked(call), "secret_key", madmin_text(call->body, "secretKey"), "name",
                      is_native ? NATIVE_KEY_LABEL : "", "dialect", dialect_name(DIALECT_MINIO))};
  if (call->only_own || user)
    madmin_ask(call, r, add_key_is_set);
  else
    madmin_ask_as_root(call, r, add_key_is_set);
}

/* admin:CreateUser includes the secret, unless the key has an inline policy. A user of the dialect
 * minio may change its own secret, although it may not change its other keys. */
static void add_change_key(struct madmin_call *call, const json_t *key) {
  const bool included = strcmp(madmin_text(key, "policy"), "readwrite") == 0 &&
                        (!call->only_own || madmin_caller_is_minio(call));
  const struct directory_request r = {
      DIRECTORY_KEYS, DIRECTORY_CHANGE, name_asked(call),
      .in = json_pack("{s:s, s:o*}", "secret_key", madmin_text(call->body, "secretKey"), "enabled",
                      call->only_own ? NULL : json_true())};
  if (included)
    madmin_ask_as_root(call, r, add_key_is_set);
  else
    madmin_ask(call, r, add_key_is_set);
}

static void add_set_key(struct madmin_call *call, json_t *found) {
  const json_t *key = json_object_get(call->kept, "key");
  const char *secret = madmin_text(call->body, "secretKey");
  if (!key)
    add_create_key(call);
  else if (is_enabled(key) && strcmp(madmin_text(key, "secret_key"), secret) == 0)
    add_key_is_set(call, NULL);
  else
    add_change_key(call, key);
}

static void add_set_user(struct madmin_call *call, json_t *found) {
  const json_t *user = json_object_get(call->kept, "user");
  const bool enables = add_enables(call);
  if (!user)
    madmin_ask(call,
               (struct directory_request){
                   DIRECTORY_USERS, DIRECTORY_CREATE,
                   .in = json_pack("{s:s, s:b, s:s}", "name", name_asked(call), "enabled", enables,
                                   "dialect", dialect_name(DIALECT_MINIO))},
               add_set_key);
  else if (is_enabled(user) != enables)
    madmin_ask(call,
               (struct directory_request){DIRECTORY_USERS, DIRECTORY_CHANGE, name_asked(call),
                                          .in = json_pack("{s:b}", "enabled", enables)},
               add_set_key);
  else
    add_set_key(call, NULL);
}

static json_int_t created_of(const json_t *entry) {
  return json_integer_value(json_object_get(entry, "created"));
}

/* `kofn user rm` leaves the keys, and they never work for a later user of that name. */
static void add_has_user(struct madmin_call *call, json_t *user) {
  const json_t *key = json_object_get(call->kept, "key");
  if (user && !is_stored(user)) {
    madmin_refuse(call, MADMIN_KEY_NOT_ELIGIBLE, "the configuration has that user");
    return;
  }
  if (user) json_object_set(call->kept, "user", user);
  if (!key || (user && (call->only_own || created_of(key) >= created_of(user)))) {
    add_set_user(call, NULL);
    return;
  }
  json_object_del(call->kept, "key");
  madmin_ask_as_root(call,
                     (struct directory_request){DIRECTORY_KEYS, DIRECTORY_REMOVE, name_asked(call)},
                     add_set_user);
}

static void add_has_key(struct madmin_call *call, json_t *key) {
  const char *name = name_asked(call);
  if (key && (!is_stored(key) || madmin_is_service_account(key))) {
    madmin_refuse(call, MADMIN_KEY_NOT_ELIGIBLE,
                  "%s is an access key of the configuration or of another user", name);
    return;
  }
  if (key) json_object_set(call->kept, "key", key);
  madmin_peek(call, DIRECTORY_USERS, name, add_has_user);
}

static void add_has_body(struct madmin_call *call) {
  const char *secret = madmin_text(call->body, "secretKey");
  if (strlen(secret) < SECRET_BYTES_MIN || !display_text_valid(secret, CONFIG_SECRET_BYTES_MAX))
    madmin_refuse(call, MADMIN_INVALID_ARGUMENT, "a secret key has %d to %d printable characters",
                  SECRET_BYTES_MIN, CONFIG_SECRET_BYTES_MAX);
  else if (madmin_text(call->body, "policy")[0])
    madmin_refuse(call, MADMIN_NOT_IMPLEMENTED, "attach the policy after you have added the user");
  else
    madmin_ask_as_root(call,
                       (struct directory_request){DIRECTORY_KEYS, DIRECTORY_LIST, name_asked(call),
                                                  .secrets = true},
                       add_has_key);
}

void madmin_user_add(struct madmin_call *call) {
  const struct s3_identity *caller = call->op->identity;
  const char *name = name_asked(call);
  if (call->only_own && !(is_caller(call, name) && strcmp(name, caller->access_key) == 0))
    madmin_deny(call, "no policy allows admin:CreateUser");
  else if (madmin_caller_is_minio(call) && is_caller(call, name) &&
           strcmp(name, caller->access_key) != 0)
    madmin_refuse(call, MADMIN_KEY_NOT_ELIGIBLE,
                  "a service account cannot set its user's secret key");
  else if (s3_identity_is_limited(caller))
    madmin_deny(call, "a token, or a key with a limit or an end, cannot set a user's secret key");
  else if (!user_name_valid(name) || !access_key_valid(slice_str(name)))
    madmin_refuse(call, MADMIN_INVALID_ARGUMENT,
                  "a user's name is 3 to %d of A-Z a-z 0-9 . _ - @ +", CONFIG_NAME_BYTES_MAX);
  else if (is_root(name))
    madmin_refuse(call, MADMIN_KEY_NOT_ELIGIBLE, "the name root is taken; choose another");
  else
    madmin_read_encrypted(call, add_has_body);
}

/* ---- disabling and removing ---- */

void madmin_user_status(struct madmin_call *call) {
  const char *name = name_asked(call);
  if (is_caller(call, name)) {
    madmin_refuse(call, MADMIN_INVALID_ARGUMENT, "a user cannot enable or disable itself");
    return;
  }
  json_t *in = madmin_status_asked(call);
  if (in)
    madmin_ask(call, (struct directory_request){DIRECTORY_USERS, DIRECTORY_CHANGE, name, .in = in},
               madmin_done);
}

static void remove_next(struct madmin_call *call, json_t *found) {
  const json_t *key = json_array_get(json_object_get(call->kept, "keys"), call->at++);
  if (key)
    madmin_ask_as_root(call,
                       (struct directory_request){DIRECTORY_KEYS, DIRECTORY_REMOVE,
                                                  madmin_text(key, "access_key")},
                       remove_next);
  else
    madmin_ask(call,
               (struct directory_request){DIRECTORY_USERS, DIRECTORY_REMOVE, name_asked(call)},
               madmin_done);
}

static void remove_has_keys(struct madmin_call *call, json_t *keys) {
  json_object_set(call->kept, "keys", keys);
  remove_next(call, NULL);
}

static void remove_has_user(struct madmin_call *call, json_t *user) {
  if (is_stored(user))
    madmin_ask_as_root(
        call, (struct directory_request){DIRECTORY_KEYS, DIRECTORY_LIST, .user = name_asked(call)},
        remove_has_keys);
  else
    remove_next(call, NULL); /* The directory says why it cannot be removed. */
}

void madmin_user_remove(struct madmin_call *call) {
  const char *name = madmin_user_named(call, name_asked(call));
  if (is_root(name) || is_caller(call, name))
    madmin_refuse(call, MADMIN_ACTION_NOT_ALLOWED, "neither root nor the caller can be removed");
  else
    madmin_peek(call, DIRECTORY_USERS, name_asked(call), remove_has_user);
}
