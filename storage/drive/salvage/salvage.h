/* salvage.h: makes a sound index from the intact pages of its tree and records of its log.
 *
 *   read the log, correct single bits -> replay what is sound -> repair what refers to the rest
 *     -> report -> keep the log as `index/log.damaged.SALT` -> commit
 *
 * A damaged tree is first copied without its lost pages, and is kept as `index.damaged`. All other
 * changes are one transaction of LMDB, which a preview aborts. A salvaged drive has no vote. It
 * keeps its rows and the report until it rejoins, or until an operator trusts it
 * (docs/internals/repair.md).
 */
#ifndef KOFN_STORAGE_DRIVE_SALVAGE_SALVAGE_H
#define KOFN_STORAGE_DRIVE_SALVAGE_SALVAGE_H

#include "storage/drive/drive.h"

#define SALVAGE_REPORT_BYTES_MAX (1u << 20)
/* The command line recognizes the lines of a report that begin with these words. */
#define SALVAGE_ENDS_EARLY "The log of this drive's index ends early"
#define SALVAGE_TREE_DAMAGED "The index of this drive is damaged"
#define SALVAGE_WARNING "Warning:"

/* Works on a drive that is not open. *ret_report has lines of text, and the caller frees it.
 * `shared` says that the drive serves a pool with redundancy.
 * Returns ERR_CORRUPT if nothing is damaged, or if too little is left. */
_must_check_ int salvage_run(const struct drive_options *opt, bool shared, bool commits,
                             char **ret_report);

#endif
