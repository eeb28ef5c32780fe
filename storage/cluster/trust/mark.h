/* mark.h: an empty file that says that an operator has trusted a drive which had lost writes.
 *
 * The host answers from its state directory, because a drive may hang. The drive has the mark too,
 * and brings it to a new state directory. */
#ifndef KOFN_STORAGE_CLUSTER_TRUST_MARK_H
#define KOFN_STORAGE_CLUSTER_TRUST_MARK_H

#include "storage/drive/drive.h"

/* Returns true also if the directory cannot be read. */
bool trust_is_marked(const char *dir);
/* Several threads may mark one directory at once. Fails with ERR_CONFIG. */
_must_check_ int trust_mark(const char *dir, struct drive_error *ret_error);

#endif
