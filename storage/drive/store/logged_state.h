/* logged_state.h: what logged.c, logged_read.c and checkpoint.c share. */
#ifndef KOFN_STORAGE_DRIVE_STORE_LOGGED_STATE_H
#define KOFN_STORAGE_DRIVE_STORE_LOGGED_STATE_H

#include <pthread.h>

#include "config/base/list.h"
#include "storage/drive/store/logged.h"
#include "storage/drive/store/memtable.h"

#define RECORD_PART 4 /* A record takes at most this part of the ring. */
#define RECORD_BYTES_MAX (WAL_BYTES_MAX / RECORD_PART)
#define GENERATION_MEMORY_BYTES (1u << 20) /* A memtable of this size is due for its checkpoint. */

/* The records of one checkpoint. A generation is *active* while it takes records, then *frozen*
 * until the tree has them. Its part of the ring stays taken until its last reader has ended. */
struct generation {
  struct memtable memtable;
  struct list link;
  unsigned refs;
  struct wal_mark first, end;
  const uint8_t *last; /* the head of its last record, in the map */
  uint64_t position;   /* of `first`; see `head` */
  struct slice log;    /* the file, as long as it was after the last record */
  uint64_t ring_bytes; /* that its records take */
  uint64_t body_bytes;
  uint64_t growth_bytes; /* the most by which it makes the tree grow */
};

/* The writer's note that a table has no entry from `from` to below `to`. Queues are emptied from
 * the front, and each seek there would otherwise step over all their deleted keys again. */
struct gap {
  bool known, endless;
  uint16_t from_len, to_len;
  uint8_t from[STORE_KEY_BYTES_MAX], to[STORE_KEY_BYTES_MAX];
};

struct logged {
  struct logged_options options;
  struct wal wal;

  /* The mutex is never held during I/O, or while a map is read. */
  pthread_mutex_t mutex;
  pthread_cond_t due, progressed; /* wake the thread of checkpoints, and the writer */
  struct list generations;        /* those with references, the oldest first */
  struct list txns;
  struct generation *active, *frozen;
  uint64_t counts[STORE_TABLE_COUNT]; /* valid while there is one of the two */
  _Atomic uint64_t era;               /* rises when a generation is frozen, and when it is done */
  _Atomic uint64_t pending_bytes;     /* of the two; 0 only if there is none */
  unsigned progress;                  /* of the checkpoint, in thousandths */
  int refusal;                        /* why its last attempt has written nothing, or 0 */
  atomic_int failure;                 /* the disk has failed: no transaction begins any more */
  bool writing, stopping;
  uint64_t idle_at_ms;

  /* The writer's. */
  bool on;            /* the tree has a mark */
  bool has_committed; /* since it was opened */
  bool has_thread;
  pthread_t thread;
  struct wal_mark next;
  uint64_t head;   /* where the last record ends, counted on through all laps of the ring */
  uint8_t *record; /* mapped, RECORD_BYTES_MAX long */
  struct gap gaps[STORE_TABLE_COUNT];
};

enum { LAYER_ACTIVE, LAYER_FROZEN, LAYER_COUNT };

struct logged_txn {
  struct store_txn txn;
  struct logged *logged;
  struct list link, cursors;
  struct generation *layers[LAYER_COUNT]; /* either may be NULL */
  uint64_t number;                        /* of the last record that it sees */
  uint64_t salt;
  const uint8_t *last; /* the head of that record, or NULL */
  uint64_t counts[STORE_TABLE_COUNT];
  struct store_txn *snapshot; /* of the tree */

  bool write;
  int err;                  /* the transaction is broken */
  uint64_t changes;         /* counts the calls that may have moved an open cursor */
  struct store_txn *direct; /* the tree's write transaction, which then has all changes */
  struct memtable_record *record;
  uint32_t body_bytes;
  uint32_t counted; /* the tables that it has changed, one bit each */
  uint64_t growth_bytes, room_bytes;
};
static_assert(STORE_TABLE_COUNT <= 32, "`counted` has a bit for each table");

struct logged_cursor {
  struct store_cursor cursor;
  struct logged_txn *txn;
  struct list link;
  enum store_table table;
  uint64_t changes; /* the transaction's, at the last move */
  bool placed, ended;
  struct slice key; /* the current one */
  const struct memtable_node *nodes[LAYER_COUNT];
  struct store_cursor *below, *direct; /* in the snapshot and in the direct transaction */
  bool below_has;
  struct slice below_key, below_value;
};

static inline struct logged_txn *logged_txn_of(struct store_txn *txn) {
  return container_of(txn, struct logged_txn, txn);
}

/* logged_read.c: tells the gap of a table that this key exists now. */
void gap_note_put(struct gap *gap, struct slice key);

/* checkpoint.c. The caller of these three holds the mutex, and has set `writing`. */
/* Freezes the active generation if it is due, and waits while the checkpoint lags behind. */
_must_check_ int checkpoint_pace(struct logged *l);
/* Waits until the tree has every record. */
_must_check_ int checkpoint_all(struct logged *l);
/* Notes that the writer has ended a transaction, and whether that has added a record. */
void checkpoint_note_end(struct logged *l, bool wrote);

/* The caller of these does not hold the mutex. */
_must_check_ int checkpoint_start(struct logged *l);
void checkpoint_stop(struct logged *l);
void generation_release(struct logged *l, struct generation *g);
void generation_free(struct generation *g);
_must_check_ int mark_put(struct store_txn *tree, const struct wal_mark *mark);

#endif
