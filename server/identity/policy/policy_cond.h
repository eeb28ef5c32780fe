/* policy_cond.h: the conditions of a policy's statement; part of policy.c's work. */
#ifndef KOFN_SERVER_IDENTITY_POLICY_POLICY_COND_H
#define KOFN_SERVER_IDENTITY_POLICY_POLICY_COND_H

#include <jansson.h>

#include "server/identity/policy/policy.h"

/* Returns a message that says what is wrong with the conditions, or NULL. */
const char *policy_cond_check(const json_t *conditions);
/* Returns whether all conditions hold. `variables` gives the values for ${...}; with NULL that is
 * literal text. `allows` tells which effect they belong to. */
bool policy_cond_holds(const json_t *conditions, bool allows, const struct policy_request *r,
                       const struct policy_request *variables);
/* Returns the set of the condition keys whose names occur in `text`. */
uint64_t policy_cond_keys_in(const char *text);
/* Returns whether a condition ties the request to addresses or users. */
bool policy_cond_ties(const json_t *conditions);
/* Returns the traits (policy_actions.h) of which an action needs one to have this key. */
unsigned policy_cond_key_traits(const char *key);
/* Returns whether the operator `name` holds for a request that lacks the key. */
bool policy_cond_holds_without(const char *name, const json_t *values);
/* Returns false if the operator `name` takes true or false, and a value is neither. */
bool policy_cond_truth_ok(const char *name, const json_t *values);
/* If the key never has a value that matches `value` under the operator `name`, returns the words
 * that stand between the two in a sentence. Otherwise returns NULL. */
const char *policy_cond_mismatch(const char *name, const char *key, const json_t *value);
/* Returns whether the operator `name` holds where its values do not match. */
bool policy_cond_is_negated(const char *name);
/* Returns whether ${name} can have a value. */
bool policy_variable_known(struct slice name);

bool policy_cond_is_network(struct slice text);
bool policy_cond_in_network(struct slice network, struct slice address);

#define POLICY_LITERAL 0x100 /* in an expanded pattern: not a wild card */
/* Matches an expanded pattern, which must be in lower case for `any_case`. */
bool policy_chars_fit(const uint16_t *pattern, size_t len, struct slice text, bool any_case);
/* Works like policy_like, with ${...} filled from `variables` unless that is NULL. A variable
 * without a value or default matches nothing. */
bool policy_fits(struct slice pattern, struct slice text, const struct policy_request *variables,
                 bool any_case);

#endif
