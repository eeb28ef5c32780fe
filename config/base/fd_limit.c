/* fd_limit.c: see fd_limit.h. */
#include "config/base/fd_limit.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/resource.h>

#include "config/base/log_limit.h"

static uint64_t failures; /* atomic */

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

int fd_limit_note(int err, const char *action) {
  if (err != -EMFILE && err != -ENFILE) return err;
  __atomic_fetch_add(&failures, 1, __ATOMIC_RELAXED);
  if (err == -ENFILE)
    log_limited(LOG_ERROR, LOG_LIMIT_REFUSAL_MS, NULL, "server",
                "cannot %s: the machine is out of file descriptors; raise fs.file-max", action);
  else
    log_limited(LOG_ERROR, LOG_LIMIT_REFUSAL_MS, NULL, "server",
                "cannot %s: the process is out of file descriptors (limit %" PRIu64
                "); raise the hard limit or lower server.connections_max",
                action, fd_limit());
  return err;
}

uint64_t fd_limit_failures(void) {
  return __atomic_load_n(&failures, __ATOMIC_RELAXED);
}
