/* quota.c: GET, PUT and DELETE of /admin/v1/quota (docs/reference/admin.md).
 *
 *   parse -> find the bucket or user -> [change the limits] -> catalogue -> measure -> answer */
#include <stdio.h>
#include <stdlib.h>

#include "server/admin/handlers.h"
#include "server/admin/health/usage.h"
#include "server/http/query.h"
#include "server/identity/users.h"
#include "server/identity/users_record.h"
#include "storage/object/doc/doc.h"

/* Drives count a write within 100 ms and a delete within 200 ms. An answer waits so long for
 * them. */
#define SETTLE_MS 150
#define SETTLE_TRIES 2

struct quota_op {
  struct worker *worker;
  struct http_request *req;
  char bucket[CONFIG_NAME_BYTES_MAX + 1], user[CONFIG_CANONICAL_ID_LEN + 1]; /* as asked */
  char owner[CONFIG_CANONICAL_ID_LEN + 1];
  struct limits_edit edit;
  struct env_timer settle;
  unsigned tries;
};

static void op_refuse(struct quota_op *op, int status, const char *words) {
  admin_answer_words(op->req, status, words);
  free(op);
}

static bool op_changes(const struct quota_op *op) {
  return op->req->method == HTTP_M_PUT || op->req->method == HTTP_M_DELETE;
}

/* ---- the answer ---- */

static json_t *number_json(bool present, uint64_t number) {
  return present ? json_integer((json_int_t)number) : json_null();
}

static json_t *entry_json(const struct catalogue_entry *e, const struct measured *m) {
  const uint64_t *most = e->most.of;
  return json_pack("{s:o, s:s, s:o, s:o, s:o, s:b, s:o, s:o}", "name", admin_text(e->name), "owner",
                   e->owner, "bytes", number_json(m->known, m->used.bytes), "objects",
                   number_json(m->known, m->used.objects + m->used.uploads), "uploads",
                   number_json(m->known, m->used.uploads), "exact", m->exact && !m->changing,
                   "quota_bytes", number_json(most[QUOTA_BYTES] != QUOTA_NONE, most[QUOTA_BYTES]),
                   "quota_objects",
                   number_json(most[QUOTA_OBJECTS] != QUOTA_NONE, most[QUOTA_OBJECTS]));
}

static void op_measured(void *arg, const struct use_report *report) {
  struct quota_op *op = arg;
  if (!report) {
    op_refuse(op, 503, "out of memory");
    return;
  }
  const struct catalogue *c = report->catalogue;
  for (unsigned i = 0; i < c->buckets && op->tries <= SETTLE_TRIES; i++) {
    if (!report->of[i].changing) continue;
    env_timer_start(op->worker->objects.env, &op->settle, SETTLE_MS);
    return;
  }
  json_t *buckets = json_array(), *users = json_array();
  for (unsigned i = 0; i < c->count; i++) {
    const struct catalogue_entry *e = &c->entries[i];
    if (i < c->buckets && op->bucket[0] && strcmp(e->name, op->bucket) != 0) continue;
    json_array_append_new(i < c->buckets ? buckets : users, entry_json(e, &report->of[i]));
  }
  if (op->user[0] && c->count == c->buckets) {
    struct catalogue_entry e = {.most = QUOTA_UNLIMITED};
    struct measured sum = use_report_owner(report, op->owner);
    memcpy(e.name, op->edit.name, sizeof e.name);
    memcpy(e.owner, op->owner, sizeof e.owner);
    json_array_append_new(users, entry_json(&e, &sum));
  }
  admin_answer_json(op->req, 200, json_pack("{s:o, s:o}", "buckets", buckets, "users", users));
  free(op);
}

static void op_has_catalogue(void *arg, int err, struct catalogue *c) {
  struct quota_op *op = arg;
  if (err < 0)
    op_refuse(op, 503, err_words(err));
  else
    use_report_of(op->worker, c, op_measured, op);
}

static void op_report(struct env_timer *t) {
  struct quota_op *op = container_of(t, struct quota_op, settle);
  const char *owner = op->bucket[0] || op->user[0] ? op->owner : NULL;
  op->tries++;
  int err = catalogue_read_start(&op->worker->objects, owner, op_has_catalogue, op);
  if (err < 0) op_refuse(op, 503, err_words(err));
}

/* ---- the bucket or user ---- */

static void op_changed(void *arg, int err) {
  struct quota_op *op = arg;
  _Static_assert(LIMITS_BUCKETS_MAX == 1900, "the message and the manual name it");
  if (err == ERR_TOO_LARGE)
    op_refuse(op, 409, "the quotas of one user cover at most 1900 buckets");
  else if (err < 0)
    op_refuse(op, 503, err_words(err));
  else
    op_report(&op->settle);
}

static void op_has_owner(struct quota_op *op, const char *owner, const char *name) {
  memcpy(op->owner, owner, sizeof op->owner);
  snprintf(op->edit.name, sizeof op->edit.name, "%s", name);
  if (!op_changes(op)) {
    op_report(&op->settle);
    return;
  }
  int err = limits_change_start(&op->worker->objects, owner, &op->edit, op_changed, op);
  if (err < 0) op_changed(op, err);
}

static void op_has_bucket(void *arg, int err, const struct bucket_info *info) {
  struct quota_op *op = arg;
  if (err < 0) {
    op_refuse(op, err == ERR_NO_SUCH_BUCKET ? 404 : 503, err_words(err));
    return;
  }
  op->edit.bucket = info->uuid;
  op_has_owner(op, info->owner, "");
}

/* A canonical id names the owner whose user has been removed. */
static void op_has_user(void *arg, int err, struct slice text, const char *etag) {
  struct quota_op *op = arg;
  struct user_record user = {0};
  if (err == 0) err = user_record_parse(text, &user);
  if (err == 0)
    op_has_owner(op, user.canonical_id, user.name);
  else if (err != ERR_NO_SUCH_KEY)
    op_refuse(op, 503, err_words(err));
  else if (strlen(op->user) == CONFIG_CANONICAL_ID_LEN && canonical_id_valid(op->user))
    op_has_owner(op, op->user, "");
  else
    op_refuse(op, 404, "no such user; `kofn user list` names them");
}

static void op_find_user(struct quota_op *op) {
  const struct principal *configured = users_configured(op->worker->users, op->user);
  char key[USERS_KEY_BYTES_MAX];
  if (configured) {
    op_has_owner(op, configured->canonical_id, configured->name);
    return;
  }
  users_key(USER_KEY_PREFIX, op->user, key);
  int err = doc_read_start(&op->worker->objects, &users_set, slice_str(key), op_has_user, op);
  if (err < 0) op_refuse(op, 503, err_words(err));
}

/* ---- the request ---- */

static bool param_text(struct slice value, char *out, size_t cap) {
  int len = value.len ? http_percent_decode(value, (uint8_t *)out, cap - 1) : -1;
  if (len < 0) return false;
  out[len] = 0;
  return strlen(out) == (size_t)len;
}

static bool param_limit(struct quota_op *op, enum quota_kind kind, struct slice value) {
  char text[64];
  op->edit.sets[kind] = true;
  return param_text(value, text, sizeof text) &&
         quota_limit_parse(text, kind == QUOTA_BYTES, &op->edit.most.of[kind]);
}

/* Returns NULL, or what is wrong. */
static const char *op_parse(struct quota_op *op) {
  struct slice left = op->req->query, name, value;
  const bool sets = op->req->method == HTTP_M_PUT;
  op->edit = (struct limits_edit){.sets = {!sets, !sets}, .most = QUOTA_UNLIMITED};
  while (http_query_next(&left, &name, &value)) {
    if (slice_eq(name, SLICE_LIT("bucket"))) {
      if (!param_text(value, op->bucket, sizeof op->bucket)) return "no bucket can have that name";
    } else if (slice_eq(name, SLICE_LIT("user"))) {
      if (!param_text(value, op->user, sizeof op->user)) return "no user can have that name";
    } else if (sets && slice_eq(name, SLICE_LIT("bytes"))) {
      if (!param_limit(op, QUOTA_BYTES, value))
        return "the quota of bytes is a size such as 500GiB or 1.5TB, up to 4096PiB, or none; see "
               "`kofn help quota`";
    } else if (sets && slice_eq(name, SLICE_LIT("objects"))) {
      if (!param_limit(op, QUOTA_OBJECTS, value))
        return "the quota of objects is a whole number such as 100000, or none; see `kofn help "
               "quota`";
    } else if (name.len) {
      return "the parameters are bucket or user, and with PUT also bytes and objects";
    }
  }
  if (op->bucket[0] ? op->user[0] != 0 : op_changes(op) && !op->user[0])
    return "name either a bucket or a user";
  return op->edit.sets[QUOTA_BYTES] || op->edit.sets[QUOTA_OBJECTS] ? NULL
                                                                    : "give bytes, objects or both";
}

/* Returns NULL after answering. */
static struct quota_op *op_new(struct worker *w, struct http_request *req) {
  struct quota_op *op = malloc(sizeof *op);
  if (!op) {
    admin_answer_words(req, 503, "out of memory");
    return NULL;
  }
  *op = (struct quota_op){.worker = w, .req = req, .settle.fire = op_report};
  const char *wrong = op_parse(op);
  if (wrong)
    op_refuse(TAKE(op), 400, wrong);
  else if (object_layer_level(&w->objects) < LEVEL_REPAIR)
    op_refuse(TAKE(op), 409, "quotas begin when every host has been seen to run this release");
  return op;
}

void admin_quota(struct worker *w, struct http_request *req) {
  struct quota_op *op = op_new(w, req);
  if (!op) return;
  if (op->bucket[0])
    bucket_lookup_anew(&w->objects, slice_str(op->bucket), op_has_bucket, op);
  else if (op->user[0])
    op_find_user(op);
  else
    op_report(&op->settle);
}

void admin_quota_own(struct worker *w, struct http_request *req, const struct s3_identity *key) {
  struct quota_op *op = op_new(w, req);
  if (!op) return;
  bool sees_all = !key->session && (key->policy.kind == KEY_POLICY_READWRITE ||
                                    key->policy.kind == KEY_POLICY_READONLY);
  if (req->method != HTTP_M_GET || op->user[0] || !sees_all) {
    op_refuse(op, 403, "a key that may read all buckets of its user may read their quotas");
    return;
  }
  snprintf(op->user, sizeof op->user, "%s", key->principal->name);
  op_has_owner(op, key->principal->canonical_id, key->principal->name);
}
