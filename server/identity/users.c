/* users.c: see users.h. */
#include "server/identity/users.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/log.h"
#include "config/config.h"
#include "server/identity/policy/policy_flaw.h"
#include "server/identity/rights.h"
#include "server/identity/users_cache.h"
#include "server/identity/users_record.h"
#include "storage/object/doc/doc.h"

struct users {
  struct object_layer *o;
  const struct config *config;
  struct users_cache *cache;
  struct rights *rights;
  struct s3_identity **configured; /* one for each key of the configuration */
  unsigned configured_count;
  struct list reads, scans;
  unsigned reading;
};

/* One key that is being read. */
struct users_read {
  struct users *u;
  struct list link, waiting;
  uint64_t began_ms;
  struct key_record key;
  bool unseen; /* It counts against the limit of users_cache_may_read. */
};

/* ---- the users of the configuration ---- */

static struct principal *configured_principal(const struct config_user *from) {
  struct principal *p = principal_new(from->name, from->canonical_id);
  if (!p) return NULL;
  if (from->display_name)
    snprintf(p->display_name, sizeof p->display_name, "%s", from->display_name);
  snprintf(p->email, sizeof p->email, "%s", from->email ? from->email : "");
  p->is_root = strcmp(p->name, S3_ROOT_NAME) == 0;
  if (p->is_root) p->root_key = from->access_key;
  return p;
}

static struct s3_identity *configured_new(struct principal *p, const struct config_key *key) {
  struct s3_identity *i = s3_identity_new(p);
  if (!i) return NULL;
  snprintf(i->access_key, sizeof i->access_key, "%s", key->access_key);
  snprintf(i->secret_key, sizeof i->secret_key, "%s", key->secret_key);
  const char *why;
  if (!key->policy ||
      s3_key_policy_parse(key->policy, DIALECT_AWS, &i->policy, &i->json, &why) == 0)
    return i;
  log_error("server", "user %s, key %s: policy: %s", p->name, i->access_key, why);
  s3_identity_unref(i);
  return NULL;
}

static int configured_fill(struct users *u, const struct config *s) {
  unsigned count = 0;
  for (unsigned i = 0; i < s->user_count; i++) count += 1 + s->users[i].key_count;
  u->configured = calloc(count + 1, sizeof(struct s3_identity *)); /* never of size 0 */
  if (!u->configured) return -ENOMEM;
  for (unsigned i = 0; i < s->user_count; i++) {
    const struct config_user *from = &s->users[i];
    const struct config_key first = {from->access_key, from->secret_key, from->policy};
    struct principal *p = configured_principal(from);
    for (unsigned k = 0; p && k <= from->key_count; k++) {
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
  struct policy *json = NULL;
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
  return NULL;
}

const struct principal *users_configured(const struct users *u, const char *name_or_id) {
  return configured_find(u, name_or_id);
}

const struct principal *users_configured_email(const struct users *u, struct slice email) {
  for (unsigned i = 0; i < u->configured_count && email.len > 0; i++) {
    const struct principal *c = u->configured[i]->principal;
    if (slice_eq(email, slice_str(c->email))) return c;
  }
  return NULL;
}

bool users_configured_key(const struct users *u, struct slice access_key) {
  for (unsigned i = 0; i < u->configured_count; i++)
    if (slice_eq(access_key, slice_str(u->configured[i]->access_key))) return true;
  return false;
}

int users_new(struct object_layer *o, const struct config *s, struct users **ret_users) {
  struct users *u = calloc(1, sizeof *u);
  if (!u) return -ENOMEM;
  u->o = o;
  u->config = s;
  list_init(&u->reads);
  list_init(&u->scans);
  int err = users_cache_new(&u->cache);
  if (err == 0) err = rights_new(o, &u->rights);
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

/* ---- principals ---- */

struct principal_read {
  struct users *u;
  struct principal *principal;
  uint64_t began_ms;
  users_principal_cb cb;
  void *arg;
};

static void principal_loaded(void *arg, int err) {
  struct principal_read *r = arg;
  if (err < 0) principal_unref(TAKE(r->principal));
  r->cb(r->arg, err, r->principal);
  free(r);
}

static void principal_record_read(void *arg, int err, struct slice text, const char *etag) {
  struct principal_read *r = arg;
  struct user_record user;
  (void)etag;
  if (err == 0) err = user_record_parse(text, &user);
  if (err == ERR_NO_SUCH_KEY || (err == 0 && !user.enabled)) err = ERR_NOT_FOUND;
  struct principal *p = r->principal =
      err == 0 ? principal_new(user.name, user.canonical_id) : NULL;
  if (!p) {
    principal_loaded(r, err < 0 ? err : ERR_SLOW_DOWN);
    return;
  }
  memcpy(p->display_name, user.display_name, sizeof p->display_name);
  memcpy(p->email, user.email, sizeof p->email);
  p->is_root = strcmp(p->name, S3_ROOT_NAME) == 0;
  p->is_stored = true;
  p->dialect = user.dialect;
  p->needs_policy = user.needs_policy || user.dialect == DIALECT_MINIO;
  p->created_ms = user.created_ms;
  p->times_disabled = user.times_disabled;
  p->read_ms = r->began_ms;
  rights_load(r->u->rights, p, &user.policies, &user.groups, principal_loaded, r);
}

static struct principal_read *principal_read_new(struct users *u, users_principal_cb cb,
                                                 void *arg) {
  struct principal_read *r = calloc(1, sizeof *r);
  if (r)
    *r = (struct principal_read){u, NULL, u->o ? env_now_ms(u->o->env) : 0, cb, arg};
  else
    cb(arg, ERR_SLOW_DOWN, NULL);
  return r;
}

static void principal_read_stored(struct users *u, const char *name, users_principal_cb cb,
                                  void *arg) {
  char key[USERS_KEY_BYTES_MAX];
  struct principal_read *r = principal_read_new(u, cb, arg);
  users_key(USER_KEY_PREFIX, name, key);
  if (r && doc_read_start(u->o, &users_set, slice_str(key), principal_record_read, r) < 0)
    principal_loaded(r, ERR_SLOW_DOWN);
}

void users_principal(struct users *u, const char *name, users_principal_cb cb, void *arg) {
  struct principal *configured = user_name_valid(name) ? configured_find(u, name) : NULL;
  if (configured)
    cb(arg, 0, principal_ref(configured));
  else if (!u->o || !user_name_valid(name))
    cb(arg, ERR_NOT_FOUND, NULL);
  else
    principal_read_stored(u, name, cb, arg);
}

static bool links_of(const char *const *names, unsigned count, struct users_links *out) {
  out->count = 0;
  for (unsigned i = 0; i < count; i++) {
    if (!link_name_valid(names[i])) continue;
    if (out->count == USERS_LINKS_MAX) return false;
    struct users_link *link = &out->items[out->count++];
    snprintf(link->name, sizeof link->name, "%s", names[i]);
    link->id = RIGHTS_ANY_ID;
  }
  return true;
}

void users_principal_external(struct users *u, const struct users_external *who,
                              users_principal_cb cb, void *arg) {
  struct users_links policies, groups;
  struct principal_read *r = principal_read_new(u, cb, arg);
  if (!r) return;
  bool fits = links_of(who->policies, who->policy_count, &policies) &&
              links_of(who->groups, who->group_count, &groups);
  struct principal *p = r->principal = fits ? principal_new(who->name, who->canonical_id) : NULL;
  if (!p) {
    principal_loaded(r, fits ? ERR_SLOW_DOWN : ERR_TOO_LARGE);
    return;
  }
  p->is_external = p->needs_policy = true;
  p->dialect = u->config->server.dialect;
  p->claims = json_incref(who->claims);
  p->read_ms = r->began_ms;
  rights_load(u->rights, p, &policies, &groups, principal_loaded, r);
}

/* ---- stored keys ---- */

static void wait_answer(struct users *u, struct users_wait *w, int err,
                        struct s3_identity *identity) {
  if (err == 0 && identity->expires_ms && env_wall_ms(u->o->env) >= identity->expires_ms)
    err = ERR_NOT_FOUND;
  w->found(w, err, err == 0 ? s3_identity_ref(identity) : NULL);
}

/* Reports to all waiting requests, and takes over the reference to `identity`. */
static void read_report(struct users_read *r, int err, struct s3_identity *identity) {
  struct users *u = r->u;
  struct slice key = slice_str(r->key.access_key);
  if (err == 0 && r->unseen) users_cache_read_found(u->cache);
  if (err == 0)
    users_cache_store(u->cache, identity, r->began_ms);
  else if (err == ERR_NOT_FOUND)
    users_cache_store_absent(u->cache, key, r->began_ms);
  list_remove(&r->link);
  u->reading--;
  struct s3_identity *stale = NULL;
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

static void read_principal(void *arg, int err, struct principal *p) {
  struct users_read *r = arg;
  const struct key_record *k = &r->key;
  if (err == 0 && strcmp(p->canonical_id, k->canonical_id) != 0) err = ERR_NOT_FOUND;
  struct s3_identity *i = err == 0 ? s3_identity_new(p) : NULL;
  if (err == 0 && !i) err = -ENOMEM;
  if (i) {
    const char *why;
    memcpy(i->access_key, k->access_key, sizeof i->access_key);
    memcpy(i->secret_key, k->secret_key, sizeof i->secret_key);
    i->life =
        (struct s3_key_life){k->created_ms, p->created_ms, k->times_disabled, p->times_disabled};
    i->key_dialect = k->dialect;
    i->expires_ms = k->expires_ms;
    if (p->is_stored) r->began_ms = MIN(r->began_ms, p->read_ms);
    err = s3_key_policy_parse(k->policy, k->dialect, &i->policy, &i->json, &why);
    policy_flaw_warn(i->json, "key", i->access_key);
  }
  principal_unref(p);
  if (err < 0) s3_identity_unref(TAKE(i));
  read_report(r, err, i);
}

static void read_key(void *arg, int err, struct slice text, const char *etag) {
  struct users_read *r = arg;
  struct key_record key;
  (void)etag;
  if (err == 0) err = key_record_parse(text, &key);
  bool same = err == 0 && strcmp(key.access_key, r->key.access_key) == 0;
  if (err < 0 || !same || !key.enabled) {
    read_report(r, err == 0 || err == ERR_NO_SUCH_KEY ? ERR_NOT_FOUND : err, NULL);
    return;
  }
  r->key = key;
  explicit_bzero(&key, sizeof key);
  struct principal *configured = configured_find(r->u, r->key.canonical_id);
  if (configured && strcmp(configured->name, r->key.user) == 0)
    read_principal(r, 0, principal_ref(configured));
  else
    principal_read_stored(r->u, r->key.user, read_principal, r);
}

static int read_start(struct users *u, struct slice access_key, bool unseen, struct users_wait *w) {
  char name[USERS_KEY_BYTES_MAX];
  struct users_read *r = calloc(1, sizeof *r);
  if (!r) return ERR_SLOW_DOWN;
  memcpy(r->key.access_key, access_key.data, access_key.len);
  users_key(ACCESS_KEY_PREFIX, r->key.access_key, name);
  r->u = u;
  r->unseen = unseen;
  r->began_ms = env_now_ms(u->o->env);
  list_init(&r->waiting);
  int err = doc_read_start(u->o, &users_set, slice_str(name), read_key, r);
  if (err < 0) {
    free(r);
    return ERR_SLOW_DOWN;
  }
  list_push_back(&u->reads, &r->link);
  u->reading++;
  list_push_back(&r->waiting, &w->link);
  return 0;
}

void users_find(struct users *u, struct slice access_key, struct users_wait *w) {
  for (unsigned i = 0; i < u->configured_count; i++) {
    if (!slice_eq(access_key, slice_str(u->configured[i]->access_key))) continue;
    wait_answer(u, w, 0, u->configured[i]);
    return;
  }
  if (!u->o) {
    wait_answer(u, w, ERR_NOT_FOUND, NULL);
    return;
  }
  uint64_t now_ms = env_now_ms(u->o->env);
  struct s3_identity *fresh = users_cache_find(u->cache, access_key, now_ms, USERS_CACHE_FRESH_MS);
  if (fresh) {
    wait_answer(u, w, 0, fresh);
    return;
  }
  if (!access_key_valid(access_key) || users_cache_absent(u->cache, access_key, now_ms)) {
    wait_answer(u, w, ERR_NOT_FOUND, NULL);
    return;
  }
  for (struct list *l = u->reads.next; l != &u->reads; l = l->next) {
    struct users_read *r = container_of(l, struct users_read, link);
    if (!slice_eq(access_key, slice_str(r->key.access_key))) continue;
    list_push_back(&r->waiting, &w->link);
    return;
  }
  bool seen = users_cache_find(u->cache, access_key, now_ms, UINT64_MAX) != NULL;
  bool room = seen || (u->reading < USERS_READS_MAX && users_cache_may_read(u->cache, now_ms));
  int err = room ? read_start(u, access_key, !seen, w) : ERR_SLOW_DOWN;
  if (err < 0) wait_answer(u, w, err, NULL);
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
