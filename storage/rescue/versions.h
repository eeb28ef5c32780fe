/* versions.h: merges the drives' rows of a bucket into the versions that its keys have.
 *
 * A rescue may have fewer drives than a quorum, so it cannot run CLASSIFY
 * (docs/internals/protocol.md 5). It believes every mark and every C flag on any drive. A row with
 * no flag is undecided, unless all N drives have it: the walk reports it, and also what it would
 * replace. */
#ifndef KOFN_STORAGE_RESCUE_VERSIONS_H
#define KOFN_STORAGE_RESCUE_VERSIONS_H

#include "storage/rescue/drives.h"

struct rescue_version {
  struct id128 bucket;
  struct slice key;
  struct row row; /* ROW_PUT or ROW_TOMB */
  bool newest;    /* of its key */
  bool decided;
  bool former; /* Only an index.damaged lists it. */
};

/* `version` is valid during the call. An error ends the walk, which returns it. */
typedef int (*rescue_version_cb)(void *arg, const struct rescue_version *version);

/* Reports each version once, in key order and newest first. It holds one row for each drive. */
_must_check_ int rescue_versions_walk(struct rescue_drives *drives, const struct id128 *bucket,
                                      struct slice prefix, rescue_version_cb cb, void *arg);
/* Does the same, but also merges the outdated rows of each drive's index.damaged. */
_must_check_ int rescue_versions_walk_former(struct rescue_drives *drives,
                                             const struct id128 *bucket, struct slice prefix,
                                             rescue_version_cb cb, void *arg);

#endif
