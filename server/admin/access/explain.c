/* explain.c: says whether a user may do something, and why, by the code that judges requests.
 *
 *   GET /admin/v1/explain?user=NAME&action=ACTION&resource=ARN[&key=KEY][&context=K=V]...
 *
 *   find the user, or its key ─> look up the bucket ─> s3_explain, or operator_judge */
#include "server/s3/authorize/explain.h"

#include "server/admin/access/handlers.h"
#include "server/http/query.h"
#include "server/http/token.h"
#include "server/identity/operator.h"
#include "server/identity/policy/policy_actions.h"
#include "server/identity/policy/policy_cond.h"

#define ARN_S3 "arn:aws:s3:::"
#define CONTEXT_BYTES_MAX 1024

struct explain {
  struct worker *worker;
  struct http_request *req;
  char user[CONFIG_NAME_BYTES_MAX + 1], access_key[CONFIG_ACCESS_KEY_BYTES_MAX + 1], typed[80];
  char resource[sizeof ARN_S3 + S3_BUCKET_NAME_MAX + 1 + OBJECT_KEY_BYTES_MAX];
  const char *action;
  unsigned traits; /* of an action of S3; otherwise 0 */
  struct slice bucket, key;
  const char *bucket_dialect; /* NULL without a bucket */
  struct s3_values given;
  struct admin_reply verdict;
  struct s3_identity *identity;
};

static void explain_free(struct explain *e) {
  s3_values_free(&e->given);
  s3_identity_unref(e->identity);
}

static struct admin_reply verdict_reply(const struct explain *e, const struct reason *why) {
  char words[REASON_BYTES];
  reason_words(why, e->action, words);
  json_t *doc = json_pack("{s:b, s:s, s:s, s:s, s:s?, s:s?}", "allowed", (int)why->allowed,
                          "action", e->action, "reason", words, "source", reason_source_name(why),
                          "policy", why->name, "group", why->group);
  const enum dialect of_user = s3_identity_dialect(e->identity, e->worker->host->config);
  json_object_set_new(doc, "user_dialect", json_string(dialect_name(of_user)));
  if (e->bucket_dialect) json_object_set_new(doc, "bucket_dialect", json_string(e->bucket_dialect));
  if (why->policy) {
    json_object_set_new(doc, "dialect", json_string(dialect_name(policy_dialect(why->policy))));
    const struct slice sid = policy_sid(why->policy, why->statement);
    json_object_set_new(doc, "statement", json_integer(why->statement + 1));
    if (sid.len) json_object_set_new(doc, "sid", json_stringn((const char *)sid.data, sid.len));
  }
  return admin_json(200, doc);
}

static void verdict_keep(void *arg, const struct reason *why) {
  struct explain *e = arg;
  e->verdict = verdict_reply(e, why);
}

/* s3_explain reports a missing bucket, if the action needs one. */
static _waits_ struct admin_reply judge_s3(struct explain *e) {
  const struct s3_question q = {e->identity, e->action, e->bucket, e->key, &e->given};
  struct bucket_info bucket;
  if (e->bucket.len > 0 && await_bucket_lookup(&e->worker->objects, e->bucket, false, &bucket) == 0)
    e->bucket_dialect = dialect_name(bucket.dialect);
  const int err = s3_explain(&e->worker->s3, &q, verdict_keep, e);
  if (err == ERR_NO_SUCH_BUCKET) return admin_coded(404, "NoSuchBucket", err_words(err));
  return err < 0 ? admin_error(503, err) : e->verdict;
}

static struct admin_reply judge_operator(struct explain *e) {
  e->action = directory_action_for(e->identity, e->action);
  const struct operator_asks asks = {e->identity, nullptr, env_wall_ms(e->worker->objects.env),
                                     &e->given};
  struct reason why;
  if (strncmp(e->action, "sts:", strlen("sts:")) != 0)
    operator_judge(&asks, e->action, false, &why);
  else if (!operator_is_denied(&asks, e->action, &why))
    why = (struct reason){REASON_ANY_USER, true};
  return verdict_reply(e, &why);
}

static _waits_ struct admin_reply find_key(struct explain *e) {
  const int err = await_users_find(e->worker->users, slice_str(e->access_key), false, &e->identity);
  if (err == ERR_NOT_FOUND || (err == 0 && strcmp(e->identity->principal->name, e->user) != 0))
    return admin_coded(404, directory_error_code(DIRECTORY_NO_SUCH_KEY),
                       "the user has no such key, or it is disabled or expired");
  return err < 0 ? admin_error(503, err) : ADMIN_CONTINUE;
}

static _waits_ struct admin_reply find_user(struct explain *e) {
  struct principal *p;
  const int err = await_users_principal(e->worker->users, e->user, &p);
  if (err == ERR_NOT_FOUND)
    return admin_coded(404, directory_error_code(DIRECTORY_NO_SUCH_USER),
                       "no such user, or it is disabled");
  if (err < 0) return admin_error(503, err);
  e->identity = alloc_checked(s3_identity_new(p));
  principal_unref(p);
  return ADMIN_CONTINUE;
}

/* ---- the question ---- */

/* As in a policy, case does not matter. "s3:" may be left out. */
static struct admin_reply take_action(struct explain *e) {
  const char *typed = e->typed, *bare = strncasecmp(typed, "s3:", 3) == 0 ? typed + 3 : typed;
  for (const struct policy_action *a = policy_actions; a->name; a++) {
    if (strcasecmp(a->name + 3, bare) != 0) continue;
    e->action = a->name;
    e->traits = a->traits;
    return ADMIN_CONTINUE;
  }
  if (strcasecmp(typed, POLICY_IMPORT_ACTION) == 0) {
    e->action = POLICY_IMPORT_ACTION;
    e->traits = POLICY_ON_OBJECT;
    return ADMIN_CONTINUE;
  }
  const bool outside = strncmp(typed, "admin:", 6) == 0 || strncmp(typed, "sts:", 4) == 0;
  e->action = typed;
  if (outside && !strpbrk(typed, "*?") && policy_action_is_elsewhere(slice_str(typed)))
    return ADMIN_CONTINUE;
  return admin_message(400,
                       "action: no request uses the action \"%s\"; name one such as s3:GetObject, "
                       "s3:ListBucket or admin:ServerInfo",
                       typed);
}

static struct admin_reply take_resource(struct explain *e) {
  const char *path = e->resource;
  if (!(e->traits & (POLICY_ON_BUCKET | POLICY_ON_OBJECT))) return ADMIN_CONTINUE;
  if (strncmp(path, ARN_S3, strlen(ARN_S3)) == 0)
    path += strlen(ARN_S3);
  else if (strncmp(path, "s3://", strlen("s3://")) == 0)
    path += strlen("s3://");
  e->bucket = slice_of(path, strcspn(path, "/"));
  e->key = slice_str(path[e->bucket.len] ? path + e->bucket.len + 1 : "");
  const bool on_object = e->traits & POLICY_ON_OBJECT;
  if (e->bucket.len > 0 && e->bucket.len <= S3_BUCKET_NAME_MAX && on_object == (e->key.len > 0) &&
      e->key.len <= OBJECT_KEY_BYTES_MAX)
    return ADMIN_CONTINUE;
  return admin_message(400, "resource: %s applies to %s, such as " ARN_S3 "photos%s", e->action,
                       on_object ? "an object" : "a bucket", on_object ? "/a.jpg" : "");
}

static struct admin_reply take_context(struct explain *e) {
  struct slice left = e->req->query, name, value;
  char text[CONTEXT_BYTES_MAX + 1];
  while (http_query_next(&left, &name, &value)) {
    if (!slice_eq(name, SLICE_LIT("context"))) continue;
    const int len = http_percent_decode(value, (uint8_t *)text, CONTEXT_BYTES_MAX);
    text[MAX(len, 0)] = 0;
    char *equals = strchr(text, '=');
    if (equals) *equals = 0;
    if (!equals || !policy_cond_key_traits(text))
      return admin_message(
          400,
          "context: \"%s\" is not a condition key with a value, such as aws:SourceIp=192.0.2.7",
          text);
    for (char *c = text; *c && *c != '/'; c++) *c = (char)http_lower((uint8_t)*c);
    s3_values_add(&e->given, text, slice_str(equals + 1));
  }
  return e->given.err < 0 ? admin_error(503, e->given.err) : ADMIN_CONTINUE;
}

_waits_ struct admin_reply admin_explain(struct worker *w, struct http_request *req) {
  _cleanup_(explain_free) struct explain e = {w, req};
  if (admin_param_text(req, "user", e.user, sizeof e.user) < 0 || !e.user[0] ||
      admin_param_text(req, "key", e.access_key, sizeof e.access_key) == ERR_INVALID ||
      admin_param_text(req, "action", e.typed, sizeof e.typed) == ERR_INVALID ||
      admin_param_text(req, "resource", e.resource, sizeof e.resource) == ERR_INVALID)
    return admin_message(400, "user, action, resource or key is missing or too long");
  struct admin_reply refusal = take_action(&e);
  if (!refusal.status) refusal = take_resource(&e);
  if (!refusal.status) refusal = take_context(&e);
  if (!refusal.status) refusal = e.access_key[0] ? find_key(&e) : find_user(&e);
  if (refusal.status) return refusal;
  return e.traits ? judge_s3(&e) : judge_operator(&e);
}
