/* users.c: users and access keys over the admin port: create, enable, disable, remove.
 *
 *   POST   /admin/v1/users                 {"name", "display_name", "email", "canonical_id"}
 *   PUT    /admin/v1/users?name=N          {"enabled": true|false}
 *   DELETE /admin/v1/users?name=N          its keys stop with it
 *   POST   /admin/v1/keys                  {"user", "policy", "access_key", "secret_key"}
 *   PUT    /admin/v1/keys?access_key=K     {"enabled": true|false}
 *   DELETE /admin/v1/keys?access_key=K
 *
 * A change reads the document, changes it and writes it where it is still what was read.
 * A secret is answered once, by the POST that made it. */
#include "server/identity/users.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "codec/sum/digest.h"
#include "server/admin/handlers.h"
#include "server/identity/users_root.h"
#include "server/policy/policy_flaw.h"
#include "storage/object/doc/doc.h"

enum change { CHANGE_CREATE, CHANGE_ENABLED, CHANGE_REMOVE };

struct account_op {
  struct worker *worker;
  struct http_request *req;
  bool is_key;
  enum change change;
  char name[CONFIG_ACCESS_KEY_BYTES_MAX + 1]; /* of the user, or the access key */
  char doc_key[USERS_KEY_BYTES_MAX];
  uint8_t body[ADMIN_BODY_BYTES_MAX + 1];
  json_t *in;
  bool enabled;
  struct user_record user;
  struct key_record key;
};

static void account_free(struct account_op *op) {
  json_decref(op->in);
  explicit_bzero(op, sizeof *op);
  free(op);
}

static void account_words(struct account_op *op, int status, const char *words) {
  struct http_request *req = op->req;
  account_free(op);
  admin_answer_words(req, status, words);
}

static void account_error(struct account_op *op, int err) {
  switch (err) {
    case ERR_PRECONDITION:
    case ERR_CONFLICT:
      account_words(op, 409,
                    op->change == CHANGE_CREATE ? "there is one of that name already"
                                                : "another request is changing it; try again");
      return;
    case ERR_NO_SUCH_KEY:
      account_words(op, 404, op->is_key ? "no such key" : "no such user");
      return;
    case ERR_UNKNOWN_OUTCOME:
      account_words(op, 503, "too few drives answered: it may or may not have been done");
      return;
    default:
      account_words(op, 503, err_words(err));
  }
}

static void account_audit(const struct account_op *op, const char *message) {
  const char *verbs[] = {"Create", op->enabled ? "Enable" : "Disable", "Remove"};
  char operation[16];
  snprintf(operation, sizeof operation, "%s%s", verbs[op->change], op->is_key ? "Key" : "User");
  struct admin_change change = {operation, slice_str(op->name), op->key.user, op->key.policy};
  admin_audit(op->worker, op->req, message, &change);
}

static void account_done(void *arg, int err) {
  struct account_op *op = arg;
  struct http_request *req = op->req;
  static const char *const done[] = {"created", "changed", "removed"};
  if (err == 0 || err == ERR_UNKNOWN_OUTCOME)
    account_audit(op, err ? "perhaps changed" : "changed");
  if (err < 0) {
    account_error(op, err);
    return;
  }
  log_info(
      "admin", "%s %s: %s", op->is_key ? "key" : "user", op->name,
      op->change == CHANGE_ENABLED ? (op->enabled ? "enabled" : "disabled") : done[op->change]);
  json_t *doc;
  if (op->change == CHANGE_CREATE && op->is_key)
    doc = json_pack("{s:s, s:s, s:s, s:s}", "access_key", op->key.access_key, "secret_key",
                    op->key.secret_key, "user", op->key.user, "policy", op->key.policy);
  else if (op->change == CHANGE_CREATE)
    doc = json_pack("{s:s, s:s, s:s, s:s}", "name", op->user.name, "canonical_id",
                    op->user.canonical_id, "display_name", op->user.display_name, "email",
                    op->user.email);
  else
    doc = json_pack("{s:s}", "status", done[op->change]);
  account_free(op);
  admin_answer_json(req, 200, doc);
}

/* Writes the record in `op`, or removes it. */
static void account_write(struct account_op *op, const char *if_match) {
  struct byte_writer w = {.max = USERS_TEXT_BYTES_MAX};
  struct slice text = {NULL, 0};
  if (op->change != CHANGE_REMOVE) {
    if (op->is_key)
      key_record_write(&op->key, &w);
    else
      user_record_write(&op->user, &w);
    text = slice_of(w.data, w.len);
  }
  int err = w.failed ? -ENOMEM : 0;
  if (err == 0)
    err = doc_write_start(&op->worker->objects, &users_set, slice_str(op->doc_key), text, if_match,
                          account_done, op);
  if (w.data) explicit_bzero(w.data, w.len);
  byte_writer_free(&w);
  if (err < 0) account_error(op, err);
}

static void account_read(void *arg, int err, struct slice text, const char *etag) {
  struct account_op *op = arg;
  if (err == 0 && op->is_key) err = key_record_parse(text, &op->key);
  if (err == 0 && !op->is_key) err = user_record_parse(text, &op->user);
  if (err < 0 && !(err == ERR_CORRUPT && op->change == CHANGE_REMOVE)) {
    account_error(op, err);
    return;
  }
  op->key.enabled = op->user.enabled = op->enabled;
  op->key.times_disabled += !op->enabled;
  op->user.times_disabled += !op->enabled;
  account_write(op, etag);
}

static void account_change(struct account_op *op) {
  users_key(op->is_key ? ACCESS_KEY_PREFIX : USER_KEY_PREFIX, op->name, op->doc_key);
  int err =
      doc_read_start(&op->worker->objects, &users_set, slice_str(op->doc_key), account_read, op);
  if (err < 0) account_error(op, err);
}

/* ---- creating ---- */

/* Copies an optional string of the body, or "" if it is absent. Returns false if it is too long or
 * not a string. */
static bool in_text(const struct account_op *op, const char *name, char *out, size_t cap) {
  const json_t *value = json_object_get(op->in, name);
  out[0] = 0;
  if (!value) return true;
  size_t len = json_string_length(value);
  if (!json_is_string(value) || len >= cap || strlen(json_string_value(value)) != len) return false;
  memcpy(out, json_string_value(value), len + 1);
  return true;
}

static void user_create(struct account_op *op) {
  struct user_record *u = &op->user;
  uint8_t id[SHA256_LEN];
  if (!in_text(op, "name", u->name, sizeof u->name) || !user_name_valid(u->name)) {
    account_words(op, 400, "name: 1 to 63 of A-Z a-z 0-9 . _ -");
    return;
  }
  if (!in_text(op, "display_name", u->display_name, sizeof u->display_name) ||
      (u->display_name[0] && !display_text_valid(u->display_name, CONFIG_DISPLAY_BYTES_MAX))) {
    account_words(op, 400, "display_name: up to 128 bytes without control characters");
    return;
  }
  if (!in_text(op, "email", u->email, sizeof u->email) ||
      (u->email[0] && !display_text_valid(u->email, CONFIG_EMAIL_BYTES_MAX))) {
    account_words(op, 400, "email: up to 254 bytes without control characters");
    return;
  }
  if (!in_text(op, "canonical_id", u->canonical_id, sizeof u->canonical_id) ||
      (u->canonical_id[0] && !canonical_id_valid(u->canonical_id))) {
    account_words(op, 400, "canonical_id: 64 lower-case hex digits");
    return;
  }
  if (!u->display_name[0]) snprintf(u->display_name, sizeof u->display_name, "%s", u->name);
  if (!u->canonical_id[0]) {
    env_random(op->worker->objects.env, id, sizeof id);
    hex_encode(id, sizeof id, u->canonical_id);
  }
  snprintf(op->name, sizeof op->name, "%s", u->name);
  if (users_configured(op->worker->users, u->name) ||
      users_configured(op->worker->users, u->canonical_id)) {
    account_words(op, 409, "the configuration has that user");
    return;
  }
  u->enabled = true;
  u->created_ms = env_wall_ms(op->worker->objects.env);
  users_key(USER_KEY_PREFIX, u->name, op->doc_key);
  account_write(op, NULL);
}

static void key_create_for(struct account_op *op, const char *canonical_id) {
  struct key_record *k = &op->key;
  snprintf(k->canonical_id, sizeof k->canonical_id, "%s", canonical_id);
  k->enabled = true;
  k->created_ms = env_wall_ms(op->worker->objects.env);
  snprintf(op->name, sizeof op->name, "%s", k->access_key);
  users_key(ACCESS_KEY_PREFIX, k->access_key, op->doc_key);
  account_write(op, NULL);
}

static void key_create_read(void *arg, int err, struct slice text, const char *etag) {
  struct account_op *op = arg;
  (void)etag;
  if (err == 0) err = user_record_parse(text, &op->user);
  if (err == ERR_NO_SUCH_KEY)
    account_words(op, 404, "no such user");
  else if (err < 0)
    account_error(op, err);
  else
    key_create_for(op, op->user.canonical_id);
}

/* Checks the policy, so that a stored one can always be read back. On an error it answers and
 * returns false. */
static bool key_create_policy(struct account_op *op) {
  struct key_record *k = &op->key;
  const char *why = "it is a text of up to 4096 bytes";
  char flaw[POLICY_FLAW_BYTES], words[sizeof flaw + 16];
  int err = in_text(op, "policy", k->policy, sizeof k->policy) ? 0 : ERR_TOO_LARGE;
  if (!k->policy[0]) snprintf(k->policy, sizeof k->policy, "readwrite");
  key_policy_trim(k->policy);
  struct s3_identity *tried = err == 0 ? s3_identity_new() : NULL;
  if (tried) err = s3_identity_set_policy(tried, k->policy, &why);
  if (tried && err == 0 && policy_flaw_find(tried->json, flaw)) {
    why = flaw;
    err = ERR_INVALID;
  }
  bool good = tried && err == 0;
  s3_identity_unref(tried);
  if (good) return true;
  snprintf(words, sizeof words, "policy: %s", why);
  account_words(op, err == 0 || err == -ENOMEM ? 503 : 400,
                err == 0 || err == -ENOMEM ? "out of memory" : words);
  return false;
}

static void key_create(struct account_op *op) {
  struct key_record *k = &op->key, made = {.enabled = true};
  if (!in_text(op, "user", k->user, sizeof k->user) || !user_name_valid(k->user)) {
    account_words(op, 400, "user: the name of a user");
    return;
  }
  if (!key_create_policy(op)) return;
  bool texts = in_text(op, "access_key", k->access_key, sizeof k->access_key) &&
               in_text(op, "secret_key", k->secret_key, sizeof k->secret_key);
  if (!texts || !k->access_key[0] != !k->secret_key[0] ||
      (k->access_key[0] &&
       (!access_key_valid(slice_str(k->access_key)) || strlen(k->secret_key) < 8 ||
        !display_text_valid(k->secret_key, CONFIG_SECRET_BYTES_MAX)))) {
    account_words(op, 400,
                  "access_key and secret_key: both or none; 3 to 128 printable characters without "
                  "space : / , = and 8 to 256 printable characters");
    return;
  }
  if (!k->access_key[0]) {
    key_record_random(op->worker->objects.env, &made);
    memcpy(k->access_key, made.access_key, sizeof k->access_key);
    memcpy(k->secret_key, made.secret_key, sizeof k->secret_key);
    explicit_bzero(&made, sizeof made);
  }
  if (users_configured_key(op->worker->users, slice_str(k->access_key))) {
    account_words(op, 409, "the configuration has that access key");
    return;
  }
  const struct s3_identity *configured = users_configured(op->worker->users, k->user);
  if (configured) {
    key_create_for(op, configured->canonical_id);
    return;
  }
  users_key(USER_KEY_PREFIX, k->user, op->doc_key);
  int err =
      doc_read_start(&op->worker->objects, &users_set, slice_str(op->doc_key), key_create_read, op);
  if (err < 0) account_error(op, err);
}

/* ---- requests ---- */

static void account_body(void *arg, int err, size_t n) {
  struct account_op *op = arg;
  if (err < 0 || n > ADMIN_BODY_BYTES_MAX) {
    http_close_after(op->req);
    account_words(op, 400, "the body cannot be read, or is longer than 16384 bytes");
    return;
  }
  op->in = json_loadb((const char *)op->body, n, JSON_REJECT_DUPLICATES, NULL);
  explicit_bzero(op->body, sizeof op->body);
  if (!json_is_object(op->in)) {
    account_words(op, 400, "the body is no JSON object");
    return;
  }
  if (op->change == CHANGE_ENABLED) {
    const json_t *enabled = json_object_get(op->in, "enabled");
    op->enabled = json_is_true(enabled);
    if (json_is_boolean(enabled))
      account_change(op);
    else
      account_words(op, 400, "enabled: true or false");
  } else if (op->is_key) {
    key_create(op);
  } else {
    user_create(op);
  }
}

/* Reads the user name or access key from the query, and checks that this API may change it. */
static bool account_named(struct account_op *op) {
  size_t len = 0;
  const char *param = op->is_key ? "access_key" : "name";
  int err = admin_param(op->req, param, (uint8_t *)op->name, sizeof op->name, &len);
  bool valid = err == 0 && strlen(op->name) == len &&
               (op->is_key ? access_key_valid(slice_str(op->name)) : user_name_valid(op->name));
  const struct users *users = op->worker->users;
  bool configured = valid && (op->is_key ? users_configured_key(users, slice_str(op->name))
                                         : users_configured(users, op->name) != NULL);
  bool root =
      valid && !op->is_key && op->change == CHANGE_REMOVE && strcmp(op->name, S3_ROOT_NAME) == 0;
  if (valid && !configured && !root) return true;
  account_words(op, valid ? 409 : 400,
                !valid ? (op->is_key ? "access_key is missing or none" : "name is missing or none")
                : configured ? "the configuration has it: change it there"
                             : "root stays; disable it instead");
  return false;
}

static void account_serve(struct worker *w, struct http_request *req, bool is_key) {
  struct account_op *op = calloc(1, sizeof *op);
  if (!op) {
    admin_answer_words(req, 503, "out of memory");
    return;
  }
  op->worker = w;
  op->req = req;
  op->is_key = is_key;
  op->change = req->method == HTTP_M_POST  ? CHANGE_CREATE
               : req->method == HTTP_M_PUT ? CHANGE_ENABLED
                                           : CHANGE_REMOVE;
  if (op->change != CHANGE_CREATE && !account_named(op)) return;
  if (op->change == CHANGE_REMOVE)
    account_change(op);
  else if (!req->has_body)
    account_words(op, 400, "the body is missing");
  else
    req->body.ops->read(&req->body, op->body, sizeof op->body, account_body, op);
}

void admin_user_change(struct worker *w, struct http_request *req) {
  account_serve(w, req, false);
}

void admin_key_change(struct worker *w, struct http_request *req) {
  account_serve(w, req, true);
}
