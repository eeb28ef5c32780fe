/* offer.c: see offer.h. */
#include "server/cmd/setup/offer.h"

#include <libgen.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "config/base/err.h"
#include "config/config.h"
#include "config/machine.h"
#include "config/util/format.h"
#include "server/client/answer.h"
#include "storage/cluster/file_system.h"
#include "storage/drive/index/reserve.h"
#include "storage/protocol/assign.h"

/* ---- space ---- */

/* A drive's directory may be still to make, but its disk is mounted at it or just above it. */
static bool disk_find(const char *path, struct drive_disks *ret_disks, uint64_t *ret_bytes,
                      uint64_t *ret_room_bytes) {
  char copy[CONFIG_PATH_BYTES_MAX + 1];
  struct statvfs fs;
  struct stat st;
  snprintf(copy, sizeof copy, "%s", path);
  if (stat(path, &st) < 0) path = dirname(copy);
  if (statvfs(path, &fs) != 0) return false;
  *ret_disks = file_system_disks(path);
  *ret_bytes = (uint64_t)fs.f_blocks * fs.f_frsize;
  const uint64_t free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize,
                 reserve_bytes = MAX(*ret_bytes / RESERVE_PART, RESERVE_BYTES_MIN);
  *ret_room_bytes = free_bytes - MIN(free_bytes, reserve_bytes);
  return true;
}

/* Gives each drive the size and the room that its path has on this machine, or else their mean.
 * Returns false if there is nothing to measure; the drives then have one size. */
static bool sizes_guess(const struct config *config, const struct cluster_map *map,
                        struct placement *p, struct offer *o, uint64_t *room_bytes) {
  const struct config_host *own =
      config->host_count == 1 ? config->hosts : config_host_of_machine(config, nullptr);
  struct drive_disks disks[MAP_DRIVES_MAX];
  uint64_t bytes[MAP_DRIVES_MAX], rooms[MAP_DRIVES_MAX], sum = 0, room_sum = 0;
  bool known = own != nullptr;
  for (unsigned i = 0; known && i < own->drive_count; i++)
    known = disk_find(own->drives[i].path, &disks[i], &bytes[i], &rooms[i]);
  for (unsigned i = 0; known && i < own->drive_count; i++) {
    unsigned sharing = 1;
    for (unsigned j = 0; j < own->drive_count; j++) {
      sharing += j != i && disks[j].space == disks[i].space;
      o->shares_disk = o->shares_disk || (j != i && disks[j].data == disks[i].data);
    }
    const uint32_t mib = (uint32_t)MIN(MAX(bytes[i] / sharing >> 20, 1u), UINT32_MAX);
    sum += mib;
    room_sum += rooms[i] / sharing;
    for (unsigned d = 0; d < map->drive_count; d++) {
      if (strcmp(map->drives[d].path, own->drives[i].path) != 0) continue;
      p->drives[d].size_mib = mib;
      room_bytes[d] = rooms[i] / sharing;
    }
  }
  known = known && sum > 0;
  for (unsigned d = 0; d < map->drive_count; d++) {
    if (p->drives[d].size_mib) continue;
    p->drives[d].size_mib = known ? (uint32_t)(sum / own->drive_count) : 1;
    room_bytes[d] = known ? room_sum / own->drive_count : 0;
  }
  return known;
}

/* A pool is full when its first drive is. */
static int offer_weigh(const struct config *config, const struct cluster_map *map,
                       struct offer *o) {
  const unsigned pool = map->pool_default;
  unsigned slots[MAP_DRIVES_MAX] = {0};
  uint64_t room_bytes[MAP_DRIVES_MAX] = {0};
  struct placement *p = nullptr;
  int err = placement_build(map, &p);
  if (err < 0) return err;
  o->measured = sizes_guess(config, map, p, o, room_bytes);
  err = assign_all(map, p);
  const uint16_t *table = p->target[pool] ? p->target[pool] : p->slots[pool];
  for (size_t i = 0; err == 0 && i < (size_t)p->partitions * p->n[pool]; i++) slots[table[i]]++;
  uint64_t slot_room_bytes = UINT64_MAX;
  double slot_mib = UINT32_MAX, all_mib = 0;
  for (unsigned d = 0; d < map->drive_count; d++) {
    all_mib += p->drives[d].size_mib;
    if (slots[d]) slot_mib = MIN(slot_mib, (double)p->drives[d].size_mib / slots[d]);
    if (slots[d]) slot_room_bytes = MIN(slot_room_bytes, room_bytes[d] / slots[d]);
  }
  const double usable_mib = slot_mib * p->partitions * o->shape.k;
  o->usable_share = usable_mib / all_mib;
  o->usable_bytes = slot_room_bytes * p->partitions * o->shape.k;
  placement_discard(p);
  return err;
}

/* ---- pools ---- */

int offer_make(struct sketch *s, struct shape shape, struct offer *ret_offer) {
  struct config *config = nullptr;
  struct cluster_map *map = nullptr;
  int err = sketch_build(s, shape, &config, &map);
  if (err < 0) return err;
  struct offer o = {shape, map->host_count, spread_survival(map, map->pool_default)};
  err = offer_weigh(config, map, &o);
  cluster_map_free(map);
  config_free(config);
  if (err < 0)
    return reason_write(ERR_CONFIG, s->error.text, sizeof s->error.text, "%s", err_words(err));
  *ret_offer = o;
  return 0;
}

/* A wide pool survives more for the same space, and k > m keeps every key readable
 * (docs/plan/pools.md). That order yields to a pool that takes writes while a host is off, and to
 * one that can use far more of hosts of unequal size. */
unsigned offers_find(struct sketch *s, struct offer ret_offers[OFFERS_MAX]) {
  static const struct shape usual[] = {{8, 4}, {4, 2}, {3, 2}, {3, 1}, {2, 1}, {2, 2}, {1, 1}};
  unsigned count = 0;
  for (size_t i = 0; i < ARRAY_LEN(usual) && count < OFFERS_MAX; i++) {
    struct offer *o = &ret_offers[count], *best = ret_offers;
    if (offer_make(s, usual[i], o) < 0) continue;
    count++;
    const bool writes = o->survives.hosts_write > 0, best_writes = best->survives.hosts_write > 0;
    if (writes == best_writes ? o->usable_share > best->usable_share * 1.3 : writes) {
      const struct offer former = *best;
      *best = *o;
      *o = former;
    }
  }
  return count ? count : offer_make(s, (struct shape){1, 0}, ret_offers) == 0;
}

static struct words losses_words(unsigned hosts, unsigned drives) {
  struct words w = {"nothing"};
  int len = hosts ? snprintf(w.text, sizeof w.text, "%u host%s", hosts, hosts == 1 ? "" : "s") : 0;
  if (drives > hosts)
    snprintf(w.text + len, sizeof w.text - (size_t)len, "%s%u drive%s", hosts ? " or " : "", drives,
             drives == 1 ? "" : "s");
  return w;
}

void offers_print(const struct offer *offers, unsigned count, const char *remark) {
  printf("\n  %-6s %-18s %-22s %s\n", "pool", "usable space", "reads survive", "writes survive");
  for (const struct offer *o = offers; o < offers + count; o++) {
    char pool[24], usable[100];
    snprintf(pool, sizeof pool, "%u+%u", o->shape.k, o->shape.m);
    snprintf(usable, sizeof usable, "%.0f %%%s%s", 100 * o->usable_share, o->measured ? ", " : "",
             o->measured ? bytes_words((long long)o->usable_bytes).text : "");
    const char *note = o == offers ? remark : "";
    printf("  %-6s %-18s %-22s %-*s%s\n", pool, usable,
           losses_words(o->survives.hosts_read, o->survives.drives_read).text, note[0] ? 22 : 0,
           losses_words(o->survives.hosts_write, o->survives.drives_write).text, note);
  }
  putchar('\n');
  if (!offers->measured)
    printf("The space is an estimate for drives of one size.\n");
  else if (offers->host_count > 1)
    printf("The space is an estimate, for hosts whose drives are like those of this machine.\n");
  if (offers->shares_disk)
    printf(
        "WARNING: some drives of this machine share a disk, and would fail together. Are\n"
        "their disks mounted?\n");
}
