/* listen.h: the TCP ports of this process. Each "hostname:port" has one socket, which all loops use
 * and no other process can share.
 *
 *   listen_claim -> bound, refuses connections <-> listens, between listen_open and listen_close
 *
 * Any thread may call these functions. */
#ifndef KOFN_STORAGE_LOOP_LISTEN_H
#define KOFN_STORAGE_LOOP_LISTEN_H

#include "config/base/base.h"

#define LISTEN_BACKLOG 16384 /* for all loops together; net.core.somaxconn may lower it */

/* Binds and closes again. Returns -EADDRINUSE if the port is taken. */
_must_check_ int listen_probe(const char *address);
/* Keeps the port for this process until listen_release_all. Set `overlaps` for a wildcard and an
 * exact address with the same port. Linux allows that pair only with SO_REUSEPORT, which also
 * admits other programs that set it. */
_must_check_ int listen_claim(const char *address, bool overlaps);
/* Lets connections to a claimed address wait in the backlog from now on. */
void listen_early(const char *address);
/* Closes the claimed sockets. None may be in use. */
void listen_release_all(void);

/* Returns the listening, non-blocking socket of `address`, or -errno. It binds an address that was
 * not claimed. All callers get the same descriptor, unless the port is 0. */
_must_check_ int listen_open(const char *address);
/* Ends one use. After the last, the port refuses connections, unless the parent process has it. */
void listen_close(int fd);

#endif
