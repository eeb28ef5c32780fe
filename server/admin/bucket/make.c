/* make.c: POST and DELETE of /admin/v1/buckets.
 *
 *   POST    {"name", "owner", "pool", "versioning", "lock", "dialect"} -> find the owner -> make it
 *   DELETE  ?bucket=B, which must be empty */
#include <stdio.h>
#include <stdlib.h>

#include "config/config.h"
#include "server/admin/bucket/handlers.h"
#include "server/identity/users.h"
#include "server/identity/users_record.h"
#include "server/s3/meta/new_bucket.h"
#include "server/s3/request/params.h"

struct make_op {
  struct worker *worker;
  struct http_request *req;
  json_t *in;
  const char *name, *owner; /* They point into `in`. */
  struct s3_new_bucket wanted;
  uint8_t body[ADMIN_BODY_BYTES_MAX + 1];
};

static void make_answer(struct make_op *op, int status, json_t *doc) {
  admin_answer_json(op->req, status, doc);
  json_decref(op->in);
  free(op);
}

static void make_refuse(struct make_op *op, int status, json_t *words) {
  make_answer(op, status, json_pack("{s:o}", "error", words));
}

static void make_done(void *arg, int err, const struct bucket_info *info) {
  struct make_op *op = arg;
  const struct admin_change change = {"CreateBucket", slice_str(op->name), op->owner};
  if (err != ERR_BUCKET_EXISTS && err != ERR_REFUSED)
    admin_audit(op->worker, op->req, err ? "perhaps changed" : "changed", &change);
  if (err == ERR_BUCKET_EXISTS)
    make_refuse(op, 409, admin_words("there is a bucket %s already", op->name));
  else if (err == ERR_REFUSED)
    make_refuse(op, 409, admin_text(DIALECT_LEVEL_WORDS));
  else if (err < 0)
    make_refuse(op, err == ERR_CONFLICT ? 409 : 503, admin_text(err_words(err)));
  else
    make_answer(op, 200,
                json_pack("{s:s, s:s, s:s, s:s, s:b, s:s}", "name", info->name, "owner",
                          info->owner, "pool", op->worker->objects.map->pools[info->pool].name,
                          "versioning", info->versioning == VERSIONING_ENABLED ? "enabled" : "off",
                          "lock", op->wanted.lock, "dialect", dialect_name(info->dialect)));
}

/* A bucket for a user is aws by default, because only that dialect gives an owner access. */
static enum dialect make_dialect(const struct make_op *op) {
  const bool for_user = op->owner[0] && strcmp(op->owner, S3_ROOT_NAME) != 0;
  const enum dialect of_host = op->worker->host->config->server.dialect;
  enum dialect dialect = op->wanted.dialect;
  if (dialect == DIALECT_UNSET && !for_user)
    return of_host == DIALECT_MINIO ? of_host : DIALECT_UNSET;
  if (dialect == DIALECT_UNSET && object_layer_level(&op->worker->objects) >= LEVEL_DIALECTS)
    dialect = DIALECT_AWS;
  return dialect;
}

static void make_for(struct make_op *op, const char *canonical_id) {
  op->wanted.dialect = make_dialect(op);
  op->wanted.name = slice_str(op->name);
  op->wanted.owner = slice_str(canonical_id);
  int err = s3_new_bucket_start(&op->worker->objects, &op->wanted, make_done, op);
  if (err < 0) make_done(op, err, NULL);
}

static void make_has_user(void *arg, int err, struct slice text, const char *etag) {
  struct make_op *op = arg;
  struct user_record user = {0};
  if (err == 0) err = user_record_parse(text, &user);
  if (err == 0)
    make_for(op, user.canonical_id);
  else if (err == ERR_NO_SUCH_KEY)
    make_refuse(
        op, 404,
        admin_words("no user `%.64s` can own the bucket; `kofn user list` names them", op->owner));
  else
    make_refuse(op, 503, admin_text(err_words(err)));
}

static void make_find_owner(struct make_op *op) {
  char id[CONFIG_CANONICAL_ID_LEN + 1], key[USERS_KEY_BYTES_MAX];
  if (!op->owner[0] && op->worker->host->config->server.anonymous) {
    s3_canonical_id_of("anonymous", id);
    make_for(op, id);
    return;
  }
  if (!op->owner[0]) op->owner = S3_ROOT_NAME;
  const struct principal *configured = users_configured(op->worker->users, op->owner);
  if (configured) {
    make_for(op, configured->canonical_id);
    return;
  }
  int err = user_name_valid(op->owner) ? 0 : ERR_NO_SUCH_KEY;
  if (err == 0) {
    users_key(USER_KEY_PREFIX, op->owner, key);
    err = doc_read_start(&op->worker->objects, &users_set, slice_str(key), make_has_user, op);
  }
  if (err < 0) make_has_user(op, err, (struct slice){NULL, 0}, NULL);
}

static void make_body(void *arg, int err, size_t len) {
  struct make_op *op = arg;
  const struct cluster_map *map = op->worker->objects.map;
  const char *pool = "", *dialect = NULL;
  int versioning = false, lock = false;
  if (err < 0 || len > ADMIN_BODY_BYTES_MAX)
    http_close_after(op->req);
  else
    op->in = json_loadb((const char *)op->body, len, JSON_REJECT_DUPLICATES, NULL);
  op->owner = "";
  if (json_unpack(op->in, "{s:s, s?s, s?s, s?b, s?b, s?s !}", "name", &op->name, "owner",
                  &op->owner, "pool", &pool, "versioning", &versioning, "lock", &lock, "dialect",
                  &dialect) < 0) {
    make_refuse(
        op, 400,
        admin_words("the body is a JSON object with the text `name`, and perhaps the texts "
                    "`owner`, `pool` and `dialect` and the booleans `versioning` and `lock`"));
    return;
  }
  const int found = pool[0] ? s3_new_bucket_pool(map, slice_str(pool)) : (int)map->pool_default;
  op->wanted =
      (struct s3_new_bucket){.pool = (unsigned)found, .versioning = versioning, .lock = lock};
  if (!s3_bucket_name_valid(slice_str(op->name)))
    make_refuse(
        op, 400,
        admin_words("no bucket can be called `%.70s`: a name has " S3_BUCKET_NAME_RULE, op->name));
  else if (dialect && dialect_parse(slice_str(dialect), &op->wanted.dialect) < 0)
    make_refuse(op, 400, admin_words("the dialect is aws or minio, not `%.64s`", dialect));
  else if (found < 0)
    make_refuse(op, 404,
                admin_words("no pool `%.64s` takes buckets; `kofn status` names them", pool));
  else
    make_find_owner(op);
}

void admin_bucket_make(struct worker *w, struct http_request *req) {
  struct make_op *op = calloc(1, sizeof *op);
  if (!op) {
    admin_answer_words(req, 503, "out of memory");
    return;
  }
  op->worker = w;
  op->req = req;
  if (req->has_body)
    req->body.ops->read(&req->body, op->body, sizeof op->body, make_body, op);
  else
    make_body(op, 0, 0);
}

static void remove_done(void *arg, int err, const struct bucket_info *info) {
  struct http_request *req = arg;
  if (err == 0)
    admin_answer_words(req, 200, "removed");
  else if (err == ERR_NO_SUCH_BUCKET)
    admin_answer_words(req, 404, "no such bucket; `kofn bucket list` names them");
  else if (err == ERR_BUCKET_NOT_EMPTY)
    admin_answer_words(req, 409,
                       "the bucket is not empty; delete its objects first, with their older "
                       "versions and delete markers");
  else if (err == ERR_CONFLICT)
    admin_answer_words(req, 409,
                       "the bucket is being moved or changed; `kofn bucket status` says how far a "
                       "move is");
  else
    admin_answer_words(req, 503, err_words(err));
}

void admin_bucket_remove(struct worker *w, struct http_request *req) {
  uint8_t name[S3_BUCKET_NAME_MAX + 1];
  size_t len = 0;
  int err = admin_param(req, "bucket", name, sizeof name, &len);
  if (err == ERR_NOT_FOUND)
    admin_answer_words(req, 400, "the parameter `bucket` is missing");
  else if (err < 0 || !s3_bucket_name_valid(slice_of(name, len)))
    remove_done(req, ERR_NO_SUCH_BUCKET, NULL);
  else
    bucket_delete(&w->objects, slice_of(name, len), remove_done, req);
}
