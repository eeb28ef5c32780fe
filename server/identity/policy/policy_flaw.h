/* policy_flaw.h: finds a statement that seems to forbid something and does not.
 *
 * That is a Deny with an action, resource, principal, variable or condition that no request can
 * match, or an Allow whose exception can never apply. An Allow that never holds opens no door
 * and is no flaw. New policies with a flaw are refused. Stored ones are judged as they stand. */
#ifndef KOFN_SERVER_IDENTITY_POLICY_POLICY_FLAW_H
#define KOFN_SERVER_IDENTITY_POLICY_POLICY_FLAW_H

#include "server/identity/policy/policy.h"

#define POLICY_FLAW_BYTES 400

/* Returns whether the policy has a flaw, and then names the first with its statement in `words`,
 * which are printable ASCII. `p` may be NULL. */
bool policy_flaw_find(const struct policy *p, char words[POLICY_FLAW_BYTES]);
/* Finds the next statement with a flaw, and says whether that is an unknown `jwt:` claim. `*cursor`
 * begins at 0. */
bool policy_flaw_next(const struct policy *p, unsigned *cursor, char words[POLICY_FLAW_BYTES],
                      bool *ret_is_claim);

/* Finds the next statement that deserves a warning but no refusal, such as an Allow that no request
 * can match, or one that its dialect ignores. `*cursor` begins at 0, and `p` may be NULL. */
bool policy_warning_next(const struct policy *p, unsigned *cursor, char words[POLICY_FLAW_BYTES]);

/* A user whom a Deny names by an ARN. The caller zeroes this before the first. */
struct policy_denied {
  struct slice user;             /* a name or canonical id; it points into the policy */
  char words[POLICY_FLAW_BYTES]; /* the flaw, should there be no such user */
  unsigned statement, next;
};

/* Moves on to the next such user, or returns false behind the last. */
bool policy_flaw_next_user(const struct policy *p, struct policy_denied *d);

/* The object keys in a Resource of a Deny, or in a NotResource of an Allow. The caller zeroes this
 * before the first. */
struct policy_excluded {
  struct slice keys; /* a pattern that is not empty; it points into the policy */
  unsigned statement, next;
};

/* Moves on to the next such pattern, or returns false behind the last. `p` may be NULL. */
bool policy_next_excluded(const struct policy *p, struct policy_excluded *e);

/* Logs the flaw of a policy in use, once in the life of the process. `kind` is "bucket" or "key".
 * Any thread may call this, and `p` may be NULL. */
void policy_flaw_warn(const struct policy *p, const char *kind, const char *name);

#endif
