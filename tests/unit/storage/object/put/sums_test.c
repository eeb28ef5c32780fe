/* sums_test.c: checksums of a body beside its MD5, and the last word of the caller that asked for
 * them: what it refuses is not stored, what it writes into an attribute is. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "tests/unit/storage/object/put_bed.h"

#define UNIT 4096u
#define KEY "a/key"
#define ALL_KINDS ((1u << CHECKSUM_KINDS) - 1)

static struct fake_bed bed;

static struct fake_cluster *open_cluster(void) {
  fake_bed_open(&bed, 77);
  return fake_cluster_open(&bed, 6, 1, 4, 2, "reed_sol_van", UNIT);
}

static void close_cluster(struct fake_cluster *c) {
  fake_cluster_close(c);
  fake_bed_close(&bed);
}

static struct {
  unsigned calls;
  int verdict;
  struct object_put_sums sums;
  char *write; /* 4 bytes of an attribute's value */
} hook;

static int on_ended(void *arg, const struct object_put_sums *sums) {
  const struct put_run *r = arg;
  cr_assert_not(r->done);
  hook.calls++;
  hook.sums = *sums;
  if (hook.write) memcpy(hook.write, "done", 4);
  return hook.verdict;
}

static void expect_sums(const void *data, size_t len) {
  cr_assert_eq(hook.calls, 1);
  cr_assert_eq(hook.sums.size, len);
  for (int kind = 0; kind < CHECKSUM_KINDS; kind++) {
    struct checksum c;
    uint8_t value[CHECKSUM_LEN_MAX];
    cr_assert_eq(checksum_begin(&c, (enum checksum_kind)kind), 0);
    checksum_update(&c, data, len);
    checksum_end(&c, value);
    cr_assert_eq(memcmp(value, hook.sums.of[kind], checksum_len((enum checksum_kind)kind)), 0,
                 "%s of %zu bytes", checksum_name((enum checksum_kind)kind), len);
  }
}

Test(put_sums, right_at_any_size) {
  static const size_t sizes[] = {0, 1, UNIT, 4 * UNIT + 1, 1 << 20, 2500001};
  struct fake_cluster *c = open_cluster();
  for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
    for (int known = 0; known < 2; known++) {
      struct put_run r;
      uint8_t *data = bed_bytes(sizes[i], (unsigned)i);
      memset(&hook, 0, sizeof hook);
      put_run_open(&r, c, KEY, data, sizes[i]);
      if (!known) r.body.body.length = BODY_LENGTH_UNKNOWN;
      r.args.sums = ALL_KINDS;
      r.args.body_ended = on_ended;
      cr_assert_eq(put_run_all(&r), 0);
      expect_sums(data, sizes[i]);
      cr_assert(bed_reads_as(c, KEY, data, sizes[i]));
      fake_run(&bed);
      free(data);
    }
  }
  close_cluster(c);
}

Test(put_sums, what_is_refused_leaves_nothing) {
  static const size_t sizes[] = {0, 100, 900000, 2500001};
  struct fake_cluster *c = open_cluster();
  for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
    struct put_run r;
    uint8_t *data = bed_bytes(sizes[i], 3);
    memset(&hook, 0, sizeof hook);
    hook.verdict = ERR_REFUSED;
    put_run_open(&r, c, KEY, data, sizes[i]);
    r.args.sums = 1u << CHECKSUM_SHA256;
    r.args.body_ended = on_ended;
    cr_assert_eq(put_run_all(&r), ERR_REFUSED);
    cr_assert_eq(hook.calls, 1);
    fake_run(&bed);
    cr_assert(bed_is_empty(c));
    free(data);
  }
  close_cluster(c);
}

Test(put_sums, a_body_that_is_not_whole_is_not_judged) {
  struct fake_cluster *c = open_cluster();
  static uint8_t md5[MD5_LEN];
  uint8_t *data = bed_bytes(900000, 3);
  struct put_run r;
  memset(&hook, 0, sizeof hook);
  put_run_open(&r, c, KEY, data, 900000);
  r.args.sums = ALL_KINDS;
  r.args.body_ended = on_ended;
  r.body.body.length = 900001;
  cr_assert_eq(put_run_all(&r), ERR_BODY_SHORT);
  put_run_open(&r, c, KEY, data, 900000);
  r.args.sums = ALL_KINDS;
  r.args.body_ended = on_ended;
  r.args.content_md5 = md5;
  cr_assert_eq(put_run_all(&r), ERR_BAD_DIGEST);
  cr_assert_eq(hook.calls, 0);
  fake_run(&bed);
  cr_assert(bed_is_empty(c));
  free(data);
  close_cluster(c);
}

Test(put_sums, what_is_written_into_an_attribute_is_stored) {
  struct fake_cluster *c = open_cluster();
  [[gnu::nonstring]] char value[4] = "....";
  struct attr attr = {SLICE_LIT("x-sum"), slice_of(value, sizeof value)};
  struct put_run r;
  memset(&hook, 0, sizeof hook);
  hook.write = value;
  put_run_open(&r, c, KEY, "body", 4);
  r.args.attrs = &attr;
  r.args.attr_count = 1;
  r.args.body_ended = on_ended;
  cr_assert_eq(put_run_all(&r), 0);
  cr_assert_eq(hook.calls, 1);
  fake_run(&bed);
  struct bed_look *l = bed_look(c, KEY, 0x3f);
  cr_assert(slice_eq(row_attr_find(&l->c.row, "x-sum"), SLICE_LIT("done")));
  bed_look_free(l);
  close_cluster(c);
}
