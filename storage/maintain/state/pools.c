/* pools.c: see pools.h. */
#include "storage/maintain/state/pools.h"

#include "storage/protocol/upload_key.h"

#define POOLS_PAGE 1000
#define POOLS_BYTES_MAX (16u << 20) /* about a million buckets */

struct bucket_pool {
  struct id128 uuid;
  uint8_t pool;
};

static void pools_add(struct bucket_pools *p, const struct bucket_info *b) {
  struct bucket_pool one = {b->uuid, (uint8_t)b->pool};
  put_bytes(&p->sorted, slice_of(&one, sizeof one));
  if (b->move.phase == MOVE_NONE) return;
  one = (struct bucket_pool){instance_uuid(&one.uuid, b->move.instance), b->move.pool};
  put_bytes(&p->sorted, slice_of(&one, sizeof one));
}

/* Returns false if an entry could not be added. */
static bool pools_sort(struct bucket_pools *p) {
  const size_t size = sizeof(struct bucket_pool);
  if (p->sorted.len) qsort(p->sorted.data, p->sorted.len / size, size, id128_order);
  return !p->sorted.failed;
}

void bucket_pools_free(struct bucket_pools *p) {
  byte_writer_free(&p->sorted);
}

_waits_ int bucket_pools_load(struct bucket_pools *p, struct object_layer *o) {
  _cleanup_(iter_free) struct iter it = {o, .page_items = POOLS_PAGE, .with_deleting = true};
  bucket_pools_free(p);
  *p = (struct bucket_pools){o, o->map->pool_count, {.max = POOLS_BYTES_MAX}};
  if (p->count <= 2) return 0;
  for (const struct bucket_info *b; (b = iter_next_bucket(&it));) pools_add(p, b);
  return pools_sort(p) ? it.err : -ENOMEM;
}

_waits_ int bucket_pools_salvage(struct bucket_pools *p, const bool drives[MAP_DRIVES_MAX]) {
  _cleanup_(bucket_names_close) struct bucket_names names = {0};
  const int err = bucket_names_read(&names, p->o, drives);
  for (size_t i = 0; bucket_names_at(&names, i); i++) pools_add(p, bucket_names_at(&names, i));
  return pools_sort(p) ? err : -ENOMEM;
}

static const struct bucket_pool *pools_find(const struct bucket_pools *p,
                                            const struct id128 *instance) {
  const size_t size = sizeof(struct bucket_pool);
  return p->sorted.len ? bsearch(instance, p->sorted.data, p->sorted.len / size, size, id128_order)
                       : nullptr;
}

bool bucket_pools_learn(struct bucket_pools *p, const struct peer_work *state) {
  const struct bucket_pool one = {state->bucket, state->pool};
  const bool gone = state->bucket_state == BUCKET_MOVED || state->bucket_state == BUCKET_DELETED;
  if (gone || one.pool == MAP_POOL_SYSTEM || one.pool >= p->count || pools_find(p, &one.uuid))
    return true;
  put_bytes(&p->sorted, slice_of(&one, sizeof one));
  return pools_sort(p);
}

/* The rows of a bucket that an earlier release deleted have only their code to go by. */
static bool pool_by_code(const struct cluster_map *map, struct peer_work *e) {
  unsigned found = 0;
  struct row row;
  if (row_decode(e->row, &e->bucket, e->key, &row) < 0) return false;
  for (unsigned i = MAP_POOL_SYSTEM + 1; i < map->pool_count; i++) {
    if (!profile_eq(&map->pools[i].profile, &row.profile)) continue;
    e->pool = (uint8_t)i;
    found++;
  }
  return found == 1;
}

bool bucket_pools_fill(const struct bucket_pools *p, struct peer_work *e) {
  struct id128 instance = space_uuid(&e->bucket, SPACE_OBJECTS);
  bool of_kofn = space_of(&e->bucket) == SPACE_OBJECTS && !id128_eq(&instance, &e->bucket);
  if (e->pool != WORK_POOL_UNKNOWN) return true;
  if (of_kofn || p->count <= 2) {
    e->pool = of_kofn ? MAP_POOL_SYSTEM : MAP_POOL_SYSTEM + 1;
    return true;
  }
  const struct bucket_pool *found = pools_find(p, &instance);
  if (found) e->pool = found->pool;
  return found || pool_by_code(p->o->map, e);
}
