/* users.c: `mc admin user`. MinIO's user is two things here: a user of the dialect minio,
 * and a key of the same name.
 *
 * Each step can be repeated, so the same command finishes what a failure has left half done. */
#include "config/config.h"
#include "server/catalog/model.h"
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
  return strcmp(text_of(entry, "source"), "stored") == 0;
}

/* ---- for all handlers ---- */

_waits_ bool madmin_status_set(struct madmin_call *call, enum directory_kind kind,
                               const char *name) {
  const char *status = madmin_param(call, "status");
  const bool enables = strcmp(status, "enabled") == 0;
  if (!enables && strcmp(status, "disabled") != 0)
    return madmin_refuse(call, MADMIN_INVALID_ARGUMENT, "the status is enabled or disabled");
  return madmin_change(call, kind, name, json_pack("{s:b}", "enabled", enables)) &&
         madmin_answer_empty(call, 200);
}

const char *madmin_status_of(const json_t *entry) {
  return flag_of(entry, "enabled") ? "enabled" : "disabled";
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
  return is_stored(key) && strcmp(text_of(key, "access_key"), text_of(key, "user")) != 0;
}

/* ---- showing ---- */

static json_t *user_json(const json_t *user) {
  return json_pack("{s:s, s:o, s:o}", "status", madmin_status_of(user), "policyName",
                   names_joined(json_object_get(user, "policies")), "memberOf",
                   list_or_null(catalog_sorted_set(json_object_get(user, "groups"))));
}

_waits_ bool madmin_user_list(struct madmin_call *call) {
  json_auto_t *users = nullptr;
  if (!madmin_list(call, DIRECTORY_USERS, nullptr, &users)) return false;
  json_t *doc = json_object();
  for (size_t i = 0; i < json_array_size(users); i++) {
    const json_t *user = json_array_get(users, i);
    const char *name = text_of(user, "name");
    if (!is_root(name) && json_object_set_new(doc, name, user_json(user)) < 0)
      json_decref(TAKE(doc));
  }
  return madmin_answer_encrypted(call, doc);
}

_waits_ bool madmin_user_info(struct madmin_call *call) {
  const char *name = name_asked(call);
  json_auto_t *user = nullptr;
  if (call->only_own && !is_caller(call, name))
    return madmin_deny(call, "no policy allows admin:GetUser");
  if (!madmin_peek(call, DIRECTORY_USERS, name, &user)) return false;
  if (!user) return madmin_refuse(call, MADMIN_NO_SUCH_USER, "no such user: %s", name);
  return madmin_answer(call, user_json(user));
}

/* ---- adding ---- */

static _waits_ bool add_check_request(struct madmin_call *call, const char *name) {
  const struct s3_identity *caller = call->op->identity;
  const bool is_signing_key = strcmp(name, caller->access_key) == 0;
  if (call->only_own && !(is_caller(call, name) && is_signing_key))
    return madmin_deny(call, "no policy allows admin:CreateUser");
  if (madmin_caller_is_minio(call) && is_caller(call, name) && !is_signing_key)
    return madmin_refuse(call, MADMIN_KEY_NOT_ELIGIBLE,
                         "a service account cannot set its user's secret key");
  if (s3_identity_is_limited(caller))
    return madmin_deny(call,
                       "temporary credentials and access keys with an inline policy or an expiry "
                       "cannot set a user's secret key");
  if (!user_name_valid(name) || !access_key_valid(slice_str(name)))
    return madmin_refuse(call, MADMIN_INVALID_ARGUMENT,
                         "a user's name is 3 to %d of A-Z a-z 0-9 . _ - @ +",
                         CONFIG_NAME_BYTES_MAX);
  if (is_root(name))
    return madmin_refuse(call, MADMIN_KEY_NOT_ELIGIBLE, "the name root is taken; choose another");
  if (!madmin_read_encrypted(call)) return false;
  const char *secret = text_of(call->body, "secretKey");
  if (strlen(secret) < SECRET_BYTES_MIN || !display_text_valid(secret, CONFIG_SECRET_BYTES_MAX))
    return madmin_refuse(call, MADMIN_INVALID_ARGUMENT,
                         "a secret key has %d to %d printable characters", SECRET_BYTES_MIN,
                         CONFIG_SECRET_BYTES_MAX);
  return !text_of(call->body, "policy")[0] ||
         madmin_refuse(call, MADMIN_NOT_IMPLEMENTED,
                       "attach the policy after you have added the user");
}

static _waits_ bool add_set_user(struct madmin_call *call, const char *name, const json_t *user) {
  const bool enables = strcmp(text_of(call->body, "status"), "disabled") != 0;
  if (user)
    return flag_of(user, "enabled") == enables ||
           madmin_change(call, DIRECTORY_USERS, name, json_pack("{s:b}", "enabled", enables));
  json_t *in = json_pack("{s:s, s:b, s:s}", "name", name, "enabled", enables, "dialect",
                         dialect_name(DIALECT_MINIO));
  return madmin_ask(call, (struct directory_request){DIRECTORY_USERS, DIRECTORY_CREATE, .in = in},
                    nullptr);
}

/* admin:CreateUser includes the first key only of a new user. An existing one may own a bucket or
 * be named in a bucket policy, so the caller needs the right to create keys. */
static _waits_ bool add_create_key(struct madmin_call *call, const char *name, const json_t *user) {
  const bool is_native = user && !madmin_entry_is_minio(user);
  const struct directory_request r = {
      DIRECTORY_KEYS, DIRECTORY_CREATE,
      .in = json_pack("{s:s, s:s, s:s, s:s, s:s}", "user", name, "access_key", name, "secret_key",
                      text_of(call->body, "secretKey"), "name", is_native ? NATIVE_KEY_LABEL : "",
                      "dialect", dialect_name(DIALECT_MINIO))};
  return call->only_own || user ? madmin_ask(call, r, nullptr)
                                : madmin_ask_as_root(call, r, nullptr);
}

/* admin:CreateUser includes the secret, unless the key is disabled or has an inline policy. A user
 * of the dialect minio may change its own secret, although it may not change its other keys. */
static _waits_ bool add_change_key(struct madmin_call *call, const char *name, const json_t *key) {
  const char *secret = text_of(call->body, "secretKey");
  if (flag_of(key, "enabled") && secret[0] && strcmp(text_of(key, "secret_key"), secret) == 0)
    return true;
  const struct s3_identity *caller = call->op->identity;
  if (strcmp(name, caller->access_key) == 0 &&
      strcmp(text_of(key, "secret_key"), caller->secret_key) != 0)
    return madmin_deny(call, "your secret key has just been replaced");
  const bool included = flag_of(key, "enabled") &&
                        strcmp(text_of(key, "policy"), "readwrite") == 0 &&
                        (!call->only_own || madmin_caller_is_minio(call));
  const struct directory_request r = {
      DIRECTORY_KEYS, DIRECTORY_CHANGE, name,
      .in = json_pack("{s:s, s:o*}", "secret_key", secret, "enabled",
                      flag_of(key, "enabled") ? nullptr : json_true())};
  return included ? madmin_ask_as_root(call, r, nullptr) : madmin_ask(call, r, nullptr);
}

_waits_ bool madmin_user_add(struct madmin_call *call) {
  const char *name = name_asked(call);
  const struct directory_request find_key = {DIRECTORY_KEYS, DIRECTORY_LIST, name, .secrets = true};
  json_auto_t *key = nullptr, *user = nullptr;
  if (!add_check_request(call, name) || !madmin_ask_as_root(call, find_key, &key)) return false;
  if (key && (!is_stored(key) || madmin_is_service_account(key)))
    return madmin_refuse(call, MADMIN_KEY_NOT_ELIGIBLE,
                         "%s is an access key of the configuration or of another user", name);
  if (!madmin_peek(call, DIRECTORY_USERS, name, &user)) return false;
  if (user && !is_stored(user))
    return madmin_refuse(call, MADMIN_KEY_NOT_ELIGIBLE,
                         "this user is defined in the configuration file");

  /* A key that has outlasted its user never works for a later user of that name. */
  const bool orphaned =
      key && (!user || (!call->only_own && number_of(key, "created") < number_of(user, "created")));
  const struct directory_request remove_key = {DIRECTORY_KEYS, DIRECTORY_REMOVE, name};
  if (orphaned && !madmin_ask_as_root(call, remove_key, nullptr)) return false;
  if (!add_set_user(call, name, user)) return false;
  if (!key || orphaned) return add_create_key(call, name, user) && madmin_answer_empty(call, 200);
  return add_change_key(call, name, key) && madmin_answer_empty(call, 200);
}

/* ---- disabling and removing ---- */

_waits_ bool madmin_user_status(struct madmin_call *call) {
  if (is_caller(call, name_asked(call)))
    return madmin_refuse(call, MADMIN_INVALID_ARGUMENT, "a user cannot enable or disable itself");
  return madmin_status_set(call, DIRECTORY_USERS, name_asked(call));
}

_waits_ bool madmin_user_remove(struct madmin_call *call) {
  const char *name = name_asked(call), *meant = madmin_user_named(call, name);
  if (is_root(meant) || is_caller(call, meant))
    return madmin_refuse(call, MADMIN_ACTION_NOT_ALLOWED,
                         "neither root nor the caller can be removed");
  return madmin_remove(call, DIRECTORY_USERS, name) && madmin_answer_empty(call, 200);
}
