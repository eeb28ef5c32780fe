/* users_list.c: the lists of users and of access keys: those of the configuration, then the
 * stored ones, page by page and one by one. No secret is ever in them. */
#include <stdio.h>
#include <stdlib.h>

#include "server/admin/handlers.h"
#include "server/identity/users.h"
#include "server/identity/users_record.h"
#include "storage/object/doc/doc.h"

#define ADMIN_USERS_MAX 10000 /* of a list */
#define ACCOUNTS_PAGE 500

struct accounts_op {
  struct worker *worker;
  struct http_request *req;
  bool keys;
  char user[CONFIG_NAME_BYTES_MAX + 1]; /* only this one's keys; "": all */
  json_t *list;
  char (*page)[USERS_KEY_BYTES_MAX];
  unsigned count, next;
  bool more, truncated;
  struct object_list *running;
};

static void accounts_advance(struct accounts_op *op);

static void accounts_end(struct accounts_op *op, int err) {
  struct http_request *req = op->req;
  json_t *doc = json_pack("{s:o, s:b}", op->keys ? "keys" : "users", op->list, "truncated",
                          (int)op->truncated);
  free(op->page);
  free(op);
  if (err == 0) {
    admin_answer_json(req, 200, doc);
    return;
  }
  json_decref(doc);
  admin_answer_words(req, 503, err_words(err));
}

static void accounts_add(struct accounts_op *op, json_t *entry, const char *source) {
  if (!entry) return;
  json_object_set_new(entry, "source", json_string(source));
  json_array_append_new(op->list, entry);
}

static void accounts_add_user(struct accounts_op *op, struct slice text) {
  struct user_record u;
  if (user_record_parse(text, &u) < 0) return;
  accounts_add(op,
               json_pack("{s:s, s:s, s:s, s:s, s:b, s:I}", "name", u.name, "canonical_id",
                         u.canonical_id, "display_name", u.display_name, "email", u.email,
                         "enabled", (int)u.enabled, "created", (json_int_t)u.created_ms),
               "stored");
}

static void accounts_add_key(struct accounts_op *op, struct slice text) {
  struct key_record k;
  if (key_record_parse(text, &k) < 0) return;
  explicit_bzero(k.secret_key, sizeof k.secret_key);
  if (op->user[0] && strcmp(op->user, k.user) != 0) return;
  accounts_add(
      op,
      json_pack("{s:s, s:s, s:s, s:b, s:I}", "access_key", k.access_key, "user", k.user, "policy",
                k.policy, "enabled", (int)k.enabled, "created", (json_int_t)k.created_ms),
      "stored");
}

static void accounts_read(void *arg, int err, struct slice text, const char *etag) {
  struct accounts_op *op = arg;
  (void)etag;
  if (err < 0 && err != ERR_NO_SUCH_KEY) {
    accounts_end(op, err);
    return;
  }
  if (err == 0 && op->keys) accounts_add_key(op, text);
  if (err == 0 && !op->keys) accounts_add_user(op, text);
  accounts_advance(op);
}

static void accounts_listed(void *arg, const struct object_list_result *result) {
  struct accounts_op *op = arg;
  op->running = NULL;
  if (result->err < 0) {
    accounts_end(op, result->err);
    return;
  }
  op->count = op->next = 0;
  op->more = result->truncated;
  for (unsigned i = 0; i < result->count; i++) {
    struct slice key = result->items[i].key;
    if (key.len >= USERS_KEY_BYTES_MAX) continue;
    memcpy(op->page[op->count], key.data, key.len);
    op->page[op->count++][key.len] = 0;
  }
  accounts_advance(op);
}

static void accounts_page(struct accounts_op *op) {
  struct slice from = {NULL, 0};
  const char *prefix = op->keys ? ACCESS_KEY_PREFIX : USER_KEY_PREFIX;
  if (op->count > 0) from = slice_str(op->page[op->count - 1]);
  op->more = false;
  int err = doc_list_start(&op->worker->objects, &users_set, slice_str(prefix), from, ACCOUNTS_PAGE,
                           accounts_listed, op, &op->running);
  if (err < 0) accounts_end(op, err);
}

/* The only place where the next step starts. */
static void accounts_advance(struct accounts_op *op) {
  if (json_array_size(op->list) >= ADMIN_USERS_MAX) {
    op->truncated = true;
    accounts_end(op, 0);
  } else if (op->next < op->count) {
    int err = doc_read_start(&op->worker->objects, &users_set, slice_str(op->page[op->next++]),
                             accounts_read, op);
    if (err < 0) accounts_end(op, err);
  } else if (op->more) {
    accounts_page(op);
  } else {
    accounts_end(op, 0);
  }
}

static void accounts_configured(struct accounts_op *op) {
  const struct config *s = op->worker->host->config;
  for (unsigned i = 0; i < s->user_count; i++) {
    const struct config_user *u = &s->users[i];
    const struct s3_identity *who = users_configured(op->worker->users, u->name);
    if (!who) continue;
    if (!op->keys) {
      accounts_add(op,
                   json_pack("{s:s, s:s, s:s, s:s, s:b}", "name", who->name, "canonical_id",
                             who->canonical_id, "display_name", who->display_name, "email",
                             who->email, "enabled", 1),
                   "configuration");
      continue;
    }
    if (op->user[0] && strcmp(op->user, u->name) != 0) continue;
    for (unsigned k = 0; k <= u->key_count; k++) {
      const char *key = k == 0 ? u->access_key : u->keys[k - 1].access_key;
      const char *policy = k == 0 ? u->policy : u->keys[k - 1].policy;
      accounts_add(op,
                   json_pack("{s:s, s:s, s:s, s:b}", "access_key", key, "user", u->name, "policy",
                             policy ? policy : "readwrite", "enabled", 1),
                   "configuration");
    }
  }
}

static void accounts_list(struct worker *w, struct http_request *req, bool keys) {
  size_t len = 0;
  struct accounts_op *op = calloc(1, sizeof *op);
  if (op) op->page = calloc(ACCOUNTS_PAGE, sizeof *op->page);
  if (op) op->list = json_array();
  if (!op || !op->page || !op->list) {
    if (op) json_decref(op->list);
    if (op) free(op->page);
    free(op);
    admin_answer_words(req, 503, "out of memory");
    return;
  }
  op->worker = w;
  op->req = req;
  op->keys = keys;
  int err = keys ? admin_param(req, "user", (uint8_t *)op->user, sizeof op->user, &len) : 0;
  if (err < 0 && err != ERR_NOT_FOUND) {
    free(op->page);
    json_decref(op->list);
    free(op);
    admin_answer_words(req, 400, "user is no name");
    return;
  }
  accounts_configured(op);
  accounts_page(op);
}

void admin_users(struct worker *w, struct http_request *req) {
  accounts_list(w, req, false);
}

void admin_keys(struct worker *w, struct http_request *req) {
  accounts_list(w, req, true);
}
