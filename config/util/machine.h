/* machine.h: what this process may use of its machine.
 *
 *   affinity ............................. CPUs that it may run on
 *   /proc/self/cgroup + /proc/self/mountinfo -> its cgroup and all above it, version 1 and 2
 *       cpu.max, cpu.cfs_quota_us ........ how much of them
 *       memory.max, memory.high, memory.limit_in_bytes
 *   /proc/meminfo ........................ the machine's memory
 *
 * libuv has uv_available_parallelism and uv_get_constrained_memory, which look at the process's own
 * cgroup alone, and in Debian 12 at no quota and no version 2. */
#ifndef KOFN_CONFIG_UTIL_MACHINE_H
#define KOFN_CONFIG_UTIL_MACHINE_H

#include "config/base/base.h"

#define MACHINE_NO_LIMIT UINT64_MAX
#define MACHINE_WORDS_BYTES_MAX 160

struct machine {
  unsigned affinity;     /* CPUs that the process may run on, at least 1 */
  uint64_t quota_milli;  /* thousandths of a CPU that its cgroups grant, or MACHINE_NO_LIMIT */
  uint64_t memory_bytes; /* the least of the machine's and its cgroups', or MACHINE_NO_LIMIT */
  bool memory_is_limit;  /* it is a cgroup's */
  uint64_t descriptors;  /* the hard limit of open files; only machine_now sets it */
};

/* Reads the limits. Tests pass a `root` that stands in front of /proc and of mount points, and
 * other callers pass "". A file that cannot be read sets no limit. */
void machine_read(const char *root, unsigned affinity, struct machine *ret);
/* Reads the current limits of this process. */
void machine_now(struct machine *ret);
/* Threads that can work at once: affinity and quota; a part of a CPU counts as one. */
unsigned machine_cpus(const struct machine *m);
unsigned machine_cpus_now(void);
/* "2 CPUs (64 by affinity, 1.5 by its cgroups) and 512 MiB of memory (by its cgroups)" */
void machine_words(const struct machine *m, char out[MACHINE_WORDS_BYTES_MAX]);

#endif
