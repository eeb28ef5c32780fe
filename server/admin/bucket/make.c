/* make.c: POST, PUT and DELETE of /admin/v1/buckets.
 *
 *   POST    {"name", "owner", "pool", "versioning", "lock", "dialect"} creates a bucket
 *   PUT     ?bucket=B&dialect=D changes its dialect
 *           ?bucket=B&leading_slashes=drop|keep chooses what becomes of those in keys
 *           ?bucket=B&compression=on|off|all chooses which new objects are compressed
 *           ?bucket=B&owner=USER gives it to that user
 *   DELETE  ?bucket=B deletes it if it is empty */
#include "config/config.h"
#include "server/admin/bucket/handlers.h"
#include "server/admin/bucket/transfer.h"
#include "server/identity/users.h"
#include "server/identity/users_record.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/history/history.h"
#include "server/s3/key/slashes.h"
#include "server/s3/meta/dialect.h"
#include "server/s3/meta/new_bucket.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/request/params.h"

/* A bucket for a user is aws by default, because only that dialect gives an owner access. */
static enum dialect dialect_default(const struct worker *w, const char *owner) {
  if (owner[0] && strcmp(owner, S3_ROOT_NAME) != 0) return DIALECT_AWS;
  return w->host->config->server.dialect == DIALECT_MINIO ? DIALECT_MINIO : DIALECT_UNSET;
}

/* Fills at least the canonical id. An empty name stands for the anonymous user. */
static _waits_ int owner_find(struct worker *w, const char *name, struct user_record *ret_user) {
  if (!name[0]) {
    s3_canonical_id_of("anonymous", ret_user->canonical_id);
    return 0;
  }
  const struct principal *configured = users_configured(w->users, name);
  if (configured) {
    snprintf(ret_user->canonical_id, sizeof ret_user->canonical_id, "%s", configured->canonical_id);
    return 0;
  }
  if (!user_name_valid(name)) return ERR_NO_SUCH_KEY;
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const int err = await_users_doc(&w->objects, USER_KEY_PREFIX, name, &doc);
  return err < 0 ? err : user_record_parse(doc.text, ret_user);
}

static _waits_ struct admin_reply make_for(struct worker *w, struct http_request *req,
                                           const char *owner, struct s3_new_bucket wanted) {
  struct user_record user = {0};
  int err = owner_find(w, owner, &user);
  if (err == ERR_NO_SUCH_KEY)
    return admin_message(404, "no user `%.64s` can own the bucket; `kofn user list` names them",
                         owner);
  if (err < 0) return admin_error(503, err);
  wanted.owner = slice_str(user.canonical_id);
  wanted.acls = w->s3.config->server.acls;
  if (wanted.dialect == DIALECT_UNSET) wanted.dialect = dialect_default(w, owner);

  struct bucket_info b;
  struct fiber_wait wait = FIBER_WAIT(&b);
  err = fiber_await(&wait, s3_new_bucket_start(&w->objects, &wanted, await_bucket_done, &wait));
  if (err == ERR_BUCKET_EXISTS)
    return admin_message(409, "there is a bucket %s already", (const char *)wanted.name.data);
  admin_audit(w, req, err ? "perhaps changed" : "changed",
              &(struct admin_change){"CreateBucket", wanted.name, owner});
  if (err < 0) return admin_error(err == ERR_CONFLICT ? 409 : 503, err);
  return admin_json(
      200, json_pack("{s:s, s:s, s:s, s:s, s:b, s:s}", "name", b.name, "owner", b.owner, "pool",
                     w->objects.map->pools[b.pool].name, "versioning",
                     b.versioning == VERSIONING_ENABLED ? "enabled" : "off", "lock", wanted.lock,
                     "dialect", dialect_name(b.dialect)));
}

_waits_ struct admin_reply admin_bucket_make(struct worker *w, struct http_request *req) {
  _cleanup_(admin_body_free) struct slice body = {0};
  json_auto_t *in = nullptr;
  if (admin_body_read(req, ADMIN_BODY_BYTES_MAX, &body) < 0)
    http_close_after(req);
  else
    in = json_loadb((const char *)body.data, body.len, JSON_REJECT_DUPLICATES, nullptr);
  const char *name, *owner = "", *pool = "", *dialect = nullptr;
  int versioning = false, lock = false;
  if (json_unpack(in, "{s:s, s?s, s?s, s?b, s?b, s?s !}", "name", &name, "owner", &owner, "pool",
                  &pool, "versioning", &versioning, "lock", &lock, "dialect", &dialect) < 0)
    return admin_message(
        400,
        "the body is a JSON object with the string `name`, and optionally the strings `owner`, "
        "`pool` and `dialect` and the booleans `versioning` and `lock`");
  struct s3_new_bucket wanted = {slice_str(name), .versioning = versioning, .lock = lock};
  if (!s3_bucket_name_valid(wanted.name))
    return admin_message(400, "`%.70s` is not a valid bucket name: a name has " S3_BUCKET_NAME_RULE,
                         name);
  if (dialect && dialect_parse(slice_str(dialect), &wanted.dialect) < 0)
    return admin_message(400, "the dialect is aws or minio, not `%.64s`", dialect);
  const struct cluster_map *map = w->objects.map;
  const int found = pool[0] ? s3_new_bucket_pool(map, slice_str(pool)) : (int)map->pool_default;
  if (found < 0)
    return admin_message(
        404, "there is no pool `%.64s` that accepts buckets; `kofn status` names them", pool);
  wanted.pool = (unsigned)found;
  if (!owner[0] && !w->host->config->server.anonymous) owner = S3_ROOT_NAME;
  return make_for(w, req, owner, wanted);
}

static _waits_ struct admin_reply slashes_set(struct worker *w, struct http_request *req) {
  char name[S3_BUCKET_NAME_MAX + 1], text[8];
  if (admin_param_text(req, "bucket", name, sizeof name) < 0 ||
      admin_param_text(req, "dialect", text, sizeof text) != ERR_NOT_FOUND ||
      admin_param_text(req, "leading_slashes", text, sizeof text) < 0 ||
      (strcmp(text, "drop") != 0 && strcmp(text, "keep") != 0))
    return admin_message(400,
                         "the parameters are bucket and leading_slashes, which is drop or keep");
  const bool drops = strcmp(text, "drop") == 0;
  struct bucket_info b;
  int err = await_bucket_lookup_anew(&w->objects, slice_str(name), &b);
  if (err < 0) return admin_bucket_failure(err);
  if (drops && !s3_behaviour(b.dialect)->drops_leading_slashes)
    return admin_message(409, "only a bucket of the dialect minio can drop leading slashes");
  err = s3_slashes_choose(&w->s3, &b, drops);
  if (err < 0) return err == ERR_CONFLICT ? admin_error(409, err) : admin_bucket_failure(err);
  const char *warning =
      drops && s3_slashes_are_held(&w->s3, &b) != 0
          ? "keys with a leading slash may remain, and a stored /x hides x from requests for /x. "
            "Rename them, or go back with --leading-slashes keep"
          : nullptr;
  return admin_json(200, json_pack("{s:s, s:s, s:s*}", "name", name, "leading_slashes", text,
                                   "warning", warning));
}

static int compression_edit(void *mode, struct slice document, struct byte_writer *ret) {
  const struct slice text = strcmp(mode, "on") == 0 ? (struct slice){} : slice_str(mode);
  return s3_settings_edit(document, S3_SECTION_COMPRESSION, text, ret);
}

static _waits_ struct admin_reply compression_set(struct worker *w, struct http_request *req) {
  char name[S3_BUCKET_NAME_MAX + 1], mode[8];
  struct bucket_info b;
  if (admin_param_text(req, "dialect", name, sizeof name) != ERR_NOT_FOUND ||
      admin_param_text(req, "leading_slashes", name, sizeof name) != ERR_NOT_FOUND ||
      admin_param_text(req, "owner", name, sizeof name) != ERR_NOT_FOUND ||
      admin_param_text(req, "bucket", name, sizeof name) < 0 ||
      admin_param_text(req, "compression", mode, sizeof mode) < 0 ||
      (strcmp(mode, "on") != 0 && strcmp(mode, "off") != 0 && strcmp(mode, "all") != 0))
    return admin_message(400, "the parameters are bucket and compression, which is on, off or all");
  int err = await_bucket_lookup_anew(&w->objects, slice_str(name), &b);
  if (err == 0) err = await_bucket_settings_change(&w->objects, &b, compression_edit, mode);
  if (err < 0) return err == ERR_CONFLICT ? admin_error(409, err) : admin_bucket_failure(err);
  return admin_json(200, json_pack("{s:s, s:s}", "name", name, "compression", mode));
}

static _waits_ struct admin_reply owner_set(struct worker *w, struct http_request *req) {
  char name[S3_BUCKET_NAME_MAX + 1], owner[CONFIG_NAME_BYTES_MAX + 1];
  if (admin_param_text(req, "dialect", name, sizeof name) != ERR_NOT_FOUND ||
      admin_param_text(req, "leading_slashes", name, sizeof name) != ERR_NOT_FOUND ||
      admin_param_text(req, "bucket", name, sizeof name) < 0 ||
      admin_param_text(req, "owner", owner, sizeof owner) < 0 || !owner[0])
    return admin_message(400, "the parameters are bucket and owner, which is a user's name");
  struct user_record user = {0};
  struct bucket_info b;
  int err = owner_find(w, owner, &user);
  if (err == ERR_NO_SUCH_KEY)
    return admin_message(404, "there is no user `%s`; `kofn user list` names them", owner);
  if (err == 0) err = await_bucket_lookup_anew(&w->objects, slice_str(name), &b);
  if (err != 0) return admin_bucket_failure(err);
  if (s3_is_backup_id(b.owner) || s3_is_backup_id(user.canonical_id))
    return admin_message(409, "a bucket cannot pass to or from the user of another site's backup");
  if (b.move.phase != MOVE_NONE)
    return admin_message(409, "the bucket is moving; `kofn bucket status %s --wait` waits for that",
                         name);
  err = bucket_transfer(&w->objects, &b, user.canonical_id);
  if (err == ERR_TOO_LARGE)
    return admin_message(409, "that user has too many buckets under a quota");
  if (err < 0)
    return admin_message(503, "the change of the owner is not complete, so repeat it: %s",
                         err_words(err));
  const enum dialect dialect = b.dialect == DIALECT_UNSET ? user.dialect : b.dialect;
  return admin_json(200, json_pack("{s:s, s:s, s:s, s:b}", "name", name, "owner", user.canonical_id,
                                   "previous", b.owner, "needs_policy",
                                   dialect == DIALECT_MINIO && strcmp(owner, S3_ROOT_NAME) != 0));
}

_waits_ struct admin_reply admin_bucket_set(struct worker *w, struct http_request *req) {
  uint8_t name[S3_BUCKET_NAME_MAX + 1], text[8];
  size_t name_len = 0, text_len = 0;
  enum dialect dialect;
  if (admin_param(req, "compression", text, sizeof text, &text_len) != ERR_NOT_FOUND)
    return compression_set(w, req);
  if (admin_param(req, "owner", text, sizeof text, &text_len) != ERR_NOT_FOUND)
    return owner_set(w, req);
  if (admin_param(req, "leading_slashes", text, sizeof text, &text_len) != ERR_NOT_FOUND)
    return slashes_set(w, req);
  if (admin_param(req, "bucket", name, sizeof name, &name_len) < 0 ||
      admin_param(req, "dialect", text, sizeof text, &text_len) < 0 ||
      dialect_parse(slice_of(text, text_len), &dialect) < 0)
    return admin_message(400, "the parameters are bucket and dialect, which is aws or minio");
  struct object_layer *o = &w->objects;
  struct bucket_info b;
  int err = await_bucket_lookup_anew(o, slice_of(name, name_len), &b);
  if (err < 0) return admin_bucket_failure(err);
  err = s3_bucket_dialect_change(o, &b, dialect);
  if (err == ERR_INVALID)
    return admin_message(409,
                         "the bucket's policy is not valid in that dialect; replace it first, or "
                         "change both at once with `kofn catalog apply`");
  if (err < 0) return err == ERR_CONFLICT ? admin_error(409, err) : admin_bucket_failure(err);
  return admin_json(200, json_pack("{s:s, s:s, s:b}", "dialect", dialect_name(dialect), "previous",
                                   dialect_name(b.dialect), "changed", b.dialect != dialect));
}

_waits_ struct admin_reply admin_bucket_remove(struct worker *w, struct http_request *req) {
  uint8_t name[S3_BUCKET_NAME_MAX + 1];
  size_t len = 0;
  int err = admin_param(req, "bucket", name, sizeof name, &len);
  if (err == ERR_NOT_FOUND) return admin_message(400, "the parameter `bucket` is missing");
  if (err < 0 || !s3_bucket_name_valid(slice_of(name, len)))
    return admin_bucket_failure(ERR_NO_SUCH_BUCKET);
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  bucket_delete(&w->objects, slice_of(name, len), await_bucket_done, &wait);
  err = fiber_await(&wait, 0);
  if (err == ERR_BUCKET_NOT_EMPTY)
    return admin_message(409,
                         "the bucket is not empty; delete its objects first, with their older "
                         "versions and delete markers");
  if (err == ERR_CONFLICT)
    return admin_message(
        409,
        "the bucket is being moved or changed; `kofn bucket status` shows the progress of a move");
  return err < 0 ? admin_bucket_failure(err) : admin_message(200, "removed");
}
