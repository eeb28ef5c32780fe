/* cluster_members.c: merges a configuration into the running map (see cluster_members.h).
 *
 *   the file's own map, which checks it -> a copy of the running map, every drive removed
 *     -> the file's hosts, drives and pools take their old numbers or the next ones */
#include "config/cluster_members.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/cluster_spread.h"
#include "config/config.h"
#include "config/partitions.h"

struct merge {
  const struct cluster_map *current;
  const struct config *wanted;
  struct cluster_map *file, *map;
  struct config_error *e;
  bool taken[MAP_HOSTS_MAX];
  uint16_t number[MAP_DRIVES_MAX]; /* in `map`, of each drive of `file` */
};

/* Returns a drive's name from the slash on. */
static const char *drive_suffix(const struct cluster_map *map, unsigned drive) {
  return strchr(map->drives[drive].name, '/');
}

static int merge_drive(struct merge *m, unsigned host, unsigned in_file, int line) {
  struct cluster_map *map = m->map;
  int at = cluster_map_match_drive(m->current, host, drive_suffix(m->file, in_file));
  const bool added = at < 0 || m->current->drives[at].removed;
  if (at < 0 && map->drive_count == MAP_DRIVES_MAX)
    return map_refuse(m->e, m->wanted, line,
                      "hosts[%s].drives: the cluster has had %d drives, which is the limit; use "
                      "the name of a removed one again",
                      map->hosts[host].id, MAP_DRIVES_MAX);
  if (at < 0) at = (int)map->drive_count++;
  const uint16_t admission = map->drives[at].admission;
  map->drives[at] = m->file->drives[in_file];
  map->drives[at].host = (uint16_t)host;
  map->drives[at].admission = (uint16_t)(admission + added);
  m->number[in_file] = (uint16_t)at;
  return 0;
}

static int merge_host(struct merge *m, unsigned in_file) {
  struct cluster_map *map = m->map;
  const struct config_host *h = m->wanted->hosts;
  while (strcmp(h->id, m->file->hosts[in_file].id) != 0) h++;
  int at = cluster_map_match_host(m->current, h), named = cluster_map_find_host(m->current, h->id);
  if (at < 0 && h->formerly)
    return map_refuse(m->e, m->wanted, h->line, "hosts[%s].formerly: the cluster has no host %s",
                      h->id, h->formerly);
  if (named >= 0 && named != at)
    return map_refuse(m->e, m->wanted, h->line, "hosts[%s].id: another host has or had this name",
                      h->id);
  if (at >= 0 && m->taken[at])
    return map_refuse(m->e, m->wanted, h->line,
                      "hosts[%s]: this and %s are names of one host; a new host needs a new name",
                      h->id, map->hosts[at].id);
  if (at < 0 && map->host_count == MAP_HOSTS_MAX)
    return map_refuse(m->e, m->wanted, h->line,
                      "hosts[%s]: the cluster has had %d hosts, which is the limit; use the name "
                      "of a removed one again",
                      h->id, MAP_HOSTS_MAX);
  const char *first_id = at < 0 ? nullptr : host_first_id(&map->hosts[at]);
  if (at < 0) at = (int)map->host_count++;
  m->taken[at] = true;
  map->hosts[at] = m->file->hosts[in_file];
  map->hosts[at].first_id = first_id;
  int err = 0;
  for (unsigned d = 0; err == 0 && d < m->file->drive_count; d++)
    if (m->file->drives[d].host == in_file) err = merge_drive(m, (unsigned)at, d, h->line);
  return err;
}

/* Returns the file's entry of a pool that it has. */
static const struct config_pool *pool_in_file(const struct config *s, const char *name) {
  const struct config_pool *given = s->pools;
  while (strcmp(given->name, name) != 0) given++;
  return given;
}

/* More drives would only give such a pool more ways to lose data. */
static bool pool_stays_put(const struct merge *m, const struct map_pool *given) {
  return spread_is_asked(m->wanted) && !spread_is_safe(m->file, given) &&
         !pool_in_file(m->wanted, given->name)->drives;
}

static int refuse_code(struct merge *m, const struct map_pool *p) {
  return map_refuse(
      m->e, m->wanted, pool_in_file(m->wanted, p->name)->line,
      "pools[%s]: a pool's code cannot change, and this one has k %u, m %u, technique %s and a "
      "stripe unit of %u bytes; add a pool with another name",
      p->name, p->profile.k, p->profile.m, technique_name(p->profile.technique),
      p->profile.unit_bytes);
}

static int merge_pool(struct merge *m, unsigned in_file) {
  struct cluster_map *map = m->map;
  const struct map_pool *given = &m->file->pools[in_file];
  bool has[MAP_DRIVES_MAX] = {0};
  int at = cluster_map_find_pool(map, slice_str(given->name));
  if (at < 0 || pool_is_removed(map, (unsigned)at)) {
    if (map->pool_count == MAP_POOLS_MAX)
      return map_refuse(m->e, m->wanted, pool_in_file(m->wanted, given->name)->line,
                        "pools[%s]: the cluster has had %d pools, removed ones included, which is "
                        "the limit",
                        given->name, CONFIG_POOLS_MAX);
    at = (int)map->pool_count++;
    map->pools[at] = *given;
  }
  struct map_pool *p = &map->pools[at];
  if (at != MAP_POOL_SYSTEM && !profile_eq(&p->profile, &given->profile)) return refuse_code(m, p);
  if (at != MAP_POOL_SYSTEM && pool_in_file(m->wanted, p->name)->write_quorum) p->w = given->w;
  const bool stays = at != MAP_POOL_SYSTEM && pool_stays_put(m, given);
  unsigned count = 0;
  for (unsigned i = 0; stays && i < p->drive_count; i++) {
    has[p->drives[i]] = !map->drives[p->drives[i]].removed;
    count += has[p->drives[i]];
  }
  for (unsigned i = 0; i < given->drive_count && (!stays || count < p->n); i++) {
    count += !has[m->number[given->drives[i]]];
    has[m->number[given->drives[i]]] = true;
  }
  p->state = POOL_IN_USE;
  p->drive_count = 0;
  for (unsigned d = 0; d < map->drive_count; d++)
    if (has[d]) p->drives[p->drive_count++] = (uint16_t)d;
  if (in_file == m->file->pool_default) map->pool_default = (unsigned)at;
  return 0;
}

/* These slips come first, because the file's own faults may only follow from them. */
static int merge_precheck(struct merge *m) {
  const struct config *s = m->wanted;
  const char *usual = m->current->pools[m->current->pool_default].name;
  if (strcmp(m->current->name, s->cluster.name) != 0)
    return map_refuse(m->e, s, 0, "cluster.name: it cannot change from %s to %s", m->current->name,
                      s->cluster.name);
  for (unsigned i = 0; i < s->pool_count; i++)
    if (strcmp(s->pools[i].name, usual) == 0) return 0;
  return map_refuse(m->e, s, 0,
                    "pools: %s is missing, but it is the default pool; to remove it, first apply a "
                    "file that still has it and names another default_pool",
                    usual);
}

static int merge_all(struct merge *m) {
  struct cluster_map *map = m->map;
  *map = *m->current;
  for (struct map_pool *p = map->pools; p < map->pools + map->pool_count; p++) {
    if (cluster_map_find_pool(m->file, slice_str(p->name)) >= 0) continue;
    p->state = POOL_REMOVED;
    p->drive_count = 0;
  }
  for (unsigned d = 0; d < map->drive_count; d++) map->drives[d].removed = true;
  int err = spread_check(m->file, m->current, m->wanted, m->e);
  for (unsigned h = 0; err == 0 && h < m->file->host_count; h++) err = merge_host(m, h);
  for (unsigned p = 0; err == 0 && p < m->file->pool_count; p++) err = merge_pool(m, p);
  return err < 0 ? err : partitions_check(map, m->wanted, m->e);
}

int cluster_map_merge(const struct cluster_map *current, const struct config *wanted,
                      struct cluster_map **ret_map, struct config_error *ret_error) {
  struct merge m = {.current = current, .wanted = wanted, .map = cluster_map_new(), .e = ret_error};
  struct config anywhere = *wanted; /* The file may leave this host out. */
  uint8_t *bytes = nullptr;
  size_t len = 0;
  anywhere.server.host = wanted->hosts[0].id;
  int err = merge_precheck(&m);
  if (err == 0) err = cluster_map_build(&anywhere, &m.file, ret_error);
  explicit_bzero(&anywhere, sizeof anywhere);
  if (err == 0) err = merge_all(&m);
  /* The way through the bytes copies the strings, and gives what every other host will have. */
  if (err == 0) err = cluster_map_encode(m.map, &bytes, &len);
  if (err == 0) err = cluster_map_decode(slice_of(bytes, len), ret_map);
  if (err == 0) (*ret_map)->self = current->self;
  if (err == 0) cluster_map_note_index_disks(*ret_map, wanted);
  if (err < 0 && err != ERR_CONFIG) map_refuse(ret_error, wanted, 0, "%s", err_words(err));
  free(bytes);
  cluster_map_free(m.map);
  cluster_map_free(m.file);
  return err;
}

struct cluster_map *cluster_map_as_founded(const struct cluster_map *file, const struct config *s,
                                           const struct cluster_map *first) {
  struct cluster_map *map = cluster_map_new();
  *map = *file;
  for (unsigned i = MAP_POOL_SYSTEM + 1; i < map->pool_count; i++) {
    struct map_pool *p = &map->pools[i];
    if (pool_in_file(s, p->name)->write_quorum) continue;
    const bool same =
        first && i < first->pool_count && first->pools[i].q == p->q && first->pools[i].n == p->n;
    int err = pool_set_quorums(p, same ? first->pools[i].w : 0);
    assert(err == 0);
    (void)err;
  }
  return map;
}

bool cluster_map_follows(const struct cluster_map *later, const struct cluster_map *earlier) {
  bool same =
      later->partitions == earlier->partitions && later->host_count >= earlier->host_count &&
      later->drive_count >= earlier->drive_count && later->pool_count >= earlier->pool_count;
  for (unsigned h = 0; same && h < earlier->host_count; h++)
    same = strcmp(host_first_id(&later->hosts[h]), host_first_id(&earlier->hosts[h])) == 0;
  for (unsigned d = 0; same && d < earlier->drive_count; d++)
    same = strcmp(drive_first_name(&later->drives[d]), drive_first_name(&earlier->drives[d])) == 0;
  for (unsigned p = MAP_POOL_SYSTEM + 1; same && p < earlier->pool_count; p++)
    same = profile_eq(&later->pools[p].profile, &earlier->pools[p].profile) &&
           later->pools[p].w_first == earlier->pools[p].w_first;
  return same;
}

/* What a file seems to do to the drives of one host. */
struct exchange {
  unsigned removed, added; /* Of the added drives, only those without a `name` count. */
  const char *old_name, *new_path;
};

static struct exchange exchange_of(const struct cluster_map *running,
                                   const struct cluster_map *merged, unsigned host) {
  struct exchange x = {.old_name = "", .new_path = ""};
  for (unsigned i = 0; i < merged->drive_count; i++) {
    const struct map_drive *d = &merged->drives[i];
    const bool was_member = i < running->drive_count && !running->drives[i].removed;
    if (d->host != host) continue;
    if (was_member && d->removed) {
      x.removed++;
      x.old_name = strchr(d->name, '/');
    } else if (!was_member && !d->removed &&
               cluster_map_match_drive(merged, host, d->path) == (int)i) {
      x.added++;
      x.new_path = d->path;
    }
  }
  return x;
}

bool moved_drive_is_possible(const struct cluster_map *running, const struct cluster_map *merged,
                             unsigned drive) {
  const struct map_drive *d = &merged->drives[drive];
  if (!d->removed || d->host == running->self) return false;
  const struct exchange x = exchange_of(running, merged, d->host);
  return x.added >= x.removed;
}

struct moved_advice moved_drives_advise(const struct cluster_map *running,
                                        const struct cluster_map *merged, unsigned host) {
  struct moved_advice advice = {""};
  const struct exchange x = exchange_of(running, merged, host);
  const bool is_clear = x.removed == 1 && x.added == 1;
  if (x.removed && x.added)
    snprintf(
        advice.text, sizeof advice.text,
        ". If a drive of host %.64s only has a new path, write it as {name: %.180s, path: %.180s}",
        merged->hosts[host].id, is_clear ? x.old_name : "OLD_PATH",
        is_clear ? x.new_path : "NEW_PATH");
  return advice;
}
