/* members.c: decides which map holds, at the start and with each layout
 * (docs/internals/members.md).
 *
 * The members of the newest layout hold. Without any, those of the first start hold, and the file
 * may only add to them, or give the drives of other hosts new paths. Any other file gets its own
 * map, which check.c then refuses.
 *
 * The first membership names each pool's W, and releases differ in the default. A file without
 * `write_quorum` therefore means the W that the host has stored, or that other hosts show it. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/log.h"
#include "config/cluster_members.h"
#include "config/config.h"
#include "config/partitions.h"
#include "storage/cluster/impl.h"
#include "storage/cluster/stored.h"

#define DIFFERENCE_BYTES_MAX 640
#define DIFFERENCE_LINES_MAX 6

/* ---- one map after the other ---- */

const char *members_file_address(const struct cluster *c, const struct cluster_map *map,
                                 unsigned host) {
  const struct config *s = c->config;
  for (const struct config_host *h = s->hosts; h < s->hosts + s->host_count; h++)
    if (cluster_map_match_host(map, h) == (int)host) return h->address;
  return "";
}

/* Adds what this host knows better, and keeps the map until the end, or frees it on failure. */
static int map_keep(struct cluster *c, struct cluster_map *map, int self) {
  const struct config_host *own = config_self(c->config);
  if (self < 0) {
    cluster_map_free(map);
    return self;
  }
  struct kept_map *kept = xcalloc(1, sizeof *kept);
  *kept = (struct kept_map){map, c->maps};
  c->maps = kept;
  map->self = (unsigned)self;
  for (unsigned i = 0; i < own->drive_count; i++) {
    int d = cluster_map_match_drive(map, map->self, own->drives[i].name);
    if (d >= 0) map->drives[d].path = own->drives[i].path;
  }
  cluster_map_note_index_disks(map, c->config);
  return 0;
}

static int map_of(const struct placement *p, struct cluster_map **ret_map) {
  bool used[MAP_DRIVES_MAX];
  int err = layout_members(p, ret_map);
  if (err < 0) return err;
  struct cluster_map *map = *ret_map;
  layout_drives_used(p, used);
  for (unsigned h = 0; h < map->host_count; h++) map->hosts[h].gone = true;
  for (unsigned d = 0; d < map->drive_count; d++) {
    map->drives[d].gone = map->drives[d].removed && !used[d];
    if (!map->drives[d].gone) map->hosts[map->drives[d].host].gone = false;
  }
  return 0;
}

bool members_differ(const struct cluster *c, const struct placement *p) {
  const struct placement *had = c->placement;
  return p->members && !(had && slice_eq(slice_of(had->members, had->members_len),
                                         slice_of(p->members, p->members_len)));
}

static bool gone_differ(const struct cluster_map *map, const struct placement *p) {
  bool used[MAP_DRIVES_MAX], differ = false;
  layout_drives_used(p, used);
  for (unsigned d = 0; d < map->drive_count; d++)
    differ = differ || map->drives[d].gone != (map->drives[d].removed && !used[d]);
  return differ;
}

/* Threads read the map and the count of own drives without the lock, so the order matters. */
static void publish(struct cluster *c, const struct cluster_map *map, const struct placement *p) {
  state_lock(c->dir);
  c->serials.map = map;
  c->map = map;
  cluster_bound_rounds(c);
  placement_free(c->placement);
  c->placement = p ? placement_hold(p) : nullptr;
  for (unsigned d = 0; d < map->drive_count; d++) {
    if (map->drives[d].host != map->self || own_find(c, d)) continue;
    struct own_drive *o = &c->own[c->own_count];
    *o = (struct own_drive){.cluster = c, .drive = (uint16_t)d};
    if (c->boot == BOOT_FORMATTED) own_say_joining(o);
    c->own_count++;
  }
  state_unlock(c->dir);
}

static void say_if_gone(const struct cluster_map *map) {
  if (map->hosts[map->self].gone)
    log_info("cluster", "host %s has been removed and its data has moved: it may be stopped",
             map->hosts[map->self].id);
}

/* The pool of `kofn server DIR...` counts only at the first start. */
static void say_directory_difference(const struct cluster *c) {
  const struct config_host *self = config_self(c->config);
  for (const struct config_drive *d = self->drives; d < self->drives + self->drive_count; d++)
    if (cluster_map_match_drive(c->map, c->map->self, d->name) < 0)
      log_warn("cluster", "%s is not used until `kofn cluster grow` adds it", d->path);
}

static void say_file_difference(const struct cluster *c) {
  struct cluster_map *wanted = nullptr;
  struct config_error why;
  char words[DIFFERENCE_BYTES_MAX];
  if (c->config->cluster.managed) return; /* Its file has the members of the day it joined. */
  if (partitions_check(c->map, c->config, &why) < 0) return; /* The host will not start. */
  int err = cluster_map_merge(c->map, c->config, &wanted, &why);
  _cleanup_free_ char *file = err < 0 ? nullptr : cluster_map_describe(wanted);
  _cleanup_free_ char *runs = cluster_map_describe(c->map);
  bool differs = file && runs && strcmp(file, runs) != 0;
  if (differs)
    canonical_difference(file, runs, "the file has", DIFFERENCE_LINES_MAX, words, sizeof words);
  struct moved_advice advice = {""};
  for (unsigned h = 0; differs && h < c->map->host_count && !advice.text[0]; h++)
    advice = moved_drives_advise(c->map, wanted, h);
  if (advice.text[0]) log_warn("cluster", "the configuration has an unknown drive%s", advice.text);
  if (differs || err < 0)
    log_warn(
        "cluster",
        "the configuration differs from the cluster's stored membership, which takes precedence: "
        "%s. Run `kofn cluster apply FILE`, or give this host the file that was applied last",
        differs ? words : why.text);
  cluster_map_free(wanted);
}

int members_adopt(struct cluster *c, const struct placement *p) {
  const struct cluster_map *had = c->map;
  struct cluster_map *map = nullptr;
  const bool applied = members_differ(c, p);
  const bool resized = p->n[MAP_POOL_SYSTEM] != had->pools[MAP_POOL_SYSTEM].n;
  if (applied || resized || gone_differ(had, p)) {
    int err = map_of(p, &map);
    if (err == 0)
      err = map_keep(c, map, cluster_map_follows(map, had) ? (int)had->self : ERR_CORRUPT);
    if (err < 0) return err;
  }
  if (!layout_fits(p, map ? map : had)) return ERR_CORRUPT;
  publish(c, map ? map : had, p);
  if (applied) log_info("cluster", "layout %u changes the cluster's membership", p->number);
  if (resized)
    log_info("cluster", "the system pool keeps %u copies of bucket and user metadata",
             p->n[MAP_POOL_SYSTEM]);
  log_debug("cluster", "layout %u, rebalancing step %u: %u partition shares are left to move",
            p->number, p->tranche, layout_slots_left(p));
  if (!had->hosts[had->self].gone) say_if_gone(c->map);
  return 0;
}

/* ---- the start ---- */

/* Starts over with these maps. No other thread uses the cluster yet. */
static void settle(struct cluster *c, const struct cluster_map *first,
                   const struct cluster_map *map, const struct placement *p) {
  free(c->canonical);
  c->canonical = alloc_checked(cluster_map_canonical(first));
  map_digest(c->canonical, c->map_digest);
  c->first = first;
  if (partition_count != first->partitions) partition_count = first->partitions;
  c->own_count = 0;
  publish(c, map, p);
}

int members_settle(struct cluster *c) {
  const struct layout_file *f = c->layouts.newest;
  struct cluster_map *first = nullptr, *map = nullptr;
  if (!f || !f->layout->members) return ERR_NOT_FOUND;
  int err = map_of(f->layout, &map);
  if (err == 0) err = map_keep(c, map, cluster_map_match_host(map, config_self(c->config)));
  if (err == 0 && strcmp(map->name, c->file->name) != 0) err = ERR_NOT_FOUND;
  if (err == 0) err = cluster_map_parse(f->canonical, &first);
  if (err == 0) err = map_keep(c, first, 0);
  if (err != 0) return err;
  settle(c, first, map, f->layout);
  if (c->config->file)
    say_file_difference(c);
  else
    say_directory_difference(c);
  say_if_gone(map);
  return 0;
}

static bool file_only_adds(const struct cluster *c, const struct cluster_map *first) {
  struct cluster_map *wanted = nullptr;
  struct config_error why;
  const bool grows =
      c->file->drive_count > first->drive_count || c->file->pool_count > first->pool_count;
  bool adds =
      (c->config->file || !grows) && cluster_map_merge(first, c->config, &wanted, &why) == 0;
  for (unsigned h = 0; adds && h < first->host_count; h++) /* A zone may follow a new name. */
    adds = strcmp(first->hosts[h].zone, wanted->hosts[h].zone) == 0 || wanted->hosts[h].first_id;
  for (unsigned i = 0; adds && i < first->pool_count; i++) {
    const struct map_pool *had = &first->pools[i], *has = &wanted->pools[i];
    bool stays[MAP_DRIVES_MAX] = {0};
    for (unsigned d = 0; d < has->drive_count; d++) stays[has->drives[d]] = true;
    for (unsigned d = 0; adds && d < had->drive_count; d++)
      adds = stays[had->drives[d]] || moved_drive_is_possible(first, wanted, had->drives[d]);
  }
  cluster_map_free(wanted);
  return adds;
}

/* Settles on the file's map with the W of `first`, or returns ERR_NOT_FOUND if more differs. */
static int settle_file(struct cluster *c, const struct cluster_map *first, const char *canonical,
                       const struct placement *p) {
  struct cluster_map *map = cluster_map_as_founded(c->file, c->config, first);
  _cleanup_free_ char *text = alloc_checked(cluster_map_canonical(map));
  const int err = map_keep(c, map, strcmp(text, canonical) == 0 ? (int)map->self : ERR_NOT_FOUND);
  if (err == 0) settle(c, map, map, p);
  return err;
}

int members_settle_older(struct cluster *c) {
  return settle_file(c, nullptr, c->older.canonical, c->placement);
}

/* Settles on the members of the first start, or returns ERR_NOT_FOUND if the file lacks some. */
static int settle_first(struct cluster *c, const char *canonical) {
  const struct placement *p = c->layouts.newest ? c->layouts.newest->layout : nullptr;
  struct cluster_map *first = nullptr;
  if (p && p->members) return ERR_NOT_FOUND;
  if (!canonical || strcmp(canonical, c->canonical) == 0) {
    settle(c, c->file, c->file, p);
    return 0;
  }
  int err = cluster_map_parse(canonical, &first);
  if (err == 0) err = map_keep(c, first, cluster_map_match_host(first, config_self(c->config)));
  if (err == 0 && settle_file(c, first, canonical, p) == 0) return 0;
  struct config_error why; /* cluster_check says it */
  if (err == 0 && partitions_check(first, c->config, &why) < 0) {
    settle(c, first, first, p);
    return 0;
  }
  if (err < 0 || !file_only_adds(c, first)) return ERR_NOT_FOUND;
  for (unsigned h = 0; h < first->host_count; h++)
    first->hosts[h].address = members_file_address(c, first, h);
  int pool = cluster_map_find_pool(first, slice_str(c->file->pools[c->file->pool_default].name));
  if (pool >= 0) first->pool_default = (unsigned)pool;
  settle(c, first, first, p);
  say_file_difference(c);
  return 0;
}

/* The error leaves the drive as it was. */
static int peek_canonical(void *arg, struct drive *d) {
  *(char **)arg = strdup(drive_canonical(d));
  return ERR_CANCELLED;
}

/* Sets the cluster's id, and returns its first membership, unless that is unknown or the file's. */
static char *recall_first(struct cluster *c) {
  const struct state *s = state_lock(c->dir);
  c->id = s->cluster_id;
  char *canonical = id128_is_zero(&c->id) ? nullptr : strdup(s->canonical);
  const bool begun = !id128_is_zero(&s->init_id);
  if (begun && !canonical && strcmp(s->canonical, c->older.canonical) == 0)
    canonical = strdup(s->canonical);
  state_unlock(c->dir);
  for (struct own_drive *o = c->own; !begun && !canonical && o < c->own + c->own_count; o++) {
    struct drive_identity id;
    struct drive_error why;
    struct drive *d = nullptr;
    if (own_is_silent(o) || !stored_identity(own_path(o), &id)) continue;
    c->id = id.cluster_id;
    if (memcmp(id.map_digest, c->map_digest, SHA256_LEN) == 0) break;
    if (memcmp(id.map_digest, c->older.digest, SHA256_LEN) == 0) return strdup(c->older.canonical);
    if (c->dry_run) break;
    struct drive_options opt = own_options(o);
    opt.check = peek_canonical;
    opt.check_arg = (void *)&canonical;
    if (drive_open(&opt, &d, &why) == 0) drive_close(d);
  }
  return canonical;
}

static void recall_layout(struct cluster *c, const char *dir) {
  struct layout_file *f = nullptr;
  int err = layout_file_read(dir, &f);
  if (err == 0) layouts_offer(c, f);
  if (err == ERR_CORRUPT || err == -EIO)
    log_warn("cluster", "%s/" LAYOUT_FILE " is damaged; another copy or host will replace it", dir);
}

static void older_make(struct cluster *c) {
  struct cluster_map *map = cluster_map_as_founded(c->file, c->config, nullptr);
  c->older.canonical = alloc_checked(cluster_map_canonical(map));
  cluster_map_free(map);
  map_digest(c->older.canonical, c->older.digest);
}

int members_open(struct cluster *c) {
  older_make(c);
  settle(c, c->file, c->file, nullptr);
  _cleanup_free_ char *canonical = recall_first(c);
  if (!id128_is_zero(&c->id)) {
    recall_layout(c, c->config->server.state_dir);
    c->layouts.stored = hello_layout_number(&c->policy);
    for (struct own_drive *o = c->own; o < c->own + c->own_count; o++)
      if (!own_is_silent(o)) recall_layout(c, own_path(o));
  }
  int err = members_settle(c);
  if (err == ERR_NOT_FOUND)
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the analyzer does not know _cleanup_. */
    err = settle_first(c, c->layouts.newest ? c->layouts.newest->canonical : canonical);
  if (err == ERR_NOT_FOUND && c->file->host_count > 1 && !c->dry_run) {
    bootstrap_ask(c); /* The file may have been applied while this host was away. */
    err = members_settle(c);
  }
  return err == ERR_NOT_FOUND ? 0 : err;
}

void members_close(struct cluster *c) {
  for (struct kept_map *kept; (kept = c->maps);) {
    c->maps = kept->earlier;
    cluster_map_free(kept->map);
    free(kept);
  }
  placement_free(c->placement);
  free(c->canonical);
  free(c->older.canonical);
}

const struct cluster_map *cluster_members(const struct cluster *c) {
  return c->map;
}

const struct placement *cluster_layout(struct cluster *c, const struct cluster_map **ret_map) {
  state_lock(c->dir);
  const struct placement *p = placement_hold(c->placement);
  *ret_map = c->map;
  state_unlock(c->dir);
  return p;
}
