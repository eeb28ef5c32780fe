/* rights.c: see rights.h. A load works through a queue of wants, to which each group adds its
 * policies. The principal gets them in the queue's order, so every host names the same
 * statement. */
#include "server/identity/rights.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/cache.h"
#include "config/base/err.h"
#include "server/identity/builtin.h"
#include "storage/object/doc/doc.h"

#define RIGHTS_CACHE_SETS 1024
#define LOAD_READS_MAX 8 /* at once */

/* What a read found under the key of a group or policy. */
struct known {
  unsigned refs;
  bool absent, unreadable;
  uint64_t id, read_ms;
  char etag[ETAG_BYTES_MAX + 1];
  struct policy *policy;
  struct group_record *group;
};

struct rights {
  struct object_layer *o;
  struct cache *cache; /* of struct known *, each with a reference */
  struct policy *builtin[BUILTIN_POLICIES], *builtin_minio[BUILTIN_POLICIES];
};

struct want {
  struct list link;
  struct load *load;
  bool is_group;
  struct users_link to;
  const char *group; /* through which a policy comes */
  char key[USERS_KEY_BYTES_MAX];
  uint64_t began_ms;
  struct known *known; /* NULL unless it has been read */
  bool answered;
};

struct load {
  struct rights *rights;
  struct principal *principal;
  struct list unasked, asked, applied;
  unsigned reading;
  int err;
  void (*cb)(void *arg, int err);
  void *arg;
};

static void load_advance(struct load *l);

/* ---- what is known ---- */

static void known_unref(struct known *k) {
  if (!k || --k->refs > 0) return;
  policy_free(k->policy);
  free(k->group);
  free(k);
}

static void known_release(void *value) {
  known_unref(*(struct known **)value);
}

static struct known *known_find(struct rights *r, const char *key, uint64_t age_max_ms) {
  struct known *const *at = cache_find(r->cache, slice_str(key), env_now_ms(r->o->env), age_max_ms);
  if (at) (*at)->refs++;
  return at ? *at : NULL;
}

static int known_parse(struct known *k, bool is_group, struct slice text) {
  if (is_group) {
    k->group = malloc(sizeof *k->group);
    int err = k->group ? group_record_parse(text, k->group) : -ENOMEM;
    if (err == 0) k->id = k->group->id;
    return err;
  }
  const char *why;
  struct policy_record *record = malloc(sizeof *record);
  int err = record ? policy_record_parse(text, record) : -ENOMEM;
  if (err == 0) k->id = record->id;
  if (err == 0)
    err = policy_parse_identity(slice_str(record->document), record->dialect, &k->policy, &why);
  free(record);
  return err;
}

/* Returns a reference to what the read has found, or NULL without memory. */
static struct known *known_of(const struct want *w, bool absent, struct slice text,
                              const char *etag) {
  struct known *k = known_find(w->load->rights, w->key, UINT64_MAX);
  if (k && !absent && !k->absent && !k->unreadable && strcmp(k->etag, etag) == 0) return k;
  known_unref(k);
  k = calloc(1, sizeof *k);
  if (!k) return NULL;
  *k = (struct known){.refs = 1, .absent = absent, .id = RIGHTS_ANY_ID};
  if (absent) return k;
  snprintf(k->etag, sizeof k->etag, "%s", etag);
  int err = known_parse(k, w->is_group, text);
  k->unreadable = err < 0;
  if (err == -ENOMEM) known_unref(TAKE(k));
  return k;
}

/* ---- one load ---- */

static void load_want(struct load *l, const struct users_links *links, bool is_group,
                      const char *group) {
  for (unsigned i = 0; i < links->count; i++) {
    struct want *w = calloc(1, sizeof *w);
    if (!w) {
      l->err = ERR_SLOW_DOWN;
      return;
    }
    *w = (struct want){.load = l, .is_group = is_group, .to = links->items[i], .group = group};
    users_key(is_group ? GROUP_KEY_PREFIX : POLICY_KEY_PREFIX, w->to.name, w->key);
    list_push_back(&l->unasked, &w->link);
  }
}

static void want_read(void *arg, int err, struct slice text, const char *etag) {
  struct want *w = arg;
  struct load *l = w->load;
  l->reading--;
  w->answered = true;
  if (err == 0 || err == ERR_NO_SUCH_KEY) {
    w->known = known_of(w, err < 0, text, etag);
    err = w->known ? 0 : ERR_SLOW_DOWN;
  }
  if (err < 0) {
    l->err = err == ERR_SLOW_DOWN ? err : ERR_UNAVAILABLE;
  } else {
    struct known **at = cache_store(l->rights->cache, slice_str(w->key), w->began_ms);
    w->known->read_ms = MAX(w->known->read_ms, w->began_ms);
    if (at) *at = w->known;
    if (at) w->known->refs++;
  }
  load_advance(l);
}

static void want_ask(struct want *w) {
  struct load *l = w->load;
  struct rights *r = l->rights;
  const bool builtin = !w->is_group && builtin_policy_find(w->to.name) >= 0;
  w->answered = !r->o || (builtin && l->principal->dialect != DIALECT_MINIO);
  if (w->answered) return;
  w->known = known_find(r, w->key, RIGHTS_REUSE_MS);
  w->answered = w->known != NULL;
  if (w->answered) return;
  w->began_ms = env_now_ms(r->o->env);
  if (doc_read_start(r->o, &users_set, slice_str(w->key), want_read, w) < 0)
    l->err = ERR_SLOW_DOWN;
  else
    l->reading++;
}

/* Gives the principal what the want has found. */
static int want_apply(struct want *w) {
  struct principal *p = w->load->principal;
  const struct known *k = w->known;
  const int builtin = w->is_group ? -1 : builtin_policy_find(w->to.name);
  const struct rights *r = w->load->rights;
  const bool minio = p->dialect == DIALECT_MINIO;
  if (k) p->read_ms = MIN(p->read_ms, k->read_ms);
  if (builtin >= 0) {
    struct policy *standard = (minio ? r->builtin_minio : r->builtin)[builtin];
    return principal_add_grant(p, k && !k->absent ? k->policy : standard, w->to.name, w->group);
  }
  if (!k) return 0;
  bool another = w->to.id != RIGHTS_ANY_ID && k->id != RIGHTS_ANY_ID && k->id != w->to.id;
  if (k->absent || another) return 0;
  if (!w->is_group) return principal_add_grant(p, k->policy, w->to.name, w->group);
  if (!k->unreadable && !k->group->enabled) {
    p->in_disabled_group = minio && p->is_stored;
    return 0;
  }
  const char *group = principal_add_group(p, w->to.name);
  if (!group) return -ENOMEM;
  if (k->unreadable) return principal_add_grant(p, NULL, NULL, group);
  load_want(w->load, &k->group->policies, false, group);
  return 0;
}

static struct want *want_first(struct list *queue) {
  return list_empty(queue) ? NULL : container_of(queue->next, struct want, link);
}

static void wants_free(struct list *queue) {
  for (struct list *at = queue->next, *next; at != queue; at = next) {
    struct want *w = container_of(at, struct want, link);
    next = at->next;
    known_unref(w->known);
    free(w);
  }
}

static void load_advance(struct load *l) {
  while (l->err == 0) {
    struct want *oldest = want_first(&l->asked), *next = want_first(&l->unasked);
    if (oldest && oldest->answered) {
      if (want_apply(oldest) < 0) l->err = ERR_SLOW_DOWN;
      list_remove(&oldest->link);
      list_push_back(&l->applied, &oldest->link);
    } else if (next && l->reading < LOAD_READS_MAX) {
      list_remove(&next->link);
      list_push_back(&l->asked, &next->link);
      want_ask(next);
    } else {
      break;
    }
  }
  if (l->reading > 0) return;
  wants_free(&l->applied);
  wants_free(&l->asked);
  wants_free(&l->unasked);
  l->cb(l->arg, l->err);
  free(l);
}

void rights_load(struct rights *r, struct principal *p, const struct users_links *policies,
                 const struct users_links *groups, void (*cb)(void *arg, int err), void *arg) {
  struct load *l = calloc(1, sizeof *l);
  if (!l) {
    cb(arg, ERR_SLOW_DOWN);
    return;
  }
  *l = (struct load){.rights = r, .principal = p, .cb = cb, .arg = arg};
  list_init(&l->applied);
  list_init(&l->asked);
  list_init(&l->unasked);
  load_want(l, policies, false, NULL);
  load_want(l, groups, true, NULL);
  load_advance(l);
}

int rights_new(struct object_layer *o, struct rights **ret_rights) {
  const struct cache_args args = {.sets = RIGHTS_CACHE_SETS,
                                  .name_bytes_max = USERS_KEY_BYTES_MAX,
                                  .value_bytes = sizeof(struct known *),
                                  .release = known_release};
  const char *why;
  struct rights *r = calloc(1, sizeof *r);
  if (!r) return -ENOMEM;
  r->o = o;
  int err = o ? cache_new(&args, &r->cache) : 0;
  for (int i = 0; i < BUILTIN_POLICIES && err == 0; i++) {
    const struct slice text = slice_str(builtin_policies[i].document);
    err = policy_parse_identity(text, DIALECT_AWS, &r->builtin[i], &why);
    if (err == 0) err = policy_parse_identity(text, DIALECT_MINIO, &r->builtin_minio[i], &why);
  }
  if (err < 0) {
    rights_free(r);
    return err;
  }
  *ret_rights = r;
  return 0;
}

void rights_free(struct rights *r) {
  if (!r) return;
  for (int i = 0; i < BUILTIN_POLICIES; i++) {
    policy_free(r->builtin[i]);
    policy_free(r->builtin_minio[i]);
  }
  cache_free(r->cache);
  free(r);
}
