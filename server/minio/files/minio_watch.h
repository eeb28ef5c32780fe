/* minio_watch.h: notices a MinIO that writes to the volumes while kofn serves from them.
 *
 * That happens where a new container starts before the old one stops. Clients of kofn do not see
 * those writes until the next start has migrated them.
 *
 * A thread compares the volumes' stamps with the record's, which takes a few cached stats. MinIO
 * rewrites some metadata in place, such as tags, and no stamp shows that. But a MinIO that runs
 * also saves its own state every minute or so, which does change the stamps. It can therefore stay
 * hidden only during and shortly after a brief migration. For that time, the thread also compares
 * the fingerprints of small volumes, whose directories the migration has left in the cache. */
#ifndef KOFN_SERVER_MINIO_FILES_MINIO_WATCH_H
#define KOFN_SERVER_MINIO_FILES_MINIO_WATCH_H

#include <pthread.h>
#include <semaphore.h>

#include "server/minio/files/move_record.h"

struct minio_watch {
  _Atomic bool changed; /* the result, for any thread */

  /* The rest is private. */
  const struct dirs *volumes;
  struct move_record record;
  const char *changed_volume;
  bool is_gone[CONFIG_DRIVES_MAX]; /* MinIO's files there are retired or lost. */
  uint64_t surveys_until_ms;
  pthread_t thread;
  sem_t stop;
  bool runs;
};

/* `has_surveyed` says that this start has visited all of MinIO's files. A failure is logged. */
void minio_watch_start(struct minio_watch *w, const struct dirs *volumes, bool has_surveyed);
/* Also accepts a zeroed watch. */
void minio_watch_stop(struct minio_watch *w);

#endif
