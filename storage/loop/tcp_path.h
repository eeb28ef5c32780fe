/* tcp_path.h: what the kernel knows of the way that a TCP connection takes. */
#ifndef KOFN_STORAGE_LOOP_TCP_PATH_H
#define KOFN_STORAGE_LOOP_TCP_PATH_H

#include "config/base/base.h"

struct tcp_path {
  uint32_t round_trip_us; /* the shortest so far, which neither queues nor late ACKs lengthen */
  bool leaves_machine;
};

/* Takes a connected socket. What the kernel does not tell is zero. */
struct tcp_path tcp_path_of(int fd);

#endif
