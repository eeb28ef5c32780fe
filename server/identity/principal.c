/* principal.c: see principal.h. */
#include "server/identity/principal.h"

#include <assert.h>
#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "codec/sum/digest.h"
#include "config/base/hex.h"

#define CANONICAL_SALT "kofn user "

void s3_canonical_id_of(const char *name, char out[CONFIG_CANONICAL_ID_LEN + 1]) {
  char text[sizeof CANONICAL_SALT + CONFIG_NAME_BYTES_MAX];
  uint8_t hash[SHA256_LEN];
  static_assert(CONFIG_CANONICAL_ID_LEN == 2 * SHA256_LEN, "a canonical id is a hash in hex");
  int len = snprintf(text, sizeof text, CANONICAL_SALT "%s", name);
  sha256(text, MIN((size_t)len, sizeof text - 1), hash);
  hex_encode(hash, sizeof hash, out);
}

struct principal *principal_new(const char *name, const char *canonical_id) {
  struct principal *p = calloc(1, sizeof *p);
  if (!p) return nullptr;
  p->refs = 1;
  snprintf(p->name, sizeof p->name, "%s", name);
  snprintf(p->display_name, sizeof p->display_name, "%s", name);
  if (canonical_id)
    snprintf(p->canonical_id, sizeof p->canonical_id, "%s", canonical_id);
  else
    s3_canonical_id_of(name, p->canonical_id);
  return p;
}

struct principal *principal_ref(struct principal *p) {
  assert(p->refs > 0);
  p->refs++;
  return p;
}

void principal_unref(struct principal *p) {
  if (!p) return;
  assert(p->refs > 0);
  if (--p->refs > 0) return;
  for (unsigned i = 0; i < p->grant_count; i++) {
    policy_free(p->grants[i].policy);
    free(p->grants[i].name);
  }
  for (unsigned i = 0; i < p->group_count; i++) free(p->groups[i]);
  json_decref(p->claims);
  free(p->grants);
  free(p);
}

const char *principal_add_group(struct principal *p, const char *name, bool disabled) {
  assert(p->group_count < ARRAY_LEN(p->groups));
  char *copy = strdup(name);
  p->group_is_disabled[p->group_count] = disabled;
  if (copy) p->groups[p->group_count++] = copy;
  return copy;
}

int principal_add_grant(struct principal *p, struct policy *policy, const char *name,
                        const char *group) {
  bool only_denies = false;
  for (unsigned i = 0; i < p->group_count; i++)
    only_denies |= p->groups[i] == group && p->group_is_disabled[i];
  for (unsigned i = 0; i < p->grant_count; i++)
    if (p->grants[i].policy == policy && p->grants[i].only_denies == only_denies) return 0;
  struct principal_grant *grants = realloc(p->grants, (p->grant_count + 1) * sizeof *grants);
  if (!grants) return -ENOMEM;
  p->grants = grants;
  char *copy = name ? strdup(name) : nullptr;
  if (name && !copy) return -ENOMEM;
  grants[p->grant_count++] = (struct principal_grant){policy_ref(policy), copy, group, only_denies};
  p->has_live_grant |= !only_denies;
  p->condition_keys |= policy_keys_used(policy);
  p->has_minio_policy |= policy_dialect(policy) == DIALECT_MINIO;
  p->wants_tags |= policy_wants_tags(policy);
  return 0;
}

enum policy_verdict principal_judge(const struct principal *p, const struct policy_request *r,
                                    struct reason *reason) {
  enum policy_verdict verdict = POLICY_NOTHING;
  if (p->in_disabled_group) {
    *reason = (struct reason){REASON_DISABLED_GROUP};
    return POLICY_DENY;
  }
  for (unsigned i = 0; i < p->grant_count && verdict != POLICY_DENY; i++) {
    const struct principal_grant *g = &p->grants[i];
    unsigned statement = 0;
    enum policy_verdict one = g->policy ? policy_judge(g->policy, r, &statement) : POLICY_DENY;
    if (one == POLICY_NOTHING || one == verdict || (one == POLICY_ALLOW && g->only_denies))
      continue;
    verdict = one;
    *reason = (struct reason){g->policy ? REASON_NAMED_POLICY : REASON_UNREADABLE,
                              one == POLICY_ALLOW,
                              g->policy,
                              statement,
                              g->name,
                              g->group};
  }
  return verdict;
}
