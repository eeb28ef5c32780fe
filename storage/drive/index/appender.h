/* appender.h: lets reader lanes append entries to a segment, which the writer lane then syncs.
 *
 *   reader lane   appender_write -> a pending entry
 *   writer lane   appender_take -> appender_sync -> commit -> appender_batch_end
 *   the holder    pending_entry_release
 *   writer lane   appender_collect: a hole, unless a record names the entry
 *
 * The readers fill their buffers side by side, and write one after the other, as a file system
 * would make them do at the end of a file. Their segments are not those to which the writer lane
 * appends (segments.c), but have the same format and extents. */
#ifndef KOFN_STORAGE_DRIVE_INDEX_APPENDER_H
#define KOFN_STORAGE_DRIVE_INDEX_APPENDER_H

#include <pthread.h>

#include "storage/drive/chunk/chunk_file.h"
#include "storage/drive/chunk/pending_entry.h"

#define APPENDER_BUFFERS 4 /* A hard disk uses only one. */
/* This is the chunk of a part of 8 MiB at k = 2, with the tags of its encryption. */
#define APPENDER_CHUNK_BYTES_MAX ((4u << 20) + (64u << 10))

struct drive;
struct peer_request;
struct stage;

struct append_buffer {
  pthread_mutex_t mutex;
  uint8_t *data;
  size_t size;
  uint64_t used_ms;
};

struct appender {
  struct append_buffer buffers[APPENDER_BUFFERS];
  pthread_mutex_t write_mutex;
  atomic_bool lacks_holes;

  pthread_mutex_t mutex;        /* guards the next three, and is never held during I/O */
  struct open_segment *current; /* takes the next entry, or NULL */
  struct list segments, entries;

  /* State of the writer lane. */
  struct list taken; /* the entries of the batch */
  uint32_t dirs;     /* the directories of their segments */
};

void appender_init(struct appender *a);
/* Frees the memory and closes the files. The next start sweeps the entries that are pending. */
void appender_close(struct appender *a);

/* Returns whether the drive's file system lets it append a chunk of this length. */
bool appender_accepts(const struct drive *d, uint64_t len);
/* Appends the chunk that `info` describes. Its units come from the stage, or else from the
 * request, which the caller has checked. Any thread may call this. It returns NULL on
 * any error, and the caller then stores the chunk in its other way, which reports the error. */
struct pending_entry *appender_write(struct drive *d, const struct chunk_info *info,
                                     const struct peer_request *req, const struct stage *stage);

/* Only the writer lane calls the rest. */

/* Returns false if a sync has failed that may have covered the entry. No batch may take it then. */
bool appender_entry_is_intact(const struct pending_entry *entry);
/* Gives the entry its extent. */
_must_check_ int appender_take(struct drive *d, struct pending_entry *entry);
/* Makes the entries that the batch has taken durable, or breaks the batch. */
void appender_sync(struct drive *d);
void appender_batch_end(struct appender *a, bool aborted);
/* Stops appends to a segment, so that it can be unlinked. Returns false if entries are pending in
 * it; appender_collect then unlinks it if it stays empty. */
bool appender_retire(struct appender *a, uint64_t id);
/* Returns whether a reader lane may write to this segment. */
bool appender_has_segment(struct appender *a, uint64_t id);
/* Frees the released entries and the idle buffers. No batch may be open. */
void appender_collect(struct drive *d);

#endif
