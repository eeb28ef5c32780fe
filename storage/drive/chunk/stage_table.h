/* stage_table.h: a stage is a chunk file in the making. It is not durable, and no row names it.
 *
 *   STAGE... -> open -> drive_seal: trailer, fdatasync -> sealed -> taken by an ACCEPT's batch
 *
 * On a hard disk the seal moves a short chunk into a segment instead, which the batch syncs.
 *
 * Each drive keeps its stages in a thread-safe table keyed by (data_id, index). A thread holds a
 * stage (`busy`) while it works on it. A DROP that arrives meanwhile takes effect on release. */
#ifndef KOFN_STORAGE_DRIVE_CHUNK_STAGE_TABLE_H
#define KOFN_STORAGE_DRIVE_CHUNK_STAGE_TABLE_H

#include <pthread.h>

#include "config/base/list.h"
#include "storage/drive/chunk/chunk_file.h"
#include "storage/drive/chunk/pending_entry.h"
#include "storage/drive/chunk/stage_memory.h"

#define STAGES_MAX 8192 /* per drive; each slow upload has one, which may hold a descriptor */
#define STAGE_BUCKETS 1024

enum stage_state { STAGE_OPEN, STAGE_SEALED };

struct stage {
  struct list link;       /* in its hash bucket */
  struct list batch_link; /* in the writer's batch */
  struct chunk_name name;
  struct chunk_info info; /* crcs has room for crc_cap */
  uint64_t crc_cap;
  uint64_t flushed;
  uint64_t write_ms;          /* spent in writes of the file */
  bool direct, buffered;      /* How it is written. `buffered` is final. */
  struct stage_blocks blocks; /* hold the units while there is neither a file nor an entry */
  struct store_file *file;
  struct pending_entry *entry; /* has replaced the blocks or the file, or NULL */
  bool awaited;                /* counts in the table's `awaited` */
  enum stage_state state;
  bool busy, dropped;
};

struct stage_table {
  pthread_mutex_t mutex;
  struct list buckets[STAGE_BUCKETS];
  unsigned count;
  atomic_uint awaited;         /* open stages that will move into a segment if they end soon */
  _Atomic uint64_t awaited_ms; /* when the last of them got units */
  struct stage_memory memory;
};

void stage_table_init(struct stage_table *t, uint64_t memory_bytes);
/* Closes and unlinks the remaining stages. None may be busy. */
void stage_table_close(struct stage_table *t, struct store *s);

/* The caller of these two holds the table's mutex. */
struct list *stage_bucket(struct stage_table *t, const struct id128 *data_id);
struct stage *stage_find(struct stage_table *t, const struct id128 *data_id, unsigned index);

/* Returns NULL if the stage does not exist or another thread holds it. */
struct stage *stage_hold(struct stage_table *t, const struct id128 *data_id, unsigned index);
/* Releases the stage and carries out any DROP that arrived while it was held. */
void stage_release(struct stage_table *t, struct store *s, struct stage *stage);
/* Forgets a held stage; its file is unlinked unless a row names it now. */
void stage_end(struct stage_table *t, struct store *s, struct stage *stage, bool unlink);
void stage_set_awaited(struct stage_table *t, struct stage *stage, bool awaited);
unsigned stage_count(struct stage_table *t);

#endif
