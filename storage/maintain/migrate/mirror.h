/* mirror.h: copies the chosen rows of a bucket into its other instance
 * (docs/internals/instances.md).
 *
 * An instance is one whole copy of a bucket, in one pool. mirror.c finds the rows, and import.c
 * copies one. Each drive keeps how far it has been read, so a new mirror goes on where the last one
 * has stopped. */
#ifndef KOFN_STORAGE_MAINTAIN_MIGRATE_MIRROR_H
#define KOFN_STORAGE_MAINTAIN_MIGRATE_MIRROR_H

#include "storage/maintain/task/walk.h"
#include "storage/object/bucket/row.h"

struct mirror {
  struct walk walk;
  struct bucket_info from, to;
  struct fiber_group run; /* Its one member copies. A run that is cancelled fails soon. */
  bool caught_up;         /* the last run has succeeded */
  bool blocked;           /* by an object that cannot be read */
  char waits[BUCKET_WAITS_BYTES_MAX + 1]; /* why it has not, or empty */

  /* The rest is private to mirror.c and import.c. */
  struct version frozen; /* zero unless this run is to be the last */
  bool paced;
  bool narrow;        /* A page has failed, perhaps for lack of buffers. */
  struct list copies; /* the imports that are writing their blob */
  struct fiber_cond copy_ended;
  const struct placement *placement;
  struct mirror_part *parts;
  struct mirror_drive *drives;
  uint8_t *filter;
  /* Digests of the latest rows that were copied, so that their other holders cost no LOOK. */
  struct id128 *copied;
  size_t copied_count;
};

struct mirror *mirror_new(struct runner *r, const struct bucket_info *bucket);
/* Frees a mirror that does not run. NULL is allowed. */
void mirror_free(struct mirror *m);
/* Starts a run, which copies until little is left. With `frozen`, the version of the state FROZEN
 * on W drives, it succeeds only if the other instance has all that is chosen or ever can be. */
void mirror_start(struct mirror *m, const struct version *frozen);

/* Copies the walk's current entry in a fiber. Success means that W drives of the other instance
 * have the row with their chunks, or that a chosen row has made it needless. */
_waits_ void import_spawn(struct mirror *m, const struct peer_work *e);

#endif
