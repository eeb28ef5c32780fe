/* identity.c: see identity.h. */
#include "server/identity/identity.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "codec/sum/digest.h"
#include "config/base/err.h"
#include "server/policy/policy.h"

#define CANONICAL_SALT "kofn user "

struct s3_identity *s3_identity_new(void) {
  struct s3_identity *i = calloc(1, sizeof *i);
  if (i) i->refs = 1;
  return i;
}

struct s3_identity *s3_identity_ref(struct s3_identity *i) {
  assert(i->refs > 0);
  i->refs++;
  return i;
}

void s3_identity_unref(struct s3_identity *i) {
  if (!i) return;
  assert(i->refs > 0);
  if (--i->refs > 0) return;
  policy_free(i->json);
  explicit_bzero(i, sizeof *i);
  free(i);
}

int s3_identity_set_policy(struct s3_identity *i, const char *text, const char **ret_why) {
  *ret_why = "it is readwrite, readonly, BUCKET=readwrite,BUCKET=readonly,... or a policy in JSON";
  int err = key_policy_parse(text, &i->policy);
  if (err == 0 && i->policy.kind == KEY_POLICY_JSON)
    err = policy_parse_identity(slice_str(text), &i->json, ret_why);
  return err;
}

void s3_canonical_id_of(const char *name, char out[CONFIG_CANONICAL_ID_LEN + 1]) {
  char text[sizeof CANONICAL_SALT + CONFIG_NAME_BYTES_MAX];
  uint8_t hash[SHA256_LEN];
  _Static_assert(CONFIG_CANONICAL_ID_LEN == 2 * SHA256_LEN, "a canonical id is a hash in hex");
  int len = snprintf(text, sizeof text, CANONICAL_SALT "%s", name);
  sha256(text, MIN((size_t)len, sizeof text - 1), hash);
  hex_encode(hash, sizeof hash, out);
}

struct s3_identity *s3_identity_unchecked(void) {
  struct s3_identity *i = s3_identity_new();
  if (!i) return NULL;
  snprintf(i->name, sizeof i->name, "anonymous");
  snprintf(i->display_name, sizeof i->display_name, "anonymous");
  s3_canonical_id_of(i->name, i->canonical_id);
  i->is_root = true;
  return i;
}

bool s3_identity_owns(const struct s3_identity *i, const struct bucket_info *bucket) {
  if (!i) return false;
  return i->is_root || strcmp(i->canonical_id, bucket->owner) == 0;
}

bool s3_action_reads(const char *action) {
  static const char *const words[] = {"s3:Get", "s3:List", "s3:Head"};
  for (size_t i = 0; i < ARRAY_LEN(words); i++)
    if (strncmp(action, words[i], strlen(words[i])) == 0) return true;
  return false;
}

enum s3_verdict s3_identity_verdict(const struct s3_identity *i, const char *action,
                                    const char *bucket) {
  const struct key_policy *p = &i->policy;
  bool reads = s3_action_reads(action);
  switch (p->kind) {
    case KEY_POLICY_READWRITE:
      return S3_VERDICT_NONE;
    case KEY_POLICY_READONLY:
      return reads ? S3_VERDICT_NONE : S3_VERDICT_DENY;
    case KEY_POLICY_JSON:
      return S3_VERDICT_DENY;
    case KEY_POLICY_BUCKETS:
      break;
  }
  if (!bucket[0]) return reads ? S3_VERDICT_NONE : S3_VERDICT_DENY; /* ListBuckets */
  for (unsigned b = 0; b < p->count; b++) {
    if (strcmp(p->buckets[b].name, bucket) != 0) continue;
    return reads || p->buckets[b].write ? S3_VERDICT_ALLOW : S3_VERDICT_DENY;
  }
  return S3_VERDICT_DENY;
}

enum s3_verdict s3_identity_json_verdict(const struct s3_identity *i,
                                         const struct policy_request *r) {
  if (i->policy.kind != KEY_POLICY_JSON) return S3_VERDICT_NONE;
  bool allowed = i->json && policy_eval(i->json, r) == POLICY_ALLOW;
  return allowed ? S3_VERDICT_NONE : S3_VERDICT_DENY;
}
