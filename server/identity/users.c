/* users.c: see users.h. */
#include "server/identity/users.h"

#include <jansson.h>

#include "config/base/invariant.h"
#include "config/base/log.h"
#include "config/base/log_limit.h"
#include "config/config.h"
#include "config/util/site_mutant.h"
#include "config/words.h"
#include "server/identity/policy/policy_flaw.h"
#include "server/identity/rights.h"
#include "server/identity/users_admission.h"
#include "server/identity/users_cache.h"

struct users {
  struct object_layer *o;
  const struct config *config;
  struct users_cache *cache;
  struct rights *rights;
  struct s3_identity **configured; /* one for each key of the configuration */
  unsigned configured_count;
  struct users_admission admission;
  bool *admitted; /* for each of `configured` */
  struct list reads, scans;
  unsigned reading;
  struct list queue; /* the reads that have found an access key, and wait for a loader */
  struct fiber_group loaders;
};

/* One key that is being read. */
struct users_read {
  struct users *u;
  struct list link, queue_link, waiting;
  uint64_t began_ms;
  struct key_record key;
  struct s3_identity **configured; /* if the key is configured, and only waits for admission */
  struct users_refusal refusal;
  bool unseen; /* It counts against the limit of users_cache_may_read. */
  int err;
  struct s3_identity *identity;
  struct env_timer report; /* The requests continue on the loop's stack, and not on a loader's. */
};

/* ---- the users of the configuration ---- */

static struct principal *configured_principal(const struct config_user *from) {
  struct principal *p = alloc_checked(principal_new(from->name, from->canonical_id));
  if (from->display_name)
    snprintf(p->display_name, sizeof p->display_name, "%s", from->display_name);
  snprintf(p->email, sizeof p->email, "%s", from->email ? from->email : "");
  p->is_root = strcmp(p->name, S3_ROOT_NAME) == 0;
  if (p->is_root) p->root_key = from->access_key;
  return p;
}

static struct s3_identity *configured_new(struct principal *p, const struct config_key *key) {
  struct s3_identity *i = alloc_checked(s3_identity_new(p));
  snprintf(i->access_key, sizeof i->access_key, "%s", key->access_key);
  snprintf(i->secret_key, sizeof i->secret_key, "%s", key->secret_key);
  const char *why;
  if (!key->policy ||
      s3_key_policy_parse(key->policy, DIALECT_AWS, &i->policy, &i->json, &why) == 0)
    return i;
  log_error("server", "user %s, key %s: policy: %s", p->name, i->access_key, why);
  s3_identity_unref(i);
  return nullptr;
}

static int configured_fill(struct users *u, const struct config *s) {
  unsigned count = 0;
  for (unsigned i = 0; i < s->user_count; i++) count += 1 + s->users[i].key_count;
  u->configured = xcalloc(count, sizeof(struct s3_identity *));
  u->admitted = xcalloc(count, sizeof *u->admitted);
  for (unsigned i = 0; i < s->user_count; i++) {
    const struct config_user *from = &s->users[i];
    const struct config_key first = {from->access_key, from->secret_key, from->policy};
    struct principal *p = configured_principal(from);
    for (unsigned k = 0; k <= from->key_count; k++) {
      struct s3_identity *one = configured_new(p, k == 0 ? &first : &from->keys[k - 1]);
      if (one) u->configured[u->configured_count++] = one;
    }
    principal_unref(p);
  }
  return u->configured_count == count ? 0 : -ENOMEM;
}

/* A flaw is only a warning here, because a file that has worked must still start. */
static int policy_check(const char *access_key, const char *policy, int line, const char *field,
                        const struct config *s, struct config_error *err) {
  const char *why;
  struct key_policy words;
  struct policy *json = nullptr;
  int ret = policy ? s3_key_policy_parse(policy, DIALECT_AWS, &words, &json, &why) : 0;
  policy_flaw_warn(json, "key", access_key);
  policy_free(json);
  if (ret == 0) return 0;
  snprintf(err->text, sizeof err->text, "%s:%d: %s.policy: %s", s->file ? s->file : "(no file)",
           line, field, ret == -ENOMEM ? "out of memory" : why);
  return ERR_CONFIG;
}

int users_check_config(const struct config *s, struct config_error *err) {
  char field[64];
  int ret = 0;
  for (unsigned i = 0; i < s->user_count && ret == 0; i++) {
    const struct config_user *u = &s->users[i];
    snprintf(field, sizeof field, "users[%u]", i);
    ret = policy_check(u->access_key, u->policy, u->line, field, s, err);
    for (unsigned k = 0; k < u->key_count && ret == 0; k++) {
      snprintf(field, sizeof field, "users[%u].keys[%u]", i, k);
      ret = policy_check(u->keys[k].access_key, u->keys[k].policy, u->keys[k].line, field, s, err);
    }
  }
  return ret;
}

static struct principal *configured_find(const struct users *u, const char *name_or_id) {
  for (unsigned i = 0; i < u->configured_count; i++) {
    struct principal *c = u->configured[i]->principal;
    if (strcmp(c->name, name_or_id) == 0 || strcmp(c->canonical_id, name_or_id) == 0) return c;
  }
  return nullptr;
}

const struct principal *users_configured(const struct users *u, const char *name_or_id) {
  return configured_find(u, name_or_id);
}

const struct principal *users_configured_email(const struct users *u, struct slice email) {
  for (unsigned i = 0; i < u->configured_count && email.len > 0; i++) {
    const struct principal *c = u->configured[i]->principal;
    if (slice_eq(email, slice_str(c->email))) return c;
  }
  return nullptr;
}

static struct s3_identity **configured_key_find(const struct users *u, struct slice access_key) {
  for (unsigned i = 0; i < u->configured_count; i++)
    if (slice_eq(access_key, slice_str(u->configured[i]->access_key))) return &u->configured[i];
  return nullptr;
}

bool users_configured_key(const struct users *u, struct slice access_key) {
  return configured_key_find(u, access_key) != nullptr;
}

const char *users_configured_secret(const struct users *u, const char *access_key) {
  struct s3_identity **at = configured_key_find(u, slice_str(access_key));
  return at ? (*at)->secret_key : nullptr;
}

/* Requests in progress keep the old identity, and temporary keys notice that there is a new one. */
static void secret_reload(struct users *u, const char *user, const char *access_key,
                          const char *secret_key) {
  struct s3_identity **at = configured_key_find(u, slice_str(access_key)),
                     *old = at ? *at : nullptr;
  if (!old || strcmp(old->principal->name, user) != 0 || strcmp(old->secret_key, secret_key) == 0)
    return;
  struct s3_identity *i = alloc_checked(s3_identity_new(old->principal));
  memcpy(i->access_key, old->access_key, sizeof i->access_key);
  snprintf(i->secret_key, sizeof i->secret_key, "%s", secret_key);
  i->policy = old->policy;
  i->json = policy_ref(old->json);
  *at = i;
  s3_identity_unref(old);
}

void users_reload_secrets(struct users *u, const struct config *loaded) {
  for (unsigned i = 0; i < loaded->user_count; i++) {
    const struct config_user *from = &loaded->users[i];
    secret_reload(u, from->name, from->access_key, from->secret_key);
    for (unsigned k = 0; k < from->key_count; k++)
      secret_reload(u, from->name, from->keys[k].access_key, from->keys[k].secret_key);
  }
}

int users_new(struct object_layer *o, const struct config *s, struct users **ret_users) {
  struct users *u = xcalloc(1, sizeof *u);
  u->o = o;
  u->config = s;
  list_init(&u->reads);
  list_init(&u->scans);
  list_init(&u->queue);
  u->cache = users_cache_new();
  int err = rights_new(o, &u->rights);
  if (err == 0) err = configured_fill(u, s);
  if (err < 0) {
    users_free(u);
    return err;
  }
  *ret_users = u;
  return 0;
}

void users_free(struct users *u) {
  if (!u) return;
  for (unsigned i = 0; i < u->configured_count; i++) s3_identity_unref(u->configured[i]);
  free(u->configured);
  free(u->admitted);
  users_cache_free(u->cache);
  rights_free(u->rights);
  free(u);
}

struct object_layer *users_layer(const struct users *u) {
  return u->o;
}

const struct config *users_config(const struct users *u) {
  return u->config;
}

struct list *users_scans(struct users *u) {
  return &u->scans;
}

/* ---- admission ---- */

struct users_admission *users_admission(struct users *u) {
  return &u->admission;
}

bool users_are_outdated(const struct users *u) {
  if (!u->admission.confirmed_ms) return false;
  const uint64_t confirmed_ms = *u->admission.confirmed_ms;
  return !confirmed_ms || env_now_ms(u->o->env) > confirmed_ms + USERS_CACHE_STALE_MS;
}

static bool is_admitted(const struct users *u, unsigned index) {
  return u->admitted[index] || u->configured[index]->principal->is_root || !u->admission.check;
}

/* `p` is a configured user. */
static _waits_ int read_admit(struct users_read *r, const struct principal *p) {
  struct users *u = r->u;
  const struct config_user *user = u->config->users;
  unsigned first = 0;
  for (; u->configured[first]->principal != p; user++) first += 1 + user->key_count;
  if (is_admitted(u, first)) return 0;
  const int err = u->admission.check(u, user);
  for (unsigned k = 0; err == 0 && k <= user->key_count; k++) u->admitted[first + k] = true;
  if (err != ERR_REFUSED) return err < 0 ? ERR_UNAVAILABLE : 0;
  memcpy(r->refusal.user, p->name, sizeof r->refusal.user);
  r->refusal.cause = "would inherit a removed user's rights; see the host's log";
  return ERR_NOT_FOUND;
}

static _waits_ int configured_load(struct users_read *r) {
  const int err = read_admit(r, (*r->configured)->principal);
  if (err == 0) r->identity = s3_identity_ref(*r->configured);
  return err;
}

/* ---- principals ---- */

/* Takes over `p`, and returns it only if all its policies could be read. */
static _waits_ int principal_complete(struct users *u, struct principal *p,
                                      const struct users_links *policies,
                                      const struct users_links *groups, struct principal **ret) {
  const int err = rights_load(u->rights, p, policies, groups);
  if (err == 0) *ret = TAKE(p);
  principal_unref(p);
  return err;
}

/* Sets *disabled, unless that is NULL, if the user exists. */
static _waits_ int principal_read(struct users *u, const char *name, bool *disabled,
                                  struct principal **ret) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const uint64_t began_ms = env_now_ms(u->o->env);
  struct user_record user;
  int err = await_users_doc(u->o, USER_KEY_PREFIX, name, &doc);
  if (err == 0) err = user_record_parse(doc.text, &user);
  if (err != 0) return err == ERR_NO_SUCH_KEY ? ERR_NOT_FOUND : err;
  if (disabled) *disabled = !user.enabled;
  if (!user.enabled && !SITE_MUTANT(disabled_user_passes)) return ERR_NOT_FOUND;
  struct principal *p = principal_new(user.name, user.canonical_id);
  if (!p) return ERR_SLOW_DOWN;
  memcpy(p->display_name, user.display_name, sizeof p->display_name);
  memcpy(p->email, user.email, sizeof p->email);
  p->is_root = strcmp(p->name, S3_ROOT_NAME) == 0;
  p->is_stored = true;
  p->dialect = user.dialect;
  p->needs_policy = user.needs_policy || user.dialect == DIALECT_MINIO;
  p->created_ms = user.created_ms;
  p->times_disabled = user.times_disabled;
  p->read_ms = began_ms;
  return principal_complete(u, p, &user.policies, &user.groups, ret);
}

_waits_ int await_users_doc(struct object_layer *o, const char *prefix, const char *name,
                            struct doc_copy *ret_doc) {
  char key[USERS_KEY_BYTES_MAX];
  users_key(prefix, name, key);
  return await_doc_read(o, &users_set, slice_str(key), ret_doc);
}

_waits_ int await_users_doc_write(struct object_layer *o, const char *prefix, const char *name,
                                  struct slice text, const char *if_match) {
  char key[USERS_KEY_BYTES_MAX];
  users_key(prefix, name, key);
  return await_doc_write(o, &users_set, slice_str(key), text, if_match);
}

_waits_ int await_users_principal(struct users *u, const char *name, struct principal **ret) {
  if (!user_name_valid(name)) return ERR_NOT_FOUND;
  struct principal *configured = configured_find(u, name);
  if (!configured) return u->o ? principal_read(u, name, nullptr, ret) : ERR_NOT_FOUND;
  *ret = principal_ref(configured);
  return 0;
}

static bool links_of(const char *words, struct users_links *out) {
  out->count = 0;
  for (struct slice name; words_next(&words, &name);) {
    if (out->count == USERS_LINKS_MAX) return false;
    struct users_link *link = &out->items[out->count];
    snprintf(link->name, sizeof link->name, "%.*s", (int)name.len, (const char *)name.data);
    link->id = RIGHTS_ANY_ID;
    if (name.len < sizeof link->name && link_name_valid(link->name)) out->count++;
  }
  return true;
}

_waits_ int await_users_external(struct users *u, const struct users_external *who,
                                 struct principal **ret) {
  struct users_links policies, groups;
  if (!links_of(who->policies, &policies) || !links_of(who->groups, &groups)) return ERR_TOO_LARGE;
  struct principal *p = principal_new(who->name, who->canonical_id);
  if (!p) return ERR_SLOW_DOWN;
  p->is_external = p->needs_policy = true;
  p->dialect = u->config->server.dialect;
  p->claims = json_incref(who->claims);
  p->read_ms = env_now_ms(fiber_env());
  return principal_complete(u, p, &policies, &groups, ret);
}

/* ---- stored keys ---- */

static void wait_answer(struct users *u, struct users_wait *w, int err,
                        struct s3_identity *identity) {
  /* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): success comes with an identity. */
  if (err == 0 && identity->expires_ms && env_wall_ms(u->o->env) >= identity->expires_ms)
    err = ERR_NOT_FOUND;
  w->found(w, err, err == 0 ? s3_identity_ref(identity) : nullptr);
}

/* Caches the result, and reports it to all waiting requests. */
static void read_report(struct env_timer *timer) {
  struct users_read *r = container_of(timer, struct users_read, report);
  struct users *u = r->u;
  struct s3_identity *identity = r->identity;
  const struct slice key = slice_str(r->key.access_key);
  const int err = r->err;
  INVARIANT(err < 0 ||
            ((r->configured || r->key.enabled) && slice_eq(key, slice_str(identity->access_key))));
  if (err == 0 && r->unseen) users_cache_read_found(u->cache);
  if (err == 0 && !r->configured) users_cache_store(u->cache, identity, r->began_ms);
  struct users_refusal *refusal =
      err == ERR_NOT_FOUND ? users_cache_store_absent(u->cache, key, r->began_ms) : nullptr;
  if (refusal) *refusal = r->refusal;
  list_remove(&r->link);
  u->reading--;
  u->o->running--;
  struct s3_identity *stale = nullptr;
  if (err < 0 && err != ERR_NOT_FOUND) {
    stale = users_cache_find(u->cache, key, env_now_ms(u->o->env), USERS_CACHE_STALE_MS);
    if (stale) s3_identity_ref(stale);
  }
  while (!list_empty(&r->waiting)) {
    struct users_wait *w = container_of(list_pop_front(&r->waiting), struct users_wait, link);
    bool old = stale && w->stale_ok;
    wait_answer(u, w, old ? 0 : err, old ? stale : identity);
  }
  s3_identity_unref(stale);
  s3_identity_unref(identity);
  explicit_bzero(r, sizeof *r);
  free(r);
}

/* Reads the user of r->key, and makes r->identity. */
static _waits_ int identity_load(struct users_read *r) {
  const struct key_record *k = &r->key;
  struct principal *p = configured_find(r->u, k->canonical_id);
  if (p && strcmp(p->name, k->user) == 0) {
    const int err = read_admit(r, p);
    if (err < 0) return err;
    principal_ref(p);
  } else {
    bool disabled = false;
    const int err = principal_read(r->u, k->user, &disabled, &p);
    r->refusal.cause = disabled ? "does not work, because the user is disabled"
                                : "does not work, because the user was removed";
    if (err != 0) return err;
    r->began_ms = MIN(r->began_ms, p->read_ms);
  }
  struct s3_identity *i = r->identity = s3_identity_new(p);
  principal_unref(p);
  if (!i) return -ENOMEM;
  if (strcmp(p->canonical_id, k->canonical_id) != 0 && !SITE_MUTANT(key_outlives_user))
    return ERR_NOT_FOUND;
  memcpy(i->access_key, k->access_key, sizeof i->access_key);
  memcpy(i->secret_key, k->secret_key, sizeof i->secret_key);
  i->life =
      (struct s3_key_life){k->created_ms, p->created_ms, k->times_disabled, p->times_disabled};
  i->key_dialect = k->dialect;
  i->expires_ms = k->expires_ms;
  const char *why;
  const int err = s3_key_policy_parse(k->policy, k->dialect, &i->policy, &i->json, &why);
  policy_flaw_warn(i->json, "key", i->access_key);
  return err;
}

static _waits_ void loader_main(void *arg) {
  struct users *u = arg;
  for (struct list *link; (link = list_pop_front(&u->queue));) {
    struct users_read *r = container_of(link, struct users_read, queue_link);
    r->err = r->configured ? configured_load(r) : identity_load(r);
    env_timer_start(u->o->env, &r->report, 0);
  }
}

static int read_enqueue(struct users_read *r) {
  struct users *u = r->u;
  const unsigned share = FIBERS_MAX / 4 / MAX(u->config->server.workers, 1u);
  list_push_back(&u->queue, &r->queue_link);
  if (u->loaders.count >= MIN((unsigned)USERS_LOADERS_MAX, share)) return 0;
  const int err = fiber_start(u->o->env, &u->loaders, "identity", loader_main, u);
  if (err == 0 || u->loaders.count > 0) return 0;
  list_remove(&r->queue_link);
  return err;
}

/* Another host may have the encryption key, so the client is told to try again. */
static int read_open(struct users_read *r) {
  if (key_record_open(&r->key, r->u->config) == 0) return 0;
  log_limited(LOG_ERROR, LOG_LIMIT_REFUSAL_MS, nullptr, "encryption",
              "cannot decrypt the secret of the access key %s, which needs the encryption key %s",
              r->key.access_key, secret_key_name(r->key.sealed_secret));
  return ERR_UNAVAILABLE;
}

static void read_key(void *arg, int err, struct slice text, const char *etag) {
  struct users_read *r = arg;
  _cleanup_(key_record_wipe) struct key_record key;
  if (err == 0) err = key_record_parse(text, &key);
  if (err == 0) memcpy(r->refusal.user, key.user, sizeof key.user);
  if (err == 0 && !key.enabled) r->refusal.cause = "is disabled";
  if (err == 0 && key.enabled && strcmp(key.access_key, r->key.access_key) == 0) {
    r->key = key;
    err = read_open(r);
    if (err == 0) err = read_enqueue(r);
    if (err == 0) return;
  }
  r->err = err == 0 || err == ERR_NO_SUCH_KEY ? ERR_NOT_FOUND : err;
  read_report(&r->report);
}

static int read_start(struct users *u, struct slice access_key, bool unseen, struct users_wait *w) {
  char name[USERS_KEY_BYTES_MAX];
  struct users_read *r = calloc(1, sizeof *r);
  if (!r) return ERR_SLOW_DOWN;
  memcpy(r->key.access_key, access_key.data, access_key.len);
  users_key(ACCESS_KEY_PREFIX, r->key.access_key, name);
  r->u = u;
  r->unseen = unseen;
  r->report.fire = read_report;
  r->began_ms = env_now_ms(u->o->env);
  list_init(&r->waiting);
  r->configured = configured_key_find(u, access_key);
  int err = r->configured ? read_enqueue(r)
                          : doc_read_start(u->o, &users_set, slice_str(name), read_key, r);
  if (err < 0) {
    free(r);
    return ERR_SLOW_DOWN;
  }
  list_push_back(&u->reads, &r->link);
  u->reading++;
  u->o->running++;
  list_push_back(&r->waiting, &w->link);
  return 0;
}

void users_find(struct users *u, struct slice access_key, struct users_wait *w) {
  if (users_are_outdated(u)) {
    wait_answer(u, w, ERR_UNAVAILABLE, nullptr);
    return;
  }
  struct s3_identity **configured = configured_key_find(u, access_key);
  if (configured && is_admitted(u, (unsigned)(configured - u->configured))) {
    wait_answer(u, w, 0, *configured);
    return;
  }
  if (!u->o) {
    wait_answer(u, w, ERR_NOT_FOUND, nullptr);
    return;
  }
  uint64_t now_ms = env_now_ms(u->o->env);
  const uint64_t aged_ms = caches_now_ms(u->o, CACHED_USERS, USERS_CACHE_FRESH_MS);
  struct s3_identity *fresh = users_cache_find(u->cache, access_key, aged_ms, USERS_CACHE_FRESH_MS);
  if (fresh) {
    wait_answer(u, w, 0, fresh);
    return;
  }
  if ((!configured && !access_key_valid(access_key)) ||
      users_cache_absent(u->cache, access_key, aged_ms)) {
    wait_answer(u, w, ERR_NOT_FOUND, nullptr);
    return;
  }
  for (struct list *l = u->reads.next; l != &u->reads; l = l->next) {
    struct users_read *r = container_of(l, struct users_read, link);
    if (!slice_eq(access_key, slice_str(r->key.access_key))) continue;
    if (r->began_ms + USERS_CACHE_FRESH_MS < aged_ms && !SITE_MUTANT(old_read_joined)) continue;
    list_push_back(&r->waiting, &w->link);
    return;
  }
  bool seen = configured || users_cache_find(u->cache, access_key, now_ms, UINT64_MAX) != nullptr;
  bool room = seen || (u->reading < USERS_READS_MAX && users_cache_may_read(u->cache, now_ms));
  int err = room ? read_start(u, access_key, !seen, w) : ERR_SLOW_DOWN;
  if (err < 0) wait_answer(u, w, err, nullptr);
}

struct users_refusal users_refusal_of(struct users *u, struct slice access_key) {
  struct users_refusal refusal = {0};
  if (!u->o || !access_key_valid(access_key)) return refusal;
  const uint64_t now_ms = env_now_ms(u->o->env);
  const struct users_refusal *absent = users_cache_refusal(u->cache, access_key, now_ms);
  if (absent) return *absent;
  const struct s3_identity *known = users_cache_find(u->cache, access_key, now_ms, UINT64_MAX);
  if (known && known->expires_ms) {
    refusal.cause = "has expired";
    memcpy(refusal.user, known->principal->name, sizeof refusal.user);
  }
  return refusal;
}

void users_found_for_fiber(struct users_wait *w, int err, struct s3_identity *identity) {
  struct fiber_wait *wait = &container_of(w, struct users_fiber_wait, users)->fiber;
  *(struct s3_identity **)wait->result = identity;
  fiber_done(wait, err);
}

_waits_ int await_users_find(struct users *u, struct slice access_key, bool stale_ok,
                             struct s3_identity **ret) {
  struct users_fiber_wait wait = {{users_found_for_fiber, stale_ok}, FIBER_WAIT(ret)};
  users_find(u, access_key, &wait.users);
  return fiber_await(&wait.fiber, 0);
}

int users_exists(struct users *u, struct slice name_or_id, doc_read_cb cb, void *arg) {
  char name[CONFIG_CANONICAL_ID_LEN + 1] = "", key[USERS_KEY_BYTES_MAX];
  if (name_or_id.len >= sizeof name) return ERR_NO_SUCH_KEY;
  memcpy(name, name_or_id.data, name_or_id.len);
  if (canonical_id_valid(name) || users_configured(u, name)) return 0;
  if (!u->o || !user_name_valid(name)) return ERR_NO_SUCH_KEY;
  users_key(USER_KEY_PREFIX, name, key);
  return doc_read_start(u->o, &users_set, slice_str(key), cb, arg) < 0 ? ERR_SLOW_DOWN : 1;
}
