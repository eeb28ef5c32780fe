/* policy_grantee.c: see policy_grantee.h. */
#include "server/identity/policy/policy_grantee.h"

#include <strings.h>

#include "server/identity/policy/policy_parsed.h"

static bool values_name(const json_t *values, struct slice name) {
  const json_t *one;
  for (size_t i = 0; (one = one_or_many(values, i)); i++)
    if (slice_eq(json_slice(one), name) || slice_eq(policy_arn_user(json_slice(one)), name))
      return true;
  return false;
}

static bool values_name_in_any_case(const json_t *values, struct slice name) {
  const json_t *one;
  for (size_t i = 0; (one = one_or_many(values, i)); i++)
    if (json_is_string(one) && json_string_length(one) == name.len &&
        strncasecmp(json_string_value(one), (const char *)name.data, name.len) == 0)
      return true;
  return false;
}

static bool condition_grants(const struct statement *s, struct slice name) {
  const char *test, *key;
  json_t *keys, *values;
  json_object_foreach((json_t *)(uintptr_t)s->condition, test, keys) {
    if (s->allow == (strstr(test, "Not") != NULL)) continue;
    json_object_foreach(keys, key, values) {
      if ((strcasecmp(key, "aws:username") == 0 || strcasecmp(key, "aws:PrincipalArn") == 0) &&
          (values_name(values, name) ||
           (strstr(test, "IgnoreCase") && values_name_in_any_case(values, name))))
        return true;
    }
  }
  return false;
}

bool policy_grants_to_name(const struct policy *p, struct slice name) {
  for (const struct statement *s = p->statements; s < p->statements + p->count; s++)
    if ((s->allow != s->not_principal && values_name(json_object_get(s->principal, "AWS"), name)) ||
        condition_grants(s, name))
      return true;
  return false;
}
