/* explain.c: says whether a user may do something, and why, by the code that judges requests.
 *
 *   GET /admin/v1/explain?user=NAME&action=ACTION&resource=ARN[&key=KEY][&context=K=V]...
 *
 *   find the user, or its key ─> look up the bucket ─> s3_explain, or operator_judge */
#include "server/s3/authorize/explain.h"

#include <stdio.h>
#include <stdlib.h>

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
  struct users_wait wait;
  struct s3_identity *identity;
};

static void explain_end(struct explain *e, int status, json_t *doc) {
  admin_answer_json(e->req, status, status == 200 ? doc : json_pack("{s:o}", "error", doc));
  s3_values_free(&e->given);
  s3_identity_unref(e->identity);
  free(e);
}

static void explain_decided(void *arg, int err, const struct reason *why) {
  struct explain *e = arg;
  char words[REASON_BYTES];
  if (err < 0) {
    explain_end(e, err == ERR_NO_SUCH_BUCKET ? 404 : 503, admin_text(err_words(err)));
    return;
  }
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
  explain_end(e, 200, doc);
}

/* s3_explain reports a missing bucket, if the action needs one. */
static void explain_bucket_found(void *arg, int err, const struct bucket_info *info) {
  struct explain *e = arg;
  const struct s3_question q = {e->identity, e->action, e->bucket, e->key, &e->given};
  if (err == 0) e->bucket_dialect = dialect_name(info->dialect);
  s3_explain(&e->worker->s3, &q, explain_decided, e);
}

static void explain_judge(struct explain *e) {
  if (e->traits) {
    if (e->bucket.len > 0)
      bucket_lookup(&e->worker->objects, e->bucket, false, explain_bucket_found, e);
    else
      explain_bucket_found(e, ERR_NO_SUCH_BUCKET, NULL);
    return;
  }
  e->action = directory_action_for(e->identity, e->action);
  const struct operator_asks asks = {e->identity, NULL, env_wall_ms(e->worker->objects.env),
                                     &e->given};
  struct reason why;
  if (strncmp(e->action, "sts:", strlen("sts:")) != 0)
    operator_judge(&asks, e->action, false, &why);
  else if (!operator_is_denied(&asks, e->action, &why))
    why = (struct reason){REASON_ANY_USER, true};
  explain_decided(e, 0, &why);
}

static void explain_key_found(struct users_wait *wait, int err, struct s3_identity *key) {
  struct explain *e = container_of(wait, struct explain, wait);
  e->identity = key;
  if (err == ERR_NOT_FOUND || (key && strcmp(key->principal->name, e->user) != 0))
    explain_end(e, 404, admin_text("the user has no such key that works"));
  else if (err < 0)
    explain_decided(e, err, NULL);
  else
    explain_judge(e);
}

static void explain_user_found(void *arg, int err, struct principal *p) {
  struct explain *e = arg;
  e->identity = p ? s3_identity_new(p) : NULL;
  principal_unref(p);
  if (err == ERR_NOT_FOUND)
    explain_end(e, 404, admin_text("no such user, or it is disabled"));
  else if (!e->identity)
    explain_decided(e, err < 0 ? err : ERR_SLOW_DOWN, NULL);
  else
    explain_judge(e);
}

/* ---- the question; each step returns what is wrong with it, or NULL ---- */

static bool take_param(const struct explain *e, const char *name, char *out, size_t cap) {
  size_t len = 0;
  const int err = admin_param(e->req, name, (uint8_t *)out, cap, &len);
  return err == ERR_NOT_FOUND || (err == 0 && strlen(out) == len);
}

/* As in a policy, case does not matter. "s3:" may be left out. */
static json_t *take_action(struct explain *e) {
  const char *typed = e->typed, *bare = strncasecmp(typed, "s3:", 3) == 0 ? typed + 3 : typed;
  for (const struct policy_action *a = policy_actions; a->name; a++) {
    if (strcasecmp(a->name + 3, bare) != 0) continue;
    e->action = a->name;
    e->traits = a->traits;
    return NULL;
  }
  if (strcasecmp(typed, POLICY_IMPORT_ACTION) == 0) {
    e->action = POLICY_IMPORT_ACTION;
    e->traits = POLICY_ON_OBJECT;
    return NULL;
  }
  const bool outside = strncmp(typed, "admin:", 6) == 0 || strncmp(typed, "sts:", 4) == 0;
  e->action = typed;
  if (outside && !strpbrk(typed, "*?") && policy_action_is_elsewhere(slice_str(typed))) return NULL;
  return admin_words(
      "action: no request asks for \"%s\"; name one such as s3:GetObject, "
      "s3:ListBucket or admin:ServerInfo",
      typed);
}

static json_t *take_resource(struct explain *e) {
  const char *path = e->resource;
  if (!(e->traits & (POLICY_ON_BUCKET | POLICY_ON_OBJECT))) return NULL;
  if (strncmp(path, ARN_S3, strlen(ARN_S3)) == 0)
    path += strlen(ARN_S3);
  else if (strncmp(path, "s3://", strlen("s3://")) == 0)
    path += strlen("s3://");
  e->bucket = slice_of(path, strcspn(path, "/"));
  e->key = slice_str(path[e->bucket.len] ? path + e->bucket.len + 1 : "");
  const bool on_object = e->traits & POLICY_ON_OBJECT;
  if (e->bucket.len > 0 && e->bucket.len <= S3_BUCKET_NAME_MAX && on_object == (e->key.len > 0) &&
      e->key.len <= OBJECT_KEY_BYTES_MAX)
    return NULL;
  return admin_words("resource: %s is about %s, such as " ARN_S3 "photos%s", e->action,
                     on_object ? "an object" : "a bucket", on_object ? "/a.jpg" : "");
}

static json_t *take_context(struct explain *e) {
  struct slice left = e->req->query, name, value;
  char text[CONTEXT_BYTES_MAX + 1];
  while (http_query_next(&left, &name, &value)) {
    if (!slice_eq(name, SLICE_LIT("context"))) continue;
    const int len = http_percent_decode(value, (uint8_t *)text, CONTEXT_BYTES_MAX);
    text[MAX(len, 0)] = 0;
    char *equals = strchr(text, '=');
    if (equals) *equals = 0;
    if (!equals || !policy_cond_key_traits(text))
      return admin_words(
          "context: \"%s\" is no condition key with a value, such as "
          "aws:SourceIp=192.0.2.7",
          text);
    for (char *c = text; *c && *c != '/'; c++) *c = (char)http_lower((uint8_t)*c);
    s3_values_add(&e->given, text, slice_str(equals + 1));
  }
  return e->given.err < 0 ? admin_text("out of memory") : NULL;
}

void admin_explain(struct worker *w, struct http_request *req) {
  struct explain *e = calloc(1, sizeof *e);
  if (!e) {
    admin_answer_words(req, 503, "out of memory");
    return;
  }
  e->worker = w;
  e->req = req;
  e->wait.found = explain_key_found;
  const bool taken = take_param(e, "user", e->user, sizeof e->user) && e->user[0] &&
                     take_param(e, "key", e->access_key, sizeof e->access_key) &&
                     take_param(e, "action", e->typed, sizeof e->typed) &&
                     take_param(e, "resource", e->resource, sizeof e->resource);
  json_t *wrong =
      taken ? take_action(e) : admin_text("user, action, resource or key is missing or too long");
  if (!wrong) wrong = take_resource(e);
  if (!wrong) wrong = take_context(e);
  if (wrong || !e->action)
    explain_end(e, 400, wrong);
  else if (e->access_key[0])
    users_find(w->users, slice_str(e->access_key), &e->wait);
  else
    users_principal(w->users, e->user, explain_user_found, e);
}
