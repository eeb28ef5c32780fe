/* key_policy.h: parses the text that says what an access key may do. It does no I/O.
 *
 * The text is "readwrite", "readonly", a list of buckets with their rights
 * ("photos=readwrite,logs=readonly"), or a JSON policy. A JSON policy starts with '{' and is parsed
 * by server/identity/policy/policy.h. */
#ifndef KOFN_CONFIG_KEY_POLICY_H
#define KOFN_CONFIG_KEY_POLICY_H

#include "config/base/base.h"

#define KEY_POLICY_BUCKETS_MAX 16
#define KEY_POLICY_BYTES_MAX 4096
#define KEY_POLICY_BUCKET_BYTES_MAX 63

enum key_policy_kind {
  KEY_POLICY_READWRITE,
  KEY_POLICY_READONLY,
  KEY_POLICY_BUCKETS,
  KEY_POLICY_JSON
};

struct key_policy {
  enum key_policy_kind kind;
  unsigned count;
  struct {
    char name[KEY_POLICY_BUCKET_BYTES_MAX + 1];
    bool write;
  } buckets[KEY_POLICY_BUCKETS_MAX];
};

/* Takes the white space out from around a typed policy and around the words of its list. Call it
 * before a policy is stored, because hosts of every release must parse what is stored. */
void key_policy_trim(char *text);
/* Returns ERR_INVALID for an unknown right or a missing or repeated bucket, and ERR_TOO_LARGE if
 * the policy exceeds a limit. */
_must_check_ int key_policy_parse(const char *text, struct key_policy *ret_policy);

#endif
