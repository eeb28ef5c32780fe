/* policy_parsed.h: a parsed policy, as the files of this module share it. */
#ifndef KOFN_SERVER_IDENTITY_POLICY_POLICY_PARSED_H
#define KOFN_SERVER_IDENTITY_POLICY_POLICY_PARSED_H

#include <jansson.h>

#include "server/identity/policy/policy.h"
#include "server/identity/policy/policy_cond.h"

#define ARN_S3 "arn:aws:s3:::"
#define ARN_KMS "arn:minio:kms:::"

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
  const json_t *json, *sid;
  struct {
    struct minio_condition *conditions; /* owned */
    json_t *aws_conditions;             /* those that only AWS knows, or NULL; owned */
    uint64_t aws_rows[2]; /* the actions that are named in a way that only AWS knows */
    const json_t *unknown_action;
    bool has_star;      /* A user's policy has the Action "*". */
    bool for_anonymous; /* It stands in place of `principal`. */
  } minio;
};

struct policy {
  unsigned refs;
  enum dialect dialect;
  json_t *json;
  struct resource *resources; /* of all statements */
  bool variables;             /* ${...} is one; else it is text */
  bool wants_tags, of_bucket;
  uint64_t keys; /* see policy_keys_used */
  unsigned count;
  struct statement statements[];
};

struct flaw {
  struct slice what; /* a text of the policy */
  const char *why;   /* the rest of a sentence about it */
  struct slice more; /* a second text that ends the sentence, if any */
};

static inline void rows_add(uint64_t rows[2], unsigned row) {
  rows[row / 64] |= UINT64_C(1) << row % 64;
}

static inline bool rows_have(const uint64_t rows[2], unsigned row) {
  return rows[row / 64] >> row % 64 & 1;
}

static inline struct slice json_slice(const json_t *value) {
  return slice_of(json_string_value(value), json_string_length(value));
}

/* A value that is one string or a list of them: the i-th, or NULL behind the last. */
static inline const json_t *one_or_many(const json_t *value, size_t i) {
  if (json_is_array(value)) return json_array_get(value, i);
  return i == 0 ? value : nullptr;
}

/* Returns the user's name at the end of arn:aws:iam::ACCOUNT:user/PATH/NAME, or data == NULL. */
struct slice policy_arn_user(struct slice arn);
bool policy_action_is_outside_s3(struct slice action);
/* Puts the number and the Sid of the statement `json` before a message. */
const char *policy_statement_blame(const json_t *json, unsigned number, const char *why);

static inline bool actions_match(const json_t *patterns, struct slice action) {
  const json_t *one;
  for (size_t i = 0; (one = one_or_many(patterns, i)); i++)
    if (policy_fits(json_slice(one), action, nullptr, true)) return true;
  return false;
}

#endif
