/* users.c: see users.h. */
#include "server/identity/users.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "server/identity/users_cache.h"
#include "server/identity/users_record.h"
#include "server/policy/policy_flaw.h"
#include "storage/object/doc/doc.h"

struct users {
  struct object_layer *o;
  struct users_cache *cache;
  struct s3_identity **configured; /* one for each key of the configuration */
  unsigned configured_count;
  struct list reads;
  unsigned reading;
};

/* One key that is being read. */
struct users_read {
  struct users *u;
  struct list link, waiting;
  uint64_t began_ms;
  struct key_record key;
  struct s3_key_life life;
};

/* ---- the users of the configuration ---- */

static struct s3_identity *configured_new(const struct config_user *from, const char *access_key,
                                          const char *secret_key, const char *policy) {
  struct s3_identity *i = s3_identity_new();
  if (!i) return NULL;
  snprintf(i->name, sizeof i->name, "%s", from->name);
  snprintf(i->display_name, sizeof i->display_name, "%s",
           from->display_name ? from->display_name : from->name);
  snprintf(i->email, sizeof i->email, "%s", from->email ? from->email : "");
  snprintf(i->access_key, sizeof i->access_key, "%s", access_key);
  snprintf(i->secret_key, sizeof i->secret_key, "%s", secret_key);
  if (from->canonical_id)
    snprintf(i->canonical_id, sizeof i->canonical_id, "%s", from->canonical_id);
  else
    s3_canonical_id_of(i->name, i->canonical_id);
  i->is_root = strcmp(i->name, S3_ROOT_NAME) == 0;
  const char *why;
  if (!policy || s3_identity_set_policy(i, policy, &why) == 0) return i;
  log_error("server", "user %s, key %s: policy: %s", i->name, i->access_key, why);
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
    for (unsigned k = 0; k <= from->key_count; k++) {
      const struct config_key first = {from->access_key, from->secret_key, from->policy};
      const struct config_key *key = k == 0 ? &first : &from->keys[k - 1];
      struct s3_identity *one = configured_new(from, key->access_key, key->secret_key, key->policy);
      if (!one) return -ENOMEM;
      u->configured[u->configured_count++] = one;
    }
  }
  return 0;
}

/* A flaw is only a warning here, because a file that has worked must still start. */
static int policy_check(const char *access_key, const char *policy, int line, const char *field,
                        const struct config *s, struct config_error *err) {
  const char *why;
  struct s3_identity *tried = policy ? s3_identity_new() : NULL;
  int ret = tried ? s3_identity_set_policy(tried, policy, &why) : 0;
  if (tried) policy_flaw_warn(tried->json, "key", access_key);
  s3_identity_unref(tried);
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

const struct s3_identity *users_configured(const struct users *u, const char *name_or_id) {
  for (unsigned i = 0; i < u->configured_count; i++) {
    const struct s3_identity *c = u->configured[i];
    if (strcmp(c->name, name_or_id) == 0 || strcmp(c->canonical_id, name_or_id) == 0) return c;
  }
  return NULL;
}

const struct s3_identity *users_configured_email(const struct users *u, struct slice email) {
  for (unsigned i = 0; i < u->configured_count && email.len > 0; i++)
    if (slice_eq(email, slice_str(u->configured[i]->email))) return u->configured[i];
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
  list_init(&u->reads);
  int err = users_cache_new(&u->cache);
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
  free(u);
}

/* ---- the stored ones ---- */

static void wait_answer(struct users_wait *w, int err, struct s3_identity *identity) {
  w->found(w, err, err == 0 ? s3_identity_ref(identity) : NULL);
}

/* Reports to all waiting requests, and takes over the reference to `identity`. */
static void read_report(struct users_read *r, int err, struct s3_identity *identity) {
  struct users *u = r->u;
  struct slice key = slice_str(r->key.access_key);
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
    wait_answer(w, old ? 0 : err, old ? stale : identity);
  }
  s3_identity_unref(stale);
  s3_identity_unref(identity);
  explicit_bzero(r, sizeof *r);
  free(r);
}

static void read_identity(struct users_read *r, const char *display_name, const char *email) {
  struct s3_identity *i = s3_identity_new();
  int err = i ? 0 : -ENOMEM;
  if (i) {
    const struct key_record *k = &r->key;
    snprintf(i->name, sizeof i->name, "%s", k->user);
    memcpy(i->canonical_id, k->canonical_id, sizeof i->canonical_id);
    snprintf(i->display_name, sizeof i->display_name, "%s", display_name);
    snprintf(i->email, sizeof i->email, "%s", email);
    memcpy(i->access_key, k->access_key, sizeof i->access_key);
    memcpy(i->secret_key, k->secret_key, sizeof i->secret_key);
    i->life = r->life;
    i->is_root = strcmp(i->name, S3_ROOT_NAME) == 0;
    const char *why;
    err = s3_identity_set_policy(i, k->policy, &why);
    policy_flaw_warn(i->json, "key", i->access_key);
  }
  if (err < 0) s3_identity_unref(TAKE(i));
  read_report(r, err, i);
}

static void read_user(void *arg, int err, struct slice text, const char *etag) {
  struct users_read *r = arg;
  struct user_record user;
  (void)etag;
  if (err == 0) err = user_record_parse(text, &user);
  bool his = err == 0 && user.enabled && strcmp(user.canonical_id, r->key.canonical_id) == 0;
  if (!his) {
    read_report(r, err == 0 || err == ERR_NO_SUCH_KEY ? ERR_NOT_FOUND : err, NULL);
    return;
  }
  r->life.user_created_ms = user.created_ms;
  r->life.user_times_disabled = user.times_disabled;
  read_identity(r, user.display_name, user.email);
}

static void read_key(void *arg, int err, struct slice text, const char *etag) {
  struct users_read *r = arg;
  struct key_record key;
  char name[USERS_KEY_BYTES_MAX];
  (void)etag;
  if (err == 0) err = key_record_parse(text, &key);
  bool same = err == 0 && strcmp(key.access_key, r->key.access_key) == 0;
  if (err < 0 || !same || !key.enabled) {
    read_report(r, err == 0 || err == ERR_NO_SUCH_KEY ? ERR_NOT_FOUND : err, NULL);
    return;
  }
  r->key = key;
  r->life.key_created_ms = key.created_ms;
  r->life.key_times_disabled = key.times_disabled;
  explicit_bzero(&key, sizeof key);
  const struct s3_identity *configured = users_configured(r->u, r->key.canonical_id);
  if (configured && strcmp(configured->name, r->key.user) == 0) {
    read_identity(r, configured->display_name, configured->email);
    return;
  }
  users_key(USER_KEY_PREFIX, r->key.user, name);
  err = doc_read_start(r->u->o, &users_set, slice_str(name), read_user, r);
  if (err < 0) read_report(r, err, NULL);
}

static int read_start(struct users *u, struct slice access_key, struct users_wait *w) {
  char name[USERS_KEY_BYTES_MAX];
  struct users_read *r = calloc(1, sizeof *r);
  if (!r) return ERR_SLOW_DOWN;
  memcpy(r->key.access_key, access_key.data, access_key.len);
  users_key(ACCESS_KEY_PREFIX, r->key.access_key, name);
  r->u = u;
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
    wait_answer(w, 0, u->configured[i]);
    return;
  }
  if (!u->o) {
    wait_answer(w, ERR_NOT_FOUND, NULL);
    return;
  }
  uint64_t now_ms = env_now_ms(u->o->env);
  struct s3_identity *fresh = users_cache_find(u->cache, access_key, now_ms, USERS_CACHE_FRESH_MS);
  if (fresh) {
    wait_answer(w, 0, fresh);
    return;
  }
  if (!access_key_valid(access_key) || users_cache_absent(u->cache, access_key, now_ms)) {
    wait_answer(w, ERR_NOT_FOUND, NULL);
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
  int err = room ? read_start(u, access_key, w) : ERR_SLOW_DOWN;
  if (err < 0) wait_answer(w, err, NULL);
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
