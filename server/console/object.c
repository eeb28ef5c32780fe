/* object.c: reports a version's lock, whether it is public, and what the session may do with it.
 *
 *   GET object?bucket=NAME&key=KEY[&version=ID] -> {public, may, lockable, retention, legal_hold}
 *
 * The session must be allowed to read the version. `retention` and `legal_hold` are missing if it
 * may not read those. The server's clock decides whether a retention is `active`. */
#include "server/console/access.h"
#include "server/s3/meta/register.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/meta/versions.h"

static const char *read_action(const struct access_target *t) {
  return t->version ? "s3:GetObjectVersion" : "s3:GetObject";
}

static enum extent public_extent(struct s3 *s3, const struct access_target *t) {
  const enum extent extent = access_extent(s3, NULL, t, read_action(t));
  if (extent) return extent;
  return access_extent(s3, NULL, t, "s3:GetObjectVersion") ? EXTENT_SOME : EXTENT_NONE;
}

/* An action is false only if it cannot succeed. */
static json_t *actions_json(const struct s3_op *v, const struct access_target *t) {
  static const char *const actions[] = {
      "s3:DeleteObject",       "s3:DeleteObjectVersion",    "s3:BypassGovernanceRetention",
      "s3:PutObjectRetention", "s3:PutObjectLegalHold",     "s3:PutObject",
      "s3:PutObjectTagging",   "s3:PutObjectVersionTagging"};
  json_t *may = json_object();
  for (size_t i = 0; i < ARRAY_LEN(actions); i++)
    json_object_set_new(may, actions[i] + strlen("s3:"),
                        json_boolean(access_extent(v->s3, v->identity, t, actions[i])));
  return may;
}

static json_t *retention_json(const struct s3_lock *lock, uint64_t now_ms) {
  const struct s3_lock alone = {lock->mode, lock->until_ms};
  if (lock->mode == S3_LOCK_NONE) return json_null();
  return json_pack("{s:s, s:I, s:b}", "mode", s3_lock_mode_name(lock->mode), "until_ms",
                   (json_int_t)lock->until_ms, "active", s3_lock_keeps(&alone, now_ms, false));
}

static struct admin_reply object_reply(struct s3_op *v, const struct access_target *t) {
  const bool lockable = t->settings->lock.on;
  struct s3_lock lock;
  const int err = s3_lock_decode(row_attr_find(t->row, S3_LOCK_ATTR), &lock);
  if (err < 0) return admin_error(503, err);
  json_t *doc = json_pack("{s:s, s:o, s:b}", "public", extent_name(public_extent(v->s3, t)), "may",
                          actions_json(v, t), "lockable", lockable);
  if (!lockable || access_allowed(v, t, "s3:GetObjectRetention"))
    json_object_set_new(doc, "retention", retention_json(&lock, env_wall_ms(v->s3->objects->env)));
  if (!lockable || access_allowed(v, t, "s3:GetObjectLegalHold"))
    json_object_set_new(doc, "legal_hold", json_boolean(lock.hold == S3_HOLD_ON));
  return admin_json(200, doc);
}

_waits_ struct admin_reply console_object(struct console *c, struct http_request *req,
                                          struct s3_identity *key) {
  _cleanup_free_ struct s3_op *v = access_viewer(c, req, key);
  uint8_t name[OBJECT_KEY_BYTES_MAX + 1];
  char id[S3_VERSION_ID_BYTES];
  const bool named = admin_param_text(req, "version", id, sizeof id) != ERR_NOT_FOUND;
  struct object_version version;
  struct access_target t = {&v->bucket, .key = {name}};
  if (admin_param_text(req, "bucket", v->bucket_name, sizeof v->bucket_name) < 0 ||
      admin_param(req, "key", name, sizeof name, &t.key.len) < 0 || t.key.len == 0 ||

      (named && s3_version_parse(slice_str(id), &version) < 0))
    return admin_message(400, "the parameter bucket, key or version is missing or not valid");
  if (named) t.version = &version;
  _cleanup_(s3_settings_unrefp) struct s3_settings *settings = NULL;
  _cleanup_(object_head_free) struct object_head head = {0};
  int err = await_bucket_lookup_anew(&c->worker->objects, slice_str(v->bucket_name), &v->bucket);
  if (err == 0) err = await_settings(v->s3, &v->bucket, &settings);
  if (err == 0) err = await_version_now(v->s3, &v->bucket, t.key, t.version, &head);
  t.settings = settings;
  t.row = &head.row;
  if (err == 0 && access_allowed(v, &t, read_action(&t))) return object_reply(v, &t);
  if (err < 0 && s3_error_status(s3_error_of(err, false)) >= 500) return admin_error(503, err);
  return admin_message(404, "The object does not exist, or your access key may not read it.");
}
