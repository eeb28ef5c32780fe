/* survival_test.c: the figure of a pool is that of the weakest thing that its requests need. */
#include "storage/protocol/survival.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "config/cluster_members.h"

/* Describes a 2+1 pool on three hosts. `crowded` puts the first two copies of one partition of the
 * system pool on one host. */
static const char *words_of(const char *system, bool crowded) {
  static char words[SURVIVAL_WORDS_BYTES_MAX];
  char text[1024];
  struct cluster_map *map = nullptr;
  struct placement *p = nullptr;
  snprintf(text, sizeof text,
           "cluster c\nhost a zone a\nhost b zone b\nhost c zone c\n"
           "drive a/1\ndrive a/2\ndrive b/1\ndrive c/1\npool system technique %s drives all\n"
           "pool p technique xor k 2 m 1 unit 65536 write_quorum 2 drives all\n",
           system);
  cr_assert_eq(cluster_map_parse(text, &map), 0);
  cr_assert_eq(placement_build(map, &p), 0);
  for (uint16_t slot = 0; crowded && slot < 3; slot++) p->slots[MAP_POOL_SYSTEM][slot] = slot;
  survival_describe(map, p, 1, (struct drive_facts[MAP_DRIVES_MAX]){}, words);
  placement_free(p);
  cluster_map_free(map);
  return words;
}

#define ONE_COPY "none k 1 m 0 unit 65536 write_quorum 1"
#define THREE_COPIES "reed_sol_van k 1 m 2 unit 65536 write_quorum 2"

Test(survival, enough_copies_leave_the_pool_its_own_figure) {
  const char *words = words_of(THREE_COPIES, false);
  cr_assert(strstr(words, "loss of any 1 host, writes of any 1 host"), "%s", words);
  cr_assert_null(strstr(words, "system"));
}

Test(survival, one_copy_of_the_buckets_survives_nothing) {
  const char *words = words_of(ONE_COPY, false);
  cr_assert(!strstr(words, "any") && strstr(words, "in the system pool does not"), "%s", words);
}

Test(survival, copies_count_where_they_lie) {
  const char *words = words_of(THREE_COPIES, true);
  cr_assert(strstr(words, "loss of no host") && strstr(words, "loss of any 1 drive"), "%s", words);
}

Test(survival, drives_that_share_a_disk_count_as_one) {
  static const struct {
    struct drive_disks a[3], b; /* Only `data` and `index` matter. */
    int drives;
  } cases[] = {
      {{}, {}, 2},
      {{{0, 1, 1}, {0, 2, 2}, {0, 3, 3}}, {0, 1, 1}, 2}, /* Each host numbers its own disks. */
      {{{0, 1, 1}, {0, 1, 1}, {0, 3, 3}}, {0, 4, 4}, 1},
      {{{0, 1, 9}, {0, 2, 9}, {0, 3, 3}}, {0, 4, 4}, 1},
      {{{0, 1, 2}, {0, 2, 2}, {0, 3, 3}}, {0, 4, 4}, 1},
      {{{0, 1, 1}, {0, 1, 1}, {0, 1, 1}}, {0, 4, 4}, 0},
      {{{0, 1, 1}, {0, 2, 9}, {0, 1, 9}}, {0, 4, 4}, 0}, /* The third joins the other two. */
  };
  struct cluster_map *map = nullptr;
  struct placement *p = nullptr;
  cr_assert_eq(cluster_map_parse("cluster c\nhost a zone a\nhost b zone b\n"
                                 "drive a/1\ndrive a/2\ndrive a/3\ndrive b/1\n"
                                 "pool system technique " THREE_COPIES " drives all\n"
                                 "pool p technique reed_sol_van k 2 m 2 unit 65536 write_quorum 3 "
                                 "drives all\n",
                                 &map),
               0);
  cr_assert_eq(placement_build(map, &p), 0);
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    struct drive_facts drives[MAP_DRIVES_MAX] = {[3].disks = cases[i].b};
    for (unsigned d = 0; d < 3; d++) drives[d].disks = cases[i].a[d];
    cr_assert_eq(outlook_now(map, p, 1, drives).reads.drives, cases[i].drives, "row %zu", i);
  }
  placement_free(p);
  cluster_map_free(map);
}
