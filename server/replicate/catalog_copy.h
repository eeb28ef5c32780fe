/* catalog_copy.h: copies the catalog to a remote, encrypted, whenever it has changed.
 *
 *   export with secrets -> changed or lost? -> seal -> PUT CLUSTER/TIME.catalog -> the record
 *
 * Every copy has a name of its own. Neither a thief's changes nor the empty catalog of a cluster
 * that is being rebuilt can therefore replace a good one. The host that serves the remote runs the
 * regular rounds, and any host one that an operator waits for. */
#ifndef KOFN_SERVER_REPLICATE_CATALOG_COPY_H
#define KOFN_SERVER_REPLICATE_CATALOG_COPY_H

#include "server/replicate/site.h"

#define CATALOG_COPY_NAME_BYTES (CONFIG_NAME_BYTES_MAX + 48)
/* Writes the key of the copy that was made at this time. */
void catalog_copy_name(const struct object_layer *o, uint64_t wall_ms,
                       char out[CATALOG_COPY_NAME_BYTES]);

/* The caller fills in `site`, and zeroes the rest. */
struct catalog_copy {
  struct site *site;
  uint64_t through_ms; /* when the last successful round of this host began */
  uint64_t refused_ms; /* when the last round since then began that the remote refused, or 0 */

  uint64_t copied_ms; /* of the copy that the last successful round has made or found */
  struct fiber_group round;
  uint64_t due_ms, began_wall_ms, rounds;
  uint64_t generation; /* of the drives before the last export; 0 forces the next one */
  /* The record's copy is gone, or is another host's and may not be the last by its name. */
  bool just_seen; /* The round need not ask whether the remote still has the last copy. */
  bool must_upload;
};

/* If the host serves the remote, this begins a round when one is due or a bucket has new rules. */
void catalog_copy_tick(struct catalog_copy *c, bool serves);
/* Begins a round unless one that began at this time of the wall clock or later has succeeded. The
 * caller repeats the call until `through_ms` says so. */
void catalog_copy_hurry(struct catalog_copy *c, uint64_t since_ms);

#endif
