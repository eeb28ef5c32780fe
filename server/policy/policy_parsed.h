/* policy_parsed.h: a parsed policy, as policy.c and policy_flaw.c share it. */
#ifndef KOFN_SERVER_POLICY_POLICY_PARSED_H
#define KOFN_SERVER_POLICY_POLICY_PARSED_H

#include <jansson.h>

#include "server/policy/policy.h"

#define ARN_S3 "arn:aws:s3:::"

/* One pattern of a statement's Resource. */
struct resource {
  struct slice pattern;
  size_t plain_len; /* of its start, which has no wildcard and no variable */
};

struct statement {
  uint64_t action_rows[2]; /* bit n: the statement is about the action whose row is n */
  const struct resource *resources;
  unsigned resource_count;
  bool allow;
  bool not_principal, not_action, not_resource;
  const json_t *principal, *action, *resource, *condition; /* parts of `json`; NULL: absent */
};

struct policy {
  unsigned refs;
  enum dialect dialect;
  json_t *json;
  struct resource *resources; /* of all statements */
  bool is_new;                /* see policy_suits_old_hosts */
  bool variables;             /* ${...} is one; else it is text */
  bool wants_tags;
  uint64_t keys; /* see policy_keys_used */
  unsigned count;
  struct statement statements[];
};

static inline struct slice json_slice(const json_t *value) {
  return slice_of(json_string_value(value), json_string_length(value));
}

/* A value that is one string or a list of them: the i-th, or NULL behind the last. */
static inline const json_t *one_or_many(const json_t *value, size_t i) {
  if (json_is_array(value)) return json_array_get(value, i);
  return i == 0 ? value : NULL;
}

/* Returns the user's name at the end of arn:aws:iam::ACCOUNT:user/PATH/NAME, or data == NULL. */
struct slice policy_arn_user(struct slice arn);

#endif
