/* stored.c: see stored.h.
 *
 *   the newest layout file -> else the state's first membership -> else the drives' digest of it */
#include "storage/cluster/stored.h"

#include <stdlib.h>

#include "config/base/err.h"
#include "config/cluster_members.h"
#include "config/config.h"
#include "storage/cluster/founding.h"
#include "storage/cluster/layout_file.h"
#include "storage/cluster/state_dir.h"

bool stored_identity(const char *path, struct drive_identity *ret_identity) {
  struct drive_error why;
  enum drive_state state;
  return drive_probe(path, &state, ret_identity, &why) == 0 && state == DRIVE_FORMATTED;
}

/* Returns the map if it is of this host's cluster, and otherwise frees it. It accepts NULL. */
static struct cluster_map *if_ours(struct cluster_map *map, const struct config *s) {
  if (map && strcmp(map->name, s->cluster.name) == 0 &&
      cluster_map_match_host(map, config_self(s)) >= 0)
    return map;
  cluster_map_free(map);
  return nullptr;
}

static struct cluster_map *from_layouts(const struct config *s, unsigned drive_count,
                                        const struct placement **ret_layout) {
  const struct config_host *self = config_self(s);
  struct cluster_map *newest = nullptr;
  const struct placement *layout = nullptr;
  for (unsigned i = 0; i <= drive_count; i++) {
    struct layout_file *f = nullptr;
    struct cluster_map *map = nullptr;
    if (layout_file_read(i ? self->drives[i - 1].path : s->server.state_dir, &f) < 0) continue;
    const struct placement *p = f->layout;
    int err = layout && layout->number >= p->number ? ERR_NOT_FOUND
              : p->members                          ? layout_members(p, &map)
                                                    : cluster_map_parse(f->canonical, &map);
    if (err == 0 && if_ours(map, s)) {
      cluster_map_free(newest);
      placement_free(layout);
      newest = map;
      layout = placement_hold(p);
    }
    layout_file_free(f);
  }
  *ret_layout = layout;
  return newest;
}

static struct cluster_map *from_state(const struct config *s) {
  struct cluster_map *map = nullptr;
  char *canonical = state_dir_canonical(s->server.state_dir);
  int err = canonical ? cluster_map_parse(canonical, &map) : ERR_NOT_FOUND;
  free(canonical);
  return err < 0 ? nullptr : if_ours(map, s);
}

/* Returns the map if a drive was formatted for it, and otherwise frees it. It accepts NULL. */
static struct cluster_map *if_on_drives(struct cluster_map *map, const struct config *s) {
  const struct config_host *self = config_self(s);
  char *canonical = map ? cluster_map_canonical(map) : nullptr;
  uint8_t digest[SHA256_LEN];
  bool found = false;
  if (canonical) map_digest(canonical, digest);
  for (unsigned i = 0; canonical && !found && i < self->drive_count; i++) {
    struct drive_identity id;
    found = stored_identity(self->drives[i].path, &id) &&
            memcmp(id.map_digest, digest, SHA256_LEN) == 0;
  }
  free(canonical);
  if (!found) cluster_map_free(map);
  return found ? map : nullptr;
}

/* Without a drive that tells the cluster's id, this takes the older table. It has the same caps. */
static int first_table(const struct config *s, const struct cluster_map *map,
                       struct placement **ret_table) {
  const struct config_host *self = config_self(s);
  for (unsigned i = 0; i < self->drive_count; i++) {
    struct drive_identity id;
    if (stored_identity(self->drives[i].path, &id))
      return founding_table(&id.cluster_id, map, ret_table);
  }
  return placement_build(map, ret_table);
}

struct cluster_map *stored_members(const struct config *s) {
  const struct placement *layout = nullptr;
  struct cluster_map *map = from_layouts(s, 0, &layout);
  placement_free(layout);
  return map ? map : from_state(s);
}

int stored_layout(const struct config *s, const struct cluster_map *file,
                  struct cluster_map **ret_map, const struct placement **ret_layout) {
  const struct placement *layout = nullptr;
  struct placement *first = nullptr;
  struct cluster_map *map = from_layouts(s, config_self(s)->drive_count, &layout);
  if (!map) map = from_state(s);
  if (!map) map = if_on_drives(cluster_map_as_founded(file, s, file), s);
  if (!map) map = if_on_drives(cluster_map_as_founded(file, s, nullptr), s);
  int err = !map ? ERR_NOT_FOUND : layout ? 0 : first_table(s, map, &first);
  if (err < 0) {
    cluster_map_free(map);
    return err;
  }
  cluster_map_note_index_disks(map, s);
  *ret_map = map;
  *ret_layout = layout ? layout : first;
  return 0;
}
