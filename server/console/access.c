/* access.c: see access.h. */
#include "server/console/access.h"

#include "config/config.h"
#include "server/identity/policy/policy_actions.h"
#include "server/identity/policy/policy_bound.h"
#include "server/s3/authorize/may.h"
#include "server/s3/meta/settings_document.h"
#include "storage/await/iter.h"

#define SETTINGS_READS_MAX 8

enum right { RIGHT_LIST, RIGHT_READ, RIGHT_WRITE, RIGHT_DELETE, RIGHT_CONFIGURE, RIGHTS };

/* A right has the extent of its main action. Any related action makes it at least EXTENT_SOME. */
static const struct {
  const char *name, *action, *related;
} rights[RIGHTS] = {{"list", "s3:ListBucket", "s3:ListBucketVersions"},
                    {"read", "s3:GetObject", "s3:GetObjectVersion"},
                    {"write", "s3:PutObject", POLICY_IMPORT_ACTION},
                    {"delete", "s3:DeleteObject", "s3:DeleteObjectVersion"},
                    {"configure", "s3:PutBucketPolicy", "s3:DeleteBucket"}};

struct s3_op *access_viewer(struct console *c, struct http_request *req, struct s3_identity *key) {
  static const struct s3_route route = {.name = "HeadObject"}; /* Conditions see stored tags. */
  struct s3_op *op = xcalloc(1, sizeof *op);
  op->s3 = &c->worker->s3;
  op->req = req;
  op->identity = key;
  op->route = &route;
  op->auth.scheme = S3_SCHEME_BASIC;
  return op;
}

static bool decide(struct s3_op *op, const struct access_target *t, const char *action,
                   struct policy_bound bound) {
  struct s3_may m = {op,
                     *t->bucket,
                     t->key,
                     .named = t->version != nullptr,
                     .bound = bound,
                     .settings = t->settings};
  if (t->version) m.version = *t->version;
  if (bound.scope == POLICY_ANY_KEY) m.key = SLICE_LIT(POLICY_PLACEHOLDER);
  if (t->row)
    may_learn(&m, t->row);
  else
    may_collect(&m, (struct slice){nullptr, 0});
  const bool allowed = m.values.err < 0 ? bound.side == POLICY_AT_MOST
                       : t->settings    ? may_action(&m, action, m.key)
                                        : may_without_bucket(&m, action);
  s3_values_free(&m.values);
  return allowed;
}

bool access_allowed(struct s3_op *viewer, const struct access_target *t, const char *action) {
  return decide(viewer, t, action, (struct policy_bound){POLICY_EXACT});
}

enum extent access_extent(struct s3 *s3, struct s3_identity *caller, const struct access_target *t,
                          const char *action) {
  if (s3->config->server.anonymous) return EXTENT_ALL;
  struct s3_op op = {.s3 = s3, .identity = caller};
  struct policy_bound bound = {POLICY_AT_MOST};
  const unsigned row = policy_action_row(slice_str(action));
  if (strcmp(t->bucket->name, POLICY_PLACEHOLDER) == 0)
    bound.scope = POLICY_ANY_BUCKET;
  else if (t->key.len == 0 && (!row || policy_actions[row - 1].traits & POLICY_ON_OBJECT))
    bound.scope = POLICY_ANY_KEY;
  if (!decide(&op, t, action, bound)) return EXTENT_NONE;
  bound.side = POLICY_AT_LEAST;
  return decide(&op, t, action, bound) ? EXTENT_ALL : EXTENT_SOME;
}

json_t *access_summary(struct s3 *s3, struct s3_identity *caller, const struct access_target *t) {
  enum extent extents[RIGHTS];
  for (unsigned i = 0; i < RIGHTS; i++) {
    extents[i] = access_extent(s3, caller, t, rights[i].action);
    if (!extents[i] && access_extent(s3, caller, t, rights[i].related)) extents[i] = EXTENT_SOME;
  }
  /* Every other action that changes something counts too, or "read only" would be a guess. */
  for (const struct policy_action *a = policy_actions; a->name; a++) {
    if (s3_action_reads(slice_str(a->name)) || a->traits & (POLICY_DELETES | POLICY_KEY_ONLY))
      continue;
    enum extent *e = &extents[a->traits & POLICY_ON_OBJECT ? RIGHT_WRITE : RIGHT_CONFIGURE];
    if (!*e && access_extent(s3, caller, t, a->name)) *e = EXTENT_SOME;
  }
  json_t *summary = alloc_checked(json_object());
  for (unsigned i = 0; i < RIGHTS; i++)
    if (extents[i])
      json_object_set_new(summary, rights[i].name,
                          alloc_checked(json_string(extent_name(extents[i]))));
  return summary;
}

enum extent access_creates_buckets(struct s3 *s3, struct s3_identity *caller) {
  struct bucket_info bucket = {POLICY_PLACEHOLDER};
  const struct access_target t = {&bucket};
  if (caller->policy.kind != KEY_POLICY_BUCKETS)
    return access_extent(s3, caller, &t, "s3:CreateBucket");
  for (unsigned i = 0; i < caller->policy.count; i++) {
    snprintf(bucket.name, sizeof bucket.name, "%s", caller->policy.buckets[i].name);
    if (access_extent(s3, caller, &t, "s3:CreateBucket")) return EXTENT_SOME;
  }
  return EXTENT_NONE;
}

const char *extent_name(enum extent extent) {
  return extent == EXTENT_ALL ? "all" : extent == EXTENT_SOME ? "some" : "none";
}

struct walk {
  struct s3 *s3;
  access_visit_fn *visit;
  void *arg;
  const struct bucket_info *next;
  bool incomplete;
};

static _waits_ void walk_bucket(void *arg) {
  struct walk *w = arg;
  const struct bucket_info bucket = *w->next;
  _cleanup_(s3_settings_unrefp) struct s3_settings *settings = nullptr;
  /* Cached settings need no wait, so the sleep lets the loop serve other requests. */
  if (fiber_sleep(0) == 0 && await_settings(w->s3, &bucket, &settings) == 0)
    w->visit(w->arg, &(struct access_target){&bucket, settings});
  else
    w->incomplete = true;
}

_waits_ bool access_each_bucket(struct s3 *s3, access_visit_fn *visit, void *arg) {
  _cleanup_(iter_free) struct iter it = {s3->objects};
  struct walk w = {s3, visit, arg};
  struct fiber_group reads = {0};
  for (unsigned n = 0; (w.next = iter_next_bucket(&it)) && n < ACCESS_BUCKETS_MAX; n++)
    fiber_spawn(&reads, SETTINGS_READS_MAX, walk_bucket, &w);
  fiber_join(&reads);
  return !w.next && !w.incomplete && it.err == 0;
}
