/* span.h: reads and sends bytes of an open file if they are in the page cache.
 *
 * An event loop may call these functions. Where they decline, a drive's thread does the reading. */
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

/* Sends `head` and then the span to a non-blocking socket, without copying the span. Returns the
 * number of bytes that the socket took, which is 0 if the span is not in the page cache.
 *
 * If the socket took only some, the rest of the span stands at its place in `copy`, which is as
 * long as the span. Bytes that cannot be read are zeros there, so the receiver must verify. */
size_t span_send_warm(const struct span *span, int socket_fd, struct slice head, uint8_t *copy);

#endif
