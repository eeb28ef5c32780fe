/* identity.c: see identity.h. */
#include "server/identity/identity.h"

#include <assert.h>
#include <stdlib.h>

#include "config/config.h"

struct s3_identity *s3_identity_new(struct principal *principal) {
  struct s3_identity *i = calloc(1, sizeof *i);
  if (!i) return nullptr;
  i->refs = 1;
  i->principal = principal_ref(principal);
  return i;
}

struct s3_identity *s3_identity_derive(const struct s3_identity *parent) {
  struct s3_identity *i = s3_identity_new(parent->principal);
  if (!i) return nullptr;
  memcpy(i->parent_key, parent->access_key, sizeof i->parent_key);
  i->life = parent->life;
  i->expires_ms = parent->expires_ms;
  i->is_temporary = true;
  i->key_dialect = parent->key_dialect;
  i->policy = parent->policy;
  i->json = policy_ref(parent->json);
  i->session = policy_ref(parent->session);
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
  principal_unref(i->principal);
  policy_free(i->json);
  policy_free(i->session);
  explicit_bzero(i, sizeof *i);
  free(i);
}

int s3_key_policy_parse(const char *text, enum dialect dialect, struct key_policy *ret_policy,
                        struct policy **ret_json, const char **ret_why) {
  *ret_why =
      "it is readwrite, readonly, BUCKET=readwrite,BUCKET=readonly,... or a policy in JSON, but "
      "not the name of another policy or of a file";
  int err = key_policy_parse(text, ret_policy);
  if (err == 0 && ret_policy->kind == KEY_POLICY_JSON)
    err = policy_parse_identity(slice_str(text), dialect, ret_json, ret_why);
  return err;
}

struct s3_identity *s3_identity_unchecked(void) {
  struct principal *p = principal_new("anonymous", nullptr);
  if (!p) return nullptr;
  p->is_root = true;
  struct s3_identity *i = s3_identity_new(p);
  principal_unref(p);
  return i;
}

enum dialect s3_identity_dialect(const struct s3_identity *i, const struct config *config) {
  const bool minio = i->principal->is_root ? i->key_dialect == DIALECT_MINIO ||
                                                 config->server.dialect == DIALECT_MINIO
                                           : i->principal->dialect == DIALECT_MINIO;
  return minio ? DIALECT_MINIO : DIALECT_UNSET;
}

static bool has_minio_credential(const struct s3_identity *i) {
  return i->key_dialect == DIALECT_MINIO || policy_dialect(i->session) == DIALECT_MINIO;
}

bool s3_identity_follows_minio(const struct s3_identity *i) {
  if (!i) return false;
  return i->principal->is_root ? has_minio_credential(i) : i->principal->dialect == DIALECT_MINIO;
}

bool s3_identity_has_minio_policy(const struct s3_identity *i) {
  return i && (i->principal->has_minio_policy || has_minio_credential(i));
}

bool s3_identity_owns(const struct s3_identity *i, const struct bucket_info *bucket) {
  if (!i) return false;
  const struct principal *p = i->principal;
  if (p->is_root) return true;
  /* By MinIO's rules, creating a bucket grants nothing. */
  const enum dialect dialect = bucket->dialect == DIALECT_UNSET ? p->dialect : bucket->dialect;
  return dialect != DIALECT_MINIO && strcmp(p->canonical_id, bucket->owner) == 0;
}

bool s3_identity_is_limited(const struct s3_identity *i) {
  if (i->policy.kind != KEY_POLICY_READWRITE || i->session) return true;
  return !i->principal->is_external && (i->expires_ms || i->is_temporary);
}

uint64_t s3_identity_keys_used(const struct s3_identity *i) {
  if (!i) return 0;
  return i->principal->condition_keys | policy_keys_used(i->json) | policy_keys_used(i->session);
}

bool s3_identity_wants_tags(const struct s3_identity *i) {
  return i &&
         (i->principal->wants_tags || policy_wants_tags(i->json) || policy_wants_tags(i->session));
}

bool s3_action_reads(struct slice action) {
  static const char *const words[] = {"s3:Get", "s3:List", "s3:Head"};
  for (size_t i = 0; i < ARRAY_LEN(words); i++)
    if (slice_starts_with(action, slice_str(words[i]))) return true;
  return false;
}

/* Judges by the forms of a key's policy that are not JSON. */
static enum policy_verdict words_verdict(const struct key_policy *p, struct slice action,
                                         const char *bucket) {
  if (p->kind == KEY_POLICY_READWRITE || p->kind == KEY_POLICY_JSON) return POLICY_NOTHING;
  bool reads = s3_action_reads(action);
  if (p->kind == KEY_POLICY_READONLY || !bucket[0]) return reads ? POLICY_NOTHING : POLICY_DENY;
  for (unsigned b = 0; b < p->count; b++)
    if (strcmp(p->buckets[b].name, bucket) == 0)
      return reads || p->buckets[b].write ? POLICY_ALLOW : POLICY_DENY;
  return POLICY_DENY;
}

/* Returns whether a limit in JSON, which may be NULL, stops the request. */
static bool limit_stops(const struct policy *limit, enum reason_source source, bool only_by_deny,
                        const struct policy_request *r, struct reason *reason) {
  unsigned statement = 0;
  enum policy_verdict verdict = limit ? policy_judge(limit, r, &statement) : POLICY_ALLOW;
  if (verdict == POLICY_ALLOW || (verdict == POLICY_NOTHING && only_by_deny)) return false;
  *reason = (struct reason){source, false, verdict == POLICY_DENY ? limit : nullptr, statement};
  return true;
}

static bool limits_stop(const struct s3_identity *i, bool only_by_deny,
                        const struct policy_request *r, struct reason *reason) {
  if (!i->json && !i->session) return false;
  /* Keys with an Allow of "*" are older than the actions outside S3, and must not gain them. */
  struct policy_request named = *r;
  named.by_service = true;
  return limit_stops(i->json, REASON_KEY_POLICY, only_by_deny, &named, reason) ||
         limit_stops(i->session, REASON_SESSION_POLICY, only_by_deny, r, reason);
}

enum policy_verdict s3_identity_judge(const struct s3_identity *i, const struct policy_request *r,
                                      const char *bucket, struct reason *reason) {
  enum policy_verdict verdict = principal_judge(i->principal, r, reason);
  if (verdict == POLICY_DENY || limits_stop(i, false, r, reason)) return POLICY_DENY;
  enum policy_verdict words = words_verdict(&i->policy, r->action, bucket);
  if (words == POLICY_NOTHING) return verdict;
  *reason = (struct reason){REASON_KEY_POLICY, words == POLICY_ALLOW};
  return words;
}

bool s3_identity_denies(const struct s3_identity *i, const struct policy_request *r,
                        struct reason *reason) {
  struct reason found;
  if (principal_judge(i->principal, r, &found) != POLICY_DENY)
    return limits_stop(i, true, r, reason);
  *reason = found;
  return true;
}
