/* policy.c: see policy.h. Each statement goes through the steps of statement_rewrite. */
#include "server/import/policy.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "server/catalog/entry.h"
#include "server/policy/policy_actions.h"
#include "server/policy/policy_cond.h"
#include "server/policy/policy_flaw.h"

#define ARN_S3 "arn:aws:s3:::"
#define VERSION "2012-10-17"

struct rewrite {
  struct import_found *f;
  enum catalog_section section;
  const char *name;
  json_t *statements; /* the new ones */
  json_t *s;          /* the one at hand */
  size_t number;
  bool denies;
};

/* MinIO judges a request for `action` by `by`. With `also`, the action itself counts too. */
static const struct stand_in {
  const char *action, *by;
  bool also_allows, also_denies;
} stand_ins[] = {
    {"s3:GetObject", "s3:GetObjectVersion", true, true},
    {"s3:GetObjectVersion", "s3:GetObject", true, true},
    {"s3:GetObjectVersionTagging", "s3:GetObjectTagging"},
    {"s3:PutObjectVersionTagging", "s3:PutObjectTagging"},
    {"s3:DeleteObjectVersionTagging", "s3:DeleteObjectTagging"},
    {"s3:DeleteObjectVersion", "s3:DeleteObject", false, true},
    {"s3:ListBucketVersions", "s3:ListBucket", true, true},
};

json_t *import_policy_sorted(const json_t *document) {
  json_t *copy = json_copy((json_t *)document), *value;
  const char *key;
  size_t i, texts = 0;
  json_object_foreach((json_t *)document, key, value) {
    if (json_object_set_new(copy, key, import_policy_sorted(value)) < 0) json_decref(TAKE(copy));
  }
  json_array_foreach(document, i, value) {
    texts += json_is_string(value);
    if (json_array_set_new(copy, i, import_policy_sorted(value)) < 0) json_decref(TAKE(copy));
  }
  if (texts == 0 || texts < json_array_size(document)) return copy;
  json_decref(copy);
  return catalog_sorted_set(document);
}

/* Returns a member as a list, which it makes of a single text; or NULL if there is none. */
static json_t *list_of(struct rewrite *r, json_t *object, const char *member) {
  json_t *value = json_object_get(object, member);
  if (json_is_string(value)) import_put(r->f, object, member, json_pack("[O]", value));
  return json_object_get(object, member);
}

static struct slice text_at(const json_t *list, size_t i) {
  return slice_str(json_string_value(json_array_get(list, i)));
}

/* ---- actions ---- */

static bool list_matches(const json_t *patterns, const char *action) {
  for (size_t i = 0; i < json_array_size(patterns); i++)
    if (policy_fits(text_at(patterns, i), slice_str(action), NULL, true)) return true;
  return false;
}

static bool covers(const json_t *s, const char *action) {
  const json_t *actions = json_object_get(s, "Action");
  return actions ? list_matches(actions, action)
                 : !list_matches(json_object_get(s, "NotAction"), action);
}

static bool covers_any(const json_t *s, unsigned trait) {
  for (const struct policy_action *a = policy_actions; a->name; a++)
    if (a->traits & trait && covers(s, a->name)) return true;
  return false;
}

/* Makes the patterns match an action or not, and leaves them as they are for kofn's other ones. */
static void list_set(struct rewrite *r, json_t *patterns, const char *action, bool matches) {
  if (matches && !list_matches(patterns, action))
    import_put(r->f, patterns, NULL, json_string(action));
  for (size_t i = json_array_size(patterns); !matches && i-- > 0;) {
    const struct slice pattern = text_at(patterns, i);
    if (!policy_fits(pattern, slice_str(action), NULL, true)) continue;
    for (const struct policy_action *a = policy_actions; a->name; a++)
      if (strcmp(a->name, action) != 0 && policy_fits(pattern, slice_str(a->name), NULL, true))
        import_put(r->f, patterns, NULL, json_string(a->name));
    json_array_remove(patterns, i);
  }
}

static void actions_rewrite(struct rewrite *r) {
  json_t *actions = list_of(r, r->s, "Action"), *excepted = list_of(r, r->s, "NotAction");
  bool wanted[ARRAY_LEN(stand_ins)];
  for (size_t i = 0; i < ARRAY_LEN(stand_ins); i++) {
    const struct stand_in *in = &stand_ins[i];
    const bool own = (r->denies ? in->also_denies : in->also_allows) && covers(r->s, in->action);
    /* NotAction of s3:GetObject must not let a read through as one of a version. */
    const bool excepts_read = !actions && strstr(in->by, "s3:GetObject") && in->also_allows;
    wanted[i] = excepts_read ? own && covers(r->s, in->by) : own || covers(r->s, in->by);
  }
  for (size_t i = 0; i < ARRAY_LEN(stand_ins); i++)
    list_set(r, actions ? actions : excepted, stand_ins[i].action,
             actions ? wanted[i] : !wanted[i]);
  if (!actions && excepted && json_array_size(excepted) == 0) {
    json_object_del(r->s, "NotAction");
    import_put(r->f, r->s, "Action", json_pack("[s]", "s3:*"));
  }
}

/* ---- resources ---- */

static void resources_rewrite(struct rewrite *r) {
  json_t *resources = list_of(r, r->s, "Resource");
  const bool of_buckets = covers_any(r->s, POLICY_ON_BUCKET);
  bool has_bucket = !resources;
  for (size_t i = 0; i < json_array_size(resources); i++) {
    const char *arn = json_string_value(json_array_get(resources, i));
    const char *slash = arn ? strchr(arn, '/') : NULL, *star = arn ? strchr(arn, '*') : NULL;
    has_bucket = has_bucket || !slash;
    if (!of_buckets || !slash || slash[1 + strspn(slash + 1, "*")]) continue;
    /* Cut off behind an earlier star, the pattern would also match further objects. */
    const bool widens = star && star < slash && (star + 1 < slash || !slash[1]);
    if (widens && !r->denies && covers_any(r->s, POLICY_ON_OBJECT)) continue;
    import_put(r->f, resources, NULL, json_stringn(arn, (size_t)(slash - arn)));
  }
  /* kofn refuses a Deny of an action that its resources can never match. */
  json_t *actions = json_object_get(r->s, "Action");
  for (size_t i = json_array_size(actions); r->denies && !has_bucket && i-- > 0;) {
    const unsigned row = policy_action_row(text_at(actions, i));
    if (row && !(policy_actions[row - 1].traits & POLICY_ON_OBJECT)) json_array_remove(actions, i);
  }
}

/* ---- principals and conditions ---- */

static void condition_add(struct rewrite *r, json_t *s, const char *test, const char *key,
                          const char *value) {
  if (!json_object_get(s, "Condition")) import_put(r->f, s, "Condition", json_object());
  json_t *all = json_object_get(s, "Condition");
  if (!json_object_get(all, test)) import_put(r->f, all, test, json_object());
  import_put(r->f, json_object_get(all, test), key, json_pack("[s]", value));
}

static bool is_for_anonymous(struct rewrite *r) {
  json_t *principal = json_object_get(r->s, "Principal");
  const json_t *names =
      json_is_object(principal) ? list_of(r, principal, "AWS") : list_of(r, r->s, "Principal");
  const bool is = list_matches(names, "");
  if (is) import_put(r->f, r->s, "Principal", json_pack("{s:[s]}", "AWS", "*"));
  return is;
}

/* ---- statements ---- */

static bool statement_is_refused(const struct rewrite *r, const json_t *s,
                                 char why[POLICY_FLAW_BYTES]) {
  _cleanup_(catalog_unrefp) json_t *alone =
      json_pack("{s:s, s:[O]}", "Version", VERSION, "Statement", s);
  const enum catalog_section as = r->section == CATALOG_KEYS ? CATALOG_POLICIES : r->section;
  struct policy *policy = NULL;
  const char *words = NULL;
  bool refused = !alone || catalog_policy_parse(as, alone, DIALECT_AWS, &policy, &words) < 0;
  snprintf(why, POLICY_FLAW_BYTES, "%s", refused && words ? words : "out of memory");
  refused = refused || policy_flaw_find(policy, why);
  policy_free(policy);
  return refused;
}

/* kofn's words begin with "Statement 1", since it has seen this one alone. */
static const char *cause_of(const char *why) {
  const char *colon = strncmp(why, "Statement 1", strlen("Statement 1")) ? NULL : strstr(why, ": ");
  return colon ? colon + 2 : why;
}

static void statement_keep(struct rewrite *r) {
  char why[POLICY_FLAW_BYTES], again[POLICY_FLAW_BYTES];
  const char *instead = r->denies ? "holds without its condition" : "is left out";
  const bool refused = statement_is_refused(r, r->s, why);
  if (refused) json_object_del(r->s, "Condition");
  if (refused && r->denies && statement_is_refused(r, r->s, again)) {
    instead = "denies everything";
    json_object_del(r->s, "NotAction");
    json_object_del(r->s, "NotResource");
    import_put(r->f, r->s, "Action", json_string("s3:*"));
    import_put(r->f, r->s, "Resource",
               r->section == CATALOG_BUCKETS
                   ? json_pack("[s+, s++]", ARN_S3, r->name, ARN_S3, r->name, "/*")
                   : json_string("*"));
  }
  if (refused)
    import_leave(r->f, r->section, r->name, "statement %zu of the policy %s: %s", r->number,
                 instead, cause_of(why));
  if (r->denies && r->section == CATALOG_BUCKETS)
    condition_add(r, r->s, "StringEquals", "aws:PrincipalType", "Anonymous");
  if (!refused || r->denies) import_put(r->f, r->statements, NULL, json_incref(r->s));
}

/* Only a request that makes an object has the key s3:ObjectCreationOperation. */
static void tags_allow(struct rewrite *r) {
  if (r->denies || !covers(r->s, "s3:PutObject") || covers(r->s, "s3:PutObjectTagging")) return;
  _cleanup_(catalog_unrefp) json_t *s = json_deep_copy(r->s);
  char why[POLICY_FLAW_BYTES];
  json_object_del(s, "Sid");
  json_object_del(s, "NotAction");
  import_put(r->f, s, "Action", json_pack("[s]", "s3:PutObjectTagging"));
  condition_add(r, s, "Null", "s3:ObjectCreationOperation", "false");
  if (s && !statement_is_refused(r, s, why)) import_put(r->f, r->statements, NULL, TAKE(s));
}

static void statement_rewrite(struct rewrite *r) {
  r->denies = strcmp(catalog_text(r->s, "Effect"), "Allow") != 0;
  if (r->section == CATALOG_BUCKETS && !is_for_anonymous(r)) {
    import_note(r->f, r->section, r->name,
                "statement %zu of the policy is left out: it names users, and MinIO ignores that",
                r->number);
    return;
  }
  actions_rewrite(r);
  resources_rewrite(r);
  const json_t *actions = json_object_get(r->s, "Action");
  if (actions && json_array_size(actions) == 0) return;
  const size_t before = json_array_size(r->statements);
  statement_keep(r);
  if (json_array_size(r->statements) > before) tags_allow(r);
}

static json_t *user_ids_replace(const json_t *document) {
  static const char from[] = "aws:userid";
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = CATALOG_BYTES_MAX};
  char *text = json_dumps(document, JSON_COMPACT);
  const char *at = text;
  for (const char *next; at && (next = strstr(at, from)); at = next + strlen(from)) {
    put_bytes(&w, slice_of(at, (size_t)(next - at)));
    put_bytes(&w, SLICE_LIT("aws:username"));
  }
  put_bytes(&w, slice_str(at));
  free(text);
  return w.len && !w.failed ? json_loadb((const char *)w.data, w.len, 0, NULL) : NULL;
}

json_t *import_policy_of_minio(struct import_found *f, enum catalog_section section,
                               const char *name, const json_t *document) {
  _cleanup_(catalog_unrefp) json_t *old = user_ids_replace(document);
  _cleanup_(catalog_unrefp) json_t *made =
      json_pack("{s:s, s:[]}", "Version", VERSION, "Statement");
  struct rewrite r = {f, section, name, json_object_get(made, "Statement")};
  size_t i;
  if (!old || !made) f->err = -ENOMEM;
  json_array_foreach(json_object_get(old, "Statement"), i, r.s) {
    r.number = i + 1;
    statement_rewrite(&r);
  }
  if (json_array_size(r.statements) == 0 && section == CATALOG_BUCKETS) return NULL;
  /* A policy needs a statement, and this one opens nothing. */
  if (json_array_size(r.statements) == 0)
    import_put(f, r.statements, NULL,
               json_pack("{s:s, s:[s]}", "Effect", "Allow", "Action", "kms:Status"));
  json_t *sorted = import_policy_sorted(made);
  if (!sorted) f->err = -ENOMEM;
  return sorted;
}
