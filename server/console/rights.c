/* rights.c: reports the effective permissions of access keys in the buckets that exist.
 *
 *   GET rights?key=A&key=B -> {"complete": BOOL, "keys": {A: {admin, creates, everywhere, groups}}}
 *
 * A group is {rights, count, names} for the buckets in which a key has the same rights. It names
 * only buckets that the session can list. A key that does not work is null. Users see their own
 * keys; other keys need the same action as `kofn policy explain`, and are otherwise left out. */
#include "server/admin/admin.h"
#include "server/console/access.h"
#include "server/http/query.h"
#include "server/identity/directory/directory.h"
#include "server/identity/operator.h"
#include "server/s3/authorize/authorize.h"

#define KEYS_MAX 20
#define GROUP_NAMES_MAX 5

struct report {
  struct s3_op *viewer;
  json_t *keys;
  unsigned count;
  struct s3_identity *identities[KEYS_MAX];
};

static void report_free(struct report *r) {
  for (unsigned i = 0; i < r->count; i++) s3_identity_unref(r->identities[i]);
  json_decref(r->keys);
  free(r->viewer);
}

static bool has_admin_action(const struct s3_identity *key, uint64_t now_ms) {
  const struct operator_asks asks = {key, nullptr, now_ms, .bound = {POLICY_AT_MOST}};
  for (const struct admin_route *route = admin_routes; route->path; route++)
    if (route->action && operator_judge(&asks, route->action, false, nullptr) == POLICY_ALLOW)
      return true;
  for (const char *const *action = directory_actions; *action; action++)
    if (operator_judge(&asks, *action, false, nullptr) == POLICY_ALLOW) return true;
  return false;
}

static _waits_ int report_add_key(struct report *r, const char *access_key) {
  const struct s3_op *v = r->viewer;
  const struct operator_asks asks = {v->identity, v->req, env_wall_ms(v->s3->objects->env)};
  const bool sees_all = operator_judge(&asks, "admin:GetPolicy", false, nullptr) == POLICY_ALLOW;
  struct s3_identity *key;
  const int err = await_users_find(v->s3->users, slice_str(access_key), false, &key);
  if (err == ERR_NOT_FOUND && sees_all) json_object_set_new(r->keys, access_key, json_null());
  if (err != 0) return err == ERR_NOT_FOUND ? 0 : err;
  const bool own = directory_serves_own_keys(v->identity) &&
                   strcmp(key->principal->canonical_id, v->identity->principal->canonical_id) == 0;
  if (sees_all || own) {
    r->identities[r->count++] = s3_identity_ref(key);
    json_object_set_new(
        r->keys, access_key,
        json_pack("{s:b, s:s, s:b, s:[]}", "admin", has_admin_action(key, asks.wall_ms), "creates",
                  extent_name(access_creates_buckets(v->s3, key)), "everywhere", true, "groups"));
  }
  s3_identity_unref(key);
  return 0;
}

static json_t *group_for(json_t *groups, json_t *rights) {
  json_t *group;
  for (size_t i = 0; (group = json_array_get(groups, i)); i++)
    if (json_equal(json_object_get(group, "rights"), rights)) return group;
  group = json_pack("{s:O, s:i, s:[]}", "rights", rights, "count", 0, "names");
  return alloc_checked(json_array_append_new(groups, group) == 0 ? group : nullptr);
}

static _waits_ void report_bucket(void *arg, const struct access_target *t) {
  const struct report *r = arg;
  const bool named = s3_may_know_bucket(r->viewer, t->bucket);
  for (unsigned i = 0; i < r->count; i++) {
    if (i > 0) (void)fiber_sleep(0); /* Long policies must not hold up the loop. */
    json_t *entry = json_object_get(r->keys, r->identities[i]->access_key);
    json_auto_t *rights = access_summary(r->viewer->s3, r->identities[i], t);
    if (!entry || json_object_size(rights) == 0) {
      json_object_set_new(entry, "everywhere", json_false());
      continue;
    }
    json_t *group = group_for(json_object_get(entry, "groups"), rights);
    json_t *count = json_object_get(group, "count"), *names = json_object_get(group, "names");
    json_integer_set(count, json_integer_value(count) + 1);
    if (named && json_array_size(names) < GROUP_NAMES_MAX)
      json_array_append_new(names, json_string(t->bucket->name));
  }
}

_waits_ struct admin_reply console_rights(struct console *c, struct http_request *req,
                                          struct s3_identity *key) {
  _cleanup_(report_free) struct report r = {access_viewer(c, req, key), json_object()};
  struct slice left = req->query, name, value;
  for (unsigned n = 0; http_query_next(&left, &name, &value); n++) {
    char access_key[CONFIG_ACCESS_KEY_BYTES_MAX + 1] = "";
    if (n == KEYS_MAX || !slice_eq(name, SLICE_LIT("key")) ||
        http_percent_decode(value, (uint8_t *)access_key, sizeof access_key - 1) <= 0)
      return admin_message(400, "the parameter key names an access key, up to %d times", KEYS_MAX);
    const int err = json_object_get(r.keys, access_key) ? 0 : report_add_key(&r, access_key);
    if (err < 0) return admin_error(503, err);
  }
  const bool complete = r.count == 0 || access_each_bucket(r.viewer->s3, report_bucket, &r);
  return admin_json(200, json_pack("{s:b, s:O}", "complete", complete, "keys", r.keys));
}
