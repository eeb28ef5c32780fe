/* pools.c: see pools.h. */
#include "storage/maintain/state/pools.h"

#include <errno.h>
#include <stdlib.h>

#include "storage/object/object.h"
#include "storage/protocol/upload_key.h"

#define POOLS_PAGE 1000
#define POOLS_BYTES_MAX (16u << 20) /* about a million buckets */

struct bucket_pool {
  struct id128 uuid;
  uint8_t pool;
};

static int by_uuid(const void *a, const void *b) {
  return memcmp(a, b, sizeof(struct id128));
}

static void pools_add(struct bucket_pools *p, const struct bucket_info *b) {
  struct bucket_pool one = {b->uuid, (uint8_t)b->pool};
  put_bytes(&p->sorted, slice_of(&one, sizeof one));
  if (b->move.phase == MOVE_NONE) return;
  one = (struct bucket_pool){instance_uuid(&one.uuid, b->move.instance), b->move.pool};
  put_bytes(&p->sorted, slice_of(&one, sizeof one));
}

static void pools_page(void *arg, int err, const struct bucket_info *buckets, unsigned count,
                       bool truncated) {
  struct bucket_pools *p = arg;
  for (unsigned i = 0; i < count; i++) pools_add(p, &buckets[i]);
  if (err == 0 && truncated && count > 0) {
    bucket_list_any(p->o, slice_str(buckets[count - 1].name), POOLS_PAGE, pools_page, p);
    return;
  }
  const size_t size = sizeof(struct bucket_pool);
  if (p->sorted.len) qsort(p->sorted.data, p->sorted.len / size, size, by_uuid);
  p->done(p->arg, p->sorted.failed ? -ENOMEM : err);
}

bool bucket_pools_load(struct bucket_pools *p, struct object_layer *o,
                       void (*done)(void *arg, int err), void *arg) {
  byte_writer_free(&p->sorted);
  *p = (struct bucket_pools){
      .o = o, .count = o->map->pool_count, .sorted.max = POOLS_BYTES_MAX, .done = done, .arg = arg};
  if (o->map->pool_count <= 2) return false;
  bucket_list_any(o, (struct slice){0}, POOLS_PAGE, pools_page, p);
  return true;
}

void bucket_pools_take(struct bucket_pools *p, const struct bucket_names *names, int err) {
  for (size_t i = 0; bucket_names_at(names, i); i++) pools_add(p, bucket_names_at(names, i));
  pools_page(p, err, NULL, 0, false);
}

static const struct bucket_pool *pools_find(const struct bucket_pools *p,
                                            const struct id128 *instance) {
  const size_t size = sizeof(struct bucket_pool);
  return p->sorted.len ? bsearch(instance, p->sorted.data, p->sorted.len / size, size, by_uuid)
                       : NULL;
}

bool bucket_pools_learn(struct bucket_pools *p, const struct peer_work *state) {
  const struct bucket_pool one = {state->bucket, state->pool};
  const bool gone = state->bucket_state == BUCKET_MOVED || state->bucket_state == BUCKET_DELETED;
  if (gone || one.pool == MAP_POOL_SYSTEM || one.pool >= p->count || pools_find(p, &one.uuid))
    return true;
  put_bytes(&p->sorted, slice_of(&one, sizeof one));
  if (p->sorted.failed) return false;
  qsort(p->sorted.data, p->sorted.len / sizeof one, sizeof one, by_uuid);
  return true;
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
