/* span.c: see span.h. */
#include "storage/drive/store/span.h"

#include <assert.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <unistd.h>

#define PAGE_BYTES_MIN 4096

bool span_read_warm(const struct span *span, const struct iovec *iov, unsigned count) {
  return preadv2(span->fd, iov, (int)count, (off_t)span->offset, RWF_NOWAIT) == (ssize_t)span->len;
}

/* sendfile has no flag against waiting for the disk, so this asks first. It touches no page. */
static bool span_is_warm(const struct span *span) {
  uint8_t resident[SPAN_BYTES_MAX / PAGE_BYTES_MIN + 1];
  size_t page = (size_t)getpagesize(), before = span->offset % page, len = before + span->len;
  assert(span->len <= SPAN_BYTES_MAX);
  void *map = mmap(NULL, len, PROT_NONE, MAP_SHARED, span->fd, (off_t)(span->offset - before));
  if (map == MAP_FAILED) return false;
  bool warm = mincore(map, len, resident) == 0;
  munmap(map, len);
  for (size_t i = 0; warm && i < DIV_UP(len, page); i++) warm = resident[i] & 1;
  return warm;
}

static size_t bytes_or_none(ssize_t result) {
  return result > 0 ? (size_t)result : 0;
}

static void span_copy_from(const struct span *span, size_t at, uint8_t *copy) {
  for (size_t got = 1; got > 0 && at < span->len; at += got)
    got = bytes_or_none(pread(span->fd, copy + at, span->len - at, (off_t)(span->offset + at)));
  memset(copy + at, 0, span->len - at);
}

size_t span_send_warm(const struct span *span, int socket_fd, struct slice head, uint8_t *copy) {
  if (!span_is_warm(span)) return 0;
  size_t of_head = bytes_or_none(send(socket_fd, head.data, head.len, MSG_MORE | MSG_NOSIGNAL));
  if (of_head == 0) return 0;
  size_t of_span = 0;
  off_t offset = (off_t)span->offset;
  if (of_head == head.len)
    of_span = bytes_or_none(sendfile(socket_fd, span->fd, &offset, span->len));
  span_copy_from(span, of_span, copy);
  return of_head + of_span;
}
