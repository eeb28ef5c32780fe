/* machine_test.c: what a process may use, in every layout of cgroups; and what a host makes of it.
 */
#include "config/util/machine.h"

#include <criterion/criterion.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "config/config.h"
#include "server/host/capacity.h"

#define GIB (UINT64_C(1) << 30)
#define MIB (UINT64_C(1) << 20)

static char root[64];

static void put_file(const char *path, const char *text) {
  char full[1024];
  cr_assert_lt(snprintf(full, sizeof full, "%s%s", root, path), (int)sizeof full);
  for (char *slash = full + strlen(root) + 1; (slash = strchr(slash, '/')); *slash++ = '/') {
    *slash = 0;
    mkdir(full, 0700);
  }
  FILE *f = fopen(full, "w");
  cr_assert_not_null(f, "%s", full);
  fputs(text, f);
  fclose(f);
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *at) {
  return remove(path);
}

static void begin(void) {
  snprintf(root, sizeof root, "/tmp/kofn-machine-XXXXXX");
  cr_assert_not_null(mkdtemp(root));
  put_file("/proc/meminfo", "MemTotal:       67108864 kB\nMemFree: 5 kB\n");
}

static void end(void) {
  nftw(root, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

TestSuite(machine, .init = begin, .fini = end);

#define V2_MOUNT "30 23 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"
#define OTHER_MOUNTS                      \
  "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n" \
  "23 22 0:21 / /sys rw - sysfs sysfs rw\n"

static void finds(unsigned cpus, uint64_t memory_bytes) {
  struct machine m;
  char words[MACHINE_WORDS_BYTES_MAX];
  machine_read(root, 64, &m);
  machine_words(&m, words);
  cr_assert_eq(machine_cpus(&m), cpus, "%s", words);
  cr_assert_eq(m.memory_bytes, memory_bytes, "%s", words);
}

Test(machine, nothing_to_read) {
  finds(64, 64 * GIB);
  put_file("/proc/self/cgroup", "nonsense\n:\n0:\n");
  put_file("/proc/self/mountinfo", "nonsense\n - \n1 2 - cgroup2\n1 2 3 / /x rw - cgroup2\n");
  finds(64, 64 * GIB);
  put_file("/proc/meminfo", "");
  finds(64, MACHINE_NO_LIMIT);
}

Test(machine, version_2_without_limits) {
  put_file("/proc/self/cgroup", "0::/user.slice/session.scope\n");
  put_file("/proc/self/mountinfo", OTHER_MOUNTS V2_MOUNT);
  put_file("/sys/fs/cgroup/user.slice/session.scope/cpu.max", "max 100000\n");
  put_file("/sys/fs/cgroup/user.slice/session.scope/memory.max", "max\n");
  finds(64, 64 * GIB);
}

Test(machine, version_2_own_limits) {
  put_file("/proc/self/cgroup", "0::/system.slice/kofn.service\n");
  put_file("/proc/self/mountinfo", OTHER_MOUNTS V2_MOUNT);
  put_file("/sys/fs/cgroup/system.slice/kofn.service/cpu.max", "250000 100000\n");
  put_file("/sys/fs/cgroup/system.slice/kofn.service/memory.max", "1073741824\n");
  finds(3, GIB);
  put_file("/sys/fs/cgroup/system.slice/kofn.service/memory.high", "805306368\n");
  finds(3, 768 * MIB);
}

Test(machine, version_2_limits_of_what_is_above) {
  put_file("/proc/self/cgroup", "0::/a.slice/b.slice/c.service\n");
  put_file("/proc/self/mountinfo", OTHER_MOUNTS V2_MOUNT);
  put_file("/sys/fs/cgroup/a.slice/cpu.max", "150000 50000\n");
  put_file("/sys/fs/cgroup/a.slice/b.slice/cpu.max", "max 100000\n");
  put_file("/sys/fs/cgroup/a.slice/b.slice/c.service/cpu.max", "800000 100000\n");
  put_file("/sys/fs/cgroup/a.slice/b.slice/memory.max", "536870912\n");
  put_file("/sys/fs/cgroup/a.slice/b.slice/c.service/memory.max", "2147483648\n");
  finds(3, 512 * MIB);
}

/* A container with a cgroup namespace: its cgroup is the root, and has limits. */
Test(machine, version_2_in_a_namespace) {
  put_file("/proc/self/cgroup", "0::/\n");
  put_file("/proc/self/mountinfo", OTHER_MOUNTS V2_MOUNT);
  put_file("/sys/fs/cgroup/cpu.max", "50000 100000\n");
  put_file("/sys/fs/cgroup/memory.max", "268435456\n");
  finds(1, 256 * MIB);
}

/* The mount shows a part of the hierarchy: of the container's own cgroup, or of one above. */
Test(machine, mount_of_a_part) {
  put_file("/proc/self/cgroup", "0::/docker/4711/init\n");
  put_file("/proc/self/mountinfo", OTHER_MOUNTS
           "30 23 0:26 /docker/4711 /sys/fs/cgroup ro - cgroup2 cgroup rw\n"
           "31 23 0:26 /docker/47 /other ro - cgroup2 cgroup rw\n");
  put_file("/sys/fs/cgroup/cpu.max", "400000 100000\n");
  put_file("/sys/fs/cgroup/init/memory.max", "134217728\n");
  put_file("/other/cpu.max", "100000 100000\n"); /* another container's */
  finds(4, 128 * MIB);
  put_file("/proc/self/cgroup", "0::/\n");
  put_file("/proc/self/mountinfo", "30 23 0:26 /../.. /sys/fs/cgroup ro - cgroup2 cgroup rw\n");
  finds(4, 64 * GIB);
}

#define V1_MOUNTS                                                                       \
  "31 30 0:27 / /sys/fs/cgroup/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct\n"         \
  "32 30 0:28 / /sys/fs/cgroup/memory rw shared:9 master:1 - cgroup cgroup rw,memory\n" \
  "33 30 0:29 / /sys/fs/cgroup/cpuset rw - cgroup cgroup rw,cpuset\n"

Test(machine, version_1) {
  put_file("/proc/self/cgroup",
           "5:cpuset:/\n4:cpu,cpuacct:/kofn/inner\n3:memory:/m\n1:name=systemd:/x\n");
  put_file("/proc/self/mountinfo", OTHER_MOUNTS V1_MOUNTS);
  put_file("/sys/fs/cgroup/cpu,cpuacct/kofn/inner/cpu.cfs_quota_us", "-1\n");
  put_file("/sys/fs/cgroup/cpu,cpuacct/kofn/inner/cpu.cfs_period_us", "100000\n");
  put_file("/sys/fs/cgroup/memory/m/memory.limit_in_bytes", "9223372036854771712\n");
  finds(64, 64 * GIB);
  put_file("/sys/fs/cgroup/cpu,cpuacct/kofn/cpu.cfs_quota_us", "620000\n");
  put_file("/sys/fs/cgroup/cpu,cpuacct/kofn/cpu.cfs_period_us", "100000\n");
  put_file("/sys/fs/cgroup/memory/memory.limit_in_bytes", "1073741824\n");
  finds(7, GIB);
}

/* Docker without a cgroup namespace: the path is the host's, the mount shows what is below it. */
Test(machine, version_1_in_a_container) {
  put_file("/proc/self/cgroup", "4:cpu,cpuacct:/docker/ab\n3:memory:/docker/ab\n");
  put_file("/proc/self/mountinfo",
           "31 30 0:27 /docker/ab /sys/fs/cgroup/cpu\\040x ro - cgroup cgroup rw,cpu,cpuacct\n"
           "32 30 0:28 /docker/ab /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory\n");
  put_file("/sys/fs/cgroup/cpu x/cpu.cfs_quota_us", "200000\n");
  put_file("/sys/fs/cgroup/cpu x/cpu.cfs_period_us", "100000\n");
  put_file("/sys/fs/cgroup/memory/memory.limit_in_bytes", "536870912\n");
  finds(2, 512 * MIB);
}

/* Version 2 beside version 1, each with some controllers. */
Test(machine, both_versions) {
  put_file("/proc/self/cgroup", "3:memory:/m\n0::/u\n");
  put_file("/proc/self/mountinfo",
           V1_MOUNTS "40 30 0:40 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n");
  put_file("/sys/fs/cgroup/memory/m/memory.limit_in_bytes", "1073741824\n");
  put_file("/sys/fs/cgroup/unified/u/cpu.max", "500000 100000\n");
  finds(5, GIB);
}

Test(machine, this_one) {
  struct machine m;
  machine_now(&m);
  cr_assert_geq(machine_cpus(&m), 1);
  cr_assert_gt(m.memory_bytes, MIB);
}

/* ---- what a host makes of it ---- */

static const struct map_pool small = {.profile = {.k = 4, .m = 2, .unit_bytes = 64 << 10}};
static const struct map_pool large = {.profile = {.k = 12, .m = 4, .unit_bytes = 1 << 20}};

static struct capacity plan(const struct map_pool *pool, unsigned hosts, unsigned workers,
                            uint64_t buffer_bytes, const struct machine *m, bool warns) {
  static struct cluster_map map;
  struct config s = {.server = {.workers = workers, .buffer_bytes = buffer_bytes}};
  struct capacity c;
  char words[CAPACITY_WORDS_BYTES_MAX];
  map.pool_count = 1;
  map.host_count = hosts;
  map.pools[0] = *pool;
  capacity_plan(&s, &map, m, &c);
  cr_assert_eq(capacity_warning(&c, m, words), warns, "%s", words);
  cr_assert(warns || c.workers * c.loop_buffer_bytes + c.reserve_bytes <= c.buffer_bytes);
  return c;
}

Test(capacity, buffers_limit_the_loops) {
  const struct machine m = {64, MACHINE_NO_LIMIT, 256 * GIB, false}, two = {2, 2000, 4 * GIB, true};
  struct capacity c = plan(&small, 6, 0, 96 * MIB, &m, false);
  cr_assert_eq(c.workers, 24);
  cr_assert_eq(c.loop_buffer_bytes, 80 * MIB / 24);
  cr_assert_geq(c.reserve_bytes, 16 * MIB);
  cr_assert_eq(plan(&small, 1, 0, 96 * MIB, &m, false).loop_buffer_bytes, 4 * MIB);
  cr_assert_eq(c.cpu_threads, 64);
  cr_assert_eq(plan(&small, 6, 0, GIB, &m, false).workers, 64);
  cr_assert_eq(plan(&small, 1, 0, 2 * MIB, &m, false).workers, 1);
  cr_assert_eq(plan(&large, 6, 0, 96 * MIB, &m, false).workers, 2);
  c = plan(&small, 6, 0, UINT64_MAX, &two, false);
  cr_assert_eq(c.workers, 2);
  cr_assert_eq(c.loop_buffer_bytes, 48 * MIB);
}

Test(capacity, buffers_and_connections_grow_with_the_machine) {
  struct machine m = {32, MACHINE_NO_LIMIT, 256 * GIB, false, 524288};
  struct capacity c = plan(&small, 6, 0, UINT64_MAX, &m, false);
  cr_assert(c.workers == 32 && c.loop_buffer_bytes == 24 * MIB && c.connections_max == 262144);
  cr_assert_eq(plan(&small, 6, 2, UINT64_MAX, &m, false).buffer_bytes, 96 * MIB);
  m.memory_bytes = 4 * GIB;
  c = plan(&small, 6, 0, UINT64_MAX, &m, false);
  cr_assert(c.workers == 32 && c.buffer_bytes == 256 * MIB && c.connections_max == 8192);
  m.descriptors = 1024;
  cr_assert_eq(plan(&small, 6, 0, UINT64_MAX, &m, false).connections_max, 4096);
  m = (struct machine){384, MACHINE_NO_LIMIT, 1024 * GIB, false, 1 << 30};
  c = plan(&small, 6, 0, UINT64_MAX, &m, false);
  cr_assert(c.workers == 64 && c.loop_buffer_bytes == 24 * MIB && c.connections_max == 1000000);
}

Test(capacity, drive_readers_follow_the_quota_or_the_configuration) {
  static struct cluster_map map;
  const struct machine whole = {32, MACHINE_NO_LIMIT, 64 * GIB}, limited = {32, 2000, 64 * GIB};
  const struct config s = {.server.buffer_bytes = UINT64_MAX, .drive.reader_threads = 1};
  struct capacity c;
  cr_assert_eq(plan(&small, 6, 0, UINT64_MAX, &whole, false).drive_readers, 4);
  cr_assert_eq(plan(&small, 6, 0, UINT64_MAX, &limited, false).drive_readers, 2);
  capacity_plan(&s, &map, &whole, &c);
  cr_assert_eq(c.drive_readers, 1);
}

Test(capacity, explicit_workers_count) {
  const struct machine m = {4, MACHINE_NO_LIMIT, 8 * GIB, false};
  struct capacity c = plan(&small, 6, 64, 96 * MIB, &m, false);
  cr_assert_eq(c.workers, 64);
  cr_assert_eq(c.loop_buffer_bytes, 96 * MIB / 64 * 5 / 6);
  c = plan(&large, 6, 64, 96 * MIB, &m, true);
  cr_assert_eq(c.workers, 64);
  cr_assert_eq(c.loop_buffer_bytes, 48 * MIB);
}

Test(capacity, memory_limits_buffers_and_loops) {
  const struct machine m = {64, MACHINE_NO_LIMIT, 256 * MIB, true};
  struct capacity c = plan(&small, 6, 0, UINT64_MAX, &m, false);
  cr_assert_eq(c.buffer_bytes, 64 * MIB);
  cr_assert_eq(c.workers, 6);
  cr_assert_eq(plan(&small, 6, 0, 200 * MIB, &m, true).buffer_bytes, 200 * MIB);
}
