/* catalog_copy.h: copies the catalog to a remote, encrypted, whenever it has changed.
 *
 *   export with secrets -> as last time? -> seal -> PUT CLUSTER/TIME.catalog -> the record
 *
 * Every copy has a name of its own. Neither a thief's changes nor the empty catalog of a cluster
 * that is being rebuilt can therefore replace a good one. */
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

  bool busy, stopping, made_bucket;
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
/* Returns false while a round still runs. */
bool catalog_copy_stop(struct catalog_copy *c);

#endif
