/* tcp_queue.h: lets a socket's kernel buffers hold the bytes of a slow client.
 *
 * Both functions take a connected socket, and enlarge its buffer if that is too small for the bytes
 * in question. The kernel charges only the bytes that are in it. */
#ifndef KOFN_STORAGE_LOOP_TCP_QUEUE_H
#define KOFN_STORAGE_LOOP_TCP_QUEUE_H

#include "config/base/base.h"

struct tcp_unread {
  size_t bytes;
  bool is_all; /* The stream has ended, or the kernel takes no more until some are read. */
};

/* Returns what has arrived. If that is less than `wanted`, the socket counts as readable only once
 * so many bytes are there. A call with `wanted` 1 undoes that. */
struct tcp_unread tcp_queue_unread(int fd, size_t wanted);
/* Returns how many bytes are worth writing now: 0, or `least` and more. Little more than `least`
 * then waits for a client that has stopped reading. */
size_t tcp_queue_room(int fd, size_t least);

#endif
