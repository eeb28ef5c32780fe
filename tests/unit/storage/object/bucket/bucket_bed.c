/* bucket_bed.c: see bucket_bed.h. */
#include "tests/unit/storage/object/bucket/bucket_bed.h"

#include <criterion/criterion.h>

struct fake_bed bed;
struct fake_cluster *cluster;

void open_seed(uint64_t seed) {
  fake_bed_open(&bed, seed);
  cluster = fake_cluster_open(&bed, 6, 1, 4, 2, "reed_sol_van", 4096);
}

void setup(void) {
  open_seed(11);
}

void teardown(void) {
  fake_cluster_close(cluster);
  fake_bed_close(&bed);
}

void answered(void *arg, int err, const struct bucket_info *info) {
  struct answer *a = arg;
  cr_assert(!a->done, "a callback runs once");
  a->done = true;
  a->err = err;
  if (info) a->info = *info;
  if (err == 0 && a->info.pool == 99) cr_assert(info, "success says which bucket");
}

void put_answered(void *arg, const struct object_put_result *result) {
  struct answer *a = arg;
  a->done = true;
  a->err = result->err;
}

struct answer wait_for(struct answer *a) {
  cr_assert(!a->done, "never inside the start");
  cr_assert(fake_run_while_not(&bed, &a->done));
  return *a;
}

struct answer create(struct object_layer *o, const char *name) {
  struct answer a = {0};
  bucket_create(o, slice_str(name), cluster->pool, SLICE_LIT("root"), (struct slice){nullptr, 0},
                DIALECT_UNSET, (struct slice){}, answered, &a);
  return wait_for(&a);
}

struct answer lookup(struct object_layer *o, const char *name, bool for_write) {
  struct answer a = {0};
  bucket_lookup(o, slice_str(name), for_write, answered, &a);
  return wait_for(&a);
}

int delete (struct object_layer *o, const char *name) {
  struct answer a = {0};
  bucket_delete(o, slice_str(name), answered, &a);
  return wait_for(&a).err;
}

struct bucket_row stored(const char *name) {
  struct bucket_row best = {0};
  for (unsigned i = 0; i < 6; i++) {
    struct fake_row *r =
        fake_drive_newest(&cluster->drives[i].drive, &bucket_system_uuid, slice_str(name));
    struct row row;
    if (!r || version_cmp(&r->ver, &best.ver) <= 0) continue;
    cr_assert_eq(row_decode(slice_of(r->bytes, r->len), &bucket_system_uuid, slice_str(name), &row),
                 0);
    struct bucket_row got = {.ver = row.ver};
    if (row.kind == ROW_PUT)
      cr_assert_eq(bucket_row_parse(&cluster->objects, slice_str(name), &row, &got), 0);
    best = got;
  }
  return best;
}
