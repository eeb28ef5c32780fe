/* anonymous.c: `mc anonymous`, which edits what a bucket's policy allows everyone.
 *
 * A permission for a prefix consists of the rows of `grants`. Setting one first revokes what the
 * prefix had. Other prefixes, named principals, Deny statements and other conditions are kept. */
#include "server/cmd/answer.h"
#include "server/cmd/mc/run.h"
#include "server/identity/policy/policy.h"
#include "server/minio/admin/ask.h"
#include "server/xml/write.h"

enum { READ = 1, WRITE = 2 };
static const char *const permissions[] = {"private", "download", "upload", "public"};

enum scope { ON_BUCKET, ON_LISTING, ON_OBJECTS, SCOPES };
static const struct grant {
  const char *action;
  enum scope scope;
  unsigned needed_for;
} grants[] = {
    {"s3:GetBucketLocation", ON_BUCKET, READ | WRITE},
    {"s3:ListBucketMultipartUploads", ON_BUCKET, WRITE},
    {"s3:ListBucket", ON_LISTING, READ},
    {"s3:GetObject", ON_OBJECTS, READ},
    {"s3:AbortMultipartUpload", ON_OBJECTS, WRITE},
    {"s3:DeleteObject", ON_OBJECTS, WRITE},
    {"s3:ListMultipartUploadParts", ON_OBJECTS, WRITE},
    {"s3:PutObject", ON_OBJECTS, WRITE},
};

struct edit {
  json_t *policy, *statements;
  const char *prefix;
  char *bucket_arn, *objects_arn;
};

/* These are borrowed from a statement. `prefixes` is NULL if it has no condition. */
struct lists {
  json_t *actions, *resources, *prefixes;
};

static void edit_free(struct edit *e) {
  json_decref(e->policy);
  free(e->bucket_arn);
  free(e->objects_arn);
}

/* Returns a member as an array, into which it first turns a single value. */
static json_t *member_list(json_t *object, const char *name) {
  json_t *value = json_object_get(object, name);
  if (value && !json_is_array(value)) json_object_set_new(object, name, json_pack("[O]", value));
  return json_object_get(object, name);
}

static void names_remove(json_t *names, const char *name) {
  for (size_t i = json_array_size(names); i-- > 0;)
    if (strcmp(names_at(names, i), name) == 0) json_array_remove(names, i);
}

/* Returns whether the statement allows everyone, with no condition but a list of prefixes. */
static bool statement_is_public(const struct edit *e, size_t i, struct lists *ret) {
  json_t *s = json_array_get(e->statements, i), *condition = json_object_get(s, "Condition");
  json_t *equals = json_object_get(condition, "StringEquals");
  *ret = (struct lists){member_list(s, "Action"), member_list(s, "Resource"),
                        member_list(equals, "s3:prefix")};
  const bool everyone = strcmp(text_of(s, "Principal"), "*") == 0 ||
                        names_have(member_list(json_object_get(s, "Principal"), "AWS"), "*");
  return everyone && strcmp(text_of(s, "Effect"), "Allow") == 0 && ret->actions && ret->resources &&
         json_object_size(condition) + json_object_size(equals) == (ret->prefixes ? 2 : 0);
}

static bool is_granted(const struct edit *e, const struct grant *g) {
  const struct slice arn = slice_str(g->scope == ON_OBJECTS ? e->objects_arn : e->bucket_arn);
  struct lists s;
  for (size_t i = 0; i < json_array_size(e->statements); i++) {
    if (!statement_is_public(e, i, &s) || !names_have(s.actions, g->action)) continue;
    if (s.prefixes && (g->scope != ON_LISTING || !names_have(s.prefixes, e->prefix))) continue;
    for (size_t r = 0; r < json_array_size(s.resources); r++)
      if (policy_like(slice_str(names_at(s.resources, r)), arn)) return true;
  }
  return false;
}

static const char *permission_name(const struct edit *e) {
  unsigned permission = READ | WRITE;
  for (const struct grant *g = grants; g < grants + ARRAY_LEN(grants); g++)
    if (!is_granted(e, g)) permission &= ~g->needed_for;
  return permission || !json_array_size(e->statements) ? permissions[permission] : "custom";
}

/* Returns the permissions that other prefixes still have. */
static unsigned revoke_on_objects(const struct edit *e) {
  unsigned others = 0;
  struct lists s;
  for (size_t i = 0; i < json_array_size(e->statements); i++) {
    if (!statement_is_public(e, i, &s) || s.prefixes) continue;
    if (names_have(s.resources, e->objects_arn)) names_remove(s.resources, e->bucket_arn);
    names_remove(s.resources, e->objects_arn);
    if (!json_array_size(s.resources)) continue;
    if (names_have(s.actions, "s3:GetObject")) others |= READ;
    if (names_have(s.actions, "s3:PutObject")) others |= WRITE;
  }
  return others;
}

static void permission_revoke(const struct edit *e) {
  const unsigned others = revoke_on_objects(e);
  struct lists s;
  for (size_t i = json_array_size(e->statements); i-- > 0;) {
    if (!statement_is_public(e, i, &s)) continue;
    names_remove(s.prefixes, e->prefix);
    for (const struct grant *g = grants; !s.prefixes && g->scope != ON_OBJECTS; g++)
      if (!(g->needed_for & others) || (g->scope == ON_LISTING && !e->prefix[0]))
        names_remove(s.actions, g->action);
    if (!json_array_size(s.actions) || !json_array_size(s.resources) ||
        (s.prefixes && !json_array_size(s.prefixes)))
      json_array_remove(e->statements, i);
  }
}

static void permission_grant(const struct edit *e, unsigned permission) {
  for (enum scope scope = 0; scope < SCOPES; scope++) {
    json_auto_t *actions = json_array();
    for (const struct grant *g = grants; g < grants + ARRAY_LEN(grants); g++) {
      const enum scope its = g->scope == ON_LISTING && !e->prefix[0] ? ON_BUCKET : g->scope;
      if (its == scope && (g->needed_for & permission) && !(its == ON_BUCKET && is_granted(e, g)))
        json_array_append_new(actions, json_string(g->action));
    }
    if (!json_array_size(actions)) continue;
    json_t *s = alloc_checked(json_pack("{s:s, s:{s:[s]}, s:O, s:[s]}", "Effect", "Allow",
                                        "Principal", "AWS", "*", "Action", actions, "Resource",
                                        scope == ON_OBJECTS ? e->objects_arn : e->bucket_arn));
    if (scope == ON_LISTING)
      json_object_set_new(
          s, "Condition",
          alloc_checked(json_pack("{s:{s:[s]}}", "StringEquals", "s3:prefix", e->prefix)));
    json_array_append_new(e->statements, s);
  }
}

static _waits_ bool edit_begin(struct mc *m, const char *target, struct edit *e) {
  REQUEST call = {0};
  if (!utf8_valid(slice_str(target))) return mc_fail("the target must be UTF-8");
  if (!mc_open_bucket(m, target)) return false;
  remote_call_param(&call, "policy", SLICE_LIT(""));
  if (mc_try(m, REMOTE_GET, &call))
    e->policy = json_loadb((const char *)call.answer.data, call.answer.len, 0, NULL);
  else if (code_is(&call, "NoSuchBucketPolicy"))
    e->policy = json_pack("{s:s, s:[]}", "Version", "2012-10-17", "Statement");
  else
    return mc_fail_call(m, &call);
  e->statements = member_list(e->policy, "Statement");
  e->prefix = m->key;
  e->bucket_arn = mc_format("arn:aws:s3:::%s", m->bucket);
  e->objects_arn = mc_format("%s/%s*", e->bucket_arn, m->key);
  return e->statements || mc_fail("cannot edit this bucket's policy; use `mc anonymous set-json`");
}

_waits_ bool mc_anonymous_set(struct mc *m) {
  _cleanup_(edit_free) struct edit e = {.prefix = ""};
  const char *name = strcmp(m->words[0], "none") == 0 ? "private" : m->words[0];
  unsigned permission = 0;
  while (strcmp(name, permissions[permission]) != 0)
    if (++permission == ARRAY_LEN(permissions))
      return mc_fail("a permission is private, none, download, upload or public");
  if (!edit_begin(m, m->words[1], &e)) return false;
  permission_revoke(&e);
  permission_grant(&e, permission);
  _cleanup_free_ char *text = alloc_checked(json_dumps(e.policy, JSON_COMPACT));
  return mc_put_setting(m, "policy", json_array_size(e.statements) ? text : NULL) &&
         mc_say("Access permission for `%s` is set to `%s`", m->target, permission_name(&e));
}

_waits_ bool mc_anonymous_set_json(struct mc *m) {
  _cleanup_free_ char *text = NULL;
  return mc_open_bucket(m, m->words[1]) && mc_read_document(m->words[0], &text) &&
         mc_put_setting(m, "policy", text) &&
         mc_say("Access permission for `%s` is set from `%s`", m->target, m->words[0]);
}

_waits_ bool mc_anonymous_get(struct mc *m) {
  _cleanup_(edit_free) struct edit e = {.prefix = ""};
  return edit_begin(m, m->words[0], &e) &&
         mc_say("Access permission for `%s` is `%s`", m->target, permission_name(&e));
}
