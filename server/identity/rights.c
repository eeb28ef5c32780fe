/* rights.c: see rights.h. The principal gets its policies in the order of the links, whichever read
 * ends first, so every host names the same statement as the reason for a verdict. */
#include "server/identity/rights.h"

#include "config/base/cache.h"
#include "config/base/invariant.h"
#include "config/util/site_mutant.h"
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

/* The look-up of one link. */
struct lookup {
  struct rights *rights;
  const struct users_link *link;
  bool is_group;
  const char *group; /* through which a policy comes */
  char key[USERS_KEY_BYTES_MAX];
  uint64_t began_ms;
  struct fiber_wait wait;
  struct known *known; /* stays NULL if no stored document can apply */
};

struct lookups {
  struct lookup *items;
  unsigned count;
};

/* ---- the cache ---- */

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
  if (SITE_MUTANT(policy_cached_for_ever)) age_max_ms = UINT64_MAX;
  const uint64_t now_ms = caches_now_ms(r->o, CACHED_USERS, RIGHTS_REUSE_MS);
  struct known *const *at = cache_find(r->cache, slice_str(key), now_ms, age_max_ms);
  if (at) (*at)->refs++;
  return at ? *at : nullptr;
}

static int known_parse(struct known *k, bool is_group, struct slice text) {
  if (is_group) {
    k->group = xcalloc(1, sizeof *k->group);
    const int err = group_record_parse(text, k->group);
    if (err == 0) k->id = k->group->id;
    return err;
  }
  const char *why;
  _cleanup_free_ struct policy_record *record = xcalloc(1, sizeof *record);
  const int err = policy_record_parse(text, record);
  if (err < 0) return err;
  k->id = record->id;
  return policy_parse_identity(slice_str(record->document), record->dialect, &k->policy, &why);
}

/* Returns a reference to what the read has found, or NULL without memory. */
static struct known *known_of(const struct lookup *l, bool absent, struct slice text,
                              const char *etag) {
  struct known *k = known_find(l->rights, l->key, UINT64_MAX);
  if (k && !absent && !k->absent && !k->unreadable && strcmp(k->etag, etag) == 0) return k;
  known_unref(k);
  k = xcalloc(1, sizeof *k);
  *k = (struct known){.refs = 1, .absent = absent, .id = RIGHTS_ANY_ID};
  if (absent) return k;
  snprintf(k->etag, sizeof k->etag, "%s", etag);
  const int err = known_parse(k, l->is_group, text);
  k->unreadable = err < 0;
  if (err == -ENOMEM) known_unref(TAKE(k));
  return k;
}

/* ---- one link ---- */

static int builtin_of(const struct lookup *l) {
  return l->is_group ? -1 : builtin_policy_find(l->link->name);
}

/* Only the dialect minio lets a stored policy override a built-in one. */
static bool needs_document(const struct lookup *l, const struct principal *p) {
  return l->rights->o && (builtin_of(l) < 0 || p->dialect == DIALECT_MINIO);
}

static void lookup_done(void *arg, int err, struct slice text, const char *etag) {
  struct lookup *l = arg;
  if (err < 0 && err != ERR_NO_SUCH_KEY) {
    fiber_done(&l->wait, err == ERR_SLOW_DOWN ? err : ERR_UNAVAILABLE);
    return;
  }
  l->known = known_of(l, err < 0, text, etag);
  if (l->known) {
    struct known **cached = cache_store(l->rights->cache, slice_str(l->key), l->began_ms);
    l->known->read_ms = MAX(l->known->read_ms, l->began_ms);
    if (cached) *cached = l->known;
    if (cached) l->known->refs++;
  }
  fiber_done(&l->wait, l->known ? 0 : ERR_SLOW_DOWN);
}

static void lookup_start(struct lookup *l, const struct principal *p) {
  struct rights *r = l->rights;
  l->wait = FIBER_WAIT(nullptr);
  users_key(l->is_group ? GROUP_KEY_PREFIX : POLICY_KEY_PREFIX, l->link->name, l->key);
  if (!needs_document(l, p) || (l->known = known_find(r, l->key, RIGHTS_REUSE_MS))) {
    fiber_done(&l->wait, 0);
    return;
  }
  l->began_ms = env_now_ms(r->o->env);
  if (doc_read_start(r->o, &users_set, slice_str(l->key), lookup_done, l) < 0)
    fiber_done(&l->wait, ERR_SLOW_DOWN);
}

/* ---- one principal ---- */

static void lookups_add(struct lookups *list, struct rights *r, const struct users_links *links,
                        bool is_group, const char *group) {
  if (links->count == 0) return;
  list->items =
      alloc_checked(reallocarray(list->items, list->count + links->count, sizeof *list->items));
  for (unsigned i = 0; i < links->count; i++)
    list->items[list->count++] = (struct lookup){r, &links->items[i], is_group, group};
}

static void lookups_free(struct lookups *list) {
  for (unsigned i = 0; i < list->count; i++) known_unref(list->items[i].known);
  free(list->items);
}

/* Gives the principal a policy or a group. A group adds its policies to `inherited`. */
static int lookup_apply(const struct lookup *l, struct principal *p, struct lookups *inherited) {
  const struct known *k = l->known;
  const struct users_link *link = l->link;
  const bool minio = p->dialect == DIALECT_MINIO;
  const int builtin = builtin_of(l);
  INVARIANT(k || !needs_document(l, p)); /* An unread document may hold a Deny. */
  if (k) p->read_ms = MIN(p->read_ms, k->read_ms);
  if (builtin >= 0) {
    struct policy *standard = (minio ? l->rights->builtin_minio : l->rights->builtin)[builtin];
    return principal_add_grant(p, k && !k->absent ? k->policy : standard, link->name, l->group);
  }
  if (!k || k->absent) return 0;
  if (link->id != RIGHTS_ANY_ID && k->id != RIGHTS_ANY_ID && k->id != link->id &&
      !SITE_MUTANT(link_by_name))
    return 0;
  if (!l->is_group) return principal_add_grant(p, k->policy, link->name, l->group);
  const bool disabled = !k->unreadable && !k->group->enabled;
  p->in_disabled_group |= disabled && minio && p->is_stored;
  const char *group = principal_add_group(p, link->name, disabled);
  if (!group) return -ENOMEM;
  if (k->unreadable) return principal_add_grant(p, nullptr, nullptr, group);
  lookups_add(inherited, l->rights, &k->group->policies, false, group);
  return 0;
}

/* The reads overlap within this one fiber. After an error it waits for those that have started. */
static _waits_ int lookups_run(const struct lookups *list, struct principal *p,
                               struct lookups *inherited) {
  int err = 0;
  for (unsigned i = 0, started = 0;; i++) {
    while (err == 0 && started < MIN(list->count, i + LOAD_READS_MAX))
      lookup_start(&list->items[started++], p);
    if (i == started) return err;
    const int read_err = fiber_await(&list->items[i].wait, 0);
    if (err == 0) err = read_err;
    if (err == 0 && lookup_apply(&list->items[i], p, inherited) < 0) err = ERR_SLOW_DOWN;
  }
}

_waits_ int rights_load(struct rights *r, struct principal *p, const struct users_links *policies,
                        const struct users_links *groups) {
  _cleanup_(lookups_free) struct lookups own = {0}, inherited = {0};
  INVARIANT(p->refs == 1); /* No request may be judged by a part of the policies. */
  lookups_add(&own, r, policies, false, nullptr);
  lookups_add(&own, r, groups, true, nullptr);
  const int err = lookups_run(&own, p, &inherited);
  return err < 0 ? err : lookups_run(&inherited, p, nullptr);
}

int rights_new(struct object_layer *o, struct rights **ret_rights) {
  const struct cache_args args = {.sets = RIGHTS_CACHE_SETS,
                                  .name_bytes_max = USERS_KEY_BYTES_MAX,
                                  .value_bytes = sizeof(struct known *),
                                  .release = known_release};
  const char *why;
  struct rights *r = xcalloc(1, sizeof *r);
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
