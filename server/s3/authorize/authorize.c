/* authorize.c: see authorize.h. */
#include "server/s3/authorize/authorize.h"

#include <stdio.h>
#include <stdlib.h>

#include "config/config.h"
#include "server/identity/policy/policy_actions.h"
#include "server/s3/authorize/actions.h"
#include "server/s3/authorize/may.h"
#include "server/s3/authorize/minio.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/format/cors.h"
#include "server/s3/format/tags.h"
#include "server/s3/meta/acl.h"
#include "server/s3/meta/import.h"
#include "server/s3/meta/register.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/meta/versions.h"
#include "server/s3/request/answer.h"

static const struct slice no_tags = {nullptr, 0};

/* Keeps the reason for the access log. Without memory the log has the error's message. */
static void may_note(const struct s3_may *m, const char *action) {
  char words[REASON_BYTES];
  reason_words(&m->why, action, words);
  s3_op_note_reason(m->op, words);
}

static bool may_passes(struct s3_may *m) {
  return m->deny_only ? !may_denied(m, m->action) : may_action(m, m->action, m->key);
}

/* MinIO tells exactly those callers that a key is missing who would be allowed to read it. */
static bool follows_minio(const struct s3_op *op, const struct bucket_info *bucket) {
  return s3_behaviour(bucket->dialect)->readers_see_missing ||
         s3_identity_follows_minio(op->identity);
}

/* A caller that may list a key may learn that it is missing. */
static bool may_know(struct s3_may *m, struct slice key) {
  struct slice whole = {nullptr, 0};
  if (may_keys_used(m->op, m->settings)) s3_values_add(&m->values, "s3:prefix", key);
  return m->values.err == 0 && may_action(m, "s3:ListBucket", whole);
}

static void may_end(struct s3_may *m, int err) {
  if (m->explained && err == 0) *m->explained = m->why;
  m->cb(m->arg, err);
  s3_settings_unref(m->settings);
  s3_values_free(&m->values);
  free(m);
}

static void may_report(struct s3_may *m, int err) {
  if (err == 0) err = m->values.err;
  if (err == 0 && !may_passes(m) && !m->explained) {
    may_note(m, m->action);
    /* A denied PUT or DELETE is denied whether or not the key exists. */
    bool told = m->missing < 0 && may_is_of_object(m->action) &&
                !follows_minio(m->op, &m->bucket) && may_know(m, m->key);
    err = told ? m->missing : ERR_REFUSED;
  }
  may_end(m, err);
}

static void may_known(void *arg, struct object_get *get, int err, const struct row *row) {
  struct s3_may *m = arg;
  if (err == 0) {
    struct byte_writer *kept = &m->op->authorize.stored_tags;
    struct slice tags = row_attr_find(row, S3_TAGS_ATTR);
    may_learn(m, row);
    if (m->is_target && tags.data && may_wants_tags(m)) {
      kept->max = tags.len;
      put_bytes(kept, tags);
      if (kept->failed) err = ERR_SLOW_DOWN;
    }
    object_get_close(get);
  }
  if (err == ERR_NO_SUCH_KEY || err == ERR_NO_SUCH_VERSION || err == ERR_DELETE_MARKER)
    m->missing = err;
  may_report(m, m->missing < 0 ? 0 : err);
}

static void may_found(void *arg, struct object_get *get, int err, const struct row *row) {
  struct s3_may *m = arg;
  s3_version_now(m->op->s3, &m->bucket, m->key, get, err, row, may_known, m);
}

static const struct object_get_ops may_get_ops = {may_found, s3_version_unread};

static void may_configured(void *arg, int err, struct s3_settings *settings) {
  struct s3_may *m = arg;
  struct object_get *get;
  m->settings = settings;
  if (err < 0) {
    may_report(m, err);
    return;
  }
  may_collect(m, no_tags);
  /* The object is read only if it can change the verdict. */
  const bool tags = m->key.len > 0 && may_wants_tags(m);
  const bool has_say = m->key.len > 0 && !m->deny_only && may_is_of_object(m->action);
  if (!tags && !has_say)
    may_report(m, 0);
  else if (!tags && may_acls(m) != S3_ACLS_ALL && may_action(m, m->action, m->key))
    may_end(m, m->values.err);
  else if (object_get_version_start(m->op->s3->objects, &m->bucket, m->key,
                                    m->named ? &m->version : nullptr, false, &may_get_ops, m,
                                    &get) < 0)
    may_report(m, ERR_SLOW_DOWN);
}

void may_start(const struct s3_may *asked, const struct object_version *version) {
  struct s3_may *m = malloc(sizeof *m);
  if (!m) {
    asked->cb(asked->arg, ERR_SLOW_DOWN);
    return;
  }
  *m = *asked;
  m->named = version != nullptr;
  if (version) m->version = *version;
  s3_settings_get(m->op->s3, &m->bucket, may_configured, m);
}

void s3_may(struct s3_op *op, const struct bucket_info *bucket, struct slice key,
            const struct object_version *version, const char *action,
            void (*cb)(void *arg, int err), void *arg) {
  may_start(&(struct s3_may){op, *bucket, key, .action = action, .cb = cb, .arg = arg}, version);
}

/* ---- more about the request's own target, without I/O ---- */

/* The caller collects the values and frees them. A route without a look-up has no settings. */
static struct s3_may may_of_target(struct s3_op *op) {
  struct s3_may m = {.op = op, .bucket = op->bucket, .key = op->key, .settings = op->settings};
  memcpy(m.bucket.name, op->bucket_name, sizeof m.bucket.name);
  return m;
}

static bool authorize_may_know(struct s3_op *op) {
  const bool minio = follows_minio(op, &op->bucket);
  if (minio && !s3_operation_is(op, "GetObjectAttributes")) return true;
  _cleanup_(may_clear) struct s3_may m = may_of_target(op);
  may_collect(&m, no_tags);
  if (!minio) return may_know(&m, op->key);
  return m.values.err == 0 && may_action(&m, "s3:ListBucket", op->key);
}

/* Judges an action on what the request makes, so the owner and ACL of an object that it replaces
 * have no say. The grant WRITE includes the new object's ACL and tags, but not its lock. */
static bool may_bring(struct s3_may *m, const char *action) {
  if (may_caller(m, action, m->key) == POLICY_DENY) return false;
  if (!m->settings && s3_identity_follows_minio(m->op->identity))
    return may_without_bucket(m, action);
  if (!m->settings || may_action(m, action, m->key)) return true;
  return may_is_of_object(action) && may_acl_allows(m, "s3:PutObject") && !may_denied(m, action);
}

/* Clients read the action from these words: Terraform then sets a new bucket's tags another way. */
static enum s3_error refuse_action(const struct s3_may *m, const char *action) {
  struct s3_op *op = m->op;
  may_note(m, action);
  STAT_ADD(op->s3->stats.unauthorized, 1);
  return s3_refuse(op, S3E_ACCESS_DENIED,
                   "The caller is not authorized to perform: %s on this resource.", action);
}

/* Each of `needed` must be allowed, and `undenied`, unless it is NULL, must not be denied. */
static enum s3_error authorize_more(struct s3_op *op, const char *const *needed, unsigned count,
                                    const char *undenied, struct slice copied_tags) {
  if (count == 0 && !undenied) return S3E_NONE;
  const struct byte_writer *stored = &op->authorize.stored_tags;
  _cleanup_(may_clear) struct s3_may m = may_of_target(op);
  m.copied_tags = copied_tags;
  may_collect(&m, slice_of(stored->data, stored->len));
  enum s3_error refused = m.values.err < 0 ? s3_op_error(op, m.values.err, true) : S3E_NONE;
  for (unsigned i = 0; i < count && !refused; i++)
    if (!may_bring(&m, needed[i])) refused = refuse_action(&m, needed[i]);
  if (!refused && undenied && may_denied(&m, undenied)) refused = refuse_action(&m, undenied);
  return refused;
}

enum s3_error s3_authorize_copied_tags(struct s3_op *op, struct slice tags) {
  static const char *const needed[] = {"s3:PutObjectTagging"};
  return authorize_more(op, needed, ARRAY_LEN(needed), "s3:PutObject", tags);
}

enum s3_error s3_authorize_bucket_tags(struct s3_op *op) {
  static const char *const needed[] = {"s3:TagResource"};
  return authorize_more(op, needed, ARRAY_LEN(needed), "s3:PutBucketTagging", no_tags);
}

bool s3_may_see(struct s3_op *op, const struct row *row, const char *action) {
  _cleanup_(may_clear) struct s3_may m = may_of_target(op);
  may_learn(&m, row);
  return m.values.err == 0 && may_action(&m, s3_action_for_version(op, action), op->key);
}

/* Judges by the caller's own policies. Root needs no Allow, except that of its credential. */
static bool caller_may(struct s3_op *op, const char *bucket, struct slice key, const char *action) {
  _cleanup_(may_clear) struct s3_may m = {.op = op, .key = key};
  snprintf(m.bucket.name, sizeof m.bucket.name, "%s", bucket);
  may_collect(&m, no_tags);
  const enum policy_verdict verdict =
      m.values.err < 0 ? POLICY_DENY : may_caller(&m, action, m.key);
  return verdict == POLICY_ALLOW || (verdict == POLICY_NOTHING && op->identity->principal->is_root);
}

bool s3_may_list_no_buckets(struct s3_op *op) {
  return !s3_identity_follows_minio(op->identity) ||
         caller_may(op, "", op->key, "s3:ListAllMyBuckets");
}

bool s3_may_know_missing_bucket(struct s3_op *op, const char *bucket, struct slice key,
                                const char *action) {
  if (op->route->asks_itself) return true;
  if (!op->identity) return op->s3->config->server.dialect != DIALECT_MINIO;
  if (!action) action = "s3:DeleteObject"; /* DeleteObjects has no action of its own. */
  if (!s3_identity_follows_minio(op->identity) || caller_may(op, bucket, key, action)) return true;
  const char *other = s3_minio_check_for(op, action).or_else;
  return other && caller_may(op, bucket, key, other);
}

bool s3_may_know_bucket(struct s3_op *op, const struct bucket_info *bucket) {
  static const char *const listing[] = {"s3:ListBucket", "s3:GetBucketLocation"};
  const struct s3_identity *i = op->identity;
  const bool by_list = i->policy.kind == KEY_POLICY_BUCKETS, owns = s3_identity_owns(i, bucket);
  if (!by_list && owns && !s3_identity_follows_minio(i)) return true;
  if (!by_list && !owns && i->principal->grant_count == 0) return false;
  _cleanup_(may_clear) struct s3_may m = {.op = op, .bucket = *bucket, .any_listing = true};
  bool may = false;
  may_collect(&m, no_tags);
  for (size_t n = 0; n < ARRAY_LEN(listing) && !may; n++) {
    const enum policy_verdict verdict = may_caller(&m, listing[n], m.key);
    may = verdict == POLICY_ALLOW || (verdict == POLICY_NOTHING && owns);
  }
  m.bucket.name[0] = 0;
  if (!may && !by_list)
    may = s3_identity_follows_minio(i)
              ? caller_may(op, "", op->key, "s3:ListAllMyBuckets")
              : may_caller(&m, "s3:ListAllMyBuckets", m.key) == POLICY_ALLOW;
  return may && m.values.err == 0;
}

/* ---- the request itself ---- */

/* s3:GetObject gives an object's attributes, as HEAD does, unless their own action is denied. */
static enum s3_error authorize_further(struct s3_op *op) {
  const char *needed[S3_FURTHER_ACTIONS_MAX], *attributes = "s3:GetObjectAttributes";
  if (op->import.on) return s3_import_check(op);
  if (s3_minio_refuses_key(op))
    return s3_refuse(op, S3E_INVALID_ARGUMENT,
                     "In the dialect minio, no segment of a key may be empty, . or ..");
  if (!s3_operation_is(op, "GetObjectAttributes"))
    return authorize_more(op, needed, s3_actions_further(op, needed), nullptr, no_tags);
  enum s3_error refused = authorize_more(op, nullptr, 0, attributes, no_tags);
  return refused ? refused
                 : authorize_more(op, nullptr, 0, s3_action_for_version(op, attributes), no_tags);
}

static void authorize_done(void *arg, int err) {
  struct s3_op *op = arg;
  if (err == 0 && op->gone) err = ERR_CLIENT_GONE;
  if (err == ERR_REFUSED) {
    STAT_ADD(op->s3->stats.unauthorized, 1);
    s3_answer_error(op, S3E_ACCESS_DENIED);
    return;
  }
  enum s3_error refused = err < 0 ? s3_op_error(op, err, true) : authorize_further(op);
  if (s3_answer_if_refused(op, refused)) return;
  op->authorize.hide_missing = op->key.len > 0 && op->route->lookup && !authorize_may_know(op);
  op->authorize.next(op);
}

static void authorize_refuse(struct s3_op *op, const char *reason) {
  s3_op_note_reason(op, reason);
  authorize_done(op, ERR_REFUSED);
}

/* The client names the owner that it expects, lest it writes to a stranger's bucket. */
static bool is_expected_owner(const struct s3_op *op) {
  struct slice expected = http_header_find(op->req, "x-amz-expected-bucket-owner");
  return !expected.data || s3_behaviour(op->bucket.dialect)->has_no_owner ||
         s3_identity_follows_minio(op->identity) || slice_eq(expected, slice_str(op->bucket.owner));
}

static void authorize_in_bucket(struct s3_op *op) {
  const char *action =
      op->import.on ? POLICY_IMPORT_ACTION : s3_action_for_version(op, op->route->action);
  struct object_version version;
  bool named = false;
  /* The handler refuses what is no version id. */
  if (s3_version_asked(op, &version, &named) > 0) named = false;
  op->refusal = nullptr;
  if (!is_expected_owner(op))
    authorize_refuse(op, "the bucket has another owner than x-amz-expected-bucket-owner names");
  else if (action)
    may_start(&(struct s3_may){.op = op,
                               .bucket = op->bucket,
                               .key = op->key,
                               .action = action,
                               .is_target = true,
                               .cb = authorize_done,
                               .arg = op},
              named ? &version : nullptr);
  else if (!op->identity && !op->settings->policy)
    authorize_refuse(op, "the request is anonymous, and the bucket has no policy");
  else
    authorize_done(op, 0);
}

static bool authorize_bare(struct s3_op *op) {
  /* MinIO filters the list of buckets, even for a caller that is denied s3:ListAllMyBuckets. */
  if (op->route->on == S3_ON_SERVICE && s3_identity_follows_minio(op->identity)) return true;
  _cleanup_(may_clear) struct s3_may m = may_of_target(op);
  may_collect(&m, no_tags);
  bool may = m.values.err == 0 && may_without_bucket(&m, op->route->action);
  if (!may) may_note(&m, op->route->action);
  return may;
}

static void authorize_decide(struct s3_op *op, struct slice body) {
  if (op->route->lookup)
    authorize_in_bucket(op);
  else
    authorize_done(op, authorize_bare(op) ? 0 : ERR_REFUSED);
}

/* A bucket of the dialect minio is open to all origins unless the configuration names some. */
static void cors_default(struct s3_op *op) {
  if (!s3_behaviour(op->bucket.dialect)->cors_is_open || op->req->review || op->settings->cors ||
      op->is_relayed)
    return;
  op->req->review = s3_cors_open_answer;
  op->req->review_arg = "*";
}

/* The body is read before the decision only if a policy asks about its contents. The limit is the
 * largest of those operations, and the handler applies its own afterwards. */
static void authorize_begin(struct s3_op *op) {
  if (op->settings) cors_default(op);
  if (op->settings && op->settings->cors) (void)s3_cors_answer(op->settings->cors, op->req, false);
  if (s3_values_need_body(op, may_keys_used(op, op->settings)))
    s3_body_read(op, S3_TAGS_XML_BYTES_MAX, authorize_decide);
  else
    authorize_decide(op, (struct slice){nullptr, 0});
}

void s3_authorize(struct s3_op *op, void (*next)(struct s3_op *op)) {
  op->authorize.next = next;
  if (op->route->lookup)
    s3_settings_need(op, authorize_begin);
  else
    authorize_begin(op);
}

/* ---- OPTIONS, which clients do not sign ---- */

/* Answers if server.cors_origins or the bucket's dialect allows the request. */
static bool preflight_open(struct s3_op *op) {
  if (!s3_cors_open_to(op->req->review_arg, op->req)) return false;
  s3_answer(op, 200, (struct slice){nullptr, 0});
  return true;
}

static void preflight_configured(struct s3_op *op) {
  struct slice none = {nullptr, 0};
  cors_default(op);
  if (!op->settings->cors && preflight_open(op)) return;
  if (!op->settings->cors)
    s3_answer_error_words(op, S3E_ACCESS_FORBIDDEN,
                          "CORSResponse: CORS is not enabled for this bucket.");
  else if (!s3_cors_answer(op->settings->cors, op->req, true))
    s3_answer_error_words(
        op, S3E_ACCESS_FORBIDDEN,
        "CORSResponse: This CORS request is not allowed. This is usually because the evaluation of "
        "Origin, request method / Access-Control-Request-Method or Access-Control-Request-Headers "
        "are not whitelisted by the resource's CORS spec.");
  else
    s3_answer(op, 200, none);
}

static void preflight_found_bucket(void *arg, int err, const struct bucket_info *info) {
  struct s3_op *op = arg;
  if (err == 0 && op->gone) err = ERR_CLIENT_GONE;
  if (err == ERR_NO_SUCH_BUCKET && preflight_open(op)) return;
  if (s3_answer_failed(op, err, true)) return;
  op->bucket = *info;
  s3_settings_need(op, preflight_configured);
}

void s3_preflight(struct s3_op *op) {
  struct slice method = http_header_find(op->req, "access-control-request-method");
  if (!http_header_find(op->req, "origin").data)
    s3_answer_error_words(op, S3E_BAD_REQUEST,
                          "Insufficient information. Origin request header needed.");
  else if (!method.data)
    s3_answer_error_words(op, S3E_BAD_REQUEST, "Invalid Access-Control-Request-Method: null");
  else if (op->bucket_name[0])
    bucket_lookup(op->s3->objects, slice_str(op->bucket_name), false, preflight_found_bucket, op);
  else if (!preflight_open(op))
    s3_answer_error(op, S3E_ACCESS_FORBIDDEN);
}
