/* policy_grantee.c: see policy_grantee.h. */
#include "server/identity/policy/policy_grantee.h"

#include <strings.h>

#include "server/identity/policy/policy_parsed.h"

struct grantee {
  struct slice name;
  bool any_case, may_be_key;
};

struct visit {
  bool (*found)(void *arg, struct grantee g); /* returns true to stop */
  void *arg;
};

static bool values_visit(const json_t *values, struct grantee g, struct visit v) {
  const json_t *one;
  for (size_t i = 0; (one = one_or_many(values, i)); i++) {
    const struct slice user = policy_arn_user(json_slice(one));
    g.name = json_slice(one);
    if (g.name.len && v.found(v.arg, user.data ? (struct grantee){user, g.any_case} : g))
      return true;
  }
  return false;
}

static bool statement_visit(const struct statement *s, struct visit v) {
  const char *test, *key;
  json_t *keys, *values;
  json_object_foreach((json_t *)(uintptr_t)s->condition, test, keys) {
    if (s->allow == (strstr(test, "Not") != NULL)) continue;
    json_object_foreach(keys, key, values) {
      if ((strcasecmp(key, "aws:username") == 0 || strcasecmp(key, "aws:PrincipalArn") == 0) &&
          values_visit(values, (struct grantee){.any_case = strstr(test, "IgnoreCase") != NULL}, v))
        return true;
    }
  }
  return s->allow != s->not_principal && values_visit(json_object_get(s->principal, "AWS"),
                                                      (struct grantee){.may_be_key = true}, v);
}

static bool policy_visit(const struct policy *p, struct visit v) {
  for (unsigned i = 0; p && i < p->count; i++)
    if (statement_visit(&p->statements[i], v)) return true;
  return false;
}

static bool is_key(void *arg, struct grantee g) {
  return g.may_be_key && slice_eq(g.name, *(const struct slice *)arg);
}

static bool is_user(void *arg, struct grantee g) {
  const struct slice *name = arg;
  if (!g.any_case || g.name.len != name->len) return slice_eq(g.name, *name);
  return strncasecmp((const char *)g.name.data, (const char *)name->data, name->len) == 0;
}

bool policy_grants_to_name(const struct policy *p, struct slice name, bool of_key) {
  return policy_visit(p, (struct visit){of_key ? is_key : is_user, &name});
}

static bool append_fails(void *names, struct grantee g) {
  return json_array_append_new(names, json_stringn((const char *)g.name.data, g.name.len)) < 0;
}

json_t *policy_grantees(const struct policy *p) {
  json_auto_t *names = json_array();
  return policy_visit(p, (struct visit){append_fails, names}) ? NULL : TAKE(names);
}
