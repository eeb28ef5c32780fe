/* fd_limit.h: the process's limit of file descriptors, and how often it was reached.
 *
 * Code that opens a file or a socket while the host serves passes its error through
 * fd_limit_note. All functions may be called from any thread. */
#ifndef KOFN_CONFIG_BASE_FD_LIMIT_H
#define KOFN_CONFIG_BASE_FD_LIMIT_H

#include "config/base/base.h"

/* Raises the soft limit to the hard one. Returns 0 or -errno. */
_must_check_ int fd_limit_raise(void);
/* Returns the soft limit. */
uint64_t fd_limit(void);

/* Returns `err`. If it is -EMFILE or -ENFILE, the failure is counted, and logged at most once a
 * minute for each `action` ("open a chunk file"). */
int fd_limit_note(int err, const char *action);
/* Returns how many failures fd_limit_note has counted. */
uint64_t fd_limit_failures(void);

#endif
