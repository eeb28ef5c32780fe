/* internal.h: declarations shared by the files of a drive. Only this folder and its tests include
 * it.
 *
 *   drive.c                  dispatches requests and runs the batch
 *   accept.c, rules.c        apply mutations
 *   rows.c, list.c, fetch.c  serve reads
 *   trash.c, parts.c         delete superseded rows, chunks and the parts of uploads
 *   stage.c, chunk_cache.c   manage chunk files
 *   segments.c, blobs.c      append chunks to segments, and record where chunks lie
 *   usage.c                  counts what each bucket holds
 *   upkeep.h                 names the files that heal, purge and rejoin */
#ifndef KOFN_STORAGE_DRIVE_INTERNAL_H
#define KOFN_STORAGE_DRIVE_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "storage/drive/chunk/chunk_cache.h"
#include "storage/drive/chunk/chunk_file.h"
#include "storage/drive/chunk/segment_file.h"
#include "storage/drive/chunk/stage_table.h"
#include "storage/drive/drive.h"
#include "storage/drive/index/keys.h"
#include "storage/drive/store/store.h"
#include "storage/protocol/level.h"
#include "storage/protocol/placement.h"
#include "storage/protocol/slots.h"
#include "storage/protocol/upload_key.h"

/* A LIST, HEAL_LIST or UNDECIDED page ends at about this size. */
#define DRIVE_PAGE_BODY_BYTES (256u << 10)
#define DRIVE_PAGE_SCAN_MAX 16384 /* index entries that one page may look at */
#define DRIVE_DROPS_PER_BATCH 64  /* keys whose superseded rows one batch drops */
#define DRIVE_EARLY_COMMITS 256   /* COMMITs remembered that overtook their ACCEPT */
#define DRIVE_FAILURE_BYTES_MAX 256
#define DRIVE_PART_READS 1024

/* Names in STORE_SYS. */
#define SYS_IDENTITY "identity"
#define SYS_CANONICAL "canonical"
#define SYS_TABLE "table"
#define SYS_BOOT "boot"
#define SYS_CLEAN "clean"
#define SYS_COUNTERS "counters"
#define SYS_JOINED "joined" /* the highest version of the cluster when the drive last synced */
#define FLOOR_KEY "floor"   /* in STORE_PARTITION */

/* Every transaction rewrites this record (life.c). */
struct drive_life {
  uint64_t serial;
  uint32_t epoch_low, epoch; /* it serves requests of these epochs and of those between them */
  uint8_t level;             /* enum cluster_level */
  uint8_t standing;          /* enum drive_standing */
  struct drive_waves waves;
};

struct heal_tallies {
  struct heal_tally *at;
  unsigned count;
};

/* Every batch that changes these counters rewrites them. */
struct drive_counters {
  struct version highest; /* of all rows and promises ever stored; see drive_clock_check */
  uint64_t rows;
};

/* A key record is the value in STORE_UNDECIDED (number: time of acceptance), STORE_HEAL (number:
 * missing slots), STORE_DROP and STORE_TRASH. It carries the bucket and the S3 key, which cannot be
 * recovered from an index key. */
#define KEY_RECORD_BYTES_MAX (8 + 1 + 2 + 16 + KEY_BYTES_MAX)
struct key_record {
  uint64_t number;
  uint8_t pool;
  uint16_t partition;
  struct id128 bucket;
  struct slice key;
};
struct slice key_record_encode(const struct key_record *rec, uint8_t buf[KEY_RECORD_BYTES_MAX]);
_must_check_ int key_record_decode(struct slice value, struct key_record *ret_rec);
/* Sets *ret_named if `names` is true of any row of the key other than `except`, which may be NULL.
 * `id` is a name of those rows (alias.h). An unreadable row that may have it counts as a match. */
_must_check_ int key_rows_name(struct store_txn *txn, const struct index_key *prefix,
                               const struct key_record *rec, const struct version *except,
                               bool (*names)(const struct row *row, const struct id128 *id),
                               const struct id128 *id, bool *ret_named);

/* A COMMIT can arrive while its ACCEPT is still syncing the chunk. A chosen row stays chosen, so
 * the drive may set the flag as soon as the row arrives. This is only an optimisation, and is kept
 * in memory. */
struct early_commit {
  struct version ver; /* zero: free */
  struct id128 bucket;
  uint32_t key_crc;
  uint32_t missing;
};

/* The writer's transaction. */
struct drive_batch {
  struct store_txn *txn; /* NULL: none is open */
  int err;               /* the transaction is broken: nothing of it may be committed */
  uint32_t dirs;         /* chunk directories that gained a name */
  unsigned ops;
  struct list taken; /* stages whose files the transaction names */
  struct list spent; /* stages whose files are not needed: unlinked after the commit */
  struct drive_counters counters;
  bool counters_changed;
  struct drive_life life;
  bool dirty;   /* it has written something */
  bool tallied; /* it has changed the tally of the heal queue */
  unsigned heal_added;
  struct byte_writer unlinks; /* struct chunk_name of what to free after the commit */
};

struct segment_writer {
  uint64_t id;               /* of the segment that takes the next entry; 0: a new one does */
  uint32_t end, flushed;     /* its length, and how much of that is on its way to the disk */
  uint32_t bytes_max;        /* at this length the next segment begins */
  bool has_holes;            /* the file system can make them */
  bool refused;              /* the last write has failed */
  struct store_file *file;   /* open from a batch's first entry to its sync */
  uint8_t *aligned;          /* room for a direct write; housekeeping frees it */
  uint32_t gathered;         /* bytes in it that are the segment's last, and not yet written */
  struct byte_writer undone; /* struct chunk_name of what to free if the batch is aborted */
  struct byte_writer owed;   /* the same, of holes that a full file system has refused */
};

struct drive {
  struct store *store;
  struct drive_identity identity;
  char *canonical;
  uint8_t *table;
  size_t table_len;
  int lock_fd;               /* format.c; -1: none */
  struct presence *presence; /* format.c, or NULL */
  uint64_t reserve_bytes, inline_max_bytes, trash_delay_ms;
  bool direct_writes;
  uint64_t (*wall_ms)(void);
  uint64_t (*now_ms)(void);
  uint64_t started_ms, purge_after_ms;
  const _Atomic uint32_t *round_ms;
  void (*committed)(void *arg, const struct drive *d);
  void *committed_arg;
  atomic_uint visitors; /* threads that are reading the store */

  /* The last commit of `life`, for other threads. */
  struct {
    _Atomic uint64_t serial, epochs;
    _Atomic uint32_t wave_low, arrived, evicted;
    _Atomic uint8_t level, standing;
  } shown;
  _Atomic uint64_t boot_serial; /* no earlier boot may have got further */
  _Atomic uint64_t lost_serial; /* one has, and no transaction has recorded that yet; or 0 */
  _Atomic uint32_t tickets[PARTITIONS_USUAL]; /* Further partitions share them. */
  _Atomic uint64_t *bandwidth, own_bandwidth; /* the latter where no host keeps one */
  _Atomic bool written_off;
  _Atomic uint32_t home_changes;
  atomic_bool buckets_deleted;             /* a deleted bucket may have something left here */
  _Atomic(struct alias_wish *) alias_wish; /* alias.c, or NULL */
  struct {
    pthread_mutex_t mutex;
    struct heal_tallies *tallies; /* by partition, or NULL */
    uint64_t counted;
    atomic_bool miscounted, counting;
    uint64_t rate_count, rate_since_ms, rate_last_ms;
  } heal;

  bool finished;               /* drive_finish has run */
  atomic_bool failed, faulted; /* `failure` is complete when `failed` is set */
  pthread_mutex_t failure_mutex;
  char failure[DRIVE_FAILURE_BYTES_MAX];

  struct stage_table stages;
  struct chunk_cache cache;

  /* State of the writer lane. */
  struct drive_batch batch;
  struct segment_writer segment;
  struct drive_life life;
  struct {
    struct id128 bucket;        /* zero: none */
    uint64_t number, dropped;   /* counts the watches, and the bytes that have left a journal */
    struct byte_writer journal; /* a version and a key record for each entry */
  } watch;
  struct index_key tidy_at; /* the next promise to look at */
  struct drive_counters counters;
  struct early_commit early[DRIVE_EARLY_COMMITS];
  /* For each upload whose parts are being read: some bits of its id and the time (parts.c). */
  _Atomic uint64_t part_reads[DRIVE_PART_READS];
  bool usage_rests;      /* usage_walk has nothing to do */
  bool drops_waiting;    /* STORE_DROP holds entries of finished transactions */
  uint64_t trash_due_ms; /* a lower bound of the first deadline; UINT64_MAX: no trash */

  struct {
    _Atomic uint64_t rows, undecided, heal_entries, batches, batch_ops, chunk_files_written;
    _Atomic uint64_t bytes_written, bytes_read, orphans_swept, trash_waiting;
    _Atomic uint64_t client_ops, heal_added, healed, healed_bytes, purged, purge_entries;
    _Atomic uint64_t free_bytes, total_bytes, reserve_bytes, index_used_bytes, index_limit_bytes;
    atomic_bool index_full, lacks_inodes;
  } stats;
};

/* Opens a drive on any formatted store. Takes ownership of the store, and closes it on failure. */
_must_check_ int drive_attach(const struct drive_options *opt, struct store *store,
                              struct drive **ret_drive, struct drive_error *ret_error);
void drive_detach(struct drive *d);
/* Does what drive_retire does, apart from the lock. */
void drive_let_go(struct drive *d, const char *why);
/* Marks the index, in the open batch, as one that releases below this level must not open. Each
 * level has one drive format, of the same number. */
_must_check_ int drive_format_raise(struct drive *d, enum cluster_level format);
void drive_note_load(struct drive *d, const struct peer_request *req);
/* Writes the sys records of a new drive. */
_must_check_ int drive_format_sys(struct store *store, const struct drive_identity *identity,
                                  const char *canonical, struct slice table);

/* Takes the drive out of service permanently and returns ERR_DRIVE_FAILED. The drive keeps the
 * message of the first call. */
int drive_fail(struct drive *d, const char *what, int err);
/* Runs `fn`; all code that reads borrowed slices must run this way. Returns 0 unless a read error
 * has failed the drive. */
int drive_guarded(struct drive *d, void (*fn)(void *arg), void *arg);
/* Returns a store error that the caller can handle. A disk failure fails the drive instead. */
int drive_store_err(struct drive *d, const char *what, int err);
bool drive_below_reserve(struct drive *d);
/* Returns true if the index has no room for rows that bring new data. */
bool drive_index_full(struct drive *d);
bool drive_index_full_for_heal(struct drive *d);
uint64_t drive_reserve(const struct drive *d, const struct store_space *space);

/* These change the open batch. An error breaks the batch and is returned. */
_must_check_ int batch_put(struct drive *d, enum store_table table, struct slice key,
                           struct slice value);
_must_check_ int batch_del(struct drive *d, enum store_table table, struct slice key);
int batch_break(struct drive *d, int err);
/* Takes the counts from the transaction that is about to be committed. */
void batch_note_counts(struct drive *d);

/* ---- reading (any transaction) ---- */
#define BLOB_KEY_BYTES 17
struct blob_key {
  uint8_t bytes[BLOB_KEY_BYTES];
};
struct blob_key blob_key_of(const struct id128 *data_id, unsigned index);
static inline struct slice blob_key_slice(const struct blob_key *k) {
  return (struct slice){k->bytes, sizeof k->bytes};
}
_must_check_ int blob_get(struct store_txn *txn, const struct id128 *data_id, unsigned index,
                          struct chunk_name *ret_name);
/* Returns true if an entry of a segment has lost its record by now. What was read of it may then
 * have been a hole. This begins a transaction of its own. */
bool blob_has_left(struct drive *d, const struct chunk_name *name);

/* An inline chunk: borrowed views of its index value. */
struct inline_chunk {
  unsigned unit_count;
  const uint8_t *table; /* length and CRC of each unit, u32 each */
  struct slice bytes;
};
static inline uint32_t inline_unit_len(const struct inline_chunk *c, unsigned i) {
  return load_be32(c->table + (size_t)i * 8);
}
static inline uint32_t inline_unit_crc(const struct inline_chunk *c, unsigned i) {
  return load_be32(c->table + (size_t)i * 8 + 4);
}
_must_check_ int inline_get(struct store_txn *txn, const struct id128 *data_id, unsigned index,
                            struct inline_chunk *ret_chunk);
/* Returns ERR_NOT_FOUND if the chunk is neither a file nor inline. */
_must_check_ int chunk_present(struct store_txn *txn, const struct id128 *data_id, unsigned index);

_must_check_ int promised_get(struct store_txn *txn, const struct index_key *prefix,
                              struct version *ret_ver);
_must_check_ int floor_get(struct store_txn *txn, struct version *ret_ver);
_must_check_ int row_chunk_state(struct store_txn *txn, const struct row *row, unsigned slot,
                                 uint8_t *ret_state);
/* Returns whether an unflagged row is doubted. */
bool row_is_doubted(struct store_txn *txn, const struct id128 *bucket, struct slice key,
                    const struct version *ver);
/* Returns the bucket whose state applies. Uploads and parts follow the bucket of their object. */
struct id128 bucket_home(const struct id128 *bucket);
/* Returns the enum bucket_state of a space's home, or an error. `ret_ver` may be NULL. */
_must_check_ int bucket_state_get(struct store_txn *txn, const struct id128 *space,
                                  struct version *ret_ver);
/* Returns whether the purge must leave this home alone. */
bool bucket_moves(struct store_txn *txn, const struct id128 *space);
/* Returns ERR_BUCKET_DELETING or ERR_BUCKET_MOVING if the home takes no new objects. */
_must_check_ int bucket_check(struct store_txn *txn, const struct id128 *bucket);
/* Returns ERR_BUCKET_DELETING or ERR_BUCKET_MOVING if the home is gone for good. */
_must_check_ int bucket_check_exists(struct store_txn *txn, const struct id128 *bucket);
/* Builds the reply to a READ or a granted PROMISE. */
_must_check_ int rows_reply(struct drive *d, struct store_txn *txn, const struct peer_request *req,
                            struct peer_reply *reply);
_must_check_ int drive_rows(struct drive *d, struct store_txn *txn, const struct peer_request *req,
                            struct peer_reply *reply);

_must_check_ int drive_list(struct drive *d, struct store_txn *txn, const struct peer_request *req,
                            struct peer_reply *reply);
_must_check_ int drive_keys_page(struct drive *d, struct store_txn *txn,
                                 const struct peer_request *req, struct peer_reply *reply);
/* FETCH begins its own transactions. */
void drive_fetch(struct drive *d, struct peer_request *req, struct peer_reply *reply);

/* ---- mutations (the open batch) ---- */
_must_check_ int blob_put(struct drive *d, const struct chunk_name *name, uint64_t len);
/* Drops the record, if there is one, and frees the chunk after the commit. */
_must_check_ int blob_drop(struct drive *d, const struct id128 *data_id, unsigned index);
/* Makes records and files agree, at the start. */
_must_check_ int blobs_sweep(struct drive *d);
_must_check_ int drive_accept(struct drive *d, const struct peer_request *req,
                              struct peer_reply *reply);
_must_check_ int drive_promise(struct drive *d, const struct peer_request *req,
                               struct peer_reply *reply);
_must_check_ int drive_commit_row(struct drive *d, const struct peer_request *req,
                                  struct peer_reply *reply);
_must_check_ int drive_discard(struct drive *d, const struct peer_request *req,
                               struct peer_reply *reply);
_must_check_ int drive_bucket(struct drive *d, const struct peer_request *req,
                              struct peer_reply *reply);
/* Checks that the request's units are exactly the row's chunk: order, lengths, CRCs and digest. */
_must_check_ int inline_check(const struct peer_request *req, const struct row *row);
/* Stores the chunk that the request carries or has staged, in place of any that the drive has. */
_must_check_ int accept_fresh_chunk(struct drive *d, const struct peer_request *req,
                                    const struct row *row);
/* Returns ERR_CONFLICT if the drive has the mark of the row's version. */
_must_check_ int accept_check_killed(struct drive *d, const struct peer_request *req,
                                     const struct row *row);
/* Stores a row or mark that the drive lacks, without its flag, whatever was promised. */
_must_check_ int accept_repaired(struct drive *d, const struct peer_request *req,
                                 const struct row *row, bool doubted, struct index_key *ret_prefix);
void drive_note_version(struct drive *d, const struct version *ver);
/* Returns ERR_CLOCK if `ver` is too far ahead of every clock that this drive knows. */
_must_check_ int drive_clock_check(struct drive *d, const struct version *ver);
/* Sets the C (chosen) flag on a stored row and updates the queues that depend on it. */
_must_check_ int drive_choose(struct drive *d, const struct index_key *prefix,
                              const struct key_record *rec, const struct version *ver,
                              uint32_t missing);
/* Returns true, with the COMMIT's `missing` mask, if a COMMIT arrived before this row. */
bool drive_early_take(struct drive *d, const struct peer_request *req, const struct version *ver,
                      uint32_t *ret_missing);

enum drop_reason {
  DROP_SUPERSEDED,
  DROP_KILLED,
  DROP_BUCKET, /* its parts go with the bucket too */
  DROP_DEAD,   /* never chosen: the same data may be proposed again */
};
/* Drops one row with its flag and queue entries. Its chunk moves to the trash unless another row of
 * the key names it. Its parts are dropped too if their upload is over. */
_must_check_ int drive_drop_row(struct drive *d, const struct index_key *prefix,
                                const struct key_record *rec, const struct version *ver,
                                enum drop_reason reason);
/* Removes a row, its flag, its aliases and its queue entries, and nothing else. `row` is NULL if
 * the caller could not read it. */
_must_check_ int drive_erase_row(struct drive *d, const struct index_key *row_key,
                                 const struct row *row);
/* Drops the rows that durable C flags supersede, for at most `budget` keys. Returns the number of
 * keys handled, or an error. */
_must_check_ int drive_drop_superseded(struct drive *d, unsigned budget);

/* ---- segments (segments.c) ---- */
/* Writes the request's units, which the caller has checked, and gives them their extent. */
_must_check_ int segment_append(struct drive *d, const struct peer_request *req,
                                const struct row *row, struct chunk_name *ret_name);
/* Makes the batch's entries durable, or breaks the batch. */
void segment_sync(struct drive *d);
void segment_batch_end(struct drive *d, bool aborted);

/* These change the open batch. If extent_drop takes a segment's last extent, the segment goes after
 * the commit. */
_must_check_ int extent_put(struct drive *d, const struct chunk_name *entry);
_must_check_ int extent_forget(struct drive *d, const struct chunk_name *entry);
_must_check_ int extent_drop(struct drive *d, const struct chunk_name *entry);
/* Finds the first extent of a segment at or behind `offset`. Returns ERR_NOT_FOUND if there is
 * none, and ERR_CORRUPT if that cannot be known. */
_must_check_ int extent_next(struct store_txn *txn, uint64_t id, uint32_t offset,
                             struct chunk_name *ret_entry);

/* Frees the files, entries and segments in a list of struct chunk_name. No record may name them. */
void chunks_free(struct drive *d, struct byte_writer *names);

/* ---- what each bucket holds (usage.c) ---- */
/* Counts a row that gains its flag, or a flagged row that goes. */
_must_check_ int usage_note(struct drive *d, const struct key_record *rec, const struct row *row,
                            bool gained);
/* Makes the drive count anew, after rows have gone that it could not read. */
_must_check_ int usage_forget(struct drive *d);
/* Counts some more rows in the open batch, if any are left. */
void usage_walk(struct drive *d);
_must_check_ int drive_usage(struct drive *d, struct store_txn *txn, const struct peer_request *req,
                             struct peer_reply *reply);

/* ---- the parts of uploads (parts.c) ---- */
/* These return ERR_UPLOAD_OVER if `key` names a part, or `row` a multipart object, whose upload is
 * over on this drive. */
_must_check_ int parts_check(struct store_txn *txn, const struct id128 *bucket, struct slice key);
_must_check_ int parts_check_object(struct store_txn *txn, const struct peer_request *req,
                                    const struct row *row);
/* Handles a newly chosen row. If it is the tombstone of an upload's register, and the upload was
 * aborted or its object is gone, the upload is over. The drive then drops the parts unless an
 * object's row names them. */
_must_check_ int drive_register_chosen(struct drive *d, const struct key_record *rec,
                                       const struct index_key *row_key);
enum parts_fate {
  PARTS_OVER,   /* the object was chosen, and is gone for good */
  PARTS_KILLED, /* the object will be gone once its kill mark is chosen */
  PARTS_UNSURE, /* a later row supersedes it; it may or may not have been chosen */
  PARTS_DEAD,   /* the object's row was never chosen */
};
/* Handles a multipart row of the object `rec` that was dropped or arrived too late to be stored.
 * Drops the parts if the upload is over and no other row names it. */
_must_check_ int drive_parts_unnamed(struct drive *d, const struct index_key *prefix,
                                     const struct key_record *rec, const struct row *row,
                                     enum parts_fate fate);
/* Ends the upload of a killed version when its kill mark becomes chosen. */
_must_check_ int drive_parts_killed(struct drive *d, const struct index_key *prefix,
                                    const struct key_record *rec, const struct index_key *mark_key);
/* Sets *ret_named if a row of the object names the upload. An unreadable row counts as a match. */
_must_check_ int parts_named(struct store_txn *txn, const struct index_key *prefix,
                             const struct key_record *rec, const struct id128 *upload,
                             bool *ret_named);
/* parts_note_read records that a FETCH named this upload (16 bytes). parts_are_read returns true if
 * that happened within trash_delay for the part `rec`. The part then stays in the trash, like a
 * file that is being read. */
void parts_note_read(struct drive *d, struct slice upload);
bool parts_are_read(struct drive *d, const struct key_record *rec);
/* Ends the upload of the part req->key, because another drive has reported it as over. */
_must_check_ int drive_parts_told(struct drive *d, const struct peer_request *req);
/* Processes one STORE_DROP entry that names the parts of an upload. */
_must_check_ int drive_drop_parts(struct drive *d, const struct index_key *queued,
                                  const struct key_record *rec);

/* Builds the record of an upload's parts. It borrows `key`, which receives their key prefix. */
struct key_record parts_record(const struct key_record *rec, const struct id128 *upload,
                               uint8_t key[PARTS_PREFIX_LEN]);
/* Ends an upload of the object `rec`, and queues its parts for deletion. */
_must_check_ int drive_upload_end(struct drive *d, const struct key_record *rec,
                                  const struct id128 *upload);

/* ---- all that a drive has of one upload (upload_view.c) ---- */

struct upload_view {
  struct key_record object; /* borrows the register's key */
  struct id128 upload;
  bool has_prefix;
  struct index_key prefix; /* of its parts, where its end or trace stands */
  bool has_record, over;   /* it has an end or a trace; it is an end */
  bool has_register, has_parts;
  bool named, undecided;   /* a row of the object names it; the object has an unflagged row */
  struct version promised; /* for the object's key */
};
_must_check_ int upload_view(struct store_txn *txn, const struct key_record *reg,
                             struct upload_view *ret_view);
_must_check_ int parts_any(struct store_txn *txn, const struct key_record *parts, bool *ret_any);
/* Sets *ret_any if an upload of the object is being completed or has a register's tombstone. */
_must_check_ int uploads_completing(struct store_txn *txn, const struct key_record *rec,
                                    bool *ret_any);
/* Returns ERR_NO_REGISTER if the ACCEPT is for an upload that this drive may have purged. */
_must_check_ int upload_fence(struct store_txn *txn, const struct peer_request *req,
                              const struct version *floor);
/* Returns ERR_NO_VOTE if a READ asks for the trace of an upload from the drive's former life. */
_must_check_ int upload_trace_check(struct store_txn *txn, const struct peer_request *req);
/* Queues the rest of an upload for the purge, if `rec` was its register. */
_must_check_ int drive_register_purged(struct drive *d, const struct key_record *rec);

#endif
