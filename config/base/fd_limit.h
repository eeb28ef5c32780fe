/* fd_limit.h: the process's limit of file descriptors, how they are divided, and shortages.
 *
 * The descriptors that are free when a host begins to serve are its spare ones. Caches hold at most
 * a quarter of them, and close their files when another use finds none. Clients and uploads keep
 * their descriptors for long, so they must leave a reserve for reads, peers and the admin port.
 *
 * Nothing is counted for this. The kernel hands out the lowest free number, so a new descriptor's
 * number says that all below it are taken, and the reserve is simply the highest numbers.
 *
 * Code that opens a file or a socket while the host serves does so in FD_OPEN, and passes an error
 * through fd_limit_note. All functions may be called from any thread. */
#ifndef KOFN_CONFIG_BASE_FD_LIMIT_H
#define KOFN_CONFIG_BASE_FD_LIMIT_H

#include <errno.h>

#include "config/base/base.h"

#define FD_SHORTAGE_SHOWN_MS 10000

enum fd_use {
  FD_CLIENT, /* a connection to the S3 port or the console */
  FD_FILE,   /* a chunk file that is being uploaded, or that is cached */
};

/* Raises the soft limit to the hard one. Returns 0 or -errno. */
_must_check_ int fd_limit_raise(void);
/* Returns the soft limit. */
uint64_t fd_limit(void);
/* Returns the number of open descriptors, or 0 if /proc does not tell. */
uint64_t fd_open_count(void);
/* Notes that the descriptors which are open now stay open, apart from connections, and that other
 * hosts take `peers` in all. Returns how many clients fit in. */
uint64_t fd_limit_begin_serving(uint64_t peers);

/* Returns how many files all caches together may hold, now that one of them has opened `fd`. */
uint64_t fd_cache_quota(int fd);
/* Names the function that closes the idle files of all caches. */
void fd_set_reclaimer(void (*reclaim)(void));
/* If `err` is -EMFILE or -ENFILE, calls that function and returns true. */
bool fd_reclaim(int err);
/* Makes a call that returns a descriptor or sets errno, and repeats it once after fd_reclaim. */
#define FD_OPEN(call)                                     \
  ({                                                      \
    const int opened_ = (call);                           \
    opened_ < 0 && fd_reclaim(-errno) ? (call) : opened_; \
  })
/* Returns 0 if *fd may be kept for this use, which can change its number, or -EMFILE if only the
 * reserve is left. The descriptor stays the caller's in both cases. */
_must_check_ int fd_admit(int *fd, enum fd_use use);
/* Tries whether a new client would be admitted now. */
bool fd_admits_clients(void);

/* Returns `err`. If it is -EMFILE or -ENFILE, the failure is counted, and logged at most once a
 * minute for each `action` ("open a chunk file"). */
int fd_limit_note(int err, const char *action);
/* Returns how many failures fd_limit_note has counted. */
uint64_t fd_limit_failures(void);
/* Returns true if no client would be admitted, and for FD_SHORTAGE_SHOWN_MS after a failure. */
bool fd_limit_is_short(void);

#endif
