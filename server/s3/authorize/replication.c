/* replication.c: see replication.h. */
#include "server/s3/authorize/replication.h"

#include "config/base/log.h"
#include "server/identity/policy/policy_flaw.h"
#include "server/identity/policy/policy_keys.h"
#include "server/s3/authorize/may.h"
#include "server/s3/meta/replication.h"
#include "server/s3/request/answer.h"

#define SAMPLES_MAX 1000 /* from policies, for one request; the loop does nothing else meanwhile */

/* A pattern matches its own text, which therefore serves as a key. */
static bool may_read_sample(struct s3_may *m, struct slice prefix, struct slice pattern) {
  uint8_t key[OBJECT_KEY_BYTES_MAX];
  if (slice_starts_with(pattern, prefix)) prefix.len = 0;
  const size_t len = MIN(prefix.len + pattern.len, sizeof key);
  if (prefix.len) memcpy(key, prefix.data, prefix.len);
  memcpy(key + prefix.len, pattern.data, len - prefix.len);
  return may_action(m, m->action, slice_of(key, len));
}

static bool may_read_excluded(struct s3_may *m, struct slice prefix, const struct policy *p,
                              unsigned *samples) {
  struct policy_excluded excluded = {.next = 0};
  for (; *samples < SAMPLES_MAX && policy_next_excluded(p, &excluded); ++*samples)
    if (!may_read_sample(m, prefix, excluded.keys)) return false;
  return true;
}

static bool may_read_rule(struct s3_op *op, const struct s3_replication_rule *rule,
                          unsigned *samples) {
  const struct s3_identity *i = op->identity;
  const struct policy *others[] = {i->json, i->session, op->settings->policy};
  struct s3_may m = {
      .op = op, .bucket = op->bucket, .settings = op->settings, .action = "s3:GetObject"};
  may_collect(&m, (struct slice){NULL, 0});
  struct s3_values tags = {NULL};
  for (const struct s3_tag *tag = rule->tags; tag < rule->tags + rule->tag_count; tag++)
    s3_values_append(&tags, SLICE_LIT(POLICY_KEY_EXISTING_TAG), tag->key, tag->value);
  s3_values_override(&m.values, &tags);
  bool allowed =
      tags.err == 0 && m.values.err == 0 && may_read_sample(&m, rule->prefix, SLICE_LIT("*"));
  s3_values_free(&tags);
  for (unsigned n = 0; allowed && n < i->principal->grant_count; n++)
    allowed = may_read_excluded(&m, rule->prefix, i->principal->grants[n].policy, samples);
  for (size_t n = 0; allowed && n < ARRAY_LEN(others); n++)
    allowed = may_read_excluded(&m, rule->prefix, others[n], samples);
  s3_values_free(&m.values);
  return allowed;
}

enum s3_error s3_authorize_replication(struct s3_op *op, struct slice xml) {
  char words[S3_REPLICATION_WORDS_BYTES];
  struct s3_replication *r;
  if (s3_replication_is_administrator(op)) return S3E_NONE;
  if (s3_replication_parse(xml, words, &r) < 0) return S3E_SLOW_DOWN;
  enum s3_error refused = S3E_NONE;
  for (unsigned n = 0, samples = 0; !refused && n < r->rule_count; n++)
    if (r->rules[n].enabled && !may_read_rule(op, &r->rules[n], &samples))
      refused = s3_refuse(op, S3E_ACCESS_DENIED,
                          "Rule %u would copy objects for which the caller lacks s3:GetObject. "
                          "Narrow its prefix, or ask an administrator to add it.",
                          n + 1);
  s3_replication_free(r);
  if (!refused)
    log_warn("replicate",
             "bucket %s: the replication rules of user %s copy every object that they select, even "
             "if a policy denies that user reading it",
             op->bucket.name, op->identity->principal->name);
  return refused;
}
