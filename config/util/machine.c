/* machine.c: see machine.h. */
#include "config/util/machine.h"

#include <inttypes.h>
#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

/* A hierarchy of cgroups: version 2 has one, version 1 one for each controller. */
struct hierarchy {
  const char *controller; /* NULL: version 2 */
  void (*read)(const char *dir, struct machine *m);
};

/* ---- the files of one cgroup ---- */

static FILE *file_open(const char *dir, const char *name) {
  char path[PATH_MAX];
  int len = snprintf(path, sizeof path, "%s/%s", dir, name);
  return len > 0 && (size_t)len < sizeof path ? fopen(path, "re") : nullptr;
}

/* The first line of a file without its newline; false where there is none. */
static bool read_line(const char *dir, const char *name, char *out, size_t cap) {
  FILE *f = file_open(dir, name);
  if (!f) return false;
  bool ok = fgets(out, (int)cap, f) != nullptr;
  fclose(f);
  if (ok) out[strcspn(out, "\n")] = 0;
  return ok;
}

/* False for "max", "-1" and whatever else is no number. */
static bool read_number(const char *dir, const char *name, uint64_t *ret) {
  char line[64];
  int end = 0;
  if (!read_line(dir, name, line, sizeof line) || line[0] == '-') return false;
  return sscanf(line, "%" SCNu64 "%n", ret, &end) == 1 && line[end] == 0;
}

static void limit_cpu(struct machine *m, uint64_t quota, uint64_t period) {
  uint64_t milli;
  if (period == 0 || ckd_mul(&milli, quota, 1000)) return;
  m->quota_milli = MIN(m->quota_milli, MAX(milli / period, 1u));
}

static void limit_memory(const char *dir, const char *name, struct machine *m) {
  uint64_t bytes;
  /* Version 1 says "none" with a number beyond any machine's memory. */
  if (!read_number(dir, name, &bytes) || bytes >= m->memory_bytes) return;
  m->memory_bytes = bytes;
  m->memory_is_limit = true;
}

static void read_v2(const char *dir, struct machine *m) {
  char line[64];
  uint64_t quota, period;
  if (read_line(dir, "cpu.max", line, sizeof line) &&
      sscanf(line, "%" SCNu64 " %" SCNu64, &quota, &period) == 2)
    limit_cpu(m, quota, period);
  limit_memory(dir, "memory.max", m);
  limit_memory(dir, "memory.high", m); /* beyond it the process is slowed down to a crawl */
}

static void read_v1_cpu(const char *dir, struct machine *m) {
  uint64_t quota, period;
  if (read_number(dir, "cpu.cfs_quota_us", &quota) &&
      read_number(dir, "cpu.cfs_period_us", &period))
    limit_cpu(m, quota, period);
}

static void read_v1_memory(const char *dir, struct machine *m) {
  limit_memory(dir, "memory.limit_in_bytes", m);
}

static const struct hierarchy hierarchies[] = {
    {nullptr, read_v2}, {"cpu", read_v1_cpu}, {"memory", read_v1_memory}};

/* ---- where they are ---- */

static bool in_list(const char *list, const char *word) {
  size_t len = strlen(word);
  for (const char *at = list; *at; at += strcspn(at, ","), at += *at == ',')
    if (strcspn(at, ",") == len && memcmp(at, word, len) == 0) return true;
  return false;
}

/* The process's cgroup in a hierarchy, as /proc/self/cgroup tells: "ID:CONTROLLERS:PATH". */
static bool own_path(FILE *cgroup, const struct hierarchy *h, char **line, size_t *cap,
                     const char **ret_path) {
  rewind(cgroup);
  while (getline(line, cap, cgroup) > 0) {
    (*line)[strcspn(*line, "\n")] = 0;
    char *controllers = strchr(*line, ':'),
         *path = controllers ? strchr(controllers + 1, ':') : nullptr;
    if (!path) continue;
    *controllers++ = *path++ = 0;
    bool is_v2 = !controllers[0] && strcmp(*line, "0") == 0;
    if (h->controller ? !in_list(controllers, h->controller) : !is_v2) continue;
    *ret_path = path;
    return true;
  }
  return false;
}

struct mount {
  char *root, *point; /* which part of the hierarchy stands where */
  char *type, *options;
};

/* \040 and its like, in place. */
static void unescape(char *text) {
  char *to = text;
  for (char *at = text; *at; at++) {
    bool octal = at[0] == '\\' && at[1] >= '0' && at[1] <= '3' && at[2] && at[3];
    *to++ = octal ? (char)((at[1] - '0') << 6 | (at[2] - '0') << 3 | (at[3] - '0')) : *at;
    if (octal) at += 3;
  }
  *to = 0;
}

/* A line of mountinfo: "ID PARENT DEV ROOT POINT OPTIONS [TAGS] - TYPE SOURCE OPTIONS". */
static bool mount_parse(char *line, struct mount *m) {
  char *rest = strstr(line, " - "), *words[5], *source;
  if (!rest) return false;
  *rest = 0;
  rest += 3;
  for (size_t i = 0; i < ARRAY_LEN(words); i++)
    if (!(words[i] = strsep(&line, " "))) return false;
  m->root = words[3];
  m->point = words[4];
  m->type = strsep(&rest, " ");
  source = strsep(&rest, " ");
  if (!source || !rest) return false;
  m->options = rest;
  m->options[strcspn(m->options, "\n")] = 0;
  unescape(m->root);
  unescape(m->point);
  return true;
}

/* What is left of the cgroup's path below the mount's root; NULL where it is not below it. */
static const char *path_below(const char *path, const char *root) {
  size_t len = strcmp(root, "/") == 0 ? 0 : strlen(root);
  /* A mount from outside our cgroup namespace: its top is above us, we cannot tell how far. */
  if (strncmp(root, "/..", 3) == 0) return "";
  if (strncmp(path, root, len) != 0 || (path[len] != 0 && path[len] != '/')) return nullptr;
  return strncmp(path + len, "/..", 3) == 0 ? nullptr : path + len;
}

/* The cgroup and all above it, as far as they are mounted. */
static void walk_up(const char *root, const char *point, const char *below,
                    const struct hierarchy *h, struct machine *m) {
  char dir[PATH_MAX];
  int top = snprintf(dir, sizeof dir, "%s%s", root, point);
  if (top < 0 || (size_t)top + strlen(below) >= sizeof dir) return;
  memcpy(dir + top, below, strlen(below) + 1);
  for (char *slash;; *slash = 0) {
    h->read(dir, m);
    slash = strrchr(dir + top, '/');
    if (!slash) return;
  }
}

static void read_hierarchy(const char *root, FILE *cgroup, FILE *mounts, const struct hierarchy *h,
                           struct machine *m) {
  char *own = nullptr, *line = nullptr;
  size_t own_cap = 0, cap = 0;
  const char *path;
  struct mount mount;
  if (own_path(cgroup, h, &own, &own_cap, &path)) {
    rewind(mounts);
    while (getline(&line, &cap, mounts) > 0) {
      if (!mount_parse(line, &mount)) continue;
      if (strcmp(mount.type, h->controller ? "cgroup" : "cgroup2") != 0) continue;
      if (h->controller && !in_list(mount.options, h->controller)) continue;
      const char *below = path_below(path, mount.root);
      if (below) walk_up(root, mount.point, below, h, m);
    }
  }
  free(own);
  free(line);
}

static uint64_t memory_total(const char *root) {
  uint64_t kib = 0;
  char line[128];
  FILE *f = file_open(root, "proc/meminfo");
  if (!f) return MACHINE_NO_LIMIT;
  while (kib == 0 && fgets(line, sizeof line, f)) (void)sscanf(line, "MemTotal: %" SCNu64, &kib);
  fclose(f);
  return kib ? kib << 10 : MACHINE_NO_LIMIT;
}

void machine_read(const char *root, unsigned affinity, struct machine *ret) {
  *ret = (struct machine){.affinity = MAX(affinity, 1u),
                          .quota_milli = MACHINE_NO_LIMIT,
                          .memory_bytes = memory_total(root)};
  FILE *cgroup = file_open(root, "proc/self/cgroup"),
       *mounts = file_open(root, "proc/self/mountinfo");
  for (size_t i = 0; cgroup && mounts && i < ARRAY_LEN(hierarchies); i++)
    read_hierarchy(root, cgroup, mounts, &hierarchies[i], ret);
  if (cgroup) fclose(cgroup);
  if (mounts) fclose(mounts);
}

void machine_now(struct machine *ret) {
  cpu_set_t set;
  long cpus = sysconf(_SC_NPROCESSORS_ONLN);
  /* It fails where the kernel knows more CPUs than the set has room for. */
  if (sched_getaffinity(0, sizeof set, &set) == 0) cpus = CPU_COUNT(&set);
  machine_read("", (unsigned)MAX(cpus, 1), ret);
  struct rlimit files;
  if (getrlimit(RLIMIT_NOFILE, &files) == 0) ret->descriptors = files.rlim_max;
}

unsigned machine_cpus(const struct machine *m) {
  if (m->quota_milli == MACHINE_NO_LIMIT) return m->affinity;
  return (unsigned)MIN((uint64_t)m->affinity, DIV_UP(m->quota_milli, 1000));
}

void machine_words(const struct machine *m, char out[MACHINE_WORDS_BYTES_MAX]) {
  char quota[64] = "", memory[64] = "unknown memory";
  unsigned cpus = machine_cpus(m);
  if (m->quota_milli != MACHINE_NO_LIMIT)
    snprintf(quota, sizeof quota, " (%u by affinity, %" PRIu64 ".%02u by its cgroups)", m->affinity,
             m->quota_milli / 1000, (unsigned)(m->quota_milli % 1000 / 10));
  if (m->memory_bytes != MACHINE_NO_LIMIT)
    snprintf(memory, sizeof memory, "%" PRIu64 " MiB of memory%s", m->memory_bytes >> 20,
             m->memory_is_limit ? " (by its cgroups)" : "");
  snprintf(out, MACHINE_WORDS_BYTES_MAX, "%u CPU%s%s and %s", cpus, cpus == 1 ? "" : "s", quota,
           memory);
}

unsigned machine_cpus_now(void) {
  struct machine m;
  machine_now(&m);
  return machine_cpus(&m);
}
