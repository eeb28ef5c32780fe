/* replication.c: see replication.h. */
#include "server/s3/authorize/replication.h"

#include "config/base/log.h"
#include "config/config.h"
#include "config/util/format.h"
#include "server/identity/policy/policy_flaw.h"
#include "server/identity/policy/policy_keys.h"
#include "server/identity/users.h"
#include "server/identity/users_cache.h"
#include "server/s3/authorize/may.h"
#include "server/s3/meta/replication.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/request/answer.h"
#include "storage/await/await.h"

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
  may_collect(&m, (struct slice){nullptr, 0});
  struct s3_values tags = {nullptr};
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
    log_info("replicate",
             "bucket %s: the replication rules of user %s copy every object that they select and "
             "that this user may read",
             op->bucket.name, op->identity->principal->name);
  return refused;
}

/* ---- each version ---- */

/* A configured user is found by its access key, which fails if it has a removed user's name. */
static struct slice author_key(const struct config *c, const struct s3_replication_author *author) {
  for (unsigned i = 0; !author->access_key.len && i < c->user_count; i++)
    if (slice_eq(author->user, slice_str(c->users[i].name)))
      return slice_str(c->users[i].access_key);
  return author->access_key;
}

/* Sets r->identity, which is valid until the next wait. */
static _waits_ int author_find(struct s3_rule_reader *r, const struct s3_replication_author *author,
                               uint64_t rules_ms) {
  struct users *users = r->s3->users;
  const uint64_t began_ms = env_now_ms(fiber_env());
  struct s3_identity *found = nullptr;
  if (r->rules_ms == rules_ms &&
      caches_now_ms(r->s3->objects, CACHED_USERS, USERS_CACHE_FRESH_MS) < r->valid_ms)
    return 0;
  if (!users || !author->user.len) return ERR_NOT_FOUND;
  const struct slice access_key = author_key(users_config(users), author);
  if (access_key.len) {
    const int err = await_users_find(users, access_key, false, &found);
    if (err < 0) return err;
  } else {
    _cleanup_free_ char *name = xmemdup(author->user.data, author->user.len);
    struct principal *user;
    const int err = await_users_principal(users, name, &user);
    if (err < 0) return err;
    found = alloc_checked(s3_identity_new(user));
    principal_unref(user);
  }
  if (!slice_eq(author->user, slice_str(found->principal->name))) {
    s3_identity_unref(found);
    return ERR_NOT_FOUND;
  }
  s3_identity_unref(r->identity);
  r->identity = found;
  r->rules_ms = rules_ms;
  r->valid_ms = access_key.len ? 0 : began_ms + USERS_CACHE_FRESH_MS; /* Keys have a cache. */
  return 0;
}

/* With ERR_REFUSED, m->action and m->why say what is missing. */
static int version_judge(struct s3_may *m, const struct s3_read_version *version) {
  const struct slice rights = version->rights;
  _cleanup_(byte_writer_free) struct byte_writer stored = {.max = S3_TAGS_XML_BYTES_MAX};
  _cleanup_free_ struct s3_tags *tags = xcalloc(1, sizeof *tags);
  const uint8_t *end = rights.len ? memchr(rights.data, ';', rights.len) : nullptr;
  const size_t len = end ? (size_t)(end - rights.data) : 0;
  const struct slice none = {0};
  s3_tags_init(tags, S3_OBJECT_TAGS_MAX);
  if (version->tags.len && may_wants_tags(m)) {
    if (s3_tags_from_query(tags, version->tags) < 0) return ERR_CORRUPT;
    s3_tags_encode(tags, &stored);
  }
  if (stored.failed) return -ENOMEM;
  may_learn_attrs(m, len ? slice_of(rights.data, len) : none,
                  end ? slice_of(end + 1, rights.len - len - 1) : none,
                  stored.len ? slice_of(stored.data, stored.len) : none);
  s3_values_add(&m->values, "s3:versionid", version->id);
  m->action = "s3:GetObject";
  bool allowed = may_action(m, m->action, version->key);
  if (allowed && version->id.len) {
    m->action = "s3:GetObjectVersion";
    allowed = may_action(m, m->action, version->key);
  }
  const int err = m->values.err;
  s3_values_free(&m->values);
  return err < 0 || allowed ? err : ERR_REFUSED;
}

_waits_ int s3_authorize_copy(struct s3_rule_reader *r, struct s3_settings *rules, unsigned target,
                              const struct s3_read_version *version, char *why, size_t why_bytes) {
  const struct s3_replication_author *author = &rules->replication->targets[target].author;
  if (!author->user.len && !author->access_key.len) return 0;
  _cleanup_(s3_settings_unrefp) struct s3_settings *held = rules;
  _cleanup_(s3_settings_unrefp) struct s3_settings *newest = nullptr;
  _cleanup_free_ struct s3_op *op = xcalloc(1, sizeof *op); /* without a request */
  struct s3_may m = {.op = op, .key = version->key};
  char words[REASON_BYTES] =
      "that user or its access key is removed, disabled or expired, so store the rules again";
  held->refs++;
  op->s3 = r->s3;
  int err = await_bucket_lookup(r->s3->objects, version->bucket, false, &m.bucket);
  if (err == 0) err = await_settings(r->s3, &m.bucket, &newest);
  if (err == 0) err = author_find(r, author, held->replication->written_ms);
  if (err == 0) {
    op->identity = r->identity;
    m.settings = newest;
    err = version_judge(&m, version);
    if (err == ERR_REFUSED) reason_words(&m.why, m.action, words);
  }
  if (err == ERR_REFUSED || err == ERR_NOT_FOUND)
    return reason_write(ERR_REFUSED, why, why_bytes,
                        "the rule's author %.*s may not read it: %.300s",
                        (int)MIN(author->user.len, CONFIG_NAME_BYTES_MAX),
                        author->user.len ? (const char *)author->user.data : "", words);
  if (err < 0)
    snprintf(why, why_bytes, "cannot read the rights of the rule's author: %s", err_words(err));
  return err;
}
