/* protection_test.c: the verdict, the tolerance and the answer to a stop, for the same state. */
#include "server/admin/health/protection.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "config/base/alloc.h"
#include "config/cluster_members.h"
#include "storage/protocol/maintain.h"

#define POOL 1
#define PARTITION 7

struct scene {
  struct cluster_map *map;
  struct placement *layout;
  struct evidence evidence;
  struct byte_writer tallies;
  uint32_t *proven;
};

/* Each host has one drive, and slot i of every partition is on host i. */
static void scene_open(struct scene *s, unsigned hosts, unsigned k, unsigned w) {
  char text[1024];
  FILE *f = fmemopen(text, sizeof text, "w");
  cr_assert(f);
  fprintf(f, "cluster c\n");
  for (unsigned h = 0; h < hosts; h++) fprintf(f, "host h%u zone h%u\n", h, h);
  for (unsigned h = 0; h < hosts; h++) fprintf(f, "drive h%u/1\n", h);
  fprintf(f, "pool system technique reed_sol_van k 1 m %u unit 65536 write_quorum %u drives all\n",
          hosts - 1, hosts / 2 + 1);
  fprintf(f, "pool p technique %s k %u m %u unit 65536 write_quorum %u drives all\n",
          k == hosts ? "none" : "reed_sol_van", k, hosts - k, w);
  fclose(f);
  *s = (struct scene){.tallies.max = 4096};
  cr_assert_eq(cluster_map_parse(text, &s->map), 0, "%s", text);
  cr_assert_eq(placement_build(s->map, &s->layout), 0);
  for (unsigned at = 0; at < s->layout->partitions * hosts; at++)
    s->layout->slots[POOL][at] = (uint16_t)(at % hosts);
  s->evidence = (struct evidence){s->map, s->layout, {s->map->pools[0].q, s->map->pools[POOL].q}};
  s->proven = xcalloc((size_t)2 * s->layout->partitions, sizeof *s->proven);
}

static void scene_close(struct scene *s) {
  free(s->proven);
  byte_writer_free(&s->tallies);
  placement_free(s->layout);
  cluster_map_free(s->map);
}

static void scene_move(struct scene *s, unsigned slot, bool runs) {
  struct placement *p = s->layout;
  if (runs) {
    p->moves[POOL] = xcalloc(p->partitions, sizeof *p->moves[POOL]);
    p->moves[POOL][PARTITION] = (struct slot_move){true, (uint8_t)slot, 0};
    return;
  }
  p->target[POOL] = xmemdup(p->slots[POOL], sizeof(uint16_t) * p->partitions * p->n[POOL]);
  p->target[POOL][PARTITION * p->n[POOL] + slot] = 0;
}

/* One letter describes each drive:
 *   .  healthy     s  silent     l  lacks a chunk    x  cannot rebuild it     m  its slot moves
 *   o  offline     f  full       r  lacks a row      u  has an undecided row  p  it will move
 *   v  is verifying its chunks after a loss */
static void scene_poll(struct scene *s, const char *drives, uint16_t partition) {
  struct heal_tally t = {partition, POOL, .has_data = !strchr(drives, 'r'),
                         .aside = strchr(drives, 'x') != nullptr, .count = 1};
  for (unsigned d = 0; drives[d]; d++) {
    const char c = drives[d];
    s->evidence.drives[d] =
        (struct drive_evidence){.up = c != 'o',
                                .votes = !strchr("os", c),
                                .full = c == 'f',
                                .unverified = c == 'v',
                                .unknown = strchr("uv", c) ? "unknown" : nullptr,
                                .tallies = SLICE_LIT("")};
    if (strchr("lrx", c)) t.missing |= 1u << d;
    if (strchr("mp", c)) scene_move(s, d, c == 'm');
  }
  if (!t.missing) return;
  s->tallies.len = 0;
  heal_tally_put(&s->tallies, &t);
  s->evidence.drives[0].tallies = slice_of(s->tallies.data, s->tallies.len);
}

static const struct {
  const char *drives;
  unsigned k, w;
  enum stop_finding stop; /* of the first host */
  int reads, writes;      /* further drives that may fail */
} cases[] = {
    {"...", 2, 2, STOP_SAFE, 1, 1},
    {"..o", 2, 2, STOP_DRIVE_OFFLINE, 0, 0},
    {"o..", 2, 2, STOP_SAFE, 0, 0},
    {".oo", 2, 2, STOP_DRIVE_OFFLINE, -1, -1},
    {"..f", 2, 2, STOP_DRIVE_FULL, 1, 0},
    {"f..", 2, 2, STOP_SAFE, 1, 0},
    {".ff", 2, 2, STOP_SAFE, 1, -1},
    {"..l", 2, 2, STOP_DRIVE_LACKS, 0, 1},
    {"l..", 2, 2, STOP_SAFE, 0, 1},
    {"..r", 2, 2, STOP_SAFE, 1, 1},
    {"..x", 2, 2, STOP_DRIVE_LACKS, 0, 1},
    {".ll", 2, 2, STOP_DRIVE_LACKS, -1, 1},
    {".xx", 2, 2, STOP_SAFE, -1, 1},
    {"..s", 2, 2, STOP_DRIVE_SILENT, 0, 1},
    {"s..", 2, 2, STOP_SAFE, 0, 1},
    {"u..", 2, 2, STOP_UNKNOWN, 0, 1},
    {"..v", 2, 2, STOP_UNKNOWN, 0, 1},
    {"..m", 2, 2, STOP_REBALANCING, 0, 1},
    {"..p", 2, 2, STOP_REBALANCING, 0, 1},
    {"f.p", 2, 2, STOP_SAFE, 1, 0},
    {".op", 2, 2, STOP_DRIVE_OFFLINE, 0, 0},
    {"...", 2, 3, STOP_INTERRUPTS_WRITES, 1, 0},
    {"..f", 2, 3, STOP_INTERRUPTS_WRITES, 1, -1},
    {"..l", 2, 3, STOP_DRIVE_LACKS, 0, 0},
    {"...", 3, 3, STOP_INTERRUPTS_READS, 0, 0},
    {"u..", 3, 3, STOP_INTERRUPTS_READS, 0, 0},
    {"....o", 3, 3, STOP_SAFE, 1, 1},
    {"....o", 3, 4, STOP_DRIVE_OFFLINE, 1, 0},
    {"....l", 3, 3, STOP_SAFE, 1, 2},
    {"...lo", 3, 3, STOP_DRIVE_LACKS, 0, 1},
    {"...fo", 3, 3, STOP_DRIVE_FULL, 1, 0},
    {"...fl", 3, 3, STOP_SAFE, 1, 1},
    {"....m", 3, 3, STOP_SAFE, 1, 2},
    {"...lm", 3, 3, STOP_DRIVE_LACKS, 0, 2},
    {"....u", 2, 3, STOP_SAFE, 1, 2},
    {"....v", 2, 3, STOP_UNKNOWN, 0, 2},
};

Test(protection, table) {
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    const char *drives = cases[i].drives;
    struct scene s;
    struct pool_health pools[POOL + 1];
    scene_open(&s, (unsigned)strlen(drives), cases[i].k, cases[i].w);
    scene_poll(&s, drives, PARTITION);
    for (unsigned pool = 0; pool <= POOL; pool++)
      protection_of_pool(&s.evidence, pool, &pools[pool]);
    const struct survived all = protection_of_cluster(&s.evidence, pools);
    const struct stop_verdict v = protection_of_stop(&s.evidence, 0, s.proven);
    cr_expect_eq(v.finding, cases[i].stop, "case %zu, %s: stop %d", i, drives, (int)v.finding);
    cr_expect(v.finding == STOP_SAFE || all.reads.hosts == 0 || all.writes.hosts == 0,
              "case %zu, %s: the status can lose a host that must not stop", i, drives);
    cr_expect_eq(all.reads.drives, cases[i].reads, "case %zu, %s: reads %d", i, drives,
                 all.reads.drives);
    cr_expect_eq((int)pools[POOL].writable - (int)cases[i].w, cases[i].writes,
                 "case %zu, %s: writes", i, drives);
    cr_expect_eq(protection_verdict(all, false) == STATUS_HEALTHY,
                 cases[i].reads >= 0 && cases[i].writes >= 0, "case %zu, %s: verdict", i, drives);
    scene_close(&s);
  }
}

static enum stop_finding after_poll(struct scene *s, const char *drives, uint16_t partition) {
  scene_poll(s, drives, partition);
  return protection_of_stop(&s->evidence, 0, s->proven).finding;
}

Test(protection, later_writes_do_not_hold_up_a_stop) {
  struct scene s;
  scene_open(&s, 3, 2, 2);
  cr_expect_eq(after_poll(&s, "..l", 1), STOP_DRIVE_LACKS);
  cr_expect_eq(after_poll(&s, "..l", 1), STOP_DRIVE_LACKS);
  cr_expect_eq(after_poll(&s, "..l", 2), STOP_SAFE);
  cr_expect_eq(after_poll(&s, "..f", 0), STOP_DRIVE_FULL);
  scene_close(&s);
}

Test(protection, a_proof_ends_with_a_drive_that_it_needs) {
  struct scene s;
  scene_open(&s, 5, 3, 3);
  cr_expect_eq(after_poll(&s, "...l.", 1), STOP_SAFE);
  cr_expect_eq(after_poll(&s, "...lo", 1), STOP_DRIVE_LACKS);
  scene_close(&s);
}
