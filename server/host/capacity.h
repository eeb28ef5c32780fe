/* capacity.h: how many threads a host has, and how much memory for stripes each of its loops.
 *
 *   settings + machine -> workers, CPU threads, stripe buffers
 *
 * server.buffer_bytes is what all loops together may hold. Where it is not enough for as many loops
 * as there are CPUs, there are fewer loops. */
#ifndef KOFN_SERVER_HOST_CAPACITY_H
#define KOFN_SERVER_HOST_CAPACITY_H

#include "config/cluster_map.h"
#include "config/util/machine.h"

#define CAPACITY_WORDS_BYTES_MAX 512

struct capacity {
  unsigned workers, cpu_threads, drive_readers, connections_max;
  uint64_t buffer_bytes;        /* of all loops: as configured, or by the CPUs and memory */
  uint64_t loop_buffer_bytes;   /* of each */
  uint64_t reserve_bytes;       /* what any of them may borrow */
  uint64_t peer_descriptors;    /* for the connections of all loops to and from other hosts */
  uint64_t descriptors_min;     /* with fewer, the host cannot open its drives and loops */
  uint64_t descriptors_advised; /* an estimate of what it takes to serve a few clients */
};

void capacity_plan(const struct config *s, const struct cluster_map *map,
                   const struct machine *machine, struct capacity *ret);
/* Describes the machine and the resulting capacity in one sentence. */
void capacity_words(const struct capacity *c, const struct machine *machine,
                    char out[CAPACITY_WORDS_BYTES_MAX]);
/* Returns true, with a message, if the configuration needs more memory than it allows or than the
 * machine has. */
bool capacity_warning(const struct capacity *c, const struct machine *machine,
                      char out[CAPACITY_WORDS_BYTES_MAX]);

#endif
