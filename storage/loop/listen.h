/* listen.h: opens listening TCP sockets for "hostname:port". */
#ifndef KOFN_STORAGE_LOOP_LISTEN_H
#define KOFN_STORAGE_LOOP_LISTEN_H

#include "config/base/base.h"

#define LISTEN_BACKLOG 1024

/* Binds without SO_REUSEPORT and closes again. Returns -EADDRINUSE if the port is taken; the caller
 * reports which port. */
_must_check_ int listen_probe(const char *address);
/* Returns a listening, non-blocking, close-on-exec TCP socket with SO_REUSEPORT, or -errno. */
_must_check_ int listen_open(const char *address);
/* Does the same without SO_REUSEPORT, so that no other socket can share the port. */
_must_check_ int listen_open_alone(const char *address);

/* Listens on `address` now, if it can, and shares the port with no other socket. The next call of
 * listen_open or listen_open_alone for it returns this socket with the connections that wait, once
 * in this process and once in each child. `address` must live until then. No loop may run yet. */
void listen_reserve(const char *address);
/* Closes the reserved sockets that this process has not taken. No loop may run. */
void listen_unreserve(void);

#endif
