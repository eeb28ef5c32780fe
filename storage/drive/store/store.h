/* store.h: the storage interface of a drive: a transactional index and chunk files.
 *
 * The rules of the drive use only this interface. store_lmdb.c is the real one (LMDB, a log
 * and files); the simulator has another. All functions return 0 or an error. Any error but
 * ERR_NOT_FOUND, ERR_NO_SPACE, ERR_CORRUPT, -EEXIST, -ENOENT, -EMFILE, -ENFILE and -ENOMEM means
 * that the disk failed.
 *
 * The index allows one write transaction at a time and any number of read transactions on any
 * threads; a transaction is used by one thread at a time. Slices that get and cursors hand out are
 * borrowed: valid until the next put or del of the same transaction, or its end. */
#ifndef KOFN_STORAGE_DRIVE_STORE_STORE_H
#define KOFN_STORAGE_DRIVE_STORE_STORE_H

#include <errno.h>
#include <sys/uio.h>

#include "config/base/err.h"

/* The record of STORE_SYS that begins with the number of the drive's format. */
#define SYS_IDENTITY "identity"
/* The uuid of the rows that give the buckets their names. */
#define STORE_BUCKET_NAMES "kofn bucket name"

enum store_table {
  STORE_SYS,       /* name -> record: identity, counters, membership */
  STORE_CTX,       /* bucket uuid -> ctx of its keys; "next" -> the next free ctx */
  STORE_ROWS,      /* keys.h: rows, their C flags, child contexts of long keys */
  STORE_UNDECIDED, /* row key -> when a row was accepted that is not known to be chosen */
  STORE_PROMISED,  /* key prefix -> highest promised version */
  STORE_PARTITION, /* "floor" -> the floor */
  STORE_BUCKET,    /* bucket uuid -> state, version */
  STORE_BLOB,      /* data_id, index -> where the chunk lies (blobs.c) */
  STORE_INLINE,    /* data_id, index -> a small chunk */
  STORE_HEAL,      /* row key -> slots without a chunk */
  STORE_DROP,      /* key prefix -> key with superseded rows to drop */
  STORE_TRASH,     /* deadline, data_id, index, generation -> key that named it */
  /* An index of drive format 1 gets the rest when it is opened. */
  STORE_PURGE,     /* row key, upload or bucket -> a record that waits for the purge */
  STORE_ASIDE,     /* data_id, index -> nothing: a chunk that no row of this incarnation names */
  STORE_USAGE,     /* bucket uuid, partition -> struct usage */
  STORE_USAGE_LOG, /* number -> changes that STORE_USAGE does not have yet */
  STORE_EXTENT,    /* segment, offset -> span of a live entry (segments.c) */
  STORE_ALIAS,     /* key, name, version -> nothing: finds rows in a long history (alias.c) */
  STORE_FEED,      /* consumer, change -> an entry of the feed (feed.c) */
  STORE_PIECE,     /* data_id, index, number -> the rest of a cut value of STORE_INLINE (blobs.c) */
  STORE_TABLE_COUNT
};

#define STORE_OVERWRITTEN (-ETXTBSY)
#define STORE_DAMAGED (-EUCLEAN) /* A page of the index has failed its check. */
#define STORE_KEY_BYTES_MAX 511
#define STORE_PAGE_VALUE_BYTES 4080u /* A longer value needs consecutive pages. */
#define INLINE_CUT_BYTES_MAX (5 * (size_t)STORE_PAGE_VALUE_BYTES) /* A longer value is never cut. */
#define STORE_CHUNK_DIRS 32
#define STORE_DIRECT_ALIGN 4096
/* A direct write waits for the disk. Below this size the wait costs more than the page cache. */
#define STORE_DIRECT_BYTES_MIN (128u << 10)

/* A chunk file, or an entry of the segment `gen`. The store takes the latter for that segment. */
struct chunk_name {
  struct id128 data_id;
  uint64_t gen; /* random; never 0 */
  uint8_t index;
  bool in_segment;
  uint32_t offset, span; /* A span of 0 stands for the whole file. */
};

static inline struct chunk_name segment_name(uint64_t id) {
  return (struct chunk_name){.gen = id, .in_segment = true};
}

static inline unsigned chunk_name_dir(const struct chunk_name *name) {
  return (name->in_segment ? (uint8_t)name->gen : name->data_id.bytes[0]) % STORE_CHUNK_DIRS;
}

struct store_space {
  uint64_t free_bytes, total_bytes; /* of the file system */
  uint64_t index_free_bytes, index_total_bytes;
  /* Free pages of the index that this file system gets back only by a compaction. */
  uint64_t index_untrimmed_bytes;
  bool index_takes_records; /* even if it is full: it has room beyond what deletes need */
  bool has_quota;           /* the first two figures are those of a btrfs quota */
  bool lacks_inodes;        /* no file can be created, whatever is free */
  bool index_loose; /* it has so many free pages that a search for consecutive ones is slow */
};

struct store;
struct store_txn;
struct store_cursor;
struct store_file;

struct store_ops {
  /* Returns STORE_OVERWRITTEN if the index is not the one that the last commit left. */
  int (*begin)(struct store *s, bool write, struct store_txn **ret_txn);
  /* Ends the transaction, even on failure. A write is durable when this returns 0. After
   * ERR_NO_SPACE (the index is full) or -ENOMEM nothing was written. Any other error of a write
   * means that the disk failed. */
  int (*commit)(struct store_txn *txn);
  void (*abort)(struct store_txn *txn);
  int (*get)(struct store_txn *txn, enum store_table table, struct slice key,
             struct slice *ret_value);
  int (*put)(struct store_txn *txn, enum store_table table, struct slice key, struct slice value);
  /* Works like put, but the caller fills in the value, before any other call. It is not for the
   * tables that have copies (tree.h). */
  int (*reserve)(struct store_txn *txn, enum store_table table, struct slice key, size_t len,
                 uint8_t **ret_value);
  int (*del)(struct store_txn *txn, enum store_table table, struct slice key);
  int (*clear)(struct store_txn *txn, enum store_table table);
  uint64_t (*count)(struct store_txn *txn, enum store_table table);
  int (*cursor_open)(struct store_txn *txn, enum store_table table,
                     struct store_cursor **ret_cursor);
  void (*cursor_close)(struct store_cursor *c); /* before the end of the transaction */
  /* Seeks to the first entry at or after `key`. Returns ERR_NOT_FOUND at the end. */
  int (*cursor_seek)(struct store_cursor *c, struct slice key, struct slice *ret_key,
                     struct slice *ret_value);
  int (*cursor_next)(struct store_cursor *c, struct slice *ret_key, struct slice *ret_value);

  /* file_create returns -EEXIST if the name is taken. Reads and writes transfer every byte or fail;
   * a read past the end returns ERR_CORRUPT. */
  int (*file_create)(struct store *s, const struct chunk_name *name, struct store_file **ret_file);
  int (*file_open)(struct store *s, const struct chunk_name *name, struct store_file **ret_file,
                   uint64_t *ret_size);
  /* Works like file_open, but the file can be changed too. */
  int (*file_edit)(struct store *s, const struct chunk_name *name, struct store_file **ret_file,
                   uint64_t *ret_size);
  int (*file_write)(struct store_file *f, struct iovec *iov, unsigned count, uint64_t offset);
  /* Lets later writes go past the page cache if they are large and their memory, offset and length
   * are multiples of STORE_DIRECT_ALIGN. They still need file_sync. The file must not be read. */
  void (*file_allow_direct)(struct store_file *f, bool allow);
  int (*file_read)(struct store_file *f, struct iovec *iov, unsigned count, uint64_t offset);
  void (*file_flush)(struct store_file *f, uint64_t offset, uint64_t len); /* a hint: write early */
  /* The first starts to read bytes into the page cache, and ends the kernel's own guesses for this
   * open file. The second is called only if the store `rotates`. It waits until the disk has taken
   * the bytes of a file_flush, which does not make them durable. */
  void (*file_read_ahead)(struct store_file *f, uint64_t offset, uint64_t len);
  int (*file_drain)(struct store_file *f, uint64_t offset, uint64_t len);
  /* Makes the next read of these bytes go to the disk. A length of 0 means all. */
  void (*file_evict)(struct store_file *f, uint64_t offset, uint64_t len);
  /* Makes a hole, which reads as zeros. The file keeps its length. */
  int (*file_punch)(struct store_file *f, uint64_t offset, uint64_t len);
  /* Returns the first place from `offset` on that may be no hole, or UINT64_MAX. */
  uint64_t (*file_seek_data)(struct store_file *f, uint64_t offset);
  /* Makes data and length durable. Returns ERR_CORRUPT if the file has been deleted. */
  int (*file_sync)(struct store_file *f);
  int (*file_fd)(struct store_file *f); /* for span.h; NULL if files have no descriptor */
  void (*file_close)(struct store_file *f);
  int (*file_unlink)(struct store *s, const struct chunk_name *name);
  int (*dir_sync)(struct store *s, unsigned dir); /* names of chunk_name_dir() == dir are durable */
  /* Calls `each` for every chunk file and segment until it returns false. It skips other names. */
  int (*file_list)(struct store *s, bool (*each)(void *arg, const struct chunk_name *name),
                   void *arg);

  int (*space)(struct store *s, struct store_space *ret_space); /* at most a second old */
  /* Gives the index's free pages to a file system that is close to this reserve, now and after
   * later commits. The writer calls it, guarded and between transactions. It may be NULL. */
  int (*trim)(struct store *s, uint64_t reserve_bytes);
  /* Checks a piece of the index on the disk, and advances *position, which begins at 0. Returns 1
   * at the end. The caller guards it. It may be NULL. */
  int (*scrub)(struct store *s, uint64_t *position);
  uint64_t (*random)(struct store *s);
  /* Runs fn(arg). Returns -EIO if a read error in the mapped index interrupts it, and STORE_DAMAGED
   * if a damaged page does. Borrowed slices may be read only inside such a call, and with no lock
   * held. */
  int (*guarded)(struct store *s, void (*fn)(void *arg), void *arg);
  void (*close)(struct store *s);
};

struct store {
  const struct store_ops *ops;
  uint32_t block_bytes;    /* a hole frees only whole blocks of this size; 0: unknown */
  bool is_beside_minio;    /* a MinIO needs room on the same file system */
  bool frees_whole_writes; /* a hole frees nothing while a part of the same write is left */
  bool rotates;            /* the chunks lie on a disk that seeks (rotation.h) */
  bool log_replayed;       /* it was opened with a log, as after a crash */
  bool log_torn;           /* that log ended with a record that is not sound */
  _Atomic bool denied;     /* the process has lacked the permission to open a file */
};

struct store_txn {
  struct store *store;
  bool may_log; /* Without it, the commit goes to the tree (logged.h). */
};
struct store_cursor {
  struct store *store;
};
struct store_file {
  struct store *store;
};

static inline int store_begin(struct store *s, bool write, struct store_txn **ret_txn) {
  return s->ops->begin(s, write, ret_txn);
}
static inline int store_commit(struct store_txn *t) {
  return t->store->ops->commit(t);
}
static inline void store_abort(struct store_txn *t) {
  if (t) t->store->ops->abort(t);
}
static inline void store_abortp(struct store_txn **t) {
  store_abort(*t);
}
static inline int store_get(struct store_txn *t, enum store_table table, struct slice key,
                            struct slice *ret_value) {
  return t->store->ops->get(t, table, key, ret_value);
}
static inline int store_put(struct store_txn *t, enum store_table table, struct slice key,
                            struct slice value) {
  return t->store->ops->put(t, table, key, value);
}
static inline int store_reserve(struct store_txn *t, enum store_table table, struct slice key,
                                size_t len, uint8_t **ret_value) {
  return t->store->ops->reserve(t, table, key, len, ret_value);
}
static inline int store_del(struct store_txn *t, enum store_table table, struct slice key) {
  return t->store->ops->del(t, table, key);
}
/* Works like store_del, but a missing key is not an error. */
static inline int store_forget(struct store_txn *t, enum store_table table, struct slice key) {
  int err = t->store->ops->del(t, table, key);
  return err == ERR_NOT_FOUND ? 0 : err;
}
static inline uint64_t store_count(struct store_txn *t, enum store_table table) {
  return t->store->ops->count(t, table);
}
static inline int store_cursor_open(struct store_txn *t, enum store_table table,
                                    struct store_cursor **ret_cursor) {
  return t->store->ops->cursor_open(t, table, ret_cursor);
}
static inline void store_cursor_close(struct store_cursor *c) {
  if (c) c->store->ops->cursor_close(c);
}
static inline int store_cursor_seek(struct store_cursor *c, struct slice key, struct slice *ret_key,
                                    struct slice *ret_value) {
  return c->store->ops->cursor_seek(c, key, ret_key, ret_value);
}
static inline int store_cursor_next(struct store_cursor *c, struct slice *ret_key,
                                    struct slice *ret_value) {
  return c->store->ops->cursor_next(c, ret_key, ret_value);
}
static inline void store_file_close(struct store_file *f) {
  if (f) f->store->ops->file_close(f);
}

/* Opens the real store, with its index in `path`/index and its chunk files in `path`/data. With
 * `create` the index may be new (drive_format). The chunk directories must exist, and the caller
 * holds the drive's lock. `index_map_bytes` is the limit that `space` reports. The map is larger,
 * so that deletes still work at that limit. */
_must_check_ int store_lmdb_open(const char *path, uint64_t index_map_bytes, bool create,
                                 struct store **ret_store);

/* Reads the whole index from the disk, past the page cache. Rewrites a damaged one if that loses
 * nothing. Returns ERR_CORRUPT if it is missing or stays damaged, and -errno if the disk fails. No
 * store may have it open. */
_must_check_ int store_lmdb_check(const char *path, uint64_t index_map_bytes);
/* Rewrites the index without its free pages. No store may have it open. */
_must_check_ int store_lmdb_compact(const char *path, uint64_t index_map_bytes);
/* Removes the copy that an interrupted compaction has left. */
void store_lmdb_compact_drop(const char *path);

#endif
