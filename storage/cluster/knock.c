/* knock.c: finds the drives whose disks do not answer, before a host's start depends on them.
 *
 * Each thread answers by closing its end of a socket pair, so it shares no memory with a caller
 * that may have gone on. */
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/config.h"
#include "storage/cluster/impl.h"

struct knock {
  int fd;
  char lock_path[CONFIG_PATH_BYTES_MAX + sizeof "/lock"];
};

/* Setting a file's times to what they are waits for a frozen file system, and the sync waits for
 * the disk. The thread sends a byte if it has reached a disk. */
static void *knock_main(void *arg) {
  struct knock *k = arg;
  struct stat st;
  int fd = open(k->lock_path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  bool wrote = fd >= 0 && fstat(fd, &st) == 0 &&
               futimens(fd, (struct timespec[]){st.st_atim, st.st_mtim}) == 0 && fsync(fd) == 0;
  const int answer = k->fd;
  if (fd >= 0) close(fd);
  free(k);
  if (wrote) (void)send(answer, "", 1, MSG_NOSIGNAL);
  close(answer);
  return nullptr;
}

/* Returns the socket of the answer, or -1 if the drive cannot be asked. */
static int knock_start(const char *path) {
  pthread_t thread;
  int fds[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) < 0) return -1;
  struct knock *k = xcalloc(1, sizeof *k);
  k->fd = fds[1];
  snprintf(k->lock_path, sizeof k->lock_path, "%s/lock", path);
  if (cluster_thread_start(&thread, knock_main, k) == 0) {
    pthread_detach(thread);
  } else {
    close(fds[1]);
    free(k);
  }
  return fds[0];
}

void knock_drives(const struct config_host *self, bool *silent) {
  struct pollfd asked[MAP_DRIVES_MAX];
  const unsigned count = self->drive_count > 1 ? MIN(self->drive_count, MAP_DRIVES_MAX) : 0;
  unsigned pending = 0;
  uint64_t until_ms = 0;
  for (unsigned i = 0; i < count; i++) {
    asked[i] = (struct pollfd){.fd = knock_start(self->drives[i].path), .events = POLLIN};
    pending += asked[i].fd >= 0;
  }
  while (pending) {
    const uint64_t now_ms = uv_hrtime() / 1000000;
    if (until_ms && now_ms >= until_ms) break;
    if (poll(asked, count, until_ms ? (int)(until_ms - now_ms) : -1) <= 0) continue;
    for (struct pollfd *p = asked; p < asked + count; p++) {
      char byte;
      if (!p->revents) continue;
      if (read(p->fd, &byte, 1) == 1 && !until_ms)
        until_ms = uv_hrtime() / 1000000 + KNOCK_PATIENCE_S * 1000;
      close(p->fd);
      p->fd = -1;
      pending--;
    }
  }
  for (unsigned i = 0; i < count; i++) {
    silent[i] = asked[i].fd >= 0;
    if (silent[i]) close(asked[i].fd);
  }
}
