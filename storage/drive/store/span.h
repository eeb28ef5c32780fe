/* span.h: reads and sends bytes of an open file if they are in the page cache.
 *
 * Where they decline, a drive's thread does the reading. Even a cached read may wait for a lock of
 * the file system, so bytes go to a socket in two steps. Only the first touches the file. */
#ifndef KOFN_STORAGE_DRIVE_STORE_SPAN_H
#define KOFN_STORAGE_DRIVE_STORE_SPAN_H

#include <sys/uio.h>

#include "config/base/base.h"

#define SPAN_BYTES_MAX (1u << 20)

struct span {
  int fd;
  uint64_t offset;
  size_t len; /* 1 to SPAN_BYTES_MAX */
};

/* Uses a span, whose descriptor stays open only during the call. Returns false to decline. */
typedef bool (*span_taker)(void *arg, const struct span *span);

/* Fills buffers that are together as long as the span. Returns false if that needs the disk, if
 * the read fails, or if the file system cannot read without waiting. */
bool span_read_warm(const struct span *span, const struct iovec *iov, unsigned count);

/* The bytes of a span on their way to a socket. The first `piped` of them wait in a pipe of this
 * thread, which refers to the page cache. The others stand at their place in `copy`. */
struct span_bulk {
  uint8_t *copy; /* as long as the span */
  size_t len, piped;
};

/* Takes the span's bytes, or returns false if they are not in the page cache or cannot be read.
 * This thread must then call span_send or span_unpipe before it takes another span. */
bool span_take_warm(const struct span *span, struct span_bulk *bulk);
/* Sends `head` and then what is piped to a non-blocking socket, and returns the number of bytes
 * that it took. The rest stands in the copy afterwards. This never waits for a disk. */
size_t span_send(struct span_bulk *bulk, int socket_fd, struct slice head);
/* Moves what is piped to its place in the copy. This never waits for a disk either. */
void span_unpipe(struct span_bulk *bulk);

#endif
