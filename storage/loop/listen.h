/* listen.h: listening TCP sockets for "HOST:PORT". */
#ifndef KOFN_STORAGE_LOOP_LISTEN_H
#define KOFN_STORAGE_LOOP_LISTEN_H

#include "config/base/base.h"

#define LISTEN_BACKLOG 1024

/* Binds without SO_REUSEPORT and closes again: 0, or -EADDRINUSE ("which port" is the caller's to
 * say). */
_must_check_ int listen_probe(const char *address);
/* A listening, non-blocking, SO_REUSEPORT, close-on-exec TCP socket; the descriptor, or -errno. */
_must_check_ int listen_open(const char *address);

#endif
