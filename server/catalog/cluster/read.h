/* read.h: reads the records of a running cluster.
 *
 *   buckets with their settings -> quotas -> keys -> users -> groups -> policies
 *
 * The reading is no snapshot. But a record is read before those that it names, which were made
 * earlier, so one that is being added never seems to have lost them. */
#ifndef KOFN_SERVER_CATALOG_CLUSTER_READ_H
#define KOFN_SERVER_CATALOG_CLUSTER_READ_H

#include "server/catalog/stored.h"

struct catalog_reading {
  struct object_layer *o;
  struct catalog_stored *into; /* open; the caller finishes it */
  /* If this is not NULL, the buckets that this catalog does not name are tried for objects. */
  const json_t *spared;
  const bool *stop;
  void (*cb)(void *arg, int err); /* runs once, now or later */
  void *arg;
};

/* Copies `reading`, and borrows what that points to. */
void catalog_read_start(const struct catalog_reading *reading);

#endif
