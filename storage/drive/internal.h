/* internal.h: what the files of this folder share, and the way into a drive for the simulator and
 * the tests. It is internal to storage/drive/. */
#ifndef KOFN_STORAGE_DRIVE_INTERNAL_H
#define KOFN_STORAGE_DRIVE_INTERNAL_H

#include "storage/drive/drive.h"
#include "storage/drive/maintain/maintain.h"

/* Opens a drive on any formatted store. Takes ownership of the store, and closes it on failure. */
_must_check_ int drive_attach(const struct drive_options *opt, struct store *store,
                              struct drive **ret_drive, struct drive_error *ret_error);
void drive_detach(struct drive *d);
/* Does what drive_retire does, apart from the lock. */
void drive_let_go(struct drive *d, const char *why);
/* Between these two calls any thread may use the store, unless it finds the drive failed. */
void drive_visit_begin(struct drive *d);
void drive_visit_end(struct drive *d);
/* FETCH begins its own transactions. */
void drive_fetch(struct drive *d, struct peer_request *req, struct peer_reply *reply);

#endif
