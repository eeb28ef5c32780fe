/* copies_test.c: the system pool reaches its N tranche by tranche, spread as at a first start. */
#include "storage/protocol/copies.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/protocol/outlook.h"

static struct cluster_map map;
static struct placement *p;
static char names[MAP_DRIVES_MAX][16];
static enum drive_part parts[MAP_DRIVES_MAX];
static struct drive_facts drives[MAP_DRIVES_MAX];

static void finish(void) {
  placement_free(TAKE(p));
}

TestSuite(copies, .fini = finish);

static void begin(unsigned hosts, unsigned each, unsigned copies) {
  map = (struct cluster_map){
      .partitions = partition_count, .host_count = hosts, .pool_count = 1, .pools = {{"system"}}};
  for (unsigned d = 0; d < hosts * each; d++) {
    snprintf(names[d], sizeof names[d], "d%u", d);
    map.hosts[d / each].zone_index = (uint16_t)(d / each);
    map.drives[map.drive_count++] = (struct map_drive){names[d], .host = (uint16_t)(d / each)};
    map.pools[0].drives[map.pools[0].drive_count++] = (uint16_t)d;
    parts[d] = PART_TAKES;
  }
  pool_set_copies(&map.pools[0], copies);
  cr_assert_eq(placement_build(&map, &p), 0);
}

static int stored_again(void) {
  struct byte_writer w = {.max = PLACEMENT_BYTES_MAX};
  struct placement *again = nullptr;
  layout_put(&w, p);
  int err = layout_get(slice_of(w.data, w.len), &again);
  cr_assert(err < 0 || (again->copies == p->copies && again->resize == p->resize));
  placement_free(again);
  byte_writer_free(&w);
  return err;
}

static void take_tranche(void) {
  const unsigned n = p->n[0], left = layout_slots_left(p);
  cr_assert(copies_begin(&map, p, parts));
  cr_assert_eq(layout_slots_left(p), left);
  cr_assert_eq(stored_again(), 0);
  copies_end(&map, p);
  cr_assert_eq(stored_again(), 0);
  cr_assert(p->n[0] == n + 1 || p->n[0] == n - 1);
  pool_set_copies(&map.pools[0], p->n[0]);
}

Test(copies, are_spread_over_the_hosts_in_both_directions) {
  static const struct {
    unsigned copies;
    int hosts_survived;
  } steps[] = {{5, 2}, {9, 2}, {3, 1}, {1, 0}};
  begin(5, 3, 1);
  for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
    copies_aim(p, steps[i].copies);
    const struct outlook planned = outlook_of(&map, p, 0, drives);
    while (p->copies) take_tranche();
    cr_assert_eq(p->n[0], steps[i].copies);
    if (p->target[0]) free(TAKE(p->slots[0]));
    if (p->target[0]) p->slots[0] = TAKE(p->target[0]);
    cr_assert_eq(planned.after.reads.hosts, steps[i].hosts_survived, "row %zu", i);
    cr_assert_eq(outlook_now(&map, p, 0, drives).reads.hosts, steps[i].hosts_survived);
    cr_assert(planned.during.writes.drives >= 0 || p->n[0] == 1,
              "only a sole copy's move stops writes");
    cr_assert_leq(outlook_excess(&map, p, 0), 100.0 * map.drive_count / partition_count,
                  "one slot");
  }
}

Test(copies, absent_and_removed_drives_leave_from_any_slot) {
  bool used[MAP_DRIVES_MAX];
  begin(5, 1, 5);
  parts[4] = PART_NONE;
  map.drives[3].removed = true;
  map.pools[0].drive_count = 3;
  copies_aim(p, 3);
  while (p->copies) take_tranche();
  layout_drives_used(p, used);
  cr_assert(!used[3] && !used[4] && !layout_slots_left(p));
}

Test(copies, wait_for_enough_drives) {
  begin(4, 1, 3);
  parts[3] = PART_VOTES;
  copies_aim(p, 4);
  cr_assert_not(copies_begin(&map, p, parts), "the only vacant drive is full");
  parts[2] = parts[3] = PART_NONE;
  copies_aim(p, 2);
  cr_assert_not(copies_begin(&map, p, parts), "some partitions have no majority");
  cr_assert(p->n[0] == 3 && !p->resize && !p->moves[0]);
  copies_aim(p, 3);
  cr_assert_eq(layout_slots_left(p), 0);
}

Test(copies, a_tranche_that_leaves_a_partition_out_is_corrupt) {
  begin(4, 1, 3);
  copies_aim(p, 4);
  cr_assert(copies_begin(&map, p, parts));
  p->moves[0][7].runs = false;
  cr_assert_eq(stored_again(), ERR_CORRUPT);
}
