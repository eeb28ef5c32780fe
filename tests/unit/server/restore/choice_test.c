/* choice_test.c: whose catalog and whose recovery point a restore takes. */
#include "server/restore/choice.h"

#include <criterion/criterion.h>
#include <string.h>

#include "config/base/base.h"
#include "server/json/member.h"

/* A word is a cluster: its id, then `o` for own, `b` for buckets, `B` for a backup, `l` for
 * locked. */
static json_t *clusters_of(const char *words) {
  json_t *clusters = json_array();
  for (size_t len; (len = strcspn(words, " ")); words += len + (words[len] == ' '))
    json_array_append_new(
        clusters,
        json_pack("{s:s%, s:b, s:b, s:b, s:b}", "cluster", words, (size_t)(words[0] != '-'),
                  "is_own", !!memchr(words, 'o', len), "has_buckets", !!memchr(words, 'b', len),
                  "has_backup", !!memchr(words, 'B', len), "locked", !!memchr(words, 'l', len)));
  return clusters;
}

Test(choice, clusters) {
  static const struct {
    const char *what, *clusters, *writer, *origin;
    bool repairs;
    const char *chosen;
  } cases[] = {
      {"the writer, not the one before it", "2bB 1bB", "2", "1", false, "2"},
      {"the writer, not a later cluster with its catalog", "3bB 1bB", "1", "", false, "1"},
      {"the origin, until the writer has a catalog", "3bB 1bB", "2", "1", false, "1"},
      {"no earlier cluster in place of a wrong key", "2l 1bB", "2", "1", false, "2"},
      {"no earlier cluster in place of the writer itself", "2obB 1bB", "2", "1", false, ""},
      {"nor if the writer is listed last", "3bB 2obB", "2", "1", false, ""},
      {"the writer repairs from its own", "2obB 1bB", "2", "1", true, "2"},
      {"a replaced cluster repairs from the writer's", "2bB 1obB", "2", "1", true, "2"},
      {"a stopped backup decides nothing", "3b 2b 1bB", "2", "1", false, "321"},
      {"a generation without any catalog", "3b", "2", "", false, "3"},
      {"no generation, and an empty cluster", "2 1bB", "", "", false, "1"},
      {"no generation, and two clusters", "2b 1b", "", "", false, "21"},
      {"a copy without an id is not that of no origin", "2b -b", "1", "", false, "2-"},
      {"a rebuild skips its own", "2ob 1b", "", "", false, "1"},
      {"a repair prefers its own", "2b 1ob", "", "", true, "1"},
      {"unless that never had a bucket", "2o 1b", "", "", true, "1"},
      {"nothing", "", "", "", false, ""},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    json_auto_t *clusters = clusters_of(cases[i].clusters);
    json_auto_t *g = json_pack("{s:s, s:s}", "cluster", cases[i].writer, "origin", cases[i].origin);
    json_auto_t *chosen =
        choice_clusters(clusters, cases[i].writer[0] ? g : nullptr, cases[i].repairs);
    char ids[8] = "";
    for (size_t n = 0; n < json_array_size(chosen); n++) {
      const char *id = text_of(json_array_get(chosen, n), "cluster");
      ids[n] = id[0] ? id[0] : '-';
    }
    cr_expect_str_eq(ids, cases[i].chosen, "%s: %s", cases[i].what, ids);
  }
}

Test(choice, origin) {
  static const struct {
    const char *what;
    int origin_point, created_ms, cut_ms; /* Without a bucket, there is no point. */
    bool takes;
  } cases[] = {
      {"no point yet", 7, 0, 0, true},
      {"a restored bucket is still being scanned", 7, 90, 0, true},
      {"all buckets have a cut", 7, 90, 120, false},
      {"only a later bucket has none", 7, 110, 0, false},
      {"restored without a point", 0, 90, 0, false},
      {"the first generation", 0, 0, 0, false},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    json_auto_t *g = json_pack("{s:i, s:i}", "ms", 100, "origin_point", cases[i].origin_point);
    json_auto_t *point =
        json_pack("{s:{s:{s:i, s:i}, s:{s:i, s:i}}}", "buckets", "a", "created_ms", 80, "cut_ms",
                  120, "b", "created_ms", cases[i].created_ms, "cut_ms", cases[i].cut_ms);
    cr_expect_eq(choice_takes_origin(g, cases[i].created_ms ? point : nullptr), cases[i].takes,
                 "%s", cases[i].what);
  }
}
