/* cluster_members_test.c: numbers last through merges, and through both stored forms. */
#include "config/cluster_members.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/config.h"
#include "config/topology.h"

#define HOST(id, more, drives) "{id: " id ", address: '" id ":1', " more "drives: [" drives "]},"
#define PLAIN(id) HOST(id, "", "{name: d, path: /d}")
#define THREE PLAIN("n1") PLAIN("n2") PLAIN("n3")
#define POOL "{name: default, k: 1, m: 1},"

static struct config_error error;

static struct config *file_of(const char *hosts, const char *pools) {
  char text[2048];
  struct config *s = nullptr;
  snprintf(text, sizeof text, "{hosts: [%s], pools: [%s]}", hosts, pools);
  cr_assert_eq(topology_parse("f", slice_str(text), &s, &error), 0, "%s", error.text);
  return s;
}

/* Returns the first map, as its text gives it. */
static struct cluster_map *first_of(const char *hosts, const char *pools) {
  struct config *s = file_of(hosts, pools), on_n1 = *s;
  struct cluster_map *built = nullptr, *parsed = nullptr;
  on_n1.server.host = s->hosts[0].id;
  cr_assert_eq(cluster_map_build(&on_n1, &built, &error), 0, "%s", error.text);
  char *text = cluster_map_canonical(built);
  cr_assert_eq(cluster_map_parse(text, &parsed), 0);
  char *again = cluster_map_canonical(parsed);
  cr_assert_str_eq(again, text);
  free(text);
  free(again);
  cluster_map_free(built);
  config_free(s);
  return parsed;
}

/* Replaces *map and returns "", or returns the refusal. */
static const char *merge(struct cluster_map **map, const char *hosts, const char *pools) {
  struct config *s = file_of(hosts, pools);
  struct cluster_map *had = *map;
  int err = cluster_map_merge(had, s, map, &error);
  config_free(s);
  if (err < 0) return error.text;
  cr_assert(cluster_map_follows(*map, had));
  cluster_map_free(had);
  return "";
}

Test(members, the_text_keeps_unnamed_drives_and_lists_of_drives) {
  cluster_map_free(first_of(THREE HOST("n4", "zone: z, ", "{path: '/a b/c'}"),
                            POOL "{name: few, k: 1, m: 1, drives: [n2/d, 'n4/a b/c']}"));
}

Test(members, numbers_are_only_added_and_return_with_their_names) {
  struct cluster_map *map = first_of(THREE, POOL);
  cr_assert_str_empty(merge(&map, PLAIN("a") PLAIN("n2") HOST("n3", "", "{path: /c}"),
                            POOL "{name: b, k: 1, m: 2}"));
  cr_assert_str_eq(map->drives[3].name, "a/d");
  cr_assert_str_eq(map->drives[4].name, "n3/c");
  cr_assert_str_eq(map->pools[2].name, "b");
  cr_assert(map->drives[0].removed && !map->drives[1].removed && map->drives[2].removed);
  cr_assert_arr_eq(map->pools[1].drives, ((uint16_t[]){1, 3, 4}), 3 * sizeof(uint16_t));
  cr_assert_str_empty(merge(&map, THREE PLAIN("a") PLAIN("b"), POOL "{name: b, k: 1, m: 2}"));
  cr_assert(map->drive_count == 6 && !map->drives[0].removed && map->drives[4].removed);
  cr_assert(map->drives[0].admission == 1 && map->drives[1].admission == 0);
  cr_assert(map->pools[MAP_POOL_SYSTEM].n == 3 && map->pool_default == 1);
  cluster_map_free(map);
}

Test(members, a_renamed_host_keeps_its_drives) {
  struct cluster_map *map = first_of(THREE, POOL);
  cr_assert_str_empty(
      merge(&map, PLAIN("n1") PLAIN("n2") HOST("x", "formerly: n3, ", "{path: /d}"), POOL));
  cr_assert_str_eq(map->drives[2].name, "x/d");
  cr_assert_str_eq(map->drives[2].first_name, "n3/d");
  cr_assert(strstr(merge(&map, THREE PLAIN("x"), POOL), "names of one host"));
  cr_assert_str_empty(merge(&map, THREE, POOL));
  cr_assert(map->drive_count == 3 && !map->drives[2].first_name);
  cluster_map_free(map);
}

Test(members, what_cannot_change_is_refused_by_name) {
  static const char *const rows[][3] = {
      {THREE, "{name: default, k: 2, m: 1}", "f:1: pools[default]: a pool's code cannot change"},
      {THREE, "{name: other, k: 1, m: 1}", "default is missing, but it is the default pool"},
      {THREE HOST("x", "formerly: n9, ", "{path: /d}"), POOL, "has no host n9"},
      {PLAIN("n1") HOST("n2", "formerly: n3, ", "{path: /d}"), POOL, "has or had this name"},
  };
  struct cluster_map *map = first_of(THREE, POOL);
  for (size_t i = 0; i < ARRAY_LEN(rows); i++)
    cr_assert(strstr(merge(&map, rows[i][0], rows[i][1]), rows[i][2]), "%zu: %s", i, error.text);
  cluster_map_free(map);
}

Test(members, the_system_pool_keeps_its_n_and_tells_the_one_that_is_due) {
  struct cluster_map *map = first_of(THREE, POOL);
  cr_assert_str_empty(merge(&map, PLAIN("n1") PLAIN("n2"), POOL));
  cr_assert(map->pools[MAP_POOL_SYSTEM].n == 3 && cluster_map_copies_due(map) == 2);
  cr_assert_str_empty(merge(&map, THREE PLAIN("n4"), POOL "{name: wide, k: 1, m: 2}"));
  cr_assert_eq(cluster_map_copies_due(map), 4);
  cr_assert_str_empty(merge(&map, THREE PLAIN("n4"), POOL));
  cr_assert_eq(cluster_map_copies_due(map), 3, "a removed pool does not count");
  cluster_map_free(map);
}

#define TWO(id) HOST(id, "", "{path: /a}, {path: /b}")
#define SIX_DRIVES TWO("n1") TWO("n2") TWO("n3")
#define WIDE(more) "{name: default, k: 4, m: 2" more "},"

Test(members, only_a_line_in_the_file_changes_w_and_the_first_one_stays) {
  static const struct {
    const char *pools;
    unsigned w;
  } steps[] = {{WIDE(""), 5},
               {WIDE(", write_quorum: 6"), 6},
               {WIDE(""), 6},
               {WIDE(", write_quorum: 4") "{name: new, k: 4, m: 2}", 4}};
  struct cluster_map *map = first_of(SIX_DRIVES, WIDE(", write_quorum: 5"));
  for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
    cr_assert_str_empty(merge(&map, SIX_DRIVES, steps[i].pools));
    cr_assert(map->pools[1].w == steps[i].w && map->pools[1].w_first == 5, "step %zu", i);
  }
  cr_assert(map->pools[2].w == 4 && map->pools[2].w_first == 4);
  cluster_map_free(map);
}

Test(members, a_changed_w_is_appended_to_the_released_form_and_checked) {
  struct cluster_map *map = first_of(SIX_DRIVES, WIDE(", write_quorum: 5")), *decoded = nullptr;
  uint8_t *plain, *changed;
  size_t plain_len, len;
  cr_assert_eq(cluster_map_encode(map, &plain, &plain_len), 0);
  map->pools[1].w = 4;
  cr_assert_eq(cluster_map_encode(map, &changed, &len), 0);
  cr_assert_eq(len, plain_len + 4);
  cr_assert_arr_eq(changed, plain, plain_len);
  cr_assert_eq(cluster_map_decode(slice_of(changed, len - 1), &decoded), ERR_CORRUPT);
  static const uint8_t wrong[][2] = {{0, 0}, {3, 0},           {5, 0},
                                     {7, 0}, {4, POOL_CLOSED}, {4, POOL_STATES}};
  for (size_t i = 0; i < ARRAY_LEN(wrong); i++) {
    memcpy(changed + len - 2, wrong[i], 2);
    cr_assert_eq(cluster_map_decode(slice_of(changed, len), &decoded), ERR_CORRUPT, "row %zu", i);
  }
  free(plain);
  free(changed);
  cluster_map_free(map);
}

Test(members, a_removed_pool_keeps_its_number_and_counts_towards_the_limit) {
  struct cluster_map *map = first_of(THREE, POOL);
  for (unsigned number = 2; number < MAP_POOLS_MAX; number++) {
    cr_assert_str_empty(merge(&map, THREE, POOL "{name: b, k: 2, m: 1}"));
    cr_assert_eq(cluster_map_find_pool(map, SLICE_LIT("b")), (int)number);
    cr_assert(!pool_is_removed(map, number) && map->pools[number].drive_count == 3);
    cr_assert_str_empty(merge(&map, THREE, POOL));
    cr_assert(pool_is_removed(map, number) && map->pools[number].drive_count == 0);
  }
  cr_assert(strstr(merge(&map, THREE, POOL "{name: c, k: 2, m: 1}"), "has had 15 pools"));
  cluster_map_free(map);
}

Test(members, only_a_pool_that_was_unsafe_may_stay_so) {
  struct cluster_map *map = first_of(PLAIN("n1"), "{name: one, k: 1, m: 0}");
  cr_assert(strstr(merge(&map, THREE, "{name: one, k: 1, m: 0}"), "pools[one]: one host would"));
  cr_assert(strstr(merge(&map, THREE, POOL "{name: one, k: 1, m: 0}, {name: two, k: 1, m: 0}"),
                   "pools[two]: one host would"));
  cr_assert_str_empty(merge(&map, THREE, POOL "{name: one, k: 1, m: 0}"));
  cr_assert_str_empty(merge(&map, THREE, POOL));
  cr_assert(strstr(merge(&map, THREE, POOL "{name: one, k: 1, m: 0}"), "pools[one]: one host"));
  cluster_map_free(map);

  map = first_of(SIX_DRIVES, POOL "{name: b, k: 2, m: 1}");
  cr_assert(
      strstr(merge(&map, TWO("n1") TWO("n2"), POOL "{name: b, k: 2, m: 1}"), "pools[b]: one"));
  cluster_map_free(map);
}

Test(members, a_pool_that_stays_unsafe_keeps_its_drives) {
  struct cluster_map *map = first_of(PLAIN("n2"), "{name: one, k: 1, m: 0}");
  const char *both = POOL "{name: one, k: 1, m: 0}";
  for (int again = 0; again < 2; again++) {
    cr_assert_str_empty(merge(&map, THREE, both));
    cr_assert_eq(map->pools[1].drive_count, 1u);
    cr_assert_str_eq(map->drives[map->pools[1].drives[0]].name, "n2/d");
    cr_assert_eq(map->pools[2].drive_count, 3u);
  }
  cr_assert_str_empty(merge(&map, PLAIN("n1") PLAIN("n3") PLAIN("n4"), both));
  cr_assert_eq(map->pools[1].drive_count, 1u);
  cr_assert_not(map->drives[map->pools[1].drives[0]].removed);
  cr_assert_str_empty(merge(&map, THREE, POOL "{name: one, k: 1, m: 0, drives: [n2/d, n3/d]}"));
  cr_assert_eq(map->pools[1].drive_count, 2u);

  struct config *s = file_of(THREE, both);
  struct cluster_map *spread = nullptr;
  s->cluster.allow_unsafe_layout = true;
  cr_assert_eq(cluster_map_merge(map, s, &spread, &error), 0);
  cr_assert_eq(spread->pools[1].drive_count, 3u);
  cluster_map_free(spread);
  config_free(s);

  cr_assert(strstr(merge(&map, THREE, "{name: one, k: 1, m: 0}"), "default is missing"));
  cluster_map_free(map);
}
