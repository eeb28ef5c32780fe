/* removal_test.c: buckets that are made while an apply removes their pool. */
#include <criterion/criterion.h>

#include "tests/unit/storage/object/bucket/bucket_bed.h"

/* Starts a creation whose pool is closed before its write ends. */
static void create_behind(struct answer *a) {
  bucket_create(&cluster->objects, SLICE_LIT("late"), cluster->pool, SLICE_LIT("root"),
                (struct slice){0}, DIALECT_UNSET, (struct slice){}, answered, a);
  cluster->map->pools[cluster->pool].state = POOL_CLOSED;
  fake_run_for(&bed, 1000);
  cr_assert_eq(stored("late").info.state, BUCKET_ACTIVE);
  cr_assert(!a->done, "the apply may have missed the bucket");
}

/* Adds a pool that is only good for the register, and returns its number. */
static unsigned add_pool(const char *name) {
  struct cluster_map *map = cluster->map;
  map->pools[map->pool_count] = map->pools[cluster->pool];
  map->pools[map->pool_count].name = name;
  map->pools[map->pool_count].state = POOL_IN_USE;
  return map->pool_count++;
}

static struct answer create_in(unsigned pool, const char *name) {
  struct answer a = {0};
  bucket_create(&cluster->objects, slice_str(name), pool, SLICE_LIT("root"), (struct slice){0},
                DIALECT_UNSET, (struct slice){}, answered, &a);
  return wait_for(&a);
}

Test(bucket, a_creation_waits_until_its_closed_pool_opens, .init = setup, .fini = teardown) {
  struct answer made = {0}, write = {0};
  struct object_layer *other = fake_cluster_gateway(cluster);
  create_behind(&made);
  cr_assert_eq(create(other, "later").err, ERR_UNAVAILABLE);
  cr_assert_eq(lookup(other, "late", false).err, 0);
  bucket_lookup(other, SLICE_LIT("late"), true, answered, &write);
  fake_run_for(&bed, 500);
  cr_assert(!write.done, "a closed pool takes no write");
  cluster->map->pools[cluster->pool].state = POOL_IN_USE;
  fake_run(&bed);
  cr_assert(made.done && made.err == 0 && write.done && write.err == 0);
}

Test(bucket, a_creation_in_a_removed_pool_is_undone, .init = setup, .fini = teardown) {
  struct answer made = {0};
  create_behind(&made);
  cluster->map->pools[cluster->pool].state = POOL_REMOVED;
  cluster->placement->pools_removed = 1u << cluster->pool;
  cr_assert_eq(wait_for(&made).err, ERR_UNAVAILABLE);
  cr_assert_eq(lookup(&cluster->objects, "late", false).err, ERR_NO_SUCH_BUCKET);
}

Test(bucket, an_undo_spares_another_bucket_of_that_name, .init = setup, .fini = teardown) {
  struct answer made = {0}, written = {0};
  create_behind(&made);
  struct bucket_write other = {.row = stored("late")};
  other.row.info.uuid.bytes[3] ^= 1;
  cr_assert_eq(bucket_write_start(&cluster->objects, &other, ROW_PUT, stored("late").etag,
                                  put_answered, &written),
               0);
  cr_assert_eq(wait_for(&written).err, 0);
  cluster->map->pools[cluster->pool].state = POOL_REMOVED;
  cr_assert_eq(wait_for(&made).err, ERR_UNAVAILABLE);
  cr_assert_eq(lookup(&cluster->objects, "late", false).err, 0);
}

Test(bucket, a_creation_is_not_told_of_a_bucket_that_goes_with_its_pool, .init = setup,
     .fini = teardown) {
  const unsigned pool = add_pool("brief");
  cr_assert_eq(create_in(pool, "late").err, 0);
  cluster->map->pools[pool].state = POOL_CLOSED;
  cr_assert_eq(create(&cluster->objects, "late").err, ERR_UNAVAILABLE);
  cluster->map->pools[pool].state = POOL_REMOVED;
  cr_assert_eq(create(&cluster->objects, "late").err, 0);
  cr_assert_eq(stored("late").info.pool, cluster->pool);
  cluster->map->pool_count--;
}

Test(bucket, two_pools_of_one_name_are_told_apart, .init = setup, .fini = teardown) {
  cr_assert_eq(create(&cluster->objects, "left").err, 0);
  cluster->map->pools[cluster->pool].state = POOL_REMOVED;
  const unsigned later = add_pool(cluster->map->pools[cluster->pool].name);
  cr_assert_eq(create_in(later, "full").err, 0);
  cr_assert_eq(stored("left").info.pool, cluster->pool);
  cr_assert_eq(stored("full").info.pool, later);
  cluster->map->pool_count--; /* as on a host with an older layout */
  cr_assert_eq(delete (&cluster->objects, "full"), ERR_UNAVAILABLE);
}
