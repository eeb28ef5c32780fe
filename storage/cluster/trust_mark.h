/* trust_mark.h: an empty file that says that an operator has trusted a drive which had lost writes.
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

/* Damage is pending from an operator's order until the cluster has a write quorum to record it
 * (server/replicate/state/damage.h). A second file carries that over a restart.
 * After a failure it is pending in memory only. */
_must_check_ int pending_damage_add(const char *state_dir, struct drive_error *ret_error);
void pending_damage_load(const char *state_dir);
/* Returns the number of the newest pending damage, or 0. Only this one never waits for a disk. */
unsigned pending_damage(void);
/* Does nothing if more has been added since `number`. */
void pending_damage_clear(const char *state_dir, unsigned number);

#endif
