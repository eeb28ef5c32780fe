/* tokens.c: see tokens.h.
 *
 * Lookups are on the path of S3 requests, so they have no fiber of their own. Those that need the
 * keyring, the revoked keys or a principal wait in a list, while one fiber loads that for all. */
#include "server/identity/sts/tokens.h"

#include "config/base/cache.h"
#include "config/base/invariant.h"
#include "config/config.h"
#include "server/identity/seed.h"
#include "server/identity/sts/revoked.h"
#include "server/identity/sts/source.h"
#include "server/identity/users_cache.h"
#include "server/identity/users_record.h"

/* The keys with which the cluster seals its tokens. A key is the HMAC of the cluster's secret under
 * the stored seed (seed.h). A token therefore does not help to guess a weak secret, and a new
 * secret ends all tokens once the old one is no longer the second. */
struct keyring {
  struct object_layer *o;
  const struct config *config;
  uint8_t stored[SHA256_LEN];
  uint8_t keys[2][SHA256_LEN];          /* New tokens get the first. */
  unsigned count;                       /* 0: they have not been read yet */
  unsigned generation, generation_read; /* A reload raises the first to have them read again. */
  bool loading;
  int load_err; /* of the last attempt */
  struct fiber_cond load_ended;
};

struct tokens {
  struct users *users;
  struct keyring keyring;
  struct list waits;   /* of lookups, for the keyring */
  struct cache *cache; /* from access keys to struct opened; NULL until the first token */
  struct {
    json_t *keys; /* NULL before the first read */
    uint64_t read_ms;
    struct list waits;
  } revoked;
};

/* A token as one loop knows it. The cache and each look-up hold a reference. */
struct opened {
  unsigned refs;
  struct tokens *tokens;
  struct byte_writer bytes;
  struct token token;
  struct token_pair pair;
  bool is_open;
  uint8_t key[SHA256_LEN];                /* that sealed it */
  const struct config_provider *provider; /* Each lookup finds it again, because of reloads. */
  struct policy *session;
  struct s3_identity *identity; /* the last that was made, or NULL */
  struct s3_identity *parent;   /* from which that was made */
  struct list waits;            /* of look-ups, for a provider's principal */
  size_t text_len;
  uint8_t text[] _counted_by_(text_len);
};

struct lookup {
  struct users_wait *caller;
  struct opened *opened;
  struct users_wait parent;
  struct list link;
  uint64_t from_ms; /* It takes the result of no read that began earlier. */
  char access_key[TOKEN_ACCESS_KEY_LEN];
};

static struct env *env_of(const struct tokens *t) {
  return t->keyring.o->env;
}

/* A change ends only the short trust. Without a quorum, reads may still use what is older. */
static bool is_younger(const struct tokens *t, uint64_t read_ms, uint64_t age_ms) {
  return caches_now_ms(t->keyring.o, CACHED_USERS, USERS_CACHE_FRESH_MS) - read_ms <= age_ms;
}

/* ---- the keyring ---- */

/* Computes the keys of a loaded keyring from the cluster's present secrets. */
static void keyring_derive(struct keyring *k) {
  const struct slice stored = slice_of(k->stored, sizeof k->stored);
  const char *second = k->config->cluster.second_secret;
  hmac_sha256(stored, slice_of(k->config->cluster.secret, k->config->cluster.secret_len),
              k->keys[0]);
  if (second) hmac_sha256(stored, slice_str(second), k->keys[1]);
  k->count = second ? 2 : 1;
}

static bool keyring_has(const struct keyring *k, const uint8_t key[SHA256_LEN]) {
  for (unsigned i = 0; i < k->count; i++)
    if (digest_equal(k->keys[i], key, SHA256_LEN)) return true;
  return false;
}

static _waits_ int keyring_read(struct keyring *k) {
  uint8_t bytes[SECRETS_SEED_LEN];
  static_assert(sizeof bytes == sizeof k->stored, "the keyring keeps the whole seed");
  const unsigned generation = k->generation;
  const int err = secrets_seed(k->o, k->config, bytes);
  if (err < 0) return err;
  memcpy(k->stored, bytes, sizeof bytes);
  k->generation_read = generation;
  keyring_derive(k);
  explicit_bzero(bytes, sizeof bytes);
  return 0;
}

static bool keyring_is_current(const struct keyring *k) {
  return k->count > 0 && k->generation_read == k->generation;
}

/* Reads the keys unless they are current. Concurrent callers share one attempt. The errors are
 * ERR_UNAVAILABLE and ERR_SLOW_DOWN. */
static _waits_ int keyring_load(struct keyring *k) {
  if (keyring_is_current(k)) return 0;
  if (k->loading)
    return fiber_cond_wait(&k->load_ended, FIBER_FOREVER) < 0 ? ERR_SLOW_DOWN : k->load_err;
  k->loading = true;
  k->load_err = keyring_read(k);
  k->loading = false;
  fiber_cond_broadcast(&k->load_ended);
  return k->load_err;
}

/* ---- opened tokens ---- */

static void opened_unref(struct opened *o) {
  if (!o || --o->refs > 0) return;
  byte_writer_free(&o->bytes);
  policy_free(o->session);
  s3_identity_unref(o->identity);
  s3_identity_unref(o->parent);
  explicit_bzero(&o->pair, sizeof o->pair);
  explicit_bzero(o->key, sizeof o->key);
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
  for (unsigned i = 0; i < ring->count && !o->is_open; i++) {
    memcpy(o->key, ring->keys[i], sizeof o->key);
    o->is_open =
        token_open(ring->keys[i], slice_of(o->text, o->text_len), &o->bytes, &o->token, &o->pair);
  }
  if (!o->is_open || memcmp(access_key, o->pair.access_key, TOKEN_ACCESS_KEY_LEN) != 0)
    return ERR_INVALID;
  const char *policy = o->token.fields[TOKEN_POLICY], *why;
  int err =
      policy[0] ? policy_parse_identity(slice_str(policy), o->token.dialect, &o->session, &why) : 0;
  if (err < 0) return err == -ENOMEM ? ERR_SLOW_DOWN : ERR_INVALID;
  return 0;
}

static struct opened *opened_find(const struct tokens *t, struct slice access_key) {
  struct opened *const *at =
      t->cache ? cache_find(t->cache, access_key, env_now_ms(env_of(t)), UINT64_MAX) : nullptr;
  return at ? *at : nullptr;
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
  INVARIANT(o->is_open);
  INVARIANT(o->session || !o->token.fields[TOKEN_POLICY][0]);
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
  return o->identity && is_younger(o->tokens, o->identity->principal->read_ms, age_ms);
}

/* ---- finding ---- */

static void lookup_end(struct lookup *l, int err) {
  struct users_wait *caller = l->caller;
  struct s3_identity *identity = err < 0 ? nullptr : s3_identity_ref(l->opened->identity);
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

/* The first lookup in a list starts the fiber that serves the list. */
static void lookup_queue(struct lookup *l, struct list *waits, fiber_fn *load, void *arg) {
  const bool first = list_empty(waits);
  list_push_back(waits, &l->link);
  if (!first || fiber_start(env_of(l->opened->tokens), nullptr, "token", load, arg) == 0) return;
  list_remove(&l->link);
  lookup_end(l, ERR_SLOW_DOWN);
}

static void lookup_revoked(struct lookup *l);

static _waits_ void principal_main(void *arg) {
  struct opened *o = arg;
  const uint64_t began_ms = env_now_ms(env_of(o->tokens));
  struct principal *principal = nullptr;
  struct config *pin = config_pin(o->tokens->keyring.config);
  int err = source_principal(o->tokens->users, o->provider, &o->token, &principal);
  config_unpin(&pin);
  if (err == 0) err = opened_adopt(o, s3_identity_new(principal));
  principal_unref(principal);
  const bool stale_serves = err == ERR_UNAVAILABLE && opened_is_younger(o, USERS_CACHE_STALE_MS);
  struct list ended; /* A callback may begin the next load, or free `o`. */
  list_init(&ended);
  list_splice_back(&ended, &o->waits);
  for (struct list *it; (it = list_pop_front(&ended));) {
    struct lookup *l = container_of(it, struct lookup, link);
    if (began_ms < l->from_ms)
      lookup_revoked(l);
    else
      lookup_end(l, stale_serves && l->caller->stale_ok ? 0 : err);
  }
}

static void lookup_source(struct lookup *l) {
  struct opened *o = l->opened;
  if (!keyring_has(&o->tokens->keyring, o->key)) {
    lookup_end(l, ERR_INVALID);
  } else if (o->token.fields[TOKEN_PROVIDER][0] && opened_find_provider(o) < 0) {
    lookup_end(l, ERR_NOT_FOUND);
  } else if (env_wall_ms(env_of(o->tokens)) >= o->token.expires_ms) {
    lookup_end(l, TOKENS_EXPIRED);
  } else if (json_object_get(o->tokens->revoked.keys, o->pair.access_key)) {
    lookup_end(l, ERR_NOT_FOUND);
  } else if (!o->provider) {
    l->parent = (struct users_wait){.found = lookup_parent_found, .stale_ok = l->caller->stale_ok};
    users_find(o->tokens->users, slice_str(o->token.fields[TOKEN_PARENT]), &l->parent);
  } else if (opened_is_younger(o, USERS_CACHE_FRESH_MS)) {
    lookup_end(l, 0);
  } else {
    lookup_queue(l, &o->waits, principal_main, o);
  }
}

static bool revoked_is_younger(const struct tokens *t, uint64_t age_ms) {
  return t->revoked.keys && is_younger(t, t->revoked.read_ms, age_ms);
}

static _waits_ void revoked_main(void *arg) {
  struct tokens *t = arg;
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const uint64_t began_ms = env_now_ms(env_of(t));
  const int err = await_doc_read(t->keyring.o, &users_set, SLICE_LIT(REVOKED_DOCUMENT), &doc);
  json_t *keys = err == 0 || err == ERR_NO_SUCH_KEY ? revoked_parse(doc.text) : nullptr;
  if (keys) {
    json_decref(t->revoked.keys);
    t->revoked.keys = keys;
    t->revoked.read_ms = began_ms;
  }
  struct list ended; /* A callback may begin the next load. */
  list_init(&ended);
  list_splice_back(&ended, &t->revoked.waits);
  for (struct list *it; (it = list_pop_front(&ended));) {
    struct lookup *l = container_of(it, struct lookup, link);
    if (began_ms < l->from_ms)
      lookup_revoked(l);
    else if (keys || (l->caller->stale_ok && revoked_is_younger(t, USERS_CACHE_STALE_MS)))
      lookup_source(l);
    else
      lookup_end(l, ERR_UNAVAILABLE);
  }
}

static void lookup_revoked(struct lookup *l) {
  struct tokens *t = l->opened->tokens;
  if (revoked_is_younger(t, USERS_CACHE_FRESH_MS))
    lookup_source(l);
  else
    lookup_queue(l, &t->revoked.waits, revoked_main, t);
}

static void lookup_open(struct lookup *l, int err) {
  if (err == 0) err = opened_open(l->opened, l->access_key);
  if (err < 0) {
    lookup_end(l, err);
    return;
  }
  opened_keep(l->opened);
  lookup_revoked(l);
}

static _waits_ void keyring_main(void *arg) {
  struct tokens *t = arg;
  const int err = keyring_load(&t->keyring);
  struct list ended; /* A callback may begin the next load. */
  list_init(&ended);
  list_splice_back(&ended, &t->waits);
  for (struct list *it; (it = list_pop_front(&ended));)
    lookup_open(container_of(it, struct lookup, link), err);
}

void tokens_find(struct tokens *t, struct slice access_key, struct slice text,
                 struct users_wait *w) {
  const bool shaped =
      access_key.len == TOKEN_ACCESS_KEY_LEN && text.len > 0 && text.len <= TOKEN_TEXT_BYTES_MAX;
  struct lookup *l = shaped ? malloc(sizeof *l) : nullptr;
  if (!l) {
    w->found(w, shaped ? ERR_SLOW_DOWN : ERR_INVALID, nullptr);
    return;
  }
  const uint64_t aged_ms = caches_now_ms(t->keyring.o, CACHED_USERS, USERS_CACHE_FRESH_MS);
  *l = (struct lookup){.caller = w, .from_ms = aged_ms - USERS_CACHE_FRESH_MS};
  const bool loaded = keyring_is_current(&t->keyring);
  struct opened *known = loaded ? opened_find(t, access_key) : nullptr;
  if (known && slice_eq(text, slice_of(known->text, known->text_len))) {
    l->opened = known;
    l->opened->refs++;
    lookup_revoked(l);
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
  if (loaded)
    lookup_open(l, 0);
  else
    lookup_queue(l, &t->waits, keyring_main, t);
}

_waits_ int await_tokens_find(struct tokens *t, const char *access_key, const char *text,
                              bool stale_ok, struct s3_identity **ret_identity) {
  struct users_fiber_wait wait = {{users_found_for_fiber, stale_ok}, FIBER_WAIT(ret_identity)};
  tokens_find(t, slice_str(access_key), slice_str(text), &wait.users);
  return fiber_await(&wait.fiber, 0);
}

/* ---- issuing ---- */

/* Checks the session policy in the caller's dialect, and signs the token. */
static _waits_ int issue_sign(struct tokens *t, struct token *token,
                              const uint8_t source[SHA256_LEN], enum dialect dialect,
                              struct tokens_issued *issued) {
  const struct slice policy = slice_str(token->fields[TOKEN_POLICY]);
  struct policy *parsed = nullptr;
  int err = policy.len ? policy_parse_identity(policy, dialect, &parsed, &issued->why) : 0;
  if (parsed && dialect == DIALECT_MINIO) token->dialect = dialect;
  policy_free(parsed);
  if (err < 0) return err == -ENOMEM ? ERR_SLOW_DOWN : ERR_INVALID;
  err = keyring_load(&t->keyring);
  if (err < 0) return err;
  INVARIANT(t->keyring.count > 0);
  token_pledge(t->keyring.keys[0], source, token->pledge);
  issued->expires_ms = token->expires_ms;
  return token_seal(t->keyring.keys[0], token, issued->text, &issued->pair) ? 0 : ERR_TOO_LARGE;
}

static _waits_ int issue_from_parent(struct tokens *t, const struct s3_identity *parent,
                                     struct token token, struct tokens_issued *issued) {
  INVARIANT(!parent->is_temporary);
  uint8_t source[SHA256_LEN];
  token.fields[TOKEN_PARENT] = parent->access_key;
  if (parent->expires_ms) token.expires_ms = MIN(token.expires_ms, parent->expires_ms);
  source_of_parent(parent, source);
  memcpy(issued->name, parent->principal->name, sizeof issued->name);
  memcpy(issued->canonical_id, parent->principal->canonical_id, sizeof issued->canonical_id);
  return issue_sign(t, &token, source, s3_identity_dialect(parent, t->keyring.config), issued);
}

static int issue_refuse(struct tokens_issued *issued, const char *why) {
  issued->why = why;
  return ERR_REFUSED;
}

/* Only MinIO's policies can deny the exchange, and their conditions see only the duration. */
static int issue_admit(const struct tokens_grant *grant, const struct principal *p,
                       struct tokens_issued *issued) {
  char seconds[24];
  snprintf(seconds, sizeof seconds, "%llu", (unsigned long long)(grant->life_ms / 1000));
  const struct policy_value duration = {SLICE_LIT(TOKENS_DURATION_KEY), slice_str(seconds)};
  const struct policy_request r = {.action = SLICE_LIT("sts:AssumeRoleWithWebIdentity"),
                                   .values = &duration,
                                   .value_count = grant->life_is_asked};
  if (!p->has_live_grant && !memchr(p->group_is_disabled, false, p->group_count))
    return issue_refuse(issued, "The token names no policy and no enabled group that kofn has.");
  for (unsigned i = 0; i < p->grant_count; i++)
    if (policy_dialect(p->grants[i].policy) == DIALECT_MINIO &&
        policy_eval(p->grants[i].policy, &r) == POLICY_DENY)
      return issue_refuse(issued, "A policy denies sts:AssumeRoleWithWebIdentity.");
  return 0;
}

static _waits_ int issue_from_provider(struct tokens *t, const struct tokens_grant *grant,
                                       struct token token, struct tokens_issued *issued) {
  INVARIANT(grant->proven->verdict == OPENID_PROVEN);
  const struct config_provider *provider = grant->proven->provider;
  const struct claims_caller *caller = &grant->proven->caller;
  _cleanup_free_ char *policies = nullptr, *groups = nullptr, *claims = nullptr;
  int err = source_existing(t->keyring.o, caller->policies, false, &policies);
  if (err == ERR_TOO_LARGE)
    return issue_refuse(issued, "The token names more than 32 policies that kofn has.");
  if (err == 0) err = source_existing(t->keyring.o, caller->groups, true, &groups);
  if (err == ERR_TOO_LARGE)
    return issue_refuse(issued, "The token names more than 32 groups that kofn has.");
  if (err < 0) return err;

  token.fields[TOKEN_PROVIDER] = provider->name;
  token.fields[TOKEN_SUBJECT] = caller->subject;
  token.fields[TOKEN_USER] = caller->user;
  token.fields[TOKEN_POLICIES] = policies;
  token.fields[TOKEN_GROUPS] = groups;
  token.fields[TOKEN_CLAIMS] = "{}"; /* until the dialect is known */
  struct principal *principal = nullptr;
  err = source_principal(t->users, provider, &token, &principal);
  if (err < 0) return err;
  const enum dialect dialect = principal->has_minio_policy ? DIALECT_MINIO : principal->dialect;
  err = issue_admit(grant, principal, issued);
  principal_unref(principal);
  if (err < 0) return err;

  json_auto_t *variables = claims_variables(caller, dialect, groups);
  token.fields[TOKEN_CLAIMS] = claims = json_dumps(variables, JSON_COMPACT);
  if (!claims) return ERR_SLOW_DOWN;
  uint8_t source[SHA256_LEN];
  source_of_provider(provider, source);
  source_names(provider, &token, issued->name, issued->canonical_id);
  return issue_sign(t, &token, source, dialect, issued);
}

_waits_ int tokens_issue(struct tokens *t, const struct tokens_grant *grant,
                         struct tokens_issued *ret_issued) {
  INVARIANT(!grant->parent != !grant->proven);
  struct token token = {.expires_ms = env_wall_ms(env_of(t)) + grant->life_ms};
  token.fields[TOKEN_SESSION_NAME] = grant->session_name;
  token.fields[TOKEN_POLICY] = grant->policy;
  env_random(env_of(t), token.random, sizeof token.random);
  return grant->parent ? issue_from_parent(t, grant->parent, token, ret_issued)
                       : issue_from_provider(t, grant, token, ret_issued);
}

void tokens_issued_wipe(struct tokens_issued *issued) {
  explicit_bzero(issued, sizeof *issued);
}

struct tokens *tokens_new(struct object_layer *o, const struct config *config,
                          struct users *users) {
  struct tokens *t = xcalloc(1, sizeof *t);
  *t = (struct tokens){users, {o, config}};
  list_init(&t->waits);
  list_init(&t->revoked.waits);
  return t;
}

void tokens_reload_secrets(struct tokens *t) {
  if (t->keyring.count > 0) keyring_derive(&t->keyring);
}

void tokens_reload_seed(struct tokens *t) {
  t->keyring.generation++;
}

void tokens_free(struct tokens *t) {
  if (!t) return;
  if (t->cache) cache_free(t->cache);
  json_decref(t->revoked.keys);
  explicit_bzero(t, sizeof *t);
  free(t);
}

const char *tokens_session_name(const struct tokens *t, const struct s3_identity *temporary) {
  const struct opened *o = opened_find(t, slice_str(temporary->access_key));
  return o ? o->token.fields[TOKEN_SESSION_NAME] : "";
}
