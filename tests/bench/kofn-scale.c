/* kofn-scale.c: plans clusters up to the limits of the map, and prints what grows how.
 *
 * It runs the code that hosts run for placement, but no host. It exits 1 if a plan leaves a drive
 * more than 5 % above its share with automatic partitions, or moves 5 % more than the new host
 * takes. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "config/partitions.h"
#include "storage/protocol/assign.h"
#include "storage/protocol/outlook.h"

#define POOL 1
#define SLOTS (partition_count * 6)
#define LOOKUPS 200000
#define EXCESS_PERCENT_MAX 5

static struct cluster_map map;
static char names[MAP_DRIVES_MAX][16];

static void check(bool ok) {
  if (!ok) abort();
}

static double cpu_ms(void) {
  return 1000.0 * (double)clock() / CLOCKS_PER_SEC;
}

static void add_host(unsigned drives) {
  uint16_t host = (uint16_t)map.host_count++;
  map.hosts[host].zone_index = host;
  for (unsigned i = 0; i < drives; i++) {
    uint16_t d = (uint16_t)map.drive_count++;
    snprintf(names[d], sizeof names[d], "n%u/d%u", host, d);
    map.drives[d] = (struct map_drive){.name = names[d], .host = host};
    for (unsigned p = 0; p < map.pool_count; p++)
      map.pools[p].drives[map.pools[p].drive_count++] = d;
  }
}

struct step {
  double ms;
  size_t layout_bytes;
  unsigned moved, to_last_host;
};

/* Plans, and makes the targets the tables. */
static struct step plan(struct placement *p) {
  struct byte_writer w = {.max = PLACEMENT_BYTES_MAX};
  double began = cpu_ms();
  check(assign_all(&map, p) == 0);
  layout_put(&w, p);
  struct step s = {cpu_ms() - began, w.len};
  byte_writer_free(&w);
  for (unsigned at = 0; p->target[POOL] && at < SLOTS; at++) {
    s.moved += p->slots[POOL][at] != p->target[POOL][at];
    s.to_last_host += map.drives[p->target[POOL][at]].host == map.host_count - 1;
  }
  for (unsigned i = 0; i < p->pool_count; i++) {
    if (!p->target[i]) continue;
    free(p->slots[i]);
    p->slots[i] = TAKE(p->target[i]);
  }
  return s;
}

static double lookup_ns(const struct placement *p) {
  const struct id128 bucket = {{0}};
  double began = cpu_ms();
  for (uint32_t key = 0; key < LOOKUPS; key++)
    check(*placement_slots(p, POOL, placement_partition(&bucket, slice_of(&key, sizeof key))) <
          map.drive_count);
  return (cpu_ms() - began) * 1e6 / LOOKUPS;
}

/* With 0 partitions it takes as many as the first start would, before the last host is added. */
static bool print_row(unsigned hosts, unsigned each, unsigned partitions) {
  struct placement *p = nullptr, *first = nullptr;
  map = (struct cluster_map){

      .pool_count = 2,
      .pools = {{.name = "system", .n = 5, .d = 1}, {.name = "default", .n = 6, .d = 4}}};
  while (map.host_count < hosts - 1) add_host(each);
  partition_count = map.partitions = partitions ? partitions : partitions_choose(&map);
  check(placement_build(&map, &p) == 0);
  plan(p);
  add_host(each);
  check(placement_build(&map, &first) == 0);
  struct step grown = plan(p);
  double equal = outlook_excess(&map, p, POOL),
         extra = 100.0 * grown.moved / grown.to_last_host - 100;
  for (unsigned d = 0; d < map.drive_count; d++) p->drives[d].size_mib = (12 + d % 3 * 2) << 20;
  plan(p);
  double mixed = outlook_excess(&map, p, POOL);
  printf("| %u | %u | %u%s | %.1f | %.1f | %.1f | %.1f | %.1f | %.0f | %zu | %.0f |\n", hosts,
         map.drive_count, map.partitions, partitions ? " (set)" : "",
         outlook_excess(&map, first, POOL), equal, mixed, 100.0 * grown.moved / SLOTS, extra,
         grown.ms, grown.layout_bytes >> 10, lookup_ns(p));
  placement_free(first);
  placement_free(p);
  return extra <= EXCESS_PERCENT_MAX && (partitions || MAX(equal, mixed) <= EXCESS_PERCENT_MAX);
}

int main(void) {
  static const unsigned shapes[][3] = {{4, 2},
                                       {7, 2},
                                       {12, 4},
                                       {10, 12},
                                       {25, 10},
                                       {50, 10},
                                       {100, 10},
                                       {100, 10, PARTITIONS_USUAL},
                                       {100, 10, PARTITIONS_MAX},
                                       {MAP_HOSTS_MAX, MAP_DRIVES_MAX / MAP_HOSTS_MAX}};
  bool good = true;
  printf(
      "A 4+2 pool. The fullest drive is so many %% above its share: by hashing alone, after a\n"
      "plan, and after a plan for mixed sizes. Adding the last host moves so many %% of the\n"
      "data, which is so many %% more than that host takes.\n\n"
      "| hosts | drives | partitions | hashed | planned | mixed | moved | more | ms to plan | KiB "
      "of tables | ns "
      "to place a key |\n"
      "| --- | --- | --- | --- | --- | --- | --- | --- | --- | --- | --- |\n");
  for (size_t i = 0; i < ARRAY_LEN(shapes); i++)
    good = print_row(shapes[i][0], shapes[i][1], shapes[i][2]) && good;
  return !good;
}
