/* machine.c: the metrics of this host's process and disks, and of the hosts' clocks.
 *
 * Those of the process have the names that Prometheus' own client libraries use. */
#include <stdio.h>
#include <stdlib.h>

#include "config/base/fd_limit.h"
#include "config/config.h"
#include "config/util/clock.h"
#include "server/admin/metrics/metrics.h"
#include "server/host/clock_watch.h"

struct disk {
  uint64_t device;
  uint64_t total_bytes, free_bytes;
};

/* ---- the process; without /proc or a free descriptor, some metrics are left out ---- */

static void process_memory(struct byte_writer *out) {
  static const struct {
    const char *start, *name, *help;
    uint64_t unit;
  } rows[] = {
      {"VmRSS:", "process_resident_memory_bytes", "Memory in use, mapped indexes included", 1024},
      {"VmSize:", "process_virtual_memory_bytes", "Address space in use", 1024},
      {"Threads:", "process_threads", "Threads of the process", 1}};
  char line[256];
  FILE *f = fopen("/proc/self/status", "re");
  if (!f) return;
  while (fgets(line, sizeof line, f)) {
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
      size_t len = strlen(rows[i].start);
      if (strncmp(line, rows[i].start, len) != 0) continue;
      metric_single(out, rows[i].name, "gauge", rows[i].help,
                    strtoull(line + len, nullptr, 10) * rows[i].unit);
    }
  }
  fclose(f);
}

static void process_descriptors(struct byte_writer *out) {
  const uint64_t count = fd_open_count();
  metric_single(out, "process_max_fds", "gauge", "Limit of open files and sockets", fd_limit());
  if (count) metric_single(out, "process_open_fds", "gauge", "Open files and sockets", count);
}

static void machine_process(const struct host *h, struct byte_writer *out) {
  metric_head(out, "kofn_build_info", "gauge", "Always 1; the labels say what runs here");
  metric_labelled(out, "kofn_build_info",
                  LABELS("version", KOFN_VERSION, "host_id", config_self(h->config)->id), 1);
  metric_head(out, "process_cpu_seconds_total", "counter", "CPU time, the kernel's included");
  metric_signed(out, "process_cpu_seconds_total", nullptr,
                (double)clock_ns(CLOCK_PROCESS_CPUTIME_ID) / 1e9);
  metric_single(out, "process_start_time_seconds", "gauge",
                "Start time of the process, in seconds since 1970", h->started_wall_ms / 1000);
  process_memory(out);
  process_descriptors(out);
}

/* ---- capacity ---- */

/* Returns zeros for a drive that is not in service on this host. */
static struct disk disk_of(const struct host *h, unsigned drive) {
  struct drive_lanes *lanes = cluster_lanes(h->cluster, (uint16_t)drive);
  struct drive_stats s;
  if (!lanes || cluster_members(h->cluster)->drives[drive].gone || drive_failed(lanes_drive(lanes)))
    return (struct disk){0};
  drive_stats_get(lanes_drive(lanes), &s);
  return (struct disk){cluster_drive_disks(h->cluster, (uint16_t)drive).space, s.total_bytes,
                       MIN(s.free_bytes, s.total_bytes)};
}

/* Sums the file systems of some drives. One that several of them share counts once. */
static struct disk disks_sum(const struct disk *disks, const uint16_t *drives, unsigned count) {
  struct disk sum = {0};
  for (unsigned i = 0; i < count; i++) {
    const struct disk *d = &disks[drives[i]];
    unsigned first = 0;
    while (first < i && disks[drives[first]].device != d->device) first++;
    if (first < i) continue;
    sum.total_bytes += d->total_bytes;
    sum.free_bytes += d->free_bytes;
  }
  return sum;
}

static void capacity_pools(const struct cluster_map *map, const struct disk *disks,
                           struct byte_writer *out) {
  const char *name = "kofn_capacity_usable_bytes";
  metric_head(out, name, "gauge", "This host's part of the pool, less parity");
  for (unsigned i = MAP_POOL_SYSTEM + 1; i < map->pool_count; i++) {
    if (pool_is_removed(map, i)) continue;
    const struct map_pool *p = &map->pools[i];
    struct disk sum = disks_sum(disks, p->drives, p->drive_count);
    metric_sample(out, name, "pool", p->name, sum.total_bytes / p->n * p->profile.k);
  }
}

static void machine_capacity(const struct host *h, struct byte_writer *out) {
  const struct cluster_map *map = cluster_members(h->cluster);
  struct disk disks[MAP_DRIVES_MAX] = {{0}};
  uint16_t all[MAP_DRIVES_MAX] = {0};
  metric_head(out, "kofn_drive_size_bytes", "gauge", "Size of the drive's file system");
  for (unsigned d = 0; d < map->drive_count; d++) {
    all[d] = (uint16_t)d;
    disks[d] = disk_of(h, d);
    if (disks[d].total_bytes)
      metric_sample(out, "kofn_drive_size_bytes", "drive", map->drives[d].name,
                    disks[d].total_bytes);
  }
  struct disk sum = disks_sum(disks, all, map->drive_count);
  metric_single(out, "kofn_capacity_raw_bytes", "gauge",
                "Size of the file systems of this host's drives", sum.total_bytes);
  metric_single(out, "kofn_capacity_used_bytes", "gauge",
                "The part of the raw bytes that is not free", sum.total_bytes - sum.free_bytes);
  capacity_pools(map, disks, out);
}

/* ---- the clocks ---- */

static void machine_clocks(const struct cluster_map *map, struct byte_writer *out) {
  struct clocks clocks;
  int64_t offset_ms;
  wall_clock_get(&clocks);
  metric_head(out, "kofn_clock_offset_seconds", "gauge",
              "How far a host's clock is ahead of the cluster's time");
  for (unsigned h = 0; h < map->host_count; h++)
    if (clock_offset(&clocks, map, h, &offset_ms))
      metric_signed(out, "kofn_clock_offset_seconds", LABELS("peer", map->hosts[h].id),
                    (double)offset_ms / 1000);
  metric_single(
      out, "kofn_clocks_in_doubt", "gauge",
      "1 while lifecycle rules and retention expiry are paused because the clocks are in doubt",
      clocks.verdict.doubt != CLOCKS_SURE);
}

void admin_machine_metrics(struct worker *w, struct byte_writer *out) {
  machine_process(w->host, out);
  machine_capacity(w->host, out);
  machine_clocks(w->objects.map, out);
  metric_single(out, "kofn_minio_files_changed", "gauge",
                "1 if MinIO has written to this host's volumes since the migration",
                *w->host->fronts.minio_changed);
}
