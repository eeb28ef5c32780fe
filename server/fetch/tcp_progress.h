/* tcp_progress.h: asks the kernel how many bytes have crossed a TCP connection. */
#ifndef KOFN_SERVER_FETCH_TCP_PROGRESS_H
#define KOFN_SERVER_FETCH_TCP_PROGRESS_H

#include "config/base/base.h"

struct tcp_progress {
  uint64_t acked, received;
  bool sending; /* The socket holds bytes that the peer has not acknowledged. */
};

/* Returns all zero if `fd` is negative or the kernel does not tell. */
struct tcp_progress tcp_progress_read(int fd);

#endif
