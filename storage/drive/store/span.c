/* span.c: see span.h. */
#include "storage/drive/store/span.h"

#include <assert.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#define PAGE_BYTES_MIN 4096

bool span_read_warm(const struct span *span, const struct iovec *iov, unsigned count) {
  return preadv2(span->fd, iov, (int)count, (off_t)span->offset, RWF_NOWAIT) == (ssize_t)span->len;
}

/* splice has no flag against waiting for the disk, so this asks first. It touches no page. */
static bool span_is_warm(const struct span *span) {
  uint8_t resident[SPAN_BYTES_MAX / PAGE_BYTES_MIN + 1];
  size_t page = (size_t)getpagesize(), before = span->offset % page, len = before + span->len;
  assert(span->len <= SPAN_BYTES_MAX);
  void *map = mmap(nullptr, len, PROT_NONE, MAP_SHARED, span->fd, (off_t)(span->offset - before));
  if (map == MAP_FAILED) return false;
  bool warm = mincore(map, len, resident) == 0;
  munmap(map, len);
  for (size_t i = 0; warm && i < DIV_UP(len, page); i++) warm = resident[i] & 1;
  return warm;
}

static size_t bytes_or_none(ssize_t result) {
  return result > 0 ? (size_t)result : 0;
}

/* ---- the pipe of this thread ---- */

static thread_local int own_pipe[2] = {-1, -1};
static pthread_key_t pipe_key;

static void pipe_close(void *arg) {
  const int *fds = arg;
  close(fds[0]);
  close(fds[1]);
}

static void pipe_key_create(void) {
  if (pthread_key_create(&pipe_key, pipe_close) != 0) abort();
}

/* If the pipe may not grow, more of each span is copied. */
static bool pipe_open(void) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  if (own_pipe[0] >= 0) return true;
  if (pipe2(own_pipe, O_CLOEXEC | O_NONBLOCK) < 0) return false;
  (void)fcntl(own_pipe[1], F_SETPIPE_SZ, SPAN_BYTES_MAX);
  pthread_once(&once, pipe_key_create);
  (void)pthread_setspecific(pipe_key, own_pipe);
  return true;
}

/* One read empties a pipe. If the file has shrunk under it, the receiver's CRC fails on zeros. */
static void pipe_drain(struct span_bulk *bulk, size_t at) {
  if (at < bulk->piped) at += bytes_or_none(read(own_pipe[0], bulk->copy + at, bulk->piped - at));
  if (at < bulk->piped) {
    memset(bulk->copy + at, 0, bulk->piped - at);
    pipe_close(own_pipe);
    (void)pthread_setspecific(pipe_key, nullptr);
    own_pipe[0] = own_pipe[1] = -1;
  }
  bulk->piped = 0;
}

void span_unpipe(struct span_bulk *bulk) {
  pipe_drain(bulk, 0);
}

bool span_take_warm(const struct span *span, struct span_bulk *bulk) {
  if (!span_is_warm(span) || !pipe_open()) return false;
  loff_t offset = (loff_t)span->offset;
  bulk->len = span->len;
  bulk->piped =
      bytes_or_none(splice(span->fd, &offset, own_pipe[1], nullptr, span->len, SPLICE_F_NONBLOCK));
  const size_t rest = span->len - bulk->piped;
  if (rest == 0 || pread(span->fd, bulk->copy + bulk->piped, rest, offset) == (ssize_t)rest)
    return true;
  span_unpipe(bulk);
  return false;
}

size_t span_send(struct span_bulk *bulk, int socket_fd, struct slice head) {
  size_t of_head = bytes_or_none(send(socket_fd, head.data, head.len, MSG_MORE | MSG_NOSIGNAL));
  size_t of_bulk = 0;
  if (of_head == head.len)
    of_bulk = bytes_or_none(
        splice(own_pipe[0], nullptr, socket_fd, nullptr, bulk->piped, SPLICE_F_NONBLOCK));
  pipe_drain(bulk, of_bulk);
  return of_head + of_bulk;
}
