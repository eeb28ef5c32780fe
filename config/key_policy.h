/* key_policy.h: what an access key may do, in words: "readwrite", "readonly", the buckets that it
 * is for with what it may do there ("photos=readwrite,logs=readonly"), or a policy in JSON, which
 * begins with '{' and is read elsewhere (server/access/policy.h). Pure. */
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

/* ERR_INVALID: other words, no bucket, a bucket twice; ERR_TOO_LARGE. */
_must_check_ int key_policy_parse(const char *text, struct key_policy *ret_policy);

#endif
