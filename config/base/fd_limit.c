/* fd_limit.c: see fd_limit.h. */
#include "config/base/fd_limit.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "config/base/log_limit.h"

#define CACHE_PART 4
#define RESERVE_PART 4 /* for clients; files leave half as much */
#define RESERVE_MAX 1024u

static uint64_t failures; /* atomic */
static _Atomic uint64_t short_until_ms, permanent_count;
static void (*_Atomic reclaimer)(void);

static uint64_t monotonic_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static bool is_shortage(int err) {
  return err == -EMFILE || err == -ENFILE;
}

static uint64_t spare_count(uint64_t limit) {
  const uint64_t permanent = permanent_count;
  return limit - MIN(limit, permanent);
}

/* Returns the lowest number that this use may not keep. */
static uint64_t reserve_start(uint64_t limit, enum fd_use use) {
  const uint64_t reserve = MIN(spare_count(limit) / RESERVE_PART, (uint64_t)RESERVE_MAX);
  return limit - (use == FD_CLIENT ? reserve : reserve / 2);
}

int fd_limit_raise(void) {
  struct rlimit limit;
  if (getrlimit(RLIMIT_NOFILE, &limit) < 0) return -errno;
  if (limit.rlim_cur == limit.rlim_max) return 0;
  limit.rlim_cur = limit.rlim_max;
  return setrlimit(RLIMIT_NOFILE, &limit) < 0 ? -errno : 0;
}

uint64_t fd_limit(void) {
  struct rlimit limit;
  return getrlimit(RLIMIT_NOFILE, &limit) < 0 ? 0 : limit.rlim_cur;
}

static bool is_connection(int fd) {
  int listens;
  socklen_t len = sizeof listens;
  return getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &listens, &len) == 0 && !listens;
}

static uint64_t count_open(bool with_connections) {
  uint64_t count = 0;
  DIR *dir = opendir("/proc/self/fd");
  if (!dir) return 0;
  for (const struct dirent *e; (e = readdir(dir));)
    if (e->d_name[0] != '.')
      count += with_connections || !is_connection((int)strtol(e->d_name, nullptr, 10));
  closedir(dir);
  return count;
}

uint64_t fd_open_count(void) {
  return count_open(true);
}

uint64_t fd_limit_begin_serving(uint64_t peers) {
  permanent_count = count_open(false) + peers;
  return spare_count(reserve_start(fd_limit(), FD_CLIENT));
}

uint64_t fd_cache_quota(int fd) {
  const uint64_t limit = fd_limit();
  return (uint64_t)fd < reserve_start(limit, FD_FILE) ? spare_count(limit) / CACHE_PART : 0;
}

void fd_set_reclaimer(void (*reclaim)(void)) {
  reclaimer = reclaim;
}

bool fd_reclaim(int err) {
  void (*reclaim)(void) = reclaimer;
  if (is_shortage(err) && reclaim) reclaim();
  return is_shortage(err);
}

int fd_admit(int *fd, enum fd_use use) {
  const uint64_t reserved = reserve_start(fd_limit(), use);
  if ((uint64_t)*fd < reserved) return 0;
  fd_reclaim(-EMFILE);
  const int lowest = fcntl(*fd, F_DUPFD_CLOEXEC, 0);
  if (lowest < 0) return -EMFILE;
  close(MAX(*fd, lowest));
  *fd = MIN(*fd, lowest);
  return (uint64_t)*fd < reserved ? 0 : -EMFILE;
}

bool fd_admits_clients(void) {
  int fd = FD_OPEN(eventfd(0, EFD_CLOEXEC));
  if (fd < 0) return !is_shortage(-errno);
  const int err = fd_admit(&fd, FD_CLIENT);
  close(fd);
  return err == 0;
}

int fd_limit_note(int err, const char *action) {
  if (!is_shortage(err)) return err;
  short_until_ms = monotonic_ms() + FD_SHORTAGE_SHOWN_MS;
  __atomic_fetch_add(&failures, 1, __ATOMIC_RELAXED);
  if (err == -ENFILE)
    log_limited(LOG_ERROR, LOG_LIMIT_REFUSAL_MS, nullptr, "server",
                "cannot %s: the machine is out of file descriptors; raise fs.file-max", action);
  else
    log_limited(LOG_ERROR, LOG_LIMIT_REFUSAL_MS, nullptr, "server",
                "cannot %s: the process is out of file descriptors (limit %" PRIu64
                "); raise the hard limit or lower server.connections_max",
                action, fd_limit());
  return err;
}

uint64_t fd_limit_failures(void) {
  return __atomic_load_n(&failures, __ATOMIC_RELAXED);
}

bool fd_limit_is_short(void) {
  return monotonic_ms() < short_until_ms || !fd_admits_clients();
}
