/* choice.c: see choice.h. */
#include "server/restore/choice.h"

#include <string.h>

#include "config/base/alloc.h"
#include "server/json/member.h"

enum rank { RANK_NONE, RANK_OTHER, RANK_OWN, RANK_ORIGIN, RANK_WRITER };

static bool is_named(const json_t *cluster, const json_t *generation, const char *member) {
  const char *id = text_of(generation, member);
  return id[0] && strcmp(id, text_of(cluster, "cluster")) == 0;
}

bool choice_is_named(const json_t *cluster, const json_t *generation) {
  return is_named(cluster, generation, "cluster") || is_named(cluster, generation, "origin");
}

/* After a backup has been stopped, a successor with plain rules writes no generation. */
bool choice_is_writer(const json_t *cluster, const json_t *generation) {
  return is_named(cluster, generation, "cluster") &&
         (flag_of(cluster, "has_backup") || flag_of(cluster, "locked"));
}

static enum rank rank_of(const json_t *cluster, const json_t *generation, bool writer_has_copied,
                         bool repairs) {
  if (choice_is_writer(cluster, generation)) return RANK_WRITER;
  if (!writer_has_copied && is_named(cluster, generation, "origin")) return RANK_ORIGIN;
  if (!flag_of(cluster, "has_buckets") && !flag_of(cluster, "locked")) return RANK_NONE;
  if (!flag_of(cluster, "is_own")) return RANK_OTHER;
  return repairs ? RANK_OWN : RANK_NONE;
}

json_t *choice_clusters(const json_t *clusters, const json_t *generation, bool repairs) {
  json_t *chosen = alloc_checked(json_array()), *cluster;
  enum rank best = RANK_OTHER;
  bool writer_has_copied = false;
  size_t i;
  json_array_foreach(clusters, i, cluster) {
    writer_has_copied |= is_named(cluster, generation, "cluster");
  }
  json_array_foreach(clusters, i, cluster) {
    const enum rank rank = rank_of(cluster, generation, writer_has_copied, repairs);
    if (rank < best) continue;
    if (rank > best) json_array_clear(chosen);
    best = rank;
    if (repairs || !flag_of(cluster, "is_own")) json_array_append(chosen, cluster);
  }
  return chosen;
}

/* A bucket that is younger than the generation does not count. Its first copy may be unfinished
 * when the origin is long out of date. */
bool choice_takes_origin(const json_t *generation, const json_t *point) {
  const char *id;
  json_t *entry;
  if (!number_of(generation, "origin_point")) return false;
  json_object_foreach(json_object_get(point, "buckets"), id, entry) {
    if (!number_of(entry, "cut_ms") &&
        number_of(entry, "created_ms") <= number_of(generation, "ms"))
      return true;
  }
  return !point;
}
