/* mint_test.c: the loops of a host order their versions, also while the clock stands still. */
#include <criterion/criterion.h>

#include "tests/unit/storage/object/fake_peer.h"

static struct fake_bed bed;
static struct fake_cluster *cluster;
static struct object_layer *loops[2];
static _Atomic uint64_t host_hlc;

static void setup(void) {
  fake_bed_open(&bed, 3);
  cluster = fake_cluster_open(&bed, 6, 1, 4, 2, "reed_sol_van", 4096);
  loops[0] = &cluster->objects;
  loops[1] = fake_cluster_gateway(cluster);
  loops[0]->host_hlc = loops[1]->host_hlc = &host_hlc;
}

static void teardown(void) {
  fake_cluster_close(cluster);
  fake_bed_close(&bed);
}

Test(mint, a_version_is_above_those_of_the_other_loops, .init = setup, .fini = teardown) {
  uint64_t last = 0;
  for (unsigned i = 0; i < 9; i++) {
    const uint64_t hlc = object_layer_mint(loops[i % 3 == 0], nullptr).hlc;
    cr_assert_gt(hlc, last);
    cr_assert_eq(hlc >> VERSION_HLC_SHIFT, env_wall_ms(&bed.env));
    last = hlc;
  }
}
