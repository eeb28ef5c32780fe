/* serials.h: the last transaction that this host has heard of, for every drive
 * (docs/internals/repair.md).
 *
 * The numbers stand in the file `serials` of the state directory. They change with every write, so
 * the host syncs that file only at its start. It survives kill -9, and a power cut can only lower a
 * number, which other hosts then still know. Any thread may call these functions. */
#ifndef KOFN_STORAGE_CLUSTER_SERIALS_H
#define KOFN_STORAGE_CLUSTER_SERIALS_H

#include <pthread.h>

#include "storage/protocol/peer.h"

struct serials {
  pthread_mutex_t mutex;
  const struct cluster_map *_Atomic map;
  int fd; /* -1 until serials_open */
  uint32_t seed;
  struct drive_serial of[MAP_DRIVES_MAX];
  bool unwritten[MAP_DRIVES_MAX];
  _Atomic bool failed[MAP_DRIVES_MAX];       /* see serials_set_failed */
  _Atomic bool in_attribute[MAP_DRIVES_MAX]; /* see serials.c */
};

void serials_init(struct serials *s, const struct cluster_map *map);
/* Reads the file, leaving out records that are torn or of another cluster. */
_must_check_ int serials_open(struct serials *s, const char *state_dir,
                              const struct id128 *cluster_id);
/* Gives the file the blocks for all records, then writes and syncs the numbers. No other call may
 * overlap with it. */
_must_check_ int serials_save(struct serials *s, const char *state_dir);
void serials_close(struct serials *s);

struct drive_serial serials_get(struct serials *s, unsigned drive);
/* Remembers a number if it is the highest yet. It does no I/O. */
void serials_heard(struct serials *s, unsigned drive, struct drive_serial serial);
/* Writes a drive's number if it has changed. Calls for one drive must not overlap. */
void serials_write(struct serials *s, unsigned drive);
/* Durably marks a drive whose failure the state file could not record, or clears that mark. This
 * needs no free block, and may overlap with serials_write. */
void serials_set_failed(struct serials *s, unsigned drive, bool failed);

/* ---- whether the cluster writes, for state that an idle host need not save ---- */

struct cluster;

/* Returns a number that changes when a drive commits; for other hosts, with their next PONG. */
uint64_t activity_count(struct cluster *c);

/* The next commit of a drive of this process runs `fn` on a new thread. Each drive waits about a
 * second at most for that before it acknowledges anything. NULL cancels the call, or awaits it. */
void activity_on_commit(void (*fn)(void *arg), void *arg);
/* Each drive calls this after a commit. */
void activity_committed(void);

#endif
