/* capacity.c: see capacity.h. */
#include "server/host/capacity.h"

#include <stdio.h>

#include "config/config.h"
#include "server/s3/object/copy.h"
#include "storage/drive/lanes.h"
#include "storage/drive/store/store.h"
#include "storage/net/chunk_server.h"

#define BUFFER_BYTES_AUTO (96ull << 20)
#define BUFFER_GROWTH_MEMORY_PART 16        /* More than that would cost the page cache too much. */
#define BUFFER_MEMORY_PART 4                /* a quarter of the memory at most, unless told */
#define LOOP_BUFFER_BYTES_GOOD (4ull << 20) /* windows of several requests */

#define LOOP_BUFFER_BYTES_FAR (24ull << 20) /* all windows of a transfer over a long line */
#define RESERVE_PART 6
#define WORKERS_AUTO_MAX 64u /* Each has connections to all other hosts. */
#define DRIVE_READERS_AUTO_MIN 2u

#define CONNECTIONS_AUTO_MIN 4096u
#define CONNECTIONS_AUTO_MAX 1000000u
#define CONNECTION_FDS 2                     /* one more than its own, for files */
#define CONNECTION_MEMORY_BYTES (512u << 10) /* several times its longest head and its TLS */

/* The descriptors that are always open, and the further ones that a light load takes. */
#define DRIVE_FDS (STORE_CHUNK_DIRS + 8)
#define DRIVE_FDS_MORE 1
#define LOOP_FDS 5
#define LOOP_FDS_MORE 3
#define HOST_FDS 10
#define HOST_FDS_MORE 22

/* Below this a loop cannot copy an object of some pool at all. */
static uint64_t loop_least(const struct cluster_map *map) {
  return s3_copy_bytes(map);
}

/* Returns the number of workers for which there are CPUs, buffers and further memory. */
static unsigned workers_for(const struct cluster_map *map, const struct machine *machine,
                            uint64_t buffer_bytes) {
  uint64_t loop = MAX(loop_least(map), LOOP_BUFFER_BYTES_GOOD);
  uint64_t taken = loop + (map->host_count > 1 ? CHUNK_SERVER_BUFFER_BYTES : 0);
  uint64_t count = MIN(machine_cpus(machine), buffer_bytes / loop);
  return (unsigned)MAX(MIN(count, machine->memory_bytes / 2 / taken), 1u);
}

/* Many loops have too little each to fill a line between hosts, so they keep some in common. */
static uint64_t reserve_for(const struct cluster_map *map, uint64_t all, unsigned workers) {
  if (map->host_count == 1 || workers <= BUFFER_BYTES_AUTO / LOOP_BUFFER_BYTES_FAR) return 0;
  if (all / workers >= LOOP_BUFFER_BYTES_FAR) return 0;
  const uint64_t each = MAX((all - all / RESERVE_PART) / workers, loop_least(map));
  return all - MIN(all, each * workers);
}

static void plan_descriptors(const struct cluster_map *map, struct capacity *c) {
  const uint64_t loops = c->workers;
  uint64_t drives = 0, others = 0;
  for (unsigned d = 0; d < map->drive_count; d++)
    drives += map->drives[d].host == map->self && !map->drives[d].gone;
  for (unsigned h = 0; h < map->host_count; h++) others += h != map->self && !map->hosts[h].gone;
  c->peer_descriptors = loops * 2 * others;
  c->descriptors_min = HOST_FDS + loops * LOOP_FDS + drives * DRIVE_FDS;
  c->descriptors_advised = c->descriptors_min + HOST_FDS_MORE + loops * LOOP_FDS_MORE +
                           drives * DRIVE_FDS_MORE + c->peer_descriptors;
}

static uint64_t buffer_bytes_for(unsigned loops, const struct machine *machine) {
  const uint64_t grown =
      MIN(loops * LOOP_BUFFER_BYTES_FAR, machine->memory_bytes / BUFFER_GROWTH_MEMORY_PART);
  return MIN(MAX(grown, BUFFER_BYTES_AUTO), machine->memory_bytes / BUFFER_MEMORY_PART);
}

static unsigned connections_for(const struct machine *machine) {
  const uint64_t fit =
      MIN(machine->descriptors / CONNECTION_FDS, machine->memory_bytes / CONNECTION_MEMORY_BYTES);
  return (unsigned)MIN(MAX(fit, CONNECTIONS_AUTO_MIN), CONNECTIONS_AUTO_MAX);
}

static unsigned drive_readers_for(const struct machine *machine) {
  return machine_cpus(machine) >= LANES_APPEND_CPUS ? LANES_APPEND_READERS : DRIVE_READERS_AUTO_MIN;
}

void capacity_plan(const struct config *s, const struct cluster_map *map,
                   const struct machine *machine, struct capacity *ret) {
  uint64_t all = s->server.buffer_bytes;
  unsigned loops = machine_cpus(machine);
  if (all == UINT64_MAX) {
    loops = MIN(loops, s->server.workers ? s->server.workers : WORKERS_AUTO_MAX);
    all = MAX(buffer_bytes_for(loops, machine), loop_least(map));
  }
  ret->buffer_bytes = all;
  ret->workers = s->server.workers ? s->server.workers : MIN(loops, workers_for(map, machine, all));
  ret->cpu_threads = s->server.cpu_threads ? s->server.cpu_threads : machine_cpus(machine);
  ret->drive_readers =
      s->drive.reader_threads ? s->drive.reader_threads : drive_readers_for(machine);
  ret->reserve_bytes = reserve_for(map, all, ret->workers);
  ret->loop_buffer_bytes = MAX((all - ret->reserve_bytes) / ret->workers, loop_least(map));
  ret->connections_max =
      s->server.connections_max ? s->server.connections_max : connections_for(machine);
  plan_descriptors(map, ret);
}

static double mib(uint64_t bytes) {
  return (double)bytes / (1 << 20);
}

void capacity_words(const struct capacity *c, const struct machine *machine,
                    char out[CAPACITY_WORDS_BYTES_MAX]) {
  char found[MACHINE_WORDS_BYTES_MAX];
  char common[sizeof ", and 17592186044416.0 MiB in common"] = "";
  machine_words(machine, found);
  if (c->reserve_bytes)
    snprintf(common, sizeof common, ", and %.1f MiB in common", mib(c->reserve_bytes));
  snprintf(out, CAPACITY_WORDS_BYTES_MAX,
           "this process may use %s: %u worker%s with %.1f MiB of stripe buffers each%s", found,
           c->workers, c->workers == 1 ? "" : "s", mib(c->loop_buffer_bytes), common);
}

bool capacity_warning(const struct capacity *c, const struct machine *machine,
                      char out[CAPACITY_WORDS_BYTES_MAX]) {
  uint64_t held = c->workers * c->loop_buffer_bytes;
  if (held > c->buffer_bytes) {
    snprintf(out, CAPACITY_WORDS_BYTES_MAX,
             "stripe buffers take %.1f MiB (%u worker%s, and the largest stripe), more than "
             "server.buffer_bytes allows (%.1f MiB): raise it%s",
             mib(held), c->workers, c->workers == 1 ? "" : "s", mib(c->buffer_bytes),
             c->workers == 1 ? "" : ", or lower server.workers");
    return true;
  }
  if (c->buffer_bytes <= machine->memory_bytes / 2) return false;
  snprintf(out, CAPACITY_WORDS_BYTES_MAX,
           "server.buffer_bytes (%.1f MiB) is more than half of the memory that this process may "
           "use (%.1f MiB)",
           mib(c->buffer_bytes), mib(machine->memory_bytes));
  return true;
}
