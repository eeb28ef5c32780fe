/* sigbus.h: a read error under a memory map ends one operation, not the process.
 *
 * The kernel reports it as SIGBUS on the thread that touched the page. One process-wide handler
 * jumps back to the guard of that thread, but only when the address lies in a registered map; every
 * other SIGBUS goes to the previous handler. What the interrupted function held (memory,
 * transactions) is leaked: the caller takes the drive out of service and never uses its index
 * again. */
#ifndef KOFN_STORAGE_DRIVE_STORE_SIGBUS_H
#define KOFN_STORAGE_DRIVE_STORE_SIGBUS_H

#include "config/base/base.h"

#define SIGBUS_MAPS_MAX 1024 /* A drive has two: its tree and its log. */

/* Registers a map and returns its slot, or ERR_TOO_LARGE. The first call installs the handler. */
_must_check_ int sigbus_map_add(const void *base, size_t len);
void sigbus_map_remove(int slot);
/* Runs fn(arg) and returns 0, or -EIO when a registered map faulted inside. Guards do not nest: an
 * inner call is part of the outer guard. */
int sigbus_guarded(void (*fn)(void *arg), void *arg);
/* Does the same for a call that makes maps of its own, so a fault at any address ends it. */
int sigbus_guarded_anywhere(void (*fn)(void *arg), void *arg);

/* Ends the guarded call of this thread as a fault would. Returns only if there is none. */
void sigbus_escape(void);

#endif
