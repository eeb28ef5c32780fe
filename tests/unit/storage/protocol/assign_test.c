/* assign_test.c: targets are even, keep the caps, and move little more than they must. */
#include "storage/protocol/assign.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/protocol/outlook.h"

#define N 6
#define TOTAL (partition_count * N)

static struct cluster_map map;
static struct placement *p;
static char names[MAP_DRIVES_MAX][16];
static unsigned counts[MAP_DRIVES_MAX], data_slots[MAP_DRIVES_MAX];

static void finish(void) {
  placement_free(TAKE(p));
}

TestSuite(assign, .fini = finish);

static void add_drives(unsigned host, unsigned zone, unsigned count) {
  map.hosts[host].zone_index = (uint16_t)zone;
  map.host_count = MAX(map.host_count, host + 1);
  for (unsigned i = 0; i < count; i++) {
    unsigned d = map.drive_count++;
    snprintf(names[d], sizeof names[d], "d%u", d);
    map.drives[d] = (struct map_drive){.name = names[d], .host = (uint16_t)host};
    map.pools[0].drives[map.pools[0].drive_count++] = (uint16_t)d;
  }
}

static void remove_at(unsigned index) {
  struct map_pool *pool = &map.pools[0];
  map.drives[pool->drives[index]].removed = true;
  pool->drives[index] = pool->drives[--pool->drive_count];
}

static void begin(unsigned hosts, unsigned each) {
  finish();
  map = (struct cluster_map){
      .partitions = partition_count, .pool_count = 1, .pools = {{.name = "p", .n = N, .d = 4}}};
  for (unsigned h = 0; h < hosts; h++) add_drives(h, h, each);
  cr_assert_eq(placement_build(&map, &p), 0);
}

/* Checks the target, makes it the table, and returns the moves beyond those that the counts
 * force. */
static unsigned arrive(struct caps caps) {
  struct byte_writer w = {.max = PLACEMENT_BYTES_MAX};
  struct placement *again = nullptr;
  layout_put(&w, p);
  cr_assert_eq(layout_get(slice_of(w.data, w.len), &again), 0, "a drive has two slots");
  placement_free(again);
  byte_writer_free(&w);

  unsigned before[MAP_DRIVES_MAX] = {0}, moves = layout_slots_left(p), faults = 0;
  memset(counts, 0, sizeof counts);
  memset(data_slots, 0, sizeof data_slots);
  for (unsigned first = 0; first < TOTAL; first += N) {
    unsigned hosts[MAP_HOSTS_MAX] = {0}, zones[MAP_HOSTS_MAX] = {0};
    for (unsigned at = first; at < first + N; at++) {
      before[p->slots[0][at]]++;
      if (p->target[0]) p->slots[0][at] = p->target[0][at];
      const struct map_drive *d = &map.drives[p->slots[0][at]];
      counts[d - map.drives]++;
      data_slots[d - map.drives] += at % N < 4;
      faults += d->removed || ++hosts[d->host] > caps.host ||
                ++zones[map.hosts[d->host].zone_index] > caps.zone;
    }
  }
  cr_assert_eq(faults, 0);
  free(TAKE(p->target[0]));
  for (unsigned d = 0; d < map.drive_count; d++) moves -= counts[d] - MIN(counts[d], before[d]);
  return moves;
}

static unsigned replan(void) {
  cr_assert_eq(assign_all(&map, p), 0);
  unsigned extra = arrive(caps_of(&map, &map.pools[0]));
  cr_assert_eq(assign_all(&map, p), 0);
  cr_assert_null(p->target[0], "a second plan moves %u slots", layout_slots_left(p));
  return extra;
}

static void expect_even(void) {
  const struct map_pool *pool = &map.pools[0];
  double sum = 0;
  for (unsigned i = 0; i < pool->drive_count; i++)
    sum += MAX(p->drives[pool->drives[i]].size_mib, 1);
  for (unsigned i = 0; i < pool->drive_count; i++) {
    unsigned d = pool->drives[i];
    double share = MAX(p->drives[d].size_mib, 1) / sum * TOTAL;
    cr_assert_float_eq(counts[d], share, share * 0.05, "%u for %.1f", counts[d], share);
    if (share > 100)
      cr_assert_float_eq(data_slots[d], share * 4 / N, share * 0.12, "%u of %u", data_slots[d],
                         counts[d]);
  }
}

/* Moves as the tranches would, and expects that no host ever has more than m slots. */
static void expect_no_crowd(void) {
  unsigned crowded = 0;
  for (unsigned first = 0; p->target[0] && first < TOTAL; first += N) {
    uint16_t *slots = p->slots[0] + first, *target = p->target[0] + first;
    unsigned most = 0;
    for (int s = 0; s >= 0;) {
      unsigned held[MAP_HOSTS_MAX] = {0};
      uint32_t absent = 0;
      for (unsigned i = 0; i < N; i++) {
        const unsigned count = ++held[map.drives[slots[i]].host];
        most = MAX(most, count);
        absent |= (uint32_t)(p->drives[slots[i]].status != PLACED_IN) << i;
      }
      s = layout_next_slot(&map, slots, target, N, absent);
      if (s >= 0) slots[s] = target[s];
    }
    crowded += most > 2;
  }
  cr_assert_eq(crowded, 0, "%u of %u partitions depend on one host", crowded, partition_count);
}

static void plan_new_drives(void) {
  begin(3, 2);
  for (unsigned i = 0; i < N; i++) remove_at(0);
  for (unsigned h = 0; h < 3; h++) add_drives(h, h, 2);
  cr_assert_eq(assign_all(&map, p), 0);
}

Test(assign, no_host_is_crowded_on_the_way) {
  plan_new_drives();
  expect_no_crowd();
}

Test(assign, no_host_is_crowded_by_a_stored_plan_whose_slots_trade_hosts) {
  plan_new_drives();
  for (unsigned at = 0; at < TOTAL; at++) p->target[0][at] = (uint16_t)(N + at % N);
  expect_no_crowd();
}

Test(assign, no_host_is_crowded_after_drives_are_abandoned) {
  for (unsigned first = 0; first < 12; first++) {
    begin(3, 3);
    add_drives(3, 3, 3);
    cr_assert_eq(assign_all(&map, p), 0);
    for (unsigned d = first; d < 12; d += 7) {
      p->drives[d].status = PLACED_OUT;
      cr_assert_gt(assign_without(&map, p, d), 0);
    }
    expect_no_crowd();
  }
}

Test(assign, without_gives_no_host_a_quorum_unless_the_drive_is_destroyed) {
  begin(3, 4);
  pool_set_copies(&map.pools[0], 3);
  finish();
  cr_assert_eq(placement_build(&map, &p), 0);
  for (unsigned d = 0; d < 4; d++) p->drives[d].status = PLACED_OUT;
  cr_assert_eq(assign_without(&map, p, 0), 0);
  p->drives[0].status = PLACED_DESTROYED;
  cr_assert_gt(assign_without(&map, p, 0), 0);
}

Test(assign, an_offline_host_piles_no_slots_on_its_last_drive) {
  bool votes[12];
  begin(3, 4);
  pool_set_copies(&map.pools[0], 3);
  finish();
  cr_assert_eq(placement_build(&map, &p), 0);
  for (unsigned d = 0; d < 12; d++) votes[d] = d >= 4;
  cr_assert_eq(assign_abandon(&map, p, 0, votes), 0);
  cr_assert_eq(p->drives[3].status, PLACED_IN);
  votes[3] = true;
  cr_assert_gt(assign_abandon(&map, p, 0, votes), 0);
}

Test(assign, evens_the_first_table_then_grows_and_drains) {
  const unsigned shapes[][2] = {{1, 7}, {3, 2}, {3, 4}, {6, 1}, {5, 3}, {12, 4}, {62, 4}};
  for (size_t i = 0; i < ARRAY_LEN(shapes); i++) {
    unsigned hosts = shapes[i][0], each = shapes[i][1], extra[3];
    begin(hosts, each);
    extra[0] = replan();
    expect_even();
    add_drives(hosts, hosts, each);
    extra[1] = replan();
    expect_even();
    for (unsigned d = 0; d < each; d++) remove_at(d);
    extra[2] = replan();
    expect_even();
    /* A sixth host lowers the cap to 1, which forces moves that the counts do not show. */
    cr_expect(extra[0] + extra[2] <= 12 && (hosts == 5 || extra[1] <= 12), "%u hosts: %u %u %u",
              hosts, extra[0], extra[1], extra[2]);
  }
}

Test(assign, follows_the_sizes_also_in_a_new_pool) {
  begin(9, 3);
  for (unsigned d = 0; d < map.drive_count; d++) p->drives[d].size_mib = (4 + d % 4 * 4) << 20;
  cr_expect_leq(replan(), 12);
  expect_even();
  free(TAKE(p->slots[0]));
  p->pool_count = 0;
  replan();
  expect_even();
}

Test(assign, a_large_host_gets_no_more_than_its_cap) {
  begin(3, 2);
  add_drives(0, 0, 2);
  replan();
  for (unsigned d = 0; d < 8; d++) cr_assert_eq(counts[d], map.drives[d].host ? 1024 : 512);
}

Test(assign, random_changes_keep_the_caps_and_come_to_rest) {
  unsigned seed = 1;
  for (unsigned step = 0; step < 60; step++) {
    if (step % 10 == 0) begin(3, 2);
    unsigned host = (unsigned)rand_r(&seed) % (map.host_count + 1);
    add_drives(host, (unsigned)rand_r(&seed) % 4, 1 + (unsigned)rand_r(&seed) % 3);
    p->drives[map.drive_count - 1].size_mib = 1 + (unsigned)rand_r(&seed) % 20;
    remove_at((unsigned)rand_r(&seed) % map.pools[0].drive_count);
    replan();
  }
}

Test(assign, without_moves_just_one_drive_and_only_to_kept_ones) {
  begin(4, 3);
  replan();
  p->drives[1].status = PLACED_OUT;
  cr_assert_eq(assign_without(&map, p, 0), 512);
  cr_assert_eq(layout_slots_left(p), 512);
  cr_assert_eq(assign_without(&map, p, 0), 0);
  arrive((struct caps){2, 2});
  cr_assert(counts[0] == 0 && counts[1] == 512);
  for (unsigned d = 2; d < 12; d++) cr_assert_leq(counts[d], 570);
}

Test(assign, without_crowds_a_host_up_to_m) {
  begin(6, 2);
  p->drives[0].status = p->drives[1].status = PLACED_OUT;
  cr_assert_eq(assign_without(&map, p, 0) + assign_without(&map, p, 1), 1024);
  arrive((struct caps){2, 2});

  begin(3, 3);
  for (unsigned d = 0; d < 3; d++) p->drives[d].status = PLACED_OUT;
  cr_assert_eq(assign_without(&map, p, 0), 0);
  cr_assert_null(p->target[0]);

  begin(1, 7);
  cr_assert_gt(assign_without(&map, p, 0), 800);
}

Test(assign, a_thousand_drives_are_even_with_4096_partitions_and_not_with_1024) {
  for (partition_count = 1024; partition_count <= 4096; partition_count *= 4) {
    begin(100, 10);
    cr_assert_eq(assign_all(&map, p), 0);
    arrive((struct caps){1, 1});
    cr_assert_float_eq(outlook_excess(&map, p, 0), partition_count == 1024 ? 13.9 : 1.7, 0.1);
  }
}

Test(assign, a_host_keeps_its_cap_beyond_65535_slots) {
  partition_count = PARTITIONS_MAX;
  begin(1, 1 + N);
  add_drives(1, 1, 1);
  cr_assert_eq(assign_all(&map, p), 0);
  arrive((struct caps){N - 1, N - 1});
  for (unsigned d = 0; d <= N; d++)
    cr_assert_leq(counts[d], PARTITIONS_MAX * (N - 1) / (N + 1) + 1);
}

/* A host that has lost its drives computes this table again, and its peers compare the digest. */
Test(assign, the_first_table_is_even_and_never_changes) {
  uint8_t *bytes, digest[SHA256_LEN];
  char hex[2 * SHA256_LEN + 1];
  size_t len;
  begin(12, 4);
  finish();
  cr_assert_eq(assign_first(&map, &p), 0);
  cr_assert_eq(outlook_excess(&map, p, 0), 0);
  cr_assert_eq(placement_encode(p, &map, &bytes, &len), 0);
  placement_digest(slice_of(bytes, len), digest);
  free(bytes);
  hex_encode(digest, sizeof digest, hex);
  cr_assert_str_eq(hex, "b061bc9c0163bf13ec71df3e4d08b3810657fd6792d5d276bc726a26989c5e5d");
  cr_assert_eq(assign_all(&map, p), 0);
  cr_assert_eq(layout_slots_left(p), 0);
}
