/* clones_test.c: a boot counter that repeats shows a copy whose serial does not. */
#include <criterion/criterion.h>

#include "tests/unit/storage/cluster/cluster_bed.h"

Test(clones, a_repeated_boot_needs_a_compare_unless_the_drive_rejoins) {
  static const struct {
    uint64_t boot_counter, boot_nonce, serial, heard_nonce;
    bool compares;
  } cases[] = {
      {7, 1, 60, 1, false}, /* the same boot */
      {8, 2, 60, 1, false}, /* a restart */
      {7, 2, 40, 1, false}, /* a copy that will rejoin */
      {7, 2, 60, 2, false}, /* a copy that has rejoined */
      {7, 2, 60, 1, true},  {6, 2, 60, 1, true},
  };
  const struct state_drive known = {.boot_counter = 7, .boot_nonce = 1};
  static struct cluster c;
  struct cluster_bed bed;
  struct node n;
  cluster_bed_open(&bed, 3, 1, 2, 1);
  node_load(&bed, 1, &n);
  c.map = n.map;
  serials_init(&c.serials, n.map);
  clones_init(&c);
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    const struct hello_drive d = {.boot_counter = cases[i].boot_counter,
                                  .boot_nonce = cases[i].boot_nonce,
                                  .serial = cases[i].serial};
    c.serials.of[0] = (struct drive_serial){50, cases[i].heard_nonce};
    c.runs.compare_pending = false;
    clones_check_boot(&c, &known, &d);
    cr_assert(c.runs.compare_pending == cases[i].compares, "case %zu", i);
  }
  node_close(&n);
  cluster_bed_close(&bed);
}
