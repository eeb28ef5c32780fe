/* object.c: reports a version's lock, whether it is public, and what the session may do with it.
 *
 *   GET object?bucket=NAME&key=KEY[&version=ID]
 *     -> {revision, public, may, lockable, retention, legal_hold, copy_headers}
 *
 * The session must be allowed to read the version. `retention` and `legal_hold` are missing if it
 * may not read those. The server's clock decides whether a retention is `active`.
 * `copy_headers` give a copy the same ACL and lock, and are missing if it may not read them. */
#include "server/console/access.h"
#include "server/identity/policy/grants.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/meta/acl.h"
#include "server/s3/meta/register.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/meta/versions.h"

static const char *read_action(const struct access_target *t) {
  return t->version ? "s3:GetObjectVersion" : "s3:GetObject";
}

static enum extent public_extent(struct s3 *s3, const struct access_target *t) {
  const enum extent extent = access_extent(s3, nullptr, t, read_action(t));
  if (extent) return extent;
  return access_extent(s3, nullptr, t, "s3:GetObjectVersion") ? EXTENT_SOME : EXTENT_NONE;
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

static void grant_header_add(json_t *headers, const struct s3_grant *grant, struct slice owner) {
  static const char *const names[] = {[S3_GRANT_READ] = "x-amz-grant-read",
                                      [S3_GRANT_WRITE] = "x-amz-grant-write",
                                      [S3_GRANT_READ_ACP] = "x-amz-grant-read-acp",
                                      [S3_GRANT_WRITE_ACP] = "x-amz-grant-write-acp",
                                      [S3_GRANT_FULL] = "x-amz-grant-full-control"};
  const char *name = names[grant->permission];
  const char *before = json_string_value(json_object_get(headers, name));
  const bool all = slice_eq(grant->to, SLICE_LIT("*"));
  const bool group = all || slice_eq(grant->to, SLICE_LIT("+"));
  struct slice to = slice_eq(grant->to, SLICE_LIT(".")) ? owner : grant->to;
  if (group) to = slice_str(all ? "AllUsers" : "AuthenticatedUsers");
  json_object_set_new(headers, name,
                      json_sprintf("%s%s%s%.*s", before ? before : "", before ? "," : "",
                                   group ? "uri=http://acs.amazonaws.com/groups/global/" : "id=",
                                   (int)to.len, (const char *)to.data));
}

/* Returns NULL if the version has an ACL in effect that the session may not read. */
static json_t *acl_headers(struct s3_op *v, const struct access_target *t) {
  const struct slice acl = row_attr_find(t->row, S3_ACL_ATTR);
  const struct slice owner = row_attr_find(t->row, S3_OWNER_ATTR);
  if (!acl.len || s3_behaviour(v->bucket.dialect)->ignores_acls ||
      s3_acls_in(v->s3, t->settings->text[S3_SECTION_OWNERSHIP]) == S3_ACLS_NONE)
    return json_object();
  if (!access_allowed(v, t, t->version ? "s3:GetObjectVersionAcl" : "s3:GetObjectAcl"))
    return nullptr;
  if (s3_grants_canned(acl).data) return json_pack("{s:s%}", "x-amz-acl", acl.data, acl.len);
  json_t *headers = json_object();
  struct s3_grant grant;
  for (struct slice left = acl; s3_grants_next(&left, &grant);)
    grant_header_add(headers, &grant, owner.len ? owner : slice_str(v->bucket.owner));
  return headers;
}

static json_t *copy_headers(struct s3_op *v, const struct access_target *t,
                            const struct s3_lock *lock) {
  json_t *headers = acl_headers(v, t);
  if (lock->hold == S3_HOLD_ON)
    json_object_set_new(headers, "x-amz-object-lock-legal-hold", json_string("ON"));
  if (lock->mode == S3_LOCK_NONE || lock->until_ms <= env_wall_ms(v->s3->objects->env))
    return headers;
  char until[S3_LOCK_DATE_BYTES];
  s3_lock_date(lock->until_ms, until);
  json_object_set_new(headers, "x-amz-object-lock-mode",
                      json_string(s3_lock_mode_name(lock->mode)));
  json_object_set_new(headers, "x-amz-object-lock-retain-until-date", json_string(until));
  return headers;
}

static struct admin_reply object_reply(struct s3_op *v, const struct access_target *t) {
  const bool lockable = t->settings->lock.on;
  struct s3_lock lock;
  const int err = s3_lock_decode(row_attr_find(t->row, S3_LOCK_ATTR), &lock);
  if (err < 0) return admin_error(503, err);
  json_t *doc = json_pack("{s:I, s:s, s:o, s:b}", "revision", (json_int_t)t->row->mtime_ms,
                          "public", extent_name(public_extent(v->s3, t)), "may", actions_json(v, t),
                          "lockable", lockable);
  if (!lockable || access_allowed(v, t, "s3:GetObjectRetention"))
    json_object_set_new(doc, "retention", retention_json(&lock, env_wall_ms(v->s3->objects->env)));
  if (!lockable || access_allowed(v, t, "s3:GetObjectLegalHold"))
    json_object_set_new(doc, "legal_hold", json_boolean(lock.hold == S3_HOLD_ON));
  if (json_object_get(doc, "retention") && json_object_get(doc, "legal_hold"))
    json_object_set_new(doc, "copy_headers", copy_headers(v, t, &lock));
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
  _cleanup_(s3_settings_unrefp) struct s3_settings *settings = nullptr;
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
