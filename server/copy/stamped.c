/* stamped.c: see stamped.h.
 *
 * A version can have several copies, as after an undelete, but its id must be listed only once. So
 * a copy gets its original's id only if that is older than all originals above it. What a page has
 * shown of its last key travels to the next page at the start of the place's id. */
#include "server/copy/stamped.h"

#include <inttypes.h>

#include "codec/sum/digest.h"
#include "config/base/hex.h"
#include "server/copy/history.h"

#define READS_AT_ONCE 32
#define CLOCKS_APART_MS (15 * 60000ull) /* With more, the store would have refused the write. */

struct above {
  uint64_t key, last;         /* hashes of the last listed copy's key, and of its id */
  uint64_t oldest, oldest_ms; /* the hash of the oldest original's stamp, and its date */
  uint64_t oldest_rank, has_null;
};
#define ABOVE_HEX_LEN (2 * sizeof(struct above))

struct reading {
  struct copy_store *store;
  struct list *next;
  enum outcome outcome;
  char *why;
};

static uint64_t hash_of(struct slice key, struct slice text) {
  uint8_t sum[SHA256_LEN];
  hmac_sha256(text, key, sum);
  return load_be64(sum);
}

/* One unreadable object must not end the list. Its own copy reports it. */
static _waits_ void version_load(void *arg) {
  struct reading *r = arg;
  const struct copy_stamped *view = container_of(r->store->ops, struct copy_stamped, ops);
  struct copy_version *v = version_of(r->next);
  struct tombstone tombstone;
  uint64_t deleted_ms = 0;
  char why[WHY_BYTES];
  enum outcome outcome = original_read(r->store, v, why);
  if (outcome != OUTCOME_UNREACHABLE && !v->marker)
    outcome = tombstones_find(&view->tombstones, r->store, v, original_parse(slice_str(v->stamp)),
                              &tombstone, &deleted_ms, why);
  if (outcome) r->outcome = explain(outcome, r->why, "%s", why);
  v->lost = deleted_ms && (!view->deleted_until_ms || deleted_ms <= view->deleted_until_ms);
}

/* The ids that kofn makes order the versions of one millisecond. Any other has the rank 0. */
static uint64_t rank_of(struct slice id) {
  struct id128 parsed;
  return hex_decode(id, parsed.bytes, sizeof parsed.bytes) == 0 ? load_be64(parsed.bytes) : 0;
}

/* Returns the copy as it is to be listed, or NULL. */
static struct copy_version *version_show(struct copy_version v, bool with_id, struct above *above) {
  const struct original o = original_parse(slice_str(v.stamp));
  const uint64_t key = hash_of(v.key, SLICE_LIT("key"));
  char id[PLAN_ID_BYTES];
  v.latest = key != above->key;
  if (v.latest) *above = (struct above){key, .oldest_ms = UINT64_MAX};
  above->last = hash_of(v.key, v.id);
  if (v.lost) return nullptr;
  v.stamp = nullptr;
  v.stored_id = v.id;
  v.arrived_ms = v.time_ms;
  if (o.time_ms && o.time_ms <= v.time_ms + CLOCKS_APART_MS && slice_eq(o.etag, v.etag)) {
    const bool replaced = above->has_null && slice_eq(o.id, SLICE_LIT("null"));
    if (replaced || hash_of(v.key, o.stamp) == above->oldest) return nullptr;
    const uint64_t rank = rank_of(o.id);
    if (o.time_ms < above->oldest_ms ||
        (o.time_ms == above->oldest_ms && rank && rank < above->oldest_rank)) {
      above->oldest_rank = rank;
      above->oldest = hash_of(v.key, o.stamp);
      above->oldest_ms = v.time_ms = o.time_ms;
      if (with_id) v.id = o.id;
    }
  }
  if (version_is_null(&v) && above->has_null) {
    snprintf(id, sizeof id, ALIGN_NULL_PREFIX "%" PRIu64, v.time_ms);
    v.id = slice_str(id);
  }
  above->has_null |= version_is_null(&v);
  return alloc_checked(version_clone(v));
}

static struct place place_unwrap(const struct place *from, struct above *above) {
  if (!from->id ||
      hex_decode(slice_of(from->id, ABOVE_HEX_LEN), (uint8_t *)above, sizeof *above) < 0)
    return *from;
  return (struct place){from->key, from->id[ABOVE_HEX_LEN] ? from->id + ABOVE_HEX_LEN : nullptr};
}

static void place_wrap(struct place *next, const struct above *above) {
  _cleanup_free_ char *id = next->id;
  const size_t len = id ? strlen(id) : 0;
  next->id = xcalloc(1, ABOVE_HEX_LEN + len + 1);
  hex_encode((const uint8_t *)above, sizeof *above, next->id);
  if (id) memcpy(next->id + ABOVE_HEX_LEN, id, len + 1);
}

static _waits_ enum outcome stamped_list(struct copy_store *s, struct slice prefix,
                                         const struct place *from, unsigned count_max,
                                         struct page *ret_page, char *why) {
  const struct copy_stamped *view = container_of(s->ops, struct copy_stamped, ops);
  if (s->traits.kofn) return view->list(s, prefix, from, count_max, ret_page, why);
  struct above above = {0};
  const struct place place = place_unwrap(from, &above);
  struct reading r = {s, nullptr, view->list(s, prefix, &place, count_max, ret_page, why), why};
  struct fiber_group readers = {0};
  if (r.outcome) return r.outcome;
  _cleanup_(versions_free) struct list copies;
  list_init(&copies);
  list_splice_back(&copies, &ret_page->versions);
  struct list *first = copies.next;
  list_foreach(it, &copies) { /* A page may begin with versions that the last one had. */
    if (hash_of(version_of(it)->key, version_of(it)->id) == above.last) first = it->next;
  }
  for (r.next = first; r.next != &copies && !r.outcome; r.next = r.next->next)
    fiber_spawn(&readers, READS_AT_ONCE, version_load, &r);
  fiber_join(&readers);
  for (const struct list *it = first; it != &copies; it = it->next) {
    struct copy_version *v = version_show(*version_of(it), s->traits.versioned, &above);
    if (v) list_push_back(&ret_page->versions, &v->link);
  }
  place_wrap(&ret_page->next, &above);
  if (r.outcome) page_free(ret_page);
  return r.outcome;
}

static _waits_ enum outcome stamped_exists(const struct copy_object *o, char *why) {
  _cleanup_(lister_free) struct lister l = {o->store, o->key, .one_key = true};
  for (const struct copy_version *v; (v = lister_next(&l, PLAN_WINDOW, why));)
    if (!o->store->traits.versioned || slice_eq(v->id, o->id)) return OUTCOME_OK;
  return l.outcome ?: explain(OUTCOME_GONE, why, "the backup does not have it");
}

struct copy_store_ops copy_stamped_ops(void) {
  struct copy_store_ops ops = copy_store_s3;
  ops.list = stamped_list;
  ops.exists = stamped_exists;
  return ops;
}
