/* policy_flaw.c: see policy_flaw.h. Each check returns its flaw, or one whose `why` is NULL. */
#include "server/identity/policy/policy_flaw.h"

#include <stdio.h>

#include "codec/sum/digest.h"
#include "config/base/log.h"
#include "server/http/token.h"
#include "server/identity/policy/minio.h"
#include "server/identity/policy/policy_actions.h"
#include "server/identity/policy/policy_cond.h"
#include "server/identity/policy/policy_keys.h"
#include "server/identity/policy/policy_parsed.h"

#define QUOTE_BYTES_MAX 80
#define WARNED_BITS (1u << 20)

static const struct flaw no_flaw;
static const char unknown_claim[] = "is not a claim that policies can use";

/* ---- variables, principals and values ---- */

/* Returns whether a key or variable is "jwt:CLAIM" with a claim that no session token carries. */
static bool is_unknown_claim(struct slice key) {
  static const char *const claims[] = {POLICY_CLAIMS_OF_SOURCE, POLICY_CLAIMS_COPIED};
  if (!http_slice_starts(key, POLICY_KEY_CLAIM)) return false;
  http_cut(&key, ':');
  for (size_t i = 0; i < ARRAY_LEN(claims); i++)
    if (http_slice_is(key, claims[i])) return false;
  return true;
}

static struct flaw variables_check(const struct policy *p, const json_t *texts) {
  const json_t *one;
  for (size_t i = 0; (one = one_or_many(texts, i)); i++) {
    if (!json_is_string(one)) continue;
    const char *at = json_string_value(one), *end;
    for (; (at = strstr(at, "${")) && (end = strchr(at, '}')); at = end) {
      struct slice whole = slice_of(at, (size_t)(end + 1 - at));
      if (!p->variables) return (struct flaw){whole, "is a variable only under Version 2012-10-17"};
      if (!policy_variable_known(slice_of(at + 2, whole.len - 3)))
        return (struct flaw){whole, "is not a variable that this server knows"};
      if (is_unknown_claim(slice_of(at + 2, strcspn(at + 2, ",}"))))
        return (struct flaw){whole, unknown_claim};
    }
  }
  return no_flaw;
}

static struct flaw principals_check(const struct statement *s) {
  const json_t *names = json_object_get(s->principal, "AWS"), *one;
  for (size_t i = 0; !s->not_principal && (one = one_or_many(names, i)); i++) {
    struct slice text = json_slice(one), user = policy_arn_user(text);
    if (!slice_starts_with(text, SLICE_LIT("arn:"))) continue;
    if (user.len == 0 || memchr(user.data, '*', user.len))
      return (struct flaw){text, "names no user; write arn:aws:iam:::user/NAME, or * for all"};
  }
  return no_flaw;
}

static struct flaw values_check(const struct policy *p, const struct statement *s) {
  const char *name, *key;
  json_t *keys, *values;
  json_object_foreach((json_t *)(uintptr_t)s->condition, name, keys) {
    json_object_foreach(keys, key, values) {
      struct flaw f = variables_check(p, values);
      if (f.why) return f;
      if (!policy_cond_truth_ok(name, values))
        return (struct flaw){slice_str(name), "takes true or false for", slice_str(key)};
    }
  }
  return no_flaw;
}

/* In an Allow, only a negated operator makes an exception. */
static struct flaw values_can_match(const struct statement *s) {
  const char *name, *key;
  json_t *keys, *values;
  json_object_foreach((json_t *)(uintptr_t)s->condition, name, keys) {
    if (s->allow && !policy_cond_is_negated(name)) continue;
    json_object_foreach(keys, key, values) {
      const json_t *one;
      for (size_t i = 0; (one = one_or_many(values, i)); i++) {
        const char *why = policy_cond_mismatch(name, key, one);
        struct slice text = json_is_string(one) ? json_slice(one) : SLICE_LIT("its value");
        if (why) return (struct flaw){slice_str(key), why, text};
      }
    }
  }
  return no_flaw;
}

/* In an Allow, an unknown claim matters only if its condition then always holds. */
static struct flaw claims_check(const struct statement *s, const json_t *conditions) {
  const char *name, *key;
  json_t *keys, *values;
  json_object_foreach((json_t *)(uintptr_t)conditions, name, keys) {
    json_object_foreach(keys, key, values) {
      if (is_unknown_claim(slice_str(key)) &&
          (!s->allow || policy_cond_holds_without(name, values)))
        return (struct flaw){slice_str(key), unknown_claim};
    }
  }
  return no_flaw;
}

/* ---- actions against resources and condition keys ---- */

/* Returns the kinds of resource that the statement can match, as POLICY_ON_ traits. */
static unsigned resource_kinds(const struct statement *s) {
  const json_t *one;
  unsigned kinds = 0;
  if (s->not_resource) return POLICY_ANY;
  for (size_t i = 0; (one = one_or_many(s->resource, i)); i++) {
    const char *text = json_string_value(one), *slash = strchr(text, '/');
    const char *variable = strstr(text, "${");
    bool open = variable || strpbrk(text, "*?");
    if (policy_like(json_slice(one), SLICE_LIT(ARN_S3))) kinds |= POLICY_ON_SERVICE;
    if (!slash || (variable && variable < slash)) kinds |= POLICY_ON_BUCKET;
    if (open || (slash && slash[1])) kinds |= POLICY_ON_OBJECT;
  }
  return kinds;
}

/* Returns a key that no request for an action with these traits has, and whose condition then
 * always has the given outcome; or NULL. */
static const char *key_lacking(const struct statement *s, unsigned traits, bool outcome) {
  const char *name, *key;
  json_t *keys, *values;
  json_object_foreach((json_t *)(uintptr_t)s->condition, name, keys) {
    json_object_foreach(keys, key, values) {
      if (!(policy_cond_key_traits(key) & traits) &&
          policy_cond_holds_without(name, values) == outcome)
        return key;
    }
  }
  return nullptr;
}

static struct flaw action_exists(const json_t *pattern) {
  for (const struct policy_action *a = policy_actions; a->name; a++)
    if (actions_match(pattern, slice_str(a->name))) return no_flaw;
  if (policy_action_is_lacked(json_slice(pattern))) return no_flaw;
  if (policy_action_is_elsewhere(json_slice(pattern))) return no_flaw;
  bool admin = strncasecmp(json_string_value(pattern), "admin:", strlen("admin:")) == 0;
  return (struct flaw){json_slice(pattern),
                       admin ? "is not an admin action" : "is not an S3 action"};
}

/* Checks that a statement can hold for at least one of the actions that `patterns` select. If it
 * holds for none, the flaw is that of the action which came furthest. */
static struct flaw action_can_hold(const struct statement *s, const json_t *patterns) {
  struct slice what = s->not_action ? SLICE_LIT("NotAction") : json_slice(patterns);
  struct flaw f = no_flaw;
  unsigned kinds = resource_kinds(s);
  for (const struct policy_action *a = policy_actions; a->name; a++) {
    if (actions_match(patterns, slice_str(a->name)) == s->not_action) continue;
    const char *why = nullptr;
    if (s->principal && a->traits & POLICY_KEY_ONLY)
      why =
          "is not checked against a bucket's policy; deny it in the inline policy of an access key";
    else if (!(a->traits & kinds))
      why = a->traits & POLICY_ON_OBJECT   ? "needs a Resource such as " ARN_S3 "BUCKET/*"
            : a->traits & POLICY_ON_BUCKET ? "needs a Resource such as " ARN_S3 "BUCKET"
                                           : "needs the Resource *";
    if (why) {
      if (!f.why) f = (struct flaw){what, why};
      continue;
    }
    const char *key = key_lacking(s, a->traits, false);
    if (!key) return no_flaw;
    f = (struct flaw){what, "never has the condition key", slice_str(key)};
  }
  return f;
}

/* Finds a condition that always holds, because no action of the statement has its key. */
static struct flaw conditions_can_fail(const struct statement *s) {
  unsigned traits = 0, kinds = resource_kinds(s);
  if (!s->condition) return no_flaw;
  for (const struct policy_action *a = policy_actions; a->name; a++)
    if (a->traits & kinds && actions_match(s->action, slice_str(a->name)) != s->not_action)
      traits |= a->traits;
  const char *key = traits ? key_lacking(s, traits, true) : nullptr;
  if (!key) return no_flaw;
  return (struct flaw){slice_str(key), "is a condition key of none of the statement's actions"};
}

/* ---- statements ---- */

static struct flaw deny_check(const struct policy *p, const struct statement *s) {
  const json_t *one;
  struct flaw f = principals_check(s);
  if (!f.why) f = variables_check(p, s->resource);
  if (!f.why) f = values_check(p, s);
  if (!f.why) f = claims_check(s, s->condition);
  if (!f.why) f = values_can_match(s);
  if (!f.why && s->not_action) f = action_can_hold(s, s->action);
  for (size_t i = 0; !f.why && !s->not_action && (one = one_or_many(s->action, i)); i++) {
    f = action_exists(one);
    if (!f.why) f = action_can_hold(s, one);
  }
  return f.why ? f : conditions_can_fail(s);
}

static struct flaw allow_check(const struct policy *p, const struct statement *s) {
  const json_t *one;
  struct flaw f = s->not_resource ? variables_check(p, s->resource) : no_flaw;
  if (!f.why) f = claims_check(s, s->condition);
  if (!f.why) f = values_can_match(s);
  for (size_t i = 0; !f.why && s->not_action && (one = one_or_many(s->action, i)); i++)
    f = action_exists(one);
  return f.why ? f : conditions_can_fail(s);
}

static struct flaw allow_is_idle(const struct policy *p, const struct statement *s) {
  const json_t *one;
  if (!s->allow || s->not_action) return no_flaw;
  struct flaw f = variables_check(p, s->resource);
  for (size_t n = 0; !f.why && (one = one_or_many(s->action, n)); n++) {
    f = action_exists(one);
    if (!f.why) f = action_can_hold(s, one);
  }
  return f;
}

/* The words go into XML, JSON and the log, so nothing but printable ASCII is quoted. */
static const char *quote(struct slice text, char out[QUOTE_BYTES_MAX + 1]) {
  size_t len = MIN(text.len, (size_t)QUOTE_BYTES_MAX);
  for (size_t i = 0; i < len; i++)
    out[i] = (char)(text.data[i] >= ' ' && text.data[i] <= '~' ? text.data[i] : '?');
  out[len] = 0;
  return out;
}

static void flaw_print(const struct policy *p, unsigned statement, struct flaw f,
                       char words[POLICY_FLAW_BYTES]) {
  char name[QUOTE_BYTES_MAX + 1], what[sizeof name], more[sizeof name];
  struct slice sid = policy_sid(p, statement);
  snprintf(words, POLICY_FLAW_BYTES, "Statement %u%s%s%s%s: %s %s%s%s", statement + 1,
           sid.len ? " (" : "", quote(sid, name), sid.len ? ")" : "",
           p->dialect == DIALECT_MINIO ? ", in the dialect minio" : " cannot work as written",
           quote(f.what, what), f.why, f.more.len ? " " : "", quote(f.more, more));
}

bool policy_flaw_next(const struct policy *p, unsigned *cursor, char words[POLICY_FLAW_BYTES],
                      bool *ret_is_claim) {
  while (p && *cursor < p->count) {
    const unsigned i = (*cursor)++;
    const struct statement *s = &p->statements[i];
    /* All that MinIO accepts must pass, but it refuses an unknown claim too. */
    struct flaw f = p->dialect == DIALECT_MINIO ? claims_check(s, s->minio.aws_conditions)
                    : s->allow                  ? allow_check(p, s)
                                                : deny_check(p, s);
    if (!f.why) continue;
    *ret_is_claim = f.why == unknown_claim;
    flaw_print(p, i, f, words);
    return true;
  }
  return false;
}

bool policy_flaw_find(const struct policy *p, char words[POLICY_FLAW_BYTES]) {
  unsigned cursor = 0;
  bool is_claim;
  return policy_flaw_next(p, &cursor, words, &is_claim);
}

bool policy_warning_next(const struct policy *p, unsigned *cursor, char words[POLICY_FLAW_BYTES]) {
  while (p && *cursor < p->count) {
    const unsigned i = (*cursor)++;
    const struct statement *s = &p->statements[i];
    const struct flaw f =
        p->dialect == DIALECT_MINIO ? minio_statement_warning(p, s) : allow_is_idle(p, s);
    if (!f.why) continue;
    flaw_print(p, i, f, words);
    return true;
  }
  return false;
}

bool policy_flaw_next_user(const struct policy *p, struct policy_denied *d) {
  for (; d->statement < p->count; d->statement++, d->next = 0) {
    const struct statement *s = &p->statements[d->statement];
    const json_t *names = json_object_get(s->principal, "AWS"), *one;
    while (!s->allow && !s->not_principal && (one = one_or_many(names, d->next++))) {
      d->user = policy_arn_user(json_slice(one));
      if (!d->user.data) continue;
      struct flaw f = {json_slice(one), "names no user that exists; `kofn user list` shows them"};
      flaw_print(p, d->statement, f, d->words);
      return true;
    }
  }
  return false;
}

bool policy_next_excluded(const struct policy *p, struct policy_excluded *e) {
  for (; p && e->statement < p->count; e->statement++, e->next = 0) {
    const struct statement *s = &p->statements[e->statement];
    while (s->allow == s->not_resource && e->next < s->resource_count) {
      const struct slice pattern = s->resources[e->next++].pattern;
      const uint8_t *slash = memchr(pattern.data, '/', pattern.len);
      const size_t skip = slash ? (size_t)(slash + 1 - pattern.data) : 0;
      e->keys = slice_of(pattern.data + skip, pattern.len - skip);
      if (e->keys.len > 0) return true;
    }
  }
  return false;
}

/* Policies are read again and again, and thousands may share one flaw, which is too many for
 * log_limited. A bit for each hash remembers what was said; untouched pages cost no memory. */
static void warn_once(const char *kind, const char *name, const char *words) {
  static uint8_t warned[WARNED_BITS / 8];
  uint8_t hash[SHA256_LEN];
  hmac_sha256(slice_of(name, strlen(name)), slice_str(words), hash);
  uint32_t at = load_be32(hash) % WARNED_BITS;
  uint8_t bit = (uint8_t)(1u << at % 8);
  if (__atomic_fetch_or(&warned[at / 8], bit, __ATOMIC_RELAXED) & bit) return;
  log_warn("policy", "%s %s: %s", kind, name, words);
}

void policy_flaw_warn(const struct policy *p, const char *kind, const char *name) {
  char words[POLICY_FLAW_BYTES];
  if (policy_flaw_find(p, words)) warn_once(kind, name, words);
  for (unsigned at = 0; p && p->dialect == DIALECT_MINIO && policy_warning_next(p, &at, words);)
    warn_once(kind, name, words);
}
