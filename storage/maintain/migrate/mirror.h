/* mirror.h: copies the chosen rows of a bucket into its other instance (docs/instances.md).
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
  bool runs;
  bool caught_up;                         /* the last run has succeeded */
  char waits[BUCKET_WAITS_BYTES_MAX + 1]; /* why it has not, or empty */

  /* The rest is private to mirror.c and import.c. */
  struct version frozen; /* zero unless this run is to be the last */
  bool stopped, paced, undecided;
  bool narrow; /* A page has failed, perhaps for lack of buffers. */
  void (*ended)(void *arg);
  void *arg;
  struct list imports;
  const struct placement *placement;
  struct mirror_part *parts;
  struct mirror_drive *drives;
  uint8_t *filter;
  unsigned drive;
  uint64_t lap_ms; /* when this lap over the drives began */
  bool scans;      /* It has rows to read beside the journals. */
  bool lap_scanned;
  /* Digests of the latest rows that were copied, so that their other holders cost no LOOK. */
  struct id128 *copied;
  size_t copied_count;
};

/* Returns a mirror of the bucket, or NULL. `task` names a local drive, and runs until the mirror is
 * freed. `ended` is called at the end of each mirror_run. */
struct mirror *mirror_new(struct task *task, const struct bucket_info *bucket,
                          void (*ended)(void *arg), void *arg);
/* Frees a mirror that does not run. NULL is allowed. */
void mirror_free(struct mirror *m);
/* Copies until little is left. With `frozen`, the version of the state FROZEN on W drives, it
 * succeeds only if the other instance has everything that is chosen or ever can be. */
void mirror_run(struct mirror *m, const struct version *frozen);
/* Makes the run fail soon. */
void mirror_stop(struct mirror *m);

/* Works as walk.entry does. Success means that W drives of the other instance have the row with
 * their chunks, or that a chosen row has made it needless. */
bool import_start(struct mirror *m, const struct peer_work *e);
void imports_cancel(struct mirror *m);

#endif
