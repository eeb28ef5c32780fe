/* instances.h: finds out whether a bucket's register has gone back behind a move, and corrects it
 * from what the drives know of the bucket's instances (docs/instances.md). */
#ifndef KOFN_STORAGE_MAINTAIN_LOST_INSTANCES_H
#define KOFN_STORAGE_MAINTAIN_LOST_INSTANCES_H

#include "storage/object/bucket/row.h"

/* What cannot be found out is not outdated. `err` says why an outdated register was not corrected,
 * and ERR_PEER_DOWN means that not every drive in use has answered. */
typedef void (*instances_cb)(void *arg, bool outdated, int err);

/* This needs LEVEL_REPAIR. `bucket` is copied. If it returns 0, cb runs once, later. */
_must_check_ int instances_check_start(struct object_layer *o, const struct bucket_info *bucket,
                                       bool corrects, instances_cb cb, void *arg);

#endif
