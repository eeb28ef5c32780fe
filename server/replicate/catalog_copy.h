/* catalog_copy.h: copies the catalog to a remote, encrypted, whenever it has changed.
 *
 *   export with secrets -> changed or lost? -> seal -> PUT CLUSTER/TIME.catalog -> the record
 *
 * Every copy has a name of its own. Neither a thief's changes nor the empty catalog of a cluster
 * that is being rebuilt can therefore replace a good one. The host that serves the remote runs the
 * regular rounds, and any host one that an operator waits for. */
#ifndef KOFN_SERVER_REPLICATE_CATALOG_COPY_H
#define KOFN_SERVER_REPLICATE_CATALOG_COPY_H

#include "codec/sum/digest.h"
#include "server/catalog/cluster/job.h"
#include "server/replicate/site.h"

/* The record is that of a target. `since_ms` is the time of the last copy, `rules_ms` a keyed hash
 * of what was copied where, and `owed_ms` says since when copying has failed. */
struct s3_target_key catalog_copy_key(const struct config_remote *remote);

#define CATALOG_COPY_NAME_BYTES (CONFIG_NAME_BYTES_MAX + 48)
/* Writes the key of the copy that was made at this time. */
void catalog_copy_name(const struct object_layer *o, uint64_t wall_ms,
                       char out[CATALOG_COPY_NAME_BYTES]);

/* The caller fills in the first two members, and zeroes the others. */
struct catalog_copy {
  struct site *site;
  struct catalog_jobs *jobs;

  uint64_t through_ms; /* when the last round of this host began that has succeeded */
  uint64_t refused_ms; /* when the last one since then began that the remote has refused, or 0 */

  bool busy, stopping, made_bucket;
  /* The record's copy is gone, or is another host's and may not be the last by its name. */
  bool owed;
  uint64_t due_ms, began_wall_ms, hash;
  struct s3_progress record;
  char etag[ETAG_BYTES_MAX + 1], name[CATALOG_COPY_NAME_BYTES], body[SITE_BODY_BYTES];
  json_t *report;
  struct id128 salt;
  struct env_work work;
  int work_err;
  struct byte_writer sealed;
  struct remote_call call;
};

/* Begins a round if one is due, or if a bucket has got new rules. */
void catalog_copy_turn(struct catalog_copy *c);
/* Forgets the outcome of a round whose date is ahead, which would vouch for later changes. */
void catalog_copy_follow_clock(struct catalog_copy *c);
/* Begins a round unless one that began at this time of the wall clock or later has succeeded. The
 * caller repeats the call until `through_ms` says so. */
void catalog_copy_hurry(struct catalog_copy *c, uint64_t since_ms);
/* Returns false while a round still runs. */
bool catalog_copy_stop(struct catalog_copy *c);

#endif
