/* tokens.c: see tokens.h. */
#include "server/identity/sts/tokens.h"

#include <stdio.h>
#include <stdlib.h>

#include "config/base/cache.h"
#include "config/base/err.h"
#include "config/config.h"
#include "server/identity/sts/existing.h"
#include "server/identity/sts/keyring.h"
#include "server/identity/sts/source.h"
#include "server/identity/users_cache.h"

struct tokens {
  struct users *users;
  struct keyring keyring;
  struct cache *cache; /* from access keys to struct opened; NULL until the first token */
};

/* A token as one loop knows it. The cache and each look-up hold a reference. */
struct opened {
  unsigned refs;
  struct tokens *tokens;
  struct byte_writer bytes;
  struct token token;
  struct token_pair pair;
  const uint8_t *key;                     /* that sealed it */
  const struct config_provider *provider; /* NULL: it has a parent */
  struct policy *session;
  struct s3_identity *identity; /* the last that was made, or NULL */
  struct s3_identity *parent;   /* from which that was made */
  struct list waits;            /* of look-ups, for a provider's principal */
  size_t text_len;
  uint8_t text[];
};

struct lookup {
  struct users_wait *caller;
  struct opened *opened;
  struct keyring_wait keyring;
  struct users_wait parent;
  struct list link;
  char access_key[TOKEN_ACCESS_KEY_LEN];
};

struct issue {
  struct tokens *tokens;
  struct keyring_wait keyring;
  struct token token;
  uint8_t source[SHA256_LEN];
  struct {
    const struct config_provider *provider;
    struct claims_caller caller;
    char *policies, *groups, *claims; /* the token's fields */
    char duration_s[24];              /* as asked, or "" */
  } openid;
  const char *why;
  char parent[CONFIG_ACCESS_KEY_BYTES_MAX + 1];
  char *session_name, *policy;
  struct tokens_issued issued;
  tokens_issue_cb cb;
  void *arg;
};

static struct env *env_of(const struct tokens *t) {
  return t->keyring.o->env;
}

/* ---- opened tokens ---- */

static void opened_unref(struct opened *o) {
  if (!o || --o->refs > 0) return;
  byte_writer_free(&o->bytes);
  policy_free(o->session);
  s3_identity_unref(o->identity);
  s3_identity_unref(o->parent);
  explicit_bzero(&o->pair, sizeof o->pair);
  free(o);
}

static void opened_release(void *value) {
  opened_unref(*(struct opened **)value);
}

static bool opened_pledges(const struct opened *o, const uint8_t source[SHA256_LEN]) {
  uint8_t pledge[TOKEN_PLEDGE_BYTES];
  token_pledge(o->key, source, pledge);
  return digest_equal(pledge, o->token.pledge, sizeof pledge);
}

static int opened_find_provider(struct opened *o) {
  const struct config *config = o->tokens->keyring.config;
  for (unsigned i = 0; i < config->provider_count; i++) {
    uint8_t source[SHA256_LEN];
    if (strcmp(config->providers[i].name, o->token.fields[TOKEN_PROVIDER]) != 0) continue;
    o->provider = &config->providers[i];
    source_of_provider(o->provider, source);
    if (opened_pledges(o, source)) return 0;
  }
  return ERR_NOT_FOUND;
}

static int opened_open(struct opened *o, const char access_key[TOKEN_ACCESS_KEY_LEN]) {
  const struct keyring *ring = &o->tokens->keyring;
  for (unsigned i = 0; i < ring->count && !o->key; i++)
    if (token_open(ring->keys[i], slice_of(o->text, o->text_len), &o->bytes, &o->token, &o->pair))
      o->key = ring->keys[i];
  if (!o->key || memcmp(access_key, o->pair.access_key, TOKEN_ACCESS_KEY_LEN) != 0)
    return ERR_INVALID;
  const char *policy = o->token.fields[TOKEN_POLICY], *why;
  int err =
      policy[0] ? policy_parse_identity(slice_str(policy), o->token.dialect, &o->session, &why) : 0;
  if (err < 0) return err == -ENOMEM ? ERR_SLOW_DOWN : ERR_INVALID;
  return o->token.fields[TOKEN_PROVIDER][0] ? opened_find_provider(o) : 0;
}

static struct opened *opened_find(const struct tokens *t, struct slice access_key) {
  struct opened *const *at =
      t->cache ? cache_find(t->cache, access_key, env_now_ms(env_of(t)), UINT64_MAX) : NULL;
  return at ? *at : NULL;
}

/* Without memory the token is opened again next time. */
static void opened_keep(struct opened *o) {
  struct tokens *t = o->tokens;
  const struct cache_args args = {TOKENS_CACHE_SETS, TOKEN_ACCESS_KEY_LEN, sizeof(struct opened *),
                                  opened_release};
  if (!t->cache && cache_new(&args, &t->cache) < 0) return;
  struct opened **at = cache_store(t->cache, slice_str(o->pair.access_key), env_now_ms(env_of(t)));
  if (!at) return;
  *at = o;
  o->refs++;
}

/* Makes `i`, which may be NULL, the token's identity. */
static int opened_adopt(struct opened *o, struct s3_identity *i) {
  if (!i) return ERR_SLOW_DOWN;
  memcpy(i->access_key, o->pair.access_key, sizeof o->pair.access_key);
  memcpy(i->secret_key, o->pair.secret_key, sizeof o->pair.secret_key);
  i->expires_ms = i->expires_ms ? MIN(i->expires_ms, o->token.expires_ms) : o->token.expires_ms;
  i->is_temporary = true;
  i->session = policy_ref(o->session);
  s3_identity_unref(o->identity);
  o->identity = i;
  return 0;
}

static bool opened_is_younger(const struct opened *o, uint64_t age_ms) {
  return o->identity && env_now_ms(env_of(o->tokens)) - o->identity->principal->read_ms <= age_ms;
}

/* ---- finding ---- */

static void lookup_end(struct lookup *l, int err) {
  struct users_wait *caller = l->caller;
  struct s3_identity *identity = err < 0 ? NULL : s3_identity_ref(l->opened->identity);
  opened_unref(l->opened);
  free(l);
  caller->found(caller, err, identity);
}

/* The cache of users gives the same parent for a second, and the same identity then serves. */
static void lookup_parent_found(struct users_wait *w, int err, struct s3_identity *parent) {
  struct lookup *l = container_of(w, struct lookup, parent);
  struct opened *o = l->opened;
  if (err == 0 && parent != o->parent) {
    uint8_t source[SHA256_LEN];
    source_of_parent(parent, source);
    err = opened_pledges(o, source) ? opened_adopt(o, s3_identity_derive(parent)) : ERR_NOT_FOUND;
    if (err == 0) {
      s3_identity_unref(o->parent);
      o->parent = TAKE(parent);
    }
  }
  s3_identity_unref(parent);
  lookup_end(l, err);
}

static void lookup_principal_made(void *arg, int err, struct principal *principal) {
  struct opened *o = arg;
  if (err == 0) err = opened_adopt(o, s3_identity_new(principal));
  principal_unref(principal);
  const bool stale_serves = err == ERR_UNAVAILABLE && opened_is_younger(o, USERS_CACHE_STALE_MS);
  struct list ended; /* A callback may begin the next load, or free `o`. */
  list_init(&ended);
  list_foreach_safe(it, &o->waits) {
    list_remove(it);
    list_push_back(&ended, it);
  }
  list_foreach_safe(it, &ended) {
    struct lookup *l = container_of(it, struct lookup, link);
    list_remove(it);
    lookup_end(l, stale_serves && l->caller->stale_ok ? 0 : err);
  }
}

static void lookup_source(struct lookup *l) {
  struct opened *o = l->opened;
  if (env_wall_ms(env_of(o->tokens)) >= o->token.expires_ms) {
    lookup_end(l, TOKENS_EXPIRED);
  } else if (!o->provider) {
    l->parent = (struct users_wait){.found = lookup_parent_found, .stale_ok = l->caller->stale_ok};
    users_find(o->tokens->users, slice_str(o->token.fields[TOKEN_PARENT]), &l->parent);
  } else if (opened_is_younger(o, USERS_CACHE_FRESH_MS)) {
    lookup_end(l, 0);
  } else {
    const bool first = list_empty(&o->waits);
    list_push_back(&o->waits, &l->link);
    if (first) source_principal(o->tokens->users, o->provider, &o->token, lookup_principal_made, o);
  }
}

static void lookup_keyring_ready(struct keyring_wait *w, int err) {
  struct lookup *l = container_of(w, struct lookup, keyring);
  if (err == 0) err = opened_open(l->opened, l->access_key);
  if (err < 0) {
    lookup_end(l, err);
    return;
  }
  opened_keep(l->opened);
  lookup_source(l);
}

void tokens_find(struct tokens *t, struct slice access_key, struct slice text,
                 struct users_wait *w) {
  const bool shaped =
      access_key.len == TOKEN_ACCESS_KEY_LEN && text.len > 0 && text.len <= TOKEN_TEXT_BYTES_MAX;
  struct lookup *l = shaped ? malloc(sizeof *l) : NULL;
  if (!l) {
    w->found(w, shaped ? ERR_SLOW_DOWN : ERR_INVALID, NULL);
    return;
  }
  *l = (struct lookup){.caller = w, .keyring.ready = lookup_keyring_ready};
  struct opened *known = opened_find(t, access_key);
  if (known && slice_eq(text, slice_of(known->text, known->text_len))) {
    l->opened = known;
    l->opened->refs++;
    lookup_source(l);
    return;
  }
  l->opened = malloc(sizeof *l->opened + text.len);
  if (!l->opened) {
    lookup_end(l, ERR_SLOW_DOWN);
    return;
  }
  *l->opened = (struct opened){.refs = 1, .tokens = t, .text_len = text.len};
  list_init(&l->opened->waits);
  memcpy(l->opened->text, text.data, text.len);
  memcpy(l->access_key, access_key.data, sizeof l->access_key);
  keyring_wait(&t->keyring, &l->keyring);
}

/* ---- issuing ---- */

static void issue_end(struct issue *s, int err) {
  const uint8_t *key = s->tokens->keyring.keys[0];
  if (err == 0) token_pledge(key, s->source, s->token.pledge);
  if (err == 0 && !token_seal(key, &s->token, s->issued.text, &s->issued.pair)) err = ERR_TOO_LARGE;
  s->issued.expires_ms = s->token.expires_ms;
  s->cb(s->arg, err, s->why, err < 0 ? NULL : &s->issued);
  claims_caller_free(&s->openid.caller);
  free(s->openid.policies);
  free(s->openid.groups);
  free(s->openid.claims);
  free(s->session_name);
  free(s->policy);
  explicit_bzero(s, sizeof *s);
  free(s);
}

static void issue_keyring_ready(struct keyring_wait *w, int err) {
  issue_end(container_of(w, struct issue, keyring), err);
}

/* Checks the session policy in the caller's dialect, and goes on to seal the token. */
static void issue_in_dialect(struct issue *s, enum dialect dialect) {
  struct policy *parsed = NULL;
  const int err =
      s->policy[0] ? policy_parse_identity(slice_str(s->policy), dialect, &parsed, &s->why) : 0;
  if (parsed && dialect == DIALECT_MINIO) s->token.dialect = dialect;
  policy_free(parsed);
  if (err < 0)
    issue_end(s, err == -ENOMEM ? ERR_SLOW_DOWN : ERR_INVALID);
  else
    keyring_wait(&s->tokens->keyring, &s->keyring);
}

static void issue_from_parent(struct issue *s, const struct s3_identity *parent) {
  memcpy(s->parent, parent->access_key, sizeof s->parent);
  s->token.fields[TOKEN_PARENT] = s->parent;
  if (parent->expires_ms) s->token.expires_ms = MIN(s->token.expires_ms, parent->expires_ms);
  source_of_parent(parent, s->source);
  memcpy(s->issued.name, parent->principal->name, sizeof s->issued.name);
  memcpy(s->issued.canonical_id, parent->principal->canonical_id, sizeof s->issued.canonical_id);
  issue_in_dialect(s, s3_identity_dialect(parent, s->tokens->keyring.config));
}

/* ---- issuing to a provider's caller: policies -> groups -> principal -> claims ---- */

static int issue_refuse(struct issue *s, const char *why) {
  s->why = why;
  return ERR_REFUSED;
}

static bool grant_is_minio(const struct principal_grant *grant) {
  return grant->policy && policy_dialect(grant->policy) == DIALECT_MINIO;
}

static enum dialect external_dialect(const struct principal *p) {
  for (unsigned i = 0; i < p->grant_count; i++)
    if (grant_is_minio(&p->grants[i])) return DIALECT_MINIO;
  return p->dialect;
}

/* Only MinIO's policies can deny the exchange, and their conditions see only the duration. */
static int issue_admit(struct issue *s, const struct principal *p) {
  const struct policy_value duration = {SLICE_LIT(TOKENS_DURATION_KEY),
                                        slice_str(s->openid.duration_s)};
  const struct policy_request r = {.action = SLICE_LIT("sts:AssumeRoleWithWebIdentity"),
                                   .values = &duration,
                                   .value_count = duration.value.len > 0};
  if (p->grant_count + p->group_count == 0)
    return issue_refuse(s, "The token names no policy and no enabled group that kofn has.");
  for (unsigned i = 0; i < p->grant_count; i++)
    if (grant_is_minio(&p->grants[i]) && policy_eval(p->grants[i].policy, &r) == POLICY_DENY)
      return issue_refuse(s, "A policy denies sts:AssumeRoleWithWebIdentity.");
  return 0;
}

static int issue_take_claims(struct issue *s, enum dialect dialect) {
  json_t *variables = claims_variables(&s->openid.caller, dialect, s->openid.groups);
  s->token.fields[TOKEN_CLAIMS] = s->openid.claims = json_dumps(variables, JSON_COMPACT);
  json_decref(variables);
  /* An older host must refuse the token, because it would miss the groups among the claims. */
  if (json_object_size(s->openid.caller.groups) > USERS_LINKS_MAX) s->token.dialect = DIALECT_AWS;
  return s->openid.claims ? 0 : ERR_SLOW_DOWN;
}

static void issue_principal_made(void *arg, int err, struct principal *principal) {
  struct issue *s = arg;
  if (err == 0) err = issue_admit(s, principal);
  if (err == 0) err = issue_take_claims(s, external_dialect(principal));
  if (err < 0)
    issue_end(s, err);
  else
    issue_in_dialect(s, external_dialect(principal));
  principal_unref(principal);
}

static void issue_groups_found(void *arg, int err, char *words) {
  struct issue *s = arg;
  s->token.fields[TOKEN_GROUPS] = s->openid.groups = words;
  if (err == ERR_TOO_LARGE)
    err = issue_refuse(s, "The token names more than 32 groups that kofn has.");
  if (err < 0)
    issue_end(s, err);
  else
    source_principal(s->tokens->users, s->openid.provider, &s->token, issue_principal_made, s);
}

static void issue_policies_found(void *arg, int err, char *words) {
  struct issue *s = arg;
  s->token.fields[TOKEN_POLICIES] = s->openid.policies = words;
  if (err == ERR_TOO_LARGE)
    err = issue_refuse(s, "The token names more than 32 policies that kofn has.");
  if (err < 0)
    issue_end(s, err);
  else
    existing_find(s->tokens->keyring.o, s->openid.caller.groups, true, issue_groups_found, s);
}

static void issue_from_provider(struct issue *s, const struct tokens_grant *grant) {
  const struct config_provider *provider = s->openid.provider = grant->proven->provider;
  const char **fields = s->token.fields;
  s->openid.caller = claims_caller_copy(&grant->proven->caller);
  if (grant->life_is_asked)
    snprintf(s->openid.duration_s, sizeof s->openid.duration_s, "%llu",
             (unsigned long long)(grant->life_ms / 1000));
  fields[TOKEN_PROVIDER] = provider->name;
  fields[TOKEN_SUBJECT] = s->openid.caller.subject;
  fields[TOKEN_USER] = s->openid.caller.user;
  fields[TOKEN_CLAIMS] = "{}"; /* until the dialect is known */
  source_of_provider(provider, s->source);
  source_names(provider, &s->token, s->issued.name, s->issued.canonical_id);
  existing_find(s->tokens->keyring.o, s->openid.caller.policies, false, issue_policies_found, s);
}

void tokens_issue(struct tokens *t, const struct tokens_grant *grant, tokens_issue_cb cb,
                  void *arg) {
  struct issue *s = malloc(sizeof *s);
  if (!s) {
    cb(arg, ERR_SLOW_DOWN, NULL, NULL);
    return;
  }
  *s = (struct issue){.tokens = t, .keyring.ready = issue_keyring_ready, .cb = cb, .arg = arg};
  s->token.fields[TOKEN_SESSION_NAME] = s->session_name =
      strdup(grant->session_name ? grant->session_name : "");
  s->token.fields[TOKEN_POLICY] = s->policy = strdup(grant->policy ? grant->policy : "");
  s->token.expires_ms = env_wall_ms(env_of(t)) + grant->life_ms;
  env_random(env_of(t), s->token.random, sizeof s->token.random);
  if (!s->session_name || !s->policy)
    issue_end(s, ERR_SLOW_DOWN);
  else if (grant->parent)
    issue_from_parent(s, grant->parent);
  else
    issue_from_provider(s, grant);
}

int tokens_new(struct object_layer *o, const struct config *config, struct users *users,
               struct tokens **ret_tokens) {
  struct tokens *t = calloc(1, sizeof *t);
  if (!t) return -ENOMEM;
  t->users = users;
  keyring_init(&t->keyring, o, config);
  *ret_tokens = t;
  return 0;
}

void tokens_free(struct tokens *t) {
  if (!t) return;
  if (t->cache) cache_free(t->cache);
  explicit_bzero(t, sizeof *t);
  free(t);
}

const char *tokens_session_name(const struct tokens *t, const struct s3_identity *temporary) {
  const struct opened *o = opened_find(t, slice_str(temporary->access_key));
  return o ? o->token.fields[TOKEN_SESSION_NAME] : "";
}
