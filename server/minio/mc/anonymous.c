/* anonymous.c: `mc anonymous`, which edits what a bucket's policy allows everyone.
 *
 * A permission for a prefix consists of the rows of `grants`. Setting one first revokes what the
 * prefix had. Other prefixes, named principals, Deny statements and other conditions are kept. */
#include <fnmatch.h>

#include "server/identity/policy/policy.h"
#include "server/minio/admin/ask.h"
#include "server/minio/mc/run.h"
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

static bool actions_match(const json_t *patterns, const char *action) {
  for (size_t i = 0; i < json_array_size(patterns); i++)
    if (fnmatch(names_at(patterns, i), action, FNM_CASEFOLD) == 0) return true;
  return false;
}

static bool is_for_everyone(json_t *s) {
  return strcmp(text_of(s, "Principal"), "*") == 0 ||
         names_have(member_list(json_object_get(s, "Principal"), "AWS"), "*");
}

/* Returns whether the statement allows everyone, with no condition but a list of prefixes. */
static bool statement_is_public(const struct edit *e, size_t i, struct lists *ret) {
  json_t *s = json_array_get(e->statements, i), *condition = json_object_get(s, "Condition");
  json_t *equals = json_object_get(condition, "StringEquals");
  *ret = (struct lists){member_list(s, "Action"), member_list(s, "Resource"),
                        member_list(equals, "s3:prefix")};
  return is_for_everyone(s) && strcmp(text_of(s, "Effect"), "Allow") == 0 && ret->actions &&
         ret->resources &&
         json_object_size(condition) + json_object_size(equals) == (ret->prefixes ? 2 : 0);
}

static bool is_granted(const struct edit *e, const struct grant *g) {
  const struct slice arn = slice_str(g->scope == ON_OBJECTS ? e->objects_arn : e->bucket_arn);
  struct lists s;
  for (size_t i = 0; i < json_array_size(e->statements); i++) {
    if (!statement_is_public(e, i, &s) || !actions_match(s.actions, g->action)) continue;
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

/* Returns the permissions that the rest of the bucket still has. Adds the target's to `revoked`. */
static unsigned revoke_on_objects(const struct edit *e, unsigned *revoked) {
  unsigned others = 0;
  struct lists s;
  for (size_t i = 0; i < json_array_size(e->statements); i++) {
    if (!statement_is_public(e, i, &s) || s.prefixes) continue;
    const unsigned its = (actions_match(s.actions, "s3:GetObject") ? READ : 0) |
                         (actions_match(s.actions, "s3:PutObject") ? WRITE : 0);
    if (names_have(s.resources, e->objects_arn)) {
      *revoked |= its;
      names_remove(s.resources, e->objects_arn);
      if (!e->prefix[0] || json_array_size(s.resources) == 1)
        names_remove(s.resources, e->bucket_arn);
    }
    if (!json_array_size(s.resources)) continue;
    others |= its;
    if (e->prefix[0] && actions_match(s.actions, "s3:ListBucket")) others |= READ;
  }
  return others;
}

static void permission_revoke(const struct edit *e) {
  unsigned revoked = e->prefix[0] ? 0 : READ | WRITE;
  const unsigned others = revoke_on_objects(e, &revoked);
  struct lists s;
  for (size_t i = json_array_size(e->statements); i-- > 0;) {
    if (!statement_is_public(e, i, &s)) continue;
    names_remove(s.prefixes, e->prefix);
    for (const struct grant *g = grants; !s.prefixes && g->scope != ON_OBJECTS; g++)
      if (g->scope == ON_LISTING ? !e->prefix[0]
                                 : (g->needed_for & revoked) && !(g->needed_for & others))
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

/* How much of the target a statement applies to. */
enum reach { NOWHERE, PART, WHOLE };

/* `suffix` is appended to each pattern. */
static enum reach patterns_reach(const json_t *patterns, const char *suffix, const char *target) {
  enum reach reach = NOWHERE;
  for (size_t i = 0; i < json_array_size(patterns); i++) {
    _cleanup_free_ char *pattern = mc_format("%s%s", names_at(patterns, i), suffix);
    const size_t fixed = strcspn(pattern, "*?$"), len = strcspn(target, "*");
    if (policy_like(slice_str(pattern), slice_str(target))) return WHOLE;
    if (strncmp(pattern, target, pattern[fixed] && fixed < len ? fixed : len) == 0) reach = PART;
  }
  return reach;
}

/* This assumes that a caller can meet every condition except one on the prefix. */
static enum reach statement_reach(const struct edit *e, json_t *s, const struct grant *g) {
  const json_t *not_actions = member_list(s, "NotAction"), *not_on = member_list(s, "NotResource");
  const char *arn = g->scope == ON_OBJECTS ? e->objects_arn : e->bucket_arn;
  if (!is_for_everyone(s) || (not_actions ? actions_match(not_actions, g->action)
                                          : !actions_match(member_list(s, "Action"), g->action)))
    return NOWHERE;
  const enum reach named = patterns_reach(not_on ? not_on : member_list(s, "Resource"), "", arn);
  if (g->scope == ON_OBJECTS) return not_on ? WHOLE - named : named;
  if (not_on ? named == WHOLE : named != WHOLE) return NOWHERE;
  const json_t *condition = json_object_get(s, "Condition");
  const json_t *prefixes = member_list(json_object_get(condition, "StringEquals"), "s3:prefix");
  if (!prefixes) prefixes = member_list(json_object_get(condition, "StringLike"), "s3:prefix");
  return prefixes ? patterns_reach(prefixes, "*", e->prefix) : WHOLE;
}

static enum reach policy_reach(const struct edit *e, const struct grant *g) {
  enum reach most = NOWHERE;
  for (size_t i = 0; i < json_array_size(e->statements); i++) {
    json_t *s = json_array_get(e->statements, i);
    const enum reach reach = statement_reach(e, s, g);
    const bool allows = strcmp(text_of(s, "Effect"), "Allow") == 0;
    if (!allows && reach == WHOLE && !json_object_get(s, "Condition")) return NOWHERE;
    if (allows && reach > most) most = reach;
  }
  return most;
}

/* Warns of access beyond `permission`. Only `private` fails, because jobs commonly add an `upload`
 * prefix to a `download` bucket. */
static bool excess_report(const struct edit *e, unsigned permission, const char *target) {
  static const struct grant exposing[] = {
      {"s3:GetObject", ON_OBJECTS, READ},  {"s3:GetObjectVersion", ON_OBJECTS, READ},
      {"s3:ListBucket", ON_LISTING, READ}, {"s3:ListBucketVersions", ON_LISTING, READ},
      {"s3:PutObject", ON_OBJECTS, WRITE}, {"s3:DeleteObject", ON_OBJECTS, WRITE}};
  bool stays_public = false;
  for (const struct grant *g = exposing; g < exposing + ARRAY_LEN(exposing); g++) {
    const enum reach reach = g->needed_for & permission ? NOWHERE : policy_reach(e, g);
    if (reach == NOWHERE) continue;
    fprintf(stderr, "mc: the bucket's policy still allows anonymous %s on %s`%s`\n", g->action,
            reach == PART ? "a part of " : "", target);
    stays_public |= reach == WHOLE;
  }
  return permission || !stays_public ||
         mc_fail(
             "`%s` stays public; set the enclosing prefix to none, or replace the policy with `mc "
             "anonymous set-json`",
             target);
}

static _waits_ bool edit_begin(struct mc *m, const char *target, struct edit *e) {
  REQUEST call = {0};
  if (!utf8_valid(slice_str(target))) return mc_fail("the target must be UTF-8");
  /* MinIO's client takes these literally, so cleaning them would publish more than it does. */
  if (strstr(target, "//") || strstr(target, "/./") ||
      policy_like(SLICE_LIT("*/."), slice_str(target)))
    return mc_fail("`%s` has an empty segment or `.`; give the prefix without it", target);
  if (!mc_open_bucket(m, target)) return false;
  remote_call_param(&call, "policy", SLICE_LIT(""));
  if (mc_try(m, REMOTE_GET, &call))
    e->policy = json_loadb((const char *)call.answer.data, call.answer.len, 0, nullptr);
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
  return mc_put_setting(m, "policy", json_array_size(e.statements) ? text : nullptr) &&
         excess_report(&e, permission, m->target) &&
         mc_say("Access permission for `%s` is set to `%s`", m->target, permission_name(&e));
}

/* In `mc policy PERMISSION TARGET`, the permission is the last word of the command's name. */
_waits_ bool mc_anonymous_set_named(struct mc *m) {
  m->words--;
  m->word_count++;
  return mc_anonymous_set(m);
}

_waits_ bool mc_anonymous_set_json(struct mc *m) {
  _cleanup_free_ char *text = nullptr;
  return mc_open_bucket(m, m->words[1]) && mc_read_document(m->words[0], &text) &&
         mc_put_setting(m, "policy", text) &&
         mc_say("Access permission for `%s` is set from `%s`", m->target, m->words[0]);
}

_waits_ bool mc_anonymous_get(struct mc *m) {
  _cleanup_(edit_free) struct edit e = {.prefix = ""};
  return edit_begin(m, m->words[0], &e) &&
         mc_say("Access permission for `%s` is `%s`", m->target, permission_name(&e));
}
