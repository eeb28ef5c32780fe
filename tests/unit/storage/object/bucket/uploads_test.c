/* uploads_test.c: a bucket with open uploads can be deleted, and they end with it. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "storage/object/bucket/row.h"
#include "storage/protocol/upload_key.h"
#include "tests/unit/storage/object/fake_peer.h"

static struct fake_bed bed;
static struct fake_cluster *cluster;
static struct bucket_info bucket;

struct answer {
  bool done;
  int err;
};

static void answered(void *arg, int err, const struct bucket_info *info) {
  struct answer *a = arg;
  cr_assert(!a->done);
  *a = (struct answer){true, err};
  if (info) bucket = *info;
}

static void put_answered(void *arg, const struct object_put_result *result) {
  answered(arg, result->err, nullptr);
}

static int wait_for(struct answer *a) {
  cr_assert(!a->done, "never inside the start");
  cr_assert(fake_run_while_not(&bed, &a->done));
  return a->err;
}

static int create(const char *name) {
  struct answer a = {0};
  bucket_create(&cluster->objects, slice_str(name), cluster->pool, SLICE_LIT("root"),
                (struct slice){nullptr, 0}, DIALECT_UNSET, (struct slice){}, answered, &a);
  return wait_for(&a);
}

static int delete (const char *name) {
  struct answer a = {0};
  bucket_delete(&cluster->objects, slice_str(name), answered, &a);
  return wait_for(&a);
}

static void setup(void) {
  fake_bed_open(&bed, 5);
  cluster = fake_cluster_open(&bed, 6, 1, 4, 2, "reed_sol_van", 4096);
  cr_assert_eq(create("b"), 0);
}
static void teardown(void) {
  fake_cluster_close(cluster);
  fake_bed_close(&bed);
}
TestSuite(bucket_uploads, .init = setup, .fini = teardown);

static struct bucket_info uploads(void) {
  struct bucket_info info = bucket;
  info.uuid = space_uuid(&bucket.uuid, SPACE_UPLOADS);
  return info;
}

static struct slice register_key(unsigned n) {
  static uint8_t key[KEY_BYTES_MAX];
  char name[32];
  struct id128 upload = {{1}};
  store_be32(upload.bytes + 12, n);
  snprintf(name, sizeof name, "k%u", n % 10);
  return slice_of(key, upload_key(slice_str(name), &upload, key));
}

static int write_row(const struct bucket_info *info, struct slice key, unsigned kind) {
  struct answer a = {0};
  struct object_put *put;
  struct object_put_args args = {.bucket = info, .key = key, .kind = (uint8_t)kind};
  cr_assert_eq(object_put_start(&cluster->objects, &args, put_answered, &a, &put), 0);
  return wait_for(&a);
}

static void open_uploads(unsigned count) {
  struct bucket_info info = uploads();
  for (unsigned i = 0; i < count; i++) cr_assert_eq(write_row(&info, register_key(i), ROW_PUT), 0);
}

/* Drives on which the register is a tombstone that frees the parts. */
static unsigned ended_at(unsigned n) {
  struct id128 uuid = uploads().uuid;
  unsigned count = 0;
  fake_run(&bed); /* its COMMIT too */
  for (unsigned i = 0; i < 6; i++) {
    struct fake_row *r = fake_drive_newest(&cluster->drives[i].drive, &uuid, register_key(n));
    struct row row;
    if (!r || !r->chosen) continue;
    cr_assert_eq(row_decode(slice_of(r->bytes, r->len), &uuid, register_key(n), &row), 0);
    count += row.kind == ROW_TOMB && !row_attr_find(&row, UPLOAD_DONE_ATTR).data;
  }
  return count;
}

Test(bucket_uploads, they_end_with_their_bucket) {
  open_uploads(40);
  struct bucket_info info = uploads();
  cr_assert_eq(write_row(&info, register_key(7), ROW_TOMB), 0);
  fake_run(&bed);
  cr_assert_eq(delete ("b"), 0);
  for (unsigned i = 0; i < 40; i++) cr_assert_eq(ended_at(i), 6, "upload %u", i);
  cr_assert_eq(delete ("b"), ERR_NO_SUCH_BUCKET);
  cr_assert_eq(write_row(&info, register_key(41), ROW_PUT), ERR_BUCKET_DELETING);
}

Test(bucket_uploads, more_of_them_than_a_page) {
  open_uploads(2300);
  cr_assert_eq(delete ("b"), 0);
  for (unsigned i = 0; i < 2300; i++) cr_assert_eq(ended_at(i), 6, "upload %u", i);
}

Test(bucket_uploads, a_bucket_that_stays_keeps_them) {
  open_uploads(1);
  cr_assert_eq(write_row(&bucket, SLICE_LIT("k"), ROW_PUT), 0);
  cr_assert_eq(delete ("b"), ERR_BUCKET_NOT_EMPTY);
  cr_assert_eq(ended_at(0), 0);
}

/* An object that is written when the bucket has been looked at, and not yet been told to drives. */
static void sneak(struct fake_cluster *c, struct fake_peer *p, const struct peer_request *req) {
  if (req->verb != PEER_BUCKET) return;
  struct bucket_info own = c->bucket;
  c->on_request = nullptr;
  c->bucket = bucket;
  fake_object_store(c, SLICE_LIT("sneaked"), (const uint8_t *)"x", 1, 63u, 63u);
  c->bucket = own;
}

Test(bucket_uploads, a_bucket_that_comes_back_keeps_them) {
  open_uploads(1);
  cluster->on_request = sneak;
  cr_assert_eq(delete ("b"), ERR_BUCKET_NOT_EMPTY);
  cr_assert(!cluster->on_request);
  cr_assert_eq(ended_at(0), 0);
}

/* Its gateway died half way, and it cannot be decided in a bucket that refuses promises. */
Test(bucket_uploads, one_that_may_not_be_chosen_ends_too) {
  struct bucket_info info = uploads(), own = cluster->bucket;
  cluster->bucket = info;
  fake_object_store(cluster, register_key(0), nullptr, 0, 7u, 0);
  cluster->bucket = own;
  cr_assert_eq(delete ("b"), 0);
  cr_assert_eq(ended_at(0), 6);
}

/* Tombstones need W drives. The bucket goes when they are there again, and not before. */
Test(bucket_uploads, a_bucket_waits_for_their_end) {
  open_uploads(3);
  fake_run(&bed);
  for (unsigned i = 0; i < 2; i++)
    fake_peer_fail(&cluster->drives[i], PEER_ACCEPT, 0, ERR_DRIVE_FAILED);
  cr_assert_eq(delete ("b"), ERR_UNAVAILABLE);
  for (unsigned i = 0; i < 6; i++) fake_peer_heal(&cluster->drives[i]);
  fake_run(&bed);
  cr_assert_eq(delete ("b"), 0);
  for (unsigned i = 0; i < 3; i++) cr_assert_geq(ended_at(i), 5);
}
