/* versioning_test.c: a change of versioning that went by a document which is not the
 * bucket's any more. */
#include <criterion/criterion.h>

#include "storage/object/bucket/settings.h"
#include "tests/unit/storage/object/fake_peer.h"

struct answer {
  bool done;
  int err;
  struct bucket_info info;
};

static struct fake_bed bed;
static struct fake_cluster *cluster;

static void answered(void *arg, int err, const struct bucket_info *info) {
  struct answer *a = arg;
  a->done = true;
  a->err = err;
  if (info) a->info = *info;
}

static int write_document(void *arg, struct slice document, struct byte_writer *ret) {
  (void)arg;
  (void)document;
  put_bytes(ret, SLICE_LIT("{}"));
  return 0;
}

static struct answer set(enum bucket_versioning to, const struct id128 *settings) {
  struct answer a = {0};
  bucket_set_versioning(&cluster->objects, SLICE_LIT("photos"), to, settings, answered, &a);
  cr_assert(fake_run_while_not(&bed, &a.done));
  return a;
}

Test(bucket_versioning, does_not_go_by_a_document_that_was_replaced) {
  struct answer made = {0}, changed = {0};
  fake_bed_open(&bed, 11);
  cluster = fake_cluster_open(&bed, 6, 1, 4, 2, "reed_sol_van", 4096);
  bucket_create(&cluster->objects, SLICE_LIT("photos"), cluster->pool, SLICE_LIT("root"),
                (struct slice){nullptr, 0}, DIALECT_UNSET, (struct slice){}, answered, &made);
  cr_assert(fake_run_while_not(&bed, &made.done) && made.err == 0);
  cr_assert_eq(set(VERSIONING_ENABLED, &made.info.settings).err, 0);
  bucket_settings_change(&cluster->objects, &made.info, write_document, answered, &changed);
  cr_assert(fake_run_while_not(&bed, &changed.done) && changed.err == 0);

  cr_assert_eq(set(VERSIONING_SUSPENDED, &made.info.settings).err, ERR_CONFLICT);
  struct answer is = set(VERSIONING_ENABLED, nullptr);
  cr_assert(is.err == 0 && is.info.versioning == VERSIONING_ENABLED);
  is = set(VERSIONING_SUSPENDED, &changed.info.settings);
  cr_assert(is.err == 0 && is.info.versioning == VERSIONING_SUSPENDED);
  fake_cluster_close(cluster);
  fake_bed_close(&bed);
}
