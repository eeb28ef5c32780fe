/* report_test.c: when a host saves the free space that it has measured. */
#include "storage/cluster/report.h"

#include <criterion/criterion.h>

#include "tests/unit/storage/cluster/cluster_bed.h"

Test(report, an_idle_host_saves_a_change_of_free_space_only_when_it_stops) {
  struct cluster_bed b;
  struct node n;
  struct drive_error e = {""};
  cluster_bed_open(&b, 1, 1, 1, 0);
  cr_assert_eq(node_start(&b, 0, &n, &e), 0, "%s", e.text);
  const uint64_t activity = activity_count(n.cluster);
  cluster_room_remember(n.cluster, &n.map->drives[0], 9000);
  cr_assert_eq(state_save(n.cluster->dir), 0);
  cluster_room_remember(n.cluster, &n.map->drives[0], 1000);
  const bool deferred = state_lock(n.cluster->dir)->room_unsaved;
  state_unlock(n.cluster->dir);
  cr_assert(deferred || activity != activity_count(n.cluster));
  node_close(&n);
  cluster_bed_sh(&b, "grep -q 'room_bytes.: *990' state-0/state.json");
  cluster_bed_close(&b);
}
