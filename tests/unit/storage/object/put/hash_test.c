/* hash_test.c: a hash that is slower than everything else still sees the bytes of the body. */
#include "codec/lanes/hash.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "tests/unit/storage/object/put_bed.h"

#define KEY "a/key"
#define BODY_BYTES 1200000

static struct fake_bed bed;
static struct fake_cluster *c;
static struct put_run r;
static uint8_t *body;

static int check_sha256(void *arg, const struct object_put_sums *sums) {
  uint8_t wanted[SHA256_LEN];
  sha256(body, BODY_BYTES, wanted);
  return digest_equal(wanted, sums->of[CHECKSUM_SHA256], SHA256_LEN) ? 0 : ERR_BAD_DIGEST;
}

static void open_all(enum lane_kind slow) {
  fake_bed_open(&bed, 5);
  c = fake_cluster_open(&bed, 6, 1, 4, 2, "reed_sol_van", 4096);
  bed.holds_hashes = 1u << slow;
  body = bed_bytes(BODY_BYTES, 1);
  put_run_open(&r, c, KEY, body, BODY_BYTES);
  r.args.sums = 1u << CHECKSUM_SHA256;
  r.args.body_ended = check_sha256;
}

static void close_all(void) {
  free(body);
  fake_cluster_close(c);
  fake_bed_close(&bed);
}

/* Runs each held work only when nothing else is left to do. */
static void hash_last(void) {
  fake_run(&bed);
  cr_assert(bed.hash_held);
  for (struct env_work *w; (w = TAKE(bed.hash_held)); fake_run(&bed)) {
    cr_assert_gt(bed.buffer_count, 0);
    w->run(w);
    w->done(w);
  }
}

static void put_with_slow(enum lane_kind slow, const struct object_key *key) {
  uint8_t wanted[MD5_LEN];
  struct lane_hash m;
  open_all(slow);
  lane_hash_begin(&m, LANE_MD5);
  lane_hash_update(&m, body, BODY_BYTES);
  lane_hash_end(&m, wanted);
  r.args.content_md5 = wanted;
  r.args.cipher_key = key;
  put_run_start(&r);
  hash_last();
  cr_assert_eq(put_run_wait(&r), 0);
  close_all();
}

Test(put_hash, a_staged_window_is_not_read_into_before_it_is_hashed) {
  for (enum lane_kind slow = 0; slow < LANE_KINDS; slow++) put_with_slow(slow, nullptr);
}

Test(put_hash, a_cipher_waits_for_the_hash) {
  for (enum lane_kind slow = 0; slow < LANE_KINDS; slow++) {
    put_with_slow(slow, &(struct object_key){.sealed = false});
    put_with_slow(slow, &(struct object_key){.sealed = true});
  }
}

Test(put_hash, a_cancelled_put_keeps_the_window_that_is_being_hashed) {
  for (enum lane_kind slow = 0; slow < LANE_KINDS; slow++) {
    open_all(slow);
    put_run_start(&r);
    fake_run(&bed);
    object_put_cancel(r.put);
    cr_assert_eq(put_run_wait(&r), ERR_CANCELLED);
    hash_last();
    cr_assert(bed_is_empty(c));
    close_all();
  }
}
