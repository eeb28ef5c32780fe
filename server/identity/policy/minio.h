/* minio.h: policies in MinIO's dialect, as the files of this module share them.
 *
 * The parser accepts every document that MinIO accepts. An action or a condition that only AWS
 * knows is accepted too, and keeps AWS's meaning. docs/use/dialects.md lists the rules, and the
 * test cluster.minio_verdicts compares them with a real MinIO. */
#ifndef KOFN_SERVER_IDENTITY_POLICY_MINIO_H
#define KOFN_SERVER_IDENTITY_POLICY_MINIO_H

#include "server/identity/policy/policy_parsed.h"

struct minio_key {
  const char *name;   /* as policies spell it; the case matters */
  const char *source; /* the key under which a request has its values; NULL: it never has any */
  uint64_t set;       /* what must be collected for that, beside the keys that `source` names */
  enum {
    MINIO_KEY_VARIABLE = 1 << 0,
    MINIO_KEY_NEVER_NULL = 1 << 1, /* A request without a value has the empty one. */
  } flags;
  /* MinIO lets a client claim some values in a header. A request must then also pass with the
   * verified values, which stand under this key. */
  const char *verified;
};

/* One key under one operator. */
struct minio_condition {
  struct minio_condition *next;
  const struct minio_operator *op;
  bool for_all;
  const struct minio_key *key;
  struct slice tag; /* what follows a '/' in the key */
  const json_t *values;
};

/* ---- minio_parse.c ---- */

_must_check_ int minio_policy_read(struct slice text, bool identity, struct policy **ret_policy,
                                   const char **ret_why);

/* ---- minio_actions.c ---- */

/* Returns whether the pattern matches an action that MinIO accepts in policies. */
bool minio_action_exists(struct slice pattern);
/* Returns the action that MinIO checks in place of this one, or NULL if it checks this one. */
const char *minio_action_instead(struct slice action);
/* Returns whether one of the statement's patterns matches. It disregards NotAction. */
bool minio_action_listed(const struct statement *s, struct slice action);

/* ---- minio_keys.c ---- */

const struct minio_key *minio_key_find(struct slice name);
/* Returns what policy_keys_used says of a policy with this text. */
uint64_t minio_keys_in(const char *text);

enum minio_match { MINIO_EQUAL, MINIO_EQUAL_ANY_CASE, MINIO_LIKE };
/* Compares after filling in the variables. A variable without a value stays as it was written. */
bool minio_matches(struct slice pattern, struct slice text, enum minio_match how,
                   const struct policy_request *r);

/* ---- minio_cond.c ---- */

/* Returns false if MinIO has no such operator or key, or would refuse the values. */
bool minio_condition_parse(const char *op, const char *key, const json_t *values,
                           struct minio_condition *ret);
/* `allows` is the effect of the condition's statement. */
bool minio_condition_holds(const struct minio_condition *c, bool allows,
                           const struct policy_request *r);
/* Returns the rest of a sentence about the key if the condition misleads, or else NULL. */
const char *minio_condition_warning(const struct minio_condition *c);

/* ---- minio_judge.c ---- */

bool minio_statement_applies(const struct policy *p, const struct statement *s,
                             const struct policy_request *r);

/* ---- minio_warn.c ---- */

struct flaw minio_statement_warning(const struct policy *p, const struct statement *s);

#endif
