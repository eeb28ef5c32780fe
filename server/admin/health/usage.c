/* usage.c: reports of what buckets hold; see usage.h. */
#include "server/admin/health/usage.h"

#include "server/admin/health/health.h"
#include "storage/await/iter.h"
#include "storage/object/origin.h"

/* A catalogue lists all buckets, and heal takes reads for clients that it must yield to. */
#define CATALOGUE_MS_PER_BUCKET 10
#define CATALOGUE_HEALING_MS 10000
#define CATALOGUE_WAIT_MS 1500 /* then the page goes on with the last one */
#define CATALOGUE_ENTRIES_MAX 50000
#define CATALOGUE_PAGE 1000
#define CATALOGUE_GROWTH 64
#define ROW_BYTES_TYPICAL 512 /* with its key and its share of the index's pages */
#define FILE_BYTES_EXTRA 6144 /* A chunk file has a header, and wastes half a block. */

/* ---- the catalogue: all buckets with their quotas, and the owners that have a quota ---- */

static size_t catalogue_size(size_t count) {
  return sizeof(struct catalogue) + count * sizeof(struct catalogue_entry);
}

static int catalogue_add(struct catalogue **c, const struct catalogue_entry *e) {
  if ((*c)->count == CATALOGUE_ENTRIES_MAX) return ERR_TOO_LARGE;
  if ((*c)->count % CATALOGUE_GROWTH == 0) {
    struct catalogue *grown = realloc(*c, catalogue_size((*c)->count + CATALOGUE_GROWTH));
    if (!grown) return -ENOMEM;
    *c = grown;
  }
  (*c)->entries[(*c)->count++] = *e;
  return 0;
}

static int catalogue_add_bucket(struct catalogue **c, const struct bucket_info *b) {
  struct catalogue_entry e = {
      .uuid = b->uuid, .pool = b->pool, .move = b->move, .most = QUOTA_UNLIMITED};
  static_assert(sizeof e.name >= sizeof b->name, "an entry holds a bucket's name");
  memcpy(e.name, b->name, sizeof b->name);
  memcpy(e.owner, b->owner, sizeof e.owner);
  const int err = catalogue_add(c, &e);
  (*c)->buckets += err == 0;
  return err;
}

static _waits_ int catalogue_add_buckets(struct object_layer *o, const char *owner,
                                         struct catalogue **c) {
  _cleanup_(iter_free) struct iter it = {o, .page_items = CATALOGUE_PAGE};
  for (const struct bucket_info *b; (b = iter_next_bucket(&it));) {
    const int err = !owner || strcmp(b->owner, owner) == 0 ? catalogue_add_bucket(c, b) : 0;
    if (err < 0) return err;
  }
  return it.err;
}

static void limits_read_done(void *wait, int err, struct limits *limits) {
  *(struct limits **)((struct fiber_wait *)wait)->result = limits;
  fiber_done(wait, err);
}

static _waits_ int catalogue_add_quotas(struct object_layer *o, struct catalogue_entry *user,
                                        struct catalogue **c) {
  _cleanup_free_ struct limits *limits = nullptr;
  struct fiber_wait wait = FIBER_WAIT(&limits);
  const int err = fiber_await(&wait, limits_read_start(o, user->owner, limits_read_done, &wait));
  if (err < 0) return err;
  for (struct catalogue_entry *e = (*c)->entries; e < (*c)->entries + (*c)->buckets; e++) {
    if (strcmp(e->owner, user->owner) != 0) continue;
    const struct bucket_limit *named = limits_find(limits, &e->uuid);
    if (named) e->most = named->most;
  }
  user->most = limits->most;
  memcpy(user->name, limits->name, sizeof user->name);
  return quota_is_set(&user->most) ? catalogue_add(c, user) : 0;
}

static _waits_ int catalogue_read(struct object_layer *o, const char *owner,
                                  const struct bucket_info *only,
                                  struct catalogue **ret_catalogue) {
  const size_t skip = strlen(LIMITS_KEY_PREFIX);
  char prefix[sizeof LIMITS_KEY_PREFIX + CONFIG_CANONICAL_ID_LEN];
  snprintf(prefix, sizeof prefix, LIMITS_KEY_PREFIX "%s", owner ? owner : "");
  _cleanup_free_ struct catalogue *c = xcalloc(1, sizeof *c);
  c->read_ms = env_now_ms(o->env);
  int err = only ? catalogue_add_bucket(&c, only) : catalogue_add_buckets(o, owner, &c);
  _cleanup_(iter_free) struct iter it = {o, .set = &quota_set, .prefix = slice_str(prefix)};
  for (const struct object_list_item *item; err == 0 && (item = iter_next_object(&it));) {
    struct catalogue_entry user = {0};
    memcpy(user.owner, item->key.data + skip, MIN(item->key.len - skip, sizeof user.owner - 1));
    if (!owner || strcmp(user.owner, owner) == 0) err = catalogue_add_quotas(o, &user, &c);
  }
  if (err == 0) err = it.err;
  /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the analyzer does not know _cleanup_. */
  *ret_catalogue = err == 0 ? TAKE(c) : nullptr;
  return err;
}

/* ---- reports ---- */

_waits_ int buckets_measure(struct object_layer *o, struct measured *buckets, unsigned count) {
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  return fiber_await(&wait, measure_start(o, buckets, count, fiber_done_ok, &wait));
}

struct measured use_report_owner(const struct use_report *report, const char *owner) {
  struct measured sum = {.known = true, .exact = true};
  for (unsigned i = 0; i < report->catalogue->buckets; i++) {
    const struct measured *b = &report->of[i];
    if (strcmp(report->catalogue->entries[i].owner, owner) != 0) continue;
    usage_add(&sum.used, &b->used);
    sum.known = sum.known && b->known;
    sum.exact = sum.exact && b->exact;
    sum.changing = sum.changing || b->changing;
  }
  return sum;
}

void use_report_freep(struct use_report **report) {
  if (*report) free((*report)->catalogue);
  free(*report);
}

/* Measures the entries of a catalogue, which it copies first. Returns NULL without memory. */
static _waits_ struct use_report *use_report_of(struct object_layer *o, const struct catalogue *c) {
  _cleanup_(use_report_freep) struct use_report *r = malloc(sizeof *r + c->count * sizeof *r->of);
  /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the analyzer does not know _cleanup_. */
  if (!r || !(r->catalogue = malloc(catalogue_size(c->count)))) return nullptr;
  c = memcpy(r->catalogue, c, catalogue_size(c->count));
  for (unsigned i = 0; i < c->buckets; i++)
    r->of[i] = (struct measured){.uuid = c->entries[i].uuid, .pool = c->entries[i].pool};
  if (buckets_measure(o, r->of, c->buckets) < 0) return nullptr;
  for (unsigned i = c->buckets; i < c->count; i++)
    r->of[i] = use_report_owner(r, c->entries[i].owner);
  return TAKE(r);
}

_waits_ int use_report_read(struct object_layer *o, const char *owner,
                            const struct bucket_info *only, struct use_report **ret_report) {
  _cleanup_free_ struct catalogue *c = nullptr;
  int err = catalogue_read(o, owner, only, &c);
  if (err == 0 && only && c->count > c->buckets) {
    free(TAKE(c));
    err = catalogue_read(o, owner, nullptr, &c);
  }
  if (err != 0) return err;
  *ret_report = use_report_of(o, c);
  return *ret_report ? 0 : -ENOMEM;
}

static _waits_ void catalogue_refresh(void *arg) {
  origin_set_background(true);
  struct worker *w = arg;
  struct catalogue *c;
  catalogue_read(&w->objects, nullptr, nullptr, &c);
  free(w->catalogue);
  w->catalogue = c;
}

_waits_ struct use_report *use_report_polled(struct worker *w, bool healing) {
  const struct catalogue *cached = w->catalogue;
  struct object_layer *o = &w->objects;
  struct fiber_group *reader = &w->catalogue_reader;
  if (admin_pool_up(w, MAP_POOL_SYSTEM) < o->map->pools[MAP_POOL_SYSTEM].r) return nullptr;
  const bool has_buckets = cached && cached->buckets > 0;
  uint64_t lasts_ms = cached ? (uint64_t)cached->buckets * CATALOGUE_MS_PER_BUCKET : 0;
  if (healing && has_buckets && w->catalogue_healing) lasts_ms += CATALOGUE_HEALING_MS;
  const bool recent = cached && env_now_ms(o->env) - cached->read_ms < lasts_ms;
  const bool starts = !recent && reader->count == 0 &&
                      fiber_start(o->env, reader, "bucket usage", catalogue_refresh, w) == 0;
  if (starts) w->catalogue_healing = healing;
  const bool late = (starts || !has_buckets) && reader->count > 0 &&
                    fiber_cond_wait(&reader->member_ended, CATALOGUE_WAIT_MS) < 0;
  if (late && !has_buckets)
    return nullptr; /* An old, empty list would say that all data is gone. */
  return w->catalogue ? use_report_of(o, w->catalogue) : nullptr;
}

/* ---- weights ---- */

double weight_per_slot(const struct object_layer *o, unsigned pool, const struct usage *used) {
  uint64_t chunks = usage_stored_bytes(used) / o->map->pools[pool].profile.k,
           files = MIN(used->blobs, chunks / (o->inline_max_bytes + 1)),
           rows = MAX(used->objects, used->blobs);
  return (double)(chunks + files * FILE_BYTES_EXTRA + rows * ROW_BYTES_TYPICAL) / partition_count;
}

_waits_ struct weight weight_measure(struct object_layer *o) {
  _cleanup_(iter_free) struct iter it = {o};
  struct measured page[USAGE_BUCKETS_MAX];
  struct weight w = {0};
  for (unsigned count = USAGE_BUCKETS_MAX; count == USAGE_BUCKETS_MAX;) {
    const struct bucket_info *b;
    for (count = 0; count < USAGE_BUCKETS_MAX && (b = iter_next_bucket(&it)); count++)
      page[count] = (struct measured){.uuid = b->uuid, .pool = b->pool};
    if (it.err < 0 || (count > 0 && buckets_measure(o, page, count) < 0)) return w;
    for (const struct measured *m = page; m < page + count; m++) {
      if (!m->known) return w;
      w.slot_bytes[m->pool] += weight_per_slot(o, m->pool, &m->used);
    }
  }
  w.known = true;
  return w;
}
