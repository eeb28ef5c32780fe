/* cluster_map.c: numbers the hosts, drives and pools of a configuration.
 *
 *   hosts and drives sorted by name -> pools over them -> the system pool's shape
 *
 * Every host computes the same map from the same membership: nothing here depends on the order of
 * the file, on addresses, or on which host is asking (`self` apart). */
#include "config/cluster_map.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/cluster_spread.h"
#include "config/config.h"
#include "config/partitions.h"

#define SYSTEM_POOL_NAME "system"
#define SYSTEM_POOL_UNIT_BYTES (64u << 10)

/* The allocation holds the public map and the strings that are not borrowed from the config. */
struct map_owned {
  struct cluster_map map;
  char **texts;
  size_t text_count;
};

static const char *const technique_names[TECHNIQUE_COUNT] = {
    [TECHNIQUE_NONE] = "none",     [TECHNIQUE_REED_SOL_VAN] = "reed_sol_van",
    [TECHNIQUE_CAUCHY] = "cauchy", [TECHNIQUE_XOR] = "xor",
    [TECHNIQUE_XOR3P] = "xor3p",
};

const char *technique_name(unsigned technique) {
  return technique < TECHNIQUE_COUNT ? technique_names[technique] : "unknown";
}

const char *technique_usual(unsigned m) {
  return technique_names[m == 0 ? TECHNIQUE_NONE : m == 1 ? TECHNIQUE_XOR : TECHNIQUE_REED_SOL_VAN];
}

int technique_find(const char *name) {
  for (unsigned i = 0; i < TECHNIQUE_COUNT; i++) {
    if (strcmp(name, technique_names[i]) == 0) return (int)i;
  }
  return ERR_NOT_FOUND;
}

int pool_set_quorums(struct map_pool *p, unsigned write_quorum) {
  p->n = profile_n(&p->profile);
  if (p->profile.k == 0 || p->n > MAP_SLOTS_MAX) return ERR_INVALID;
  p->d = profile_d(&p->profile);
  p->q = MAX(p->d, p->n / 2 + 1);
  if (write_quorum != 0 && (write_quorum < p->q || write_quorum > p->n)) return ERR_INVALID;
  unsigned spare = p->n - p->d > 1 ? 1 : 0;
  p->w = p->w_first = write_quorum ? write_quorum : MAX(p->d + spare, p->q);
  p->r = p->n - p->q + 1;
  return 0;
}

struct cluster_map *cluster_map_new(void) {
  struct map_owned *o = xcalloc(1, sizeof *o);
  return &o->map;
}

const char *cluster_map_text(struct cluster_map *map, const char *fmt, ...) {
  struct map_owned *o = container_of(map, struct map_owned, map);
  o->texts = alloc_checked(reallocarray(o->texts, o->text_count + 1, sizeof *o->texts));
  char *text;
  va_list args;
  va_start(args, fmt);
  if (vasprintf(&text, fmt, args) < 0) text = nullptr;
  va_end(args);
  return o->texts[o->text_count++] = alloc_checked(text);
}

int map_refuse(struct config_error *e, const struct config *s, int line, const char *fmt, ...) {
  int at = 0;
  if (s->file && line > 0) {
    at = snprintf(e->text, sizeof e->text, "%s:%d: ", s->file, line);
  } else if (s->file) {
    at = snprintf(e->text, sizeof e->text, "%s: ", s->file);
  }
  va_list args;
  va_start(args, fmt);
  if (at >= 0 && (size_t)at < sizeof e->text) {
    vsnprintf(e->text + at, sizeof e->text - (size_t)at, fmt, args);
  }
  va_end(args);
  return ERR_CONFIG;
}

static int host_order(const void *a, const void *b) {
  const struct config_host *const *x = a, *const *y = b;
  return strcmp((*x)->id, (*y)->id);
}

static int drive_order(const void *a, const void *b) {
  const struct config_drive *const *x = a, *const *y = b;
  return strcmp((*x)->name, (*y)->name);
}

static int pool_order(const void *a, const void *b) {
  const struct config_pool *const *x = a, *const *y = b;
  return strcmp((*x)->name, (*y)->name);
}

static int text_order(const void *a, const void *b) {
  const char *const *x = a, *const *y = b;
  return strcmp(*x, *y);
}

void cluster_map_number_zones(struct cluster_map *map) {
  const char *zones[MAP_HOSTS_MAX];
  for (unsigned h = 0; h < map->host_count; h++) zones[h] = map->hosts[h].zone;
  qsort(zones, map->host_count, sizeof(char *), text_order);
  map->zone_count = 0;
  for (unsigned i = 0; i < map->host_count; i++) {
    if (i > 0 && strcmp(zones[i], zones[i - 1]) == 0) continue;
    for (struct map_host *h = map->hosts; h < map->hosts + map->host_count; h++)
      if (strcmp(h->zone, zones[i]) == 0) h->zone_index = (uint16_t)map->zone_count;
    map->zone_count++;
  }
}

int cluster_map_match_host(const struct cluster_map *map, const struct config_host *host) {
  int found = host->formerly ? cluster_map_find_host(map, host->formerly) : ERR_NOT_FOUND;
  return found >= 0 ? found : cluster_map_find_host(map, host->id);
}

int cluster_map_match_drive(const struct cluster_map *map, unsigned host, const char *name) {
  for (unsigned d = 0; d < map->drive_count; d++)
    if (map->drives[d].host == host &&
        strcmp(strchr(map->drives[d].name, '/') + 1, name + (name[0] == '/')) == 0)
      return (int)d;
  return ERR_NOT_FOUND;
}

static bool share_index_path(const struct config_drive *a, const struct config_drive *b) {
  return a->index_path && b->index_path && strcmp(a->index_path, b->index_path) == 0;
}

void cluster_map_note_index_disks(struct cluster_map *map, const struct config *s) {
  unsigned before = 0;
  for (const struct config_host *h = s->hosts; h < s->hosts + s->host_count; h++) {
    const int host = cluster_map_match_host(map, h);
    for (unsigned i = 0; host >= 0 && i < h->drive_count; i++) {
      if (!h->drives[i].index_path) continue;
      const int d = cluster_map_match_drive(map, (unsigned)host, h->drives[i].name);
      if (d < 0) continue;
      unsigned first = 0;
      while (!share_index_path(&h->drives[first], &h->drives[i])) first++;
      map->drives[d].index_disk = (uint16_t)(before + first + 1);
    }
    before += h->drive_count;
  }
}

/* Appends the drives of one host, sorted by name. */
static void add_drives(struct cluster_map *map, const struct config_host *h, uint16_t host) {
  const struct config_drive *sorted[MAP_DRIVES_MAX];
  for (unsigned i = 0; i < h->drive_count; i++) sorted[i] = &h->drives[i];
  qsort(sorted, h->drive_count, sizeof(struct config_drive *), drive_order);
  for (unsigned i = 0; i < h->drive_count; i++) {
    /* A drive without a name uses its path, which starts with a slash. Configured names contain no
     * slash, so the two kinds cannot collide. */
    const char *name = sorted[i]->name, *slash = name[0] == '/' ? "" : "/";
    map->drives[map->drive_count++] = (struct map_drive){
        cluster_map_text(map, "%s%s%s", h->id, slash, name), sorted[i]->path, host};
  }
}

static void add_hosts(struct cluster_map *map, const struct config *s) {
  const struct config_host *sorted[MAP_HOSTS_MAX];
  assert(s->host_count > 0 && s->host_count <= MAP_HOSTS_MAX);
  for (unsigned i = 0; i < s->host_count; i++) sorted[i] = &s->hosts[i];
  qsort(sorted, s->host_count, sizeof(struct config_host *), host_order);

  for (unsigned i = 0; i < s->host_count; i++) {
    const struct config_host *h = sorted[i];
    assert(map->drive_count + h->drive_count <= MAP_DRIVES_MAX);
    map->hosts[i] = (struct map_host){h->id, h->address, h->zone, 0, (uint16_t)h->drive_count};
    map->host_count++;
    add_drives(map, h, (uint16_t)i);
  }
  cluster_map_number_zones(map);
}

/* Finds a drive by its "host/name" in a pool's list. If the name is a path, both "n1/data/d1" and
 * "n1//data/d1" match. */
int cluster_map_find_drive(const struct cluster_map *map, const char *name) {
  const char *slash = strstr(name, "//");
  for (unsigned i = 0; i < map->drive_count; i++) {
    const char *known = map->drives[i].name;
    if (strcmp(known, name) == 0 || strcmp(drive_first_name(&map->drives[i]), name) == 0)
      return (int)i;
    if (slash) {
      size_t head = (size_t)(slash - name);
      if (strncmp(known, name, head) == 0 && strcmp(known + head, slash + 1) == 0) return (int)i;
    }
  }
  return ERR_NOT_FOUND;
}

static int pool_drives(const struct cluster_map *map, const struct config *s,
                       const struct config_pool *sp, struct map_pool *p, struct config_error *e) {
  if (!sp->drives) {
    for (unsigned i = 0; i < map->drive_count; i++) p->drives[i] = (uint16_t)i;
    p->drive_count = map->drive_count;
    return 0;
  }
  bool used[MAP_DRIVES_MAX] = {false};
  for (unsigned i = 0; i < sp->drive_count; i++) {
    int at = cluster_map_find_drive(map, sp->drives[i]);
    if (at < 0) {
      return map_refuse(e, s, sp->line,
                        "pools[%s].drives: %s is not a drive of any host (\"host id/drive name\")",
                        sp->name, sp->drives[i]);
    }
    if (used[at]) {
      return map_refuse(e, s, sp->line, "pools[%s].drives: %s is listed twice", sp->name,
                        sp->drives[i]);
    }
    used[at] = true;
  }
  for (unsigned i = 0; i < map->drive_count; i++) {
    if (used[i]) p->drives[p->drive_count++] = (uint16_t)i;
  }
  return 0;
}

static int add_pool(struct cluster_map *map, const struct config *s, const struct config_pool *sp,
                    struct config_error *e) {
  if (strcmp(sp->name, SYSTEM_POOL_NAME) == 0) {
    return map_refuse(e, s, sp->line,
                      "pools: the name \"" SYSTEM_POOL_NAME "\" is taken by kofn's own pool");
  }
  if (sp->k < 1 || sp->k > MAP_SLOTS_MAX || sp->m > MAP_SLOTS_MAX - sp->k) {
    return map_refuse(e, s, sp->line, "pools[%s]: k + m = %u is out of range (1 to %d)", sp->name,
                      sp->k + sp->m, MAP_SLOTS_MAX);
  }
  const char *name = sp->technique ? sp->technique : technique_usual(sp->m);
  int technique = technique_find(name);
  if (technique < 0) {
    return map_refuse(e, s, sp->line, "pools[%s].technique: \"%s\" is unknown", sp->name, name);
  }
  struct map_pool *p = &map->pools[map->pool_count];
  p->name = sp->name;
  p->profile =
      (struct profile){(uint8_t)technique, (uint8_t)sp->k, (uint8_t)sp->m, sp->stripe_unit_bytes};
  if (pool_set_quorums(p, sp->write_quorum) < 0) {
    return map_refuse(e, s, sp->line, "pools[%s].write_quorum: %u is out of range (%u to %u)",
                      sp->name, sp->write_quorum, p->q, p->n);
  }
  int err = pool_drives(map, s, sp, p, e);
  if (err < 0) return err;
  if (p->drive_count < p->n) {
    return map_refuse(e, s, sp->line,
                      "pools[%s]: k + m = %u needs as many drives, and there are %u", p->name, p->n,
                      p->drive_count);
  }
  if (!sp->write_quorum) p->w = p->w_first = spread_write_quorum(map, p);
  map->pool_count++;
  return 0;
}

void pool_set_copies(struct map_pool *p, unsigned copies) {
  p->profile = (struct profile){copies == 1 ? TECHNIQUE_NONE : TECHNIQUE_REED_SOL_VAN, 1,
                                (uint8_t)(copies - 1), SYSTEM_POOL_UNIT_BYTES};
  int err = pool_set_quorums(p, 0);
  (void)err; /* k = 1 and n <= MAP_SLOTS_MAX: cannot fail */
}

/* A majority of 2m + 1 outlasts what the strongest pool does (docs/internals/protocol.md 12). */
unsigned cluster_map_copies_due(const struct cluster_map *map) {
  unsigned m_max = 0;
  for (unsigned i = MAP_POOL_SYSTEM + 1; i < map->pool_count; i++)
    if (map->pools[i].state != POOL_REMOVED) m_max = MAX(m_max, map->pools[i].profile.m);
  return MIN(MIN(2 * m_max + 1, map->pools[MAP_POOL_SYSTEM].drive_count), (unsigned)MAP_SLOTS_MAX);
}

static void set_system_pool(struct cluster_map *map) {
  struct map_pool *p = &map->pools[MAP_POOL_SYSTEM];
  p->name = SYSTEM_POOL_NAME;
  for (unsigned i = 0; i < map->drive_count; i++) p->drives[i] = (uint16_t)i;
  p->drive_count = map->drive_count;
  pool_set_copies(p, cluster_map_copies_due(map));
}

static int add_pools(struct cluster_map *map, const struct config *s, struct config_error *e) {
  const struct config_pool *sorted[CONFIG_POOLS_MAX];
  assert(s->pool_count > 0 && s->pool_count <= CONFIG_POOLS_MAX);
  for (unsigned i = 0; i < s->pool_count; i++) sorted[i] = &s->pools[i];
  qsort(sorted, s->pool_count, sizeof(struct config_pool *), pool_order);

  map->pool_count = MAP_POOL_SYSTEM + 1;
  for (unsigned i = 0; i < s->pool_count; i++) {
    int err = add_pool(map, s, sorted[i], e);
    if (err < 0) return err;
  }
  /* Beside a safe pool, an unsafe one may be what a smaller cluster has left behind. */
  bool any_safe = false;
  for (unsigned i = MAP_POOL_SYSTEM + 1; i < map->pool_count; i++)
    any_safe = any_safe || spread_is_safe(map, &map->pools[i]);
  if (!any_safe && spread_check(map, nullptr, s, e) < 0) return ERR_CONFIG;
  set_system_pool(map);

  const char *wanted = s->default_pool      ? s->default_pool
                       : s->pool_count == 1 ? s->pools[0].name
                                            : "default";
  int found = cluster_map_find_pool(map, slice_str(wanted));
  if (found <= MAP_POOL_SYSTEM) {
    return map_refuse(e, s, 0, "default_pool: %s",
                      s->default_pool ? "names no pool of this file"
                                      : "give it, or name one of the pools \"default\"");
  }
  map->pool_default = (unsigned)found;
  map->partitions = s->cluster.partitions ? s->cluster.partitions : partitions_choose(map);
  return partitions_check(map, s, e);
}

int cluster_map_build(const struct config *s, struct cluster_map **ret_map,
                      struct config_error *ret_error) {
  struct cluster_map *map = cluster_map_new();
  map->name = s->cluster.name;
  add_hosts(map, s);
  int err = add_pools(map, s, ret_error);
  if (err >= 0 && !(s->server.host == nullptr && map->host_count == 1)) {
    int self = s->server.host ? cluster_map_find_host(map, s->server.host) : ERR_NOT_FOUND;
    if (self < 0) {
      err = map_refuse(ret_error, s, 0, "server.host: \"%s\" is not one of the hosts",
                       s->server.host ? s->server.host : "");
    } else {
      map->self = (unsigned)self;
    }
  }
  if (err < 0) {
    cluster_map_free(map);
    return err;
  }
  cluster_map_note_index_disks(map, s);
  *ret_map = map;
  return 0;
}

void cluster_map_free(struct cluster_map *map) {
  if (!map) return;
  struct map_owned *o = container_of(map, struct map_owned, map);
  for (size_t i = 0; i < o->text_count; i++) free(o->texts[i]);
  free(o->texts);
  free(o);
}

static void canonical_pool(FILE *f, const struct cluster_map *map, const struct map_pool *p) {
  fprintf(f, "pool %s technique %s k %u m %u unit %u write_quorum %u drives", p->name,
          technique_name(p->profile.technique), p->profile.k, p->profile.m, p->profile.unit_bytes,
          p->w);
  if (p->drive_count == map->pools[MAP_POOL_SYSTEM].drive_count) {
    fprintf(f, " all\n");
    return;
  }
  fprintf(f, " %u\n", p->drive_count);
  for (unsigned i = 0; i < p->drive_count; i++) {
    fprintf(f, "pool-drive %s %s\n", p->name, map->drives[p->drives[i]].name);
  }
}

char *cluster_map_canonical(const struct cluster_map *map) {
  char *text = nullptr;
  size_t len = 0;
  FILE *f = alloc_checked(open_memstream(&text, &len));
  fprintf(f, "cluster %s\n", map->name ? map->name : "");
  if (map->partitions != PARTITIONS_USUAL) fprintf(f, "partitions %u\n", map->partitions);
  for (unsigned i = 0; i < map->host_count; i++) {
    fprintf(f, "host %s zone %s\n", map->hosts[i].id, map->hosts[i].zone);
  }
  for (unsigned i = 0; i < map->drive_count; i++)
    if (!map->drives[i].removed) fprintf(f, "drive %s\n", map->drives[i].name);
  for (unsigned i = 0; i < map->pool_count; i++)
    if (!pool_is_removed(map, i)) canonical_pool(f, map, &map->pools[i]);
  const bool failed = ferror(f) != 0;
  return alloc_checked(fclose(f) == 0 && !failed ? text : nullptr);
}

char *cluster_map_describe(const struct cluster_map *map) {
  _cleanup_free_ char *canonical = cluster_map_canonical(map);
  char *text;
  const int len =
      asprintf(&text, "%sdefault_pool %s\n", canonical, map->pools[map->pool_default].name);
  return alloc_checked(len < 0 ? nullptr : text);
}

int cluster_map_find_host(const struct cluster_map *map, const char *id) {
  for (unsigned i = 0; i < map->host_count; i++) {
    if (strcmp(map->hosts[i].id, id) == 0 || strcmp(host_first_id(&map->hosts[i]), id) == 0)
      return (int)i;
  }
  return ERR_NOT_FOUND;
}

int cluster_map_find_pool(const struct cluster_map *map, struct slice name) {
  for (unsigned i = map->pool_count; i-- > 0;) {
    if (slice_eq(slice_str(map->pools[i].name), name)) return (int)i;
  }
  return ERR_NOT_FOUND;
}
