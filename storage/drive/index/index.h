/* index.h: the records in a drive's index. It is internal to storage/drive/.
 *
 * Functions that take a transaction read it, on any thread. Those that take only the drive change
 * its open batch, and belong to the writer lane, unless their comment says otherwise. */
#ifndef KOFN_STORAGE_DRIVE_INDEX_INDEX_H
#define KOFN_STORAGE_DRIVE_INDEX_INDEX_H

#include "config/base/err.h"
#include "storage/drive/index/state.h"
#include "storage/protocol/upload_key.h"

/* A LIST, HEAL_LIST or UNDECIDED page ends at about this size. */
#define DRIVE_PAGE_BODY_BYTES (256u << 10)
#define DRIVE_PAGE_SCAN_MAX 16384 /* index entries that one page may look at */

/* The handler of a verb: a reader works on a snapshot, and a writer in the open batch. */
typedef int drive_reader(struct drive *d, struct store_txn *txn, const struct peer_request *req,
                         struct peer_reply *reply);
typedef int drive_writer(struct drive *d, const struct peer_request *req, struct peer_reply *reply);

/* ---- health.c: any thread may call these ---- */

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
/* Returns true if the disk has no room for new data of this pool, in the index or in a file. */
bool drive_refuses_data(struct drive *d, unsigned pool, bool in_index);
/* Works like drive_index_full, but a full index still takes records of the system pool. */
bool drive_index_refuses(struct drive *d, unsigned pool);
uint64_t drive_reserve(const struct drive *d, const struct store_space *space);
/* Counts a client's request, so that maintenance can give way. */
void drive_note_load(struct drive *d, const struct peer_request *req);
bool request_is_of_client(const struct peer_request *req);

/* ---- batch.c ---- */

/* An error breaks the batch, so that nothing of it is committed, and is returned. */
_must_check_ int batch_put(struct drive *d, enum store_table table, struct slice key,
                           struct slice value);
_must_check_ int batch_del(struct drive *d, enum store_table table, struct slice key);
_must_check_ int batch_del_prefix(struct drive *d, enum store_table table, struct slice prefix);
int batch_break(struct drive *d, int err);
int batch_put_counters(struct drive *d);
/* Takes the counts from the transaction that is about to be committed. */
void batch_note_counts(struct drive *d);
_must_check_ int promised_put(struct drive *d, const struct index_key *prefix,
                              const struct version *ver);

/* ---- floor.c ---- */

void drive_note_version(struct drive *d, const struct version *ver);
/* Remembers since when the drive has its highest version. Call it after each commit. */
void floor_sample(struct drive *d);
/* Returns ERR_CLOCK if `ver` is above VERSION_HLC_MAX. */
_must_check_ int drive_clock_check(struct drive *d, const struct version *ver);
_must_check_ int floor_raise(struct drive *d, const struct version *to);
/* Returns whether the floor covers `ver`, and the drive has had such a version for purge_after.
 * Any thread may call it. */
bool floor_has_passed(const struct drive *d, struct store_txn *txn, const struct version *ver);
/* Returns whether floor_advance has yet to pass the highest version. Any thread may call it. */
bool floor_lags(const struct drive *d, struct store_txn *txn);
/* Raises the floor as far as this drive may by itself, and returns it. */
_must_check_ int floor_advance(struct drive *d, struct version *ret_floor);

/* ---- sys.c ---- */

/* Names in STORE_SYS, besides SYS_IDENTITY. */
#define SYS_CANONICAL "canonical"
#define SYS_TABLE "table"
#define SYS_BOOT "boot"
#define SYS_CLEAN "clean"
#define SYS_COUNTERS "counters"
#define SYS_SALVAGED "salvaged" /* the report of a salvage, until the drive rejoins or is trusted */
#define SYS_JOINED "joined"     /* the highest version of the cluster when the drive last synced */
#define FLOOR_KEY "floor"       /* in STORE_PARTITION */

/* Reads what drive.id says from the index. The caller guards this. */
_must_check_ int sys_read_identity(struct store *store, struct drive_identity *ret_identity);
/* Writes the sys records of a new drive. */
_must_check_ int drive_format_sys(struct store *store, const struct drive_identity *identity,
                                  const char *canonical, struct slice table);
/* Keeps out the releases that would misread what the drive stores from here on. */
_must_check_ int sys_raise_format(struct drive *d, uint8_t format);
/* Brings an older drive to DRIVE_FORMAT_PLAIN, in the first transaction of its open. */
_must_check_ int sys_upgrade(struct drive *d);
/* Works like store_commit, but through the log. */
_must_check_ int sys_commit(struct store_txn *txn);
/* Reads identity, incarnation, membership and counters into the drive. */
_must_check_ int sys_load(struct drive *d, struct store_txn *txn);
_must_check_ int sys_put_u64(struct store_txn *txn, const char *name, uint64_t v);
struct scrub_state scrub_get(struct store_txn *txn);
_must_check_ int scrub_start(struct drive *d, unsigned flags);
/* Records a scrub's progress. Returns ERR_CONFLICT if that scrub is no longer running. */
_must_check_ int scrub_advance(struct drive *d, const struct peer_request *req);

/* ---- incarnation.c ---- */

/* Marks a new index as that of a drive which has lost everything. */
_must_check_ int incarnation_format_lost(struct store_txn *txn);
_must_check_ int incarnation_load(struct drive *d, struct store_txn *txn);
/* Adds this boot to the record of boots. The batch must be the boot's first transaction. */
_must_check_ int incarnation_boot(struct drive *d);
/* Records in the batch what drive_doubt has found. */
void incarnation_note_loss(struct drive *d);
/* Counts the transaction, and writes the incarnation into it. */
_must_check_ int incarnation_store(struct drive *d);
/* The first shows other threads what was committed, and they read it with the second. */
void incarnation_publish(struct drive *d);
struct drive_incarnation incarnation_published(struct drive *d);
/* Returns which transaction a reader sees, or the number 0. The published serial can lag behind. */
struct drive_serial snapshot_serial(const struct drive *d, struct store_txn *txn);
/* Returns ERR_NO_VOTE or ERR_STALE_EPOCH if the drive must not serve this request. */
_must_check_ int incarnation_admits(const struct drive_incarnation *inc, struct drive *d,
                                    const struct peer_request *req, struct peer_reply *reply);

/* ---- buckets.c ---- */

/* Returns the bucket whose state applies. Uploads and parts follow the bucket of their object. */
struct id128 bucket_instance(const struct id128 *bucket);
/* Returns the enum bucket_state of a space's instance, or an error. `ret_ver` may be NULL. */
_must_check_ int bucket_state_get(struct store_txn *txn, const struct id128 *space,
                                  struct version *ret_ver);
/* Returns true while the bucket migrates from or to this instance. The purge must skip it. */
bool bucket_migrates(struct store_txn *txn, const struct id128 *space);
/* Returns ERR_BUCKET_DELETING or ERR_BUCKET_MOVING if the instance takes no new objects. */
_must_check_ int bucket_check(struct store_txn *txn, const struct id128 *bucket);
/* Returns ERR_BUCKET_DELETING or ERR_BUCKET_MOVING if the instance is gone for good. */
_must_check_ int bucket_check_exists(struct store_txn *txn, const struct id128 *bucket);

/* ---- rows.c ---- */

/* Names a key in a queue, because bucket and S3 key cannot be recovered from an index key. It is
 * the value in STORE_UNDECIDED, STORE_HEAL, STORE_DROP and STORE_TRASH. */
#define KEY_REF_BYTES_MAX (8 + 1 + 2 + 16 + KEY_BYTES_MAX)
struct key_ref {
  uint64_t number; /* STORE_UNDECIDED: the time of acceptance; STORE_HEAL: the missing slots */
  uint8_t pool;
  uint16_t partition;
  struct id128 bucket;
  struct slice key;
};
static inline struct key_ref key_ref_of(const struct peer_request *req) {
  return (struct key_ref){0, req->pool, req->partition, req->bucket, req->key};
}
struct slice key_ref_encode(const struct key_ref *ref, uint8_t buf[KEY_REF_BYTES_MAX]);
_must_check_ int key_ref_decode(struct slice value, struct key_ref *ret_ref);
/* Names the parts of an upload of `ref`. The result borrows `key`, which gets their prefix. */
struct key_ref parts_ref(const struct key_ref *ref, const struct id128 *upload,
                         uint8_t key[PARTS_PREFIX_LEN]);
/* Returns 1 with the key's newest row, 0 if it has none, or an error. */
_must_check_ int key_row_newest(struct store_txn *txn, const struct index_key *prefix,
                                struct key_row *ret_row);
/* Returns true if an unflagged row was copied from a peer, and so is no vote of this drive. */
bool row_is_doubted(struct store_txn *txn, const struct id128 *bucket, struct slice key,
                    const struct version *ver);
_must_check_ int promised_get(struct store_txn *txn, const struct index_key *prefix,
                              struct version *ret_ver);
_must_check_ int floor_get(struct store_txn *txn, struct version *ret_ver);
/* Hands the writer's bytes to the reply if `err` is 0, and frees them otherwise. */
_must_check_ int reply_take(struct peer_reply *reply, struct byte_writer *w, int err);

/* ---- blobs.c ---- */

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
_must_check_ int blob_put(struct drive *d, const struct chunk_name *name, uint64_t len);
/* Drops the record, if there is one, and frees the chunk after the commit. */
_must_check_ int blob_drop(struct drive *d, const struct id128 *data_id, unsigned index);
/* Returns true if an entry of a segment has lost its record by now. What was read of it may then
 * have been a hole. This begins a transaction of its own. */
bool blob_has_left(struct drive *d, const struct chunk_name *name);
/* Makes records and files agree (sweep.c). It runs in the transaction of the start, and leaves to
 * drive_sweep what can wait. */
_must_check_ int sweep_at_start(struct drive *d, bool checked);
/* Returns true for the segments that this boot has made. */
bool segment_is_new(const struct drive *d, uint64_t id);

/* An inline chunk: borrowed views of its index value, or of `joined` if that value is cut. */
struct inline_chunk {
  unsigned unit_count;
  const uint8_t *table; /* length and CRC of each unit, u32 each */
  struct slice bytes;
  uint8_t joined[INLINE_CUT_BYTES_MAX];
};
static inline uint32_t inline_unit_len(const struct inline_chunk *c, unsigned i) {
  return load_be32(c->table + (size_t)i * 8);
}
static inline uint32_t inline_unit_crc(const struct inline_chunk *c, unsigned i) {
  return load_be32(c->table + (size_t)i * 8 + 4);
}
_must_check_ int inline_get(struct store_txn *txn, const struct id128 *data_id, unsigned index,
                            struct inline_chunk *ret_chunk);
/* Stores the units of a request. */
_must_check_ int inline_put(struct drive *d, const struct id128 *data_id,
                            const struct peer_request *req);
_must_check_ int inline_drop(struct drive *d, struct slice blob_key);
/* Returns ERR_NOT_FOUND if the chunk is neither a file nor inline. */
_must_check_ int chunk_present(struct store_txn *txn, const struct id128 *data_id, unsigned index);
_must_check_ int row_chunk_state(struct store_txn *txn, const struct row *row, unsigned slot,
                                 uint8_t *ret_state);
/* Drops the record of a chunk, and its file after the commit. */
_must_check_ int chunk_forget(struct drive *d, const struct id128 *data_id, unsigned slot);

/* ---- segments.c ---- */

/* Any thread may ask for the id of a new segment. */
uint64_t segment_next_id(struct drive *d);
/* Describes the chunk that a request carries. The result points to `crcs`. */
struct chunk_info carried_chunk_info(const struct peer_request *req, const struct row *row,
                                     uint32_t crcs[PEER_UNITS_MAX]);
/* Writes the request's units, which the caller has checked, and gives them their extent. */
_must_check_ int segment_append(struct drive *d, const struct peer_request *req,
                                const struct row *row, struct chunk_name *ret_name);
/* Makes the batch's entries durable, or breaks the batch. */
void segment_sync(struct drive *d);
void segment_batch_end(struct drive *d, bool aborted);
_must_check_ int extent_put(struct drive *d, const struct chunk_name *entry);
_must_check_ int extent_forget(struct drive *d, const struct chunk_name *entry);
/* If this takes a segment's last extent, the segment goes after the commit. */
_must_check_ int extent_drop(struct drive *d, const struct chunk_name *entry);
/* Finds the first extent of a segment at or behind `offset`. Returns ERR_NOT_FOUND if there is
 * none, and ERR_CORRUPT if that cannot be known. */
_must_check_ int extent_next(struct store_txn *txn, uint64_t id, uint32_t offset,
                             struct chunk_name *ret_entry);
/* Frees the files, entries and segments in a list of struct chunk_name. No record may name them. */
void chunks_free(struct drive *d, struct byte_writer *names);

/* ---- heal_queue.c ---- */

/* An entry's number holds the missing slots in its low 32 bits, and these above them. */
#define HEAL_NO_DATA (1ull << 32)
#define HEAL_REASON_SHIFT 40

/* Returns the number of a row's entry, or 0 if it has none. */
uint64_t heal_entry(struct store_txn *txn, const struct index_key *row_key);
_must_check_ int heal_add(struct drive *d, const struct index_key *row_key,
                          const struct key_ref *ref, uint32_t missing);
/* Takes slots off a row's entry. The entry goes with its last slot. Call this before the row is
 * deleted, because the tally needs the row's size. */
_must_check_ int heal_clear(struct drive *d, const struct index_key *row_key, uint32_t slots);
_must_check_ int heal_set_aside(struct drive *d, const struct index_key *row_key, unsigned reason);
/* Counts the queue anew, at the start and after a batch that was aborted. */
_must_check_ int heal_recount(struct drive *d, struct store_txn *txn);
/* Adds the sizes of a few more entries after a recount. Call it before `txn` changes the queue. */
void heal_read_sizes(struct drive *d, struct store_txn *txn);
/* Appends the tallies, or returns -ENOMEM if they are not to be trusted. */
_must_check_ int heal_tallies_put(struct drive *d, bool with_sizes, struct byte_writer *w);
void heal_tallies_free(struct drive *d);

/* ---- damage.c ---- */

/* Applies REPAIR_DAMAGE. The reply says `needless` if no row has gained an entry. */
_must_check_ int damage_note(struct drive *d, const struct peer_request *req,
                             struct peer_reply *reply);
/* Queues the drive's slot for a row that was just stored, if it is queued for another proposal. */
_must_check_ int damage_inherit(struct drive *d, const struct peer_request *req,
                                const struct index_key *prefix, const struct row *row);

/* ---- purge_queue.c ---- */

struct purge_entry {
  struct slice buried; /* the row, if it has left STORE_ROWS (keys.h) */
  uint8_t kind;        /* 0 for a row, or RECORD_UPLOAD or RECORD_BUCKET */
  struct key_ref ref;  /* its number is the monotonic time of the entry */
};
_must_check_ int purge_entry_decode(struct slice value, struct purge_entry *ret_entry);
/* Returns a time that has surely passed since the entry was made. */
uint64_t purge_entry_age_ms(const struct drive *d, const struct purge_entry *e);
/* Returns the age from which an entry may be purged. */
uint64_t purge_ripe_ms(const struct drive *d);
bool purge_entry_is_ripe(struct drive *d, const struct index_key *k);
/* Returns the key of the entry that reminds the purge of a deleted bucket. */
struct index_key purge_reminder_key(const struct id128 *bucket);
/* Queues a flagged row for the purge if it is a tombstone or a mark. */
_must_check_ int purge_note_row(struct drive *d, const struct index_key *prefix,
                                const struct key_ref *ref, const struct version *ver);
/* Queues what is left of an upload of the object `ref`. */
_must_check_ int purge_note_upload(struct drive *d, const struct key_ref *ref,
                                   const struct id128 *upload);
/* Buries the key's tombstone if that is its only row. purge_exhume undoes that, and must run before
 * the key gets another row or loses this one. */
_must_check_ int purge_bury(struct drive *d, const struct index_key *prefix);
_must_check_ int purge_exhume(struct drive *d, const struct index_key *prefix);

/* ---- journal.c ---- */

#define JOURNAL_KEY_BYTES (5 + 16 + 8)
struct journal {
  uint8_t key[JOURNAL_KEY_BYTES];
  uint64_t id, first, next;
  struct id128 target; /* the instance that is filled */
  uint32_t tranche;    /* the newest that a copy has named; it skips the slots of that tranche */
  size_t scan_len;
  uint8_t scan[WORK_CURSOR_BYTES_MAX]; /* Rows before this cursor have been copied. */
};
_must_check_ int journal_get(struct drive *d, const struct id128 *space, struct journal *j);
_must_check_ int journal_put(struct drive *d, const struct journal *j);
struct slice journal_entry_key(struct journal *j, uint64_t number);
void journal_set_scan(struct journal *j, struct slice scan);
/* Drops the journal of an instance, or of all instances if that is NULL. */
_must_check_ int journal_drop(struct drive *d, const struct id128 *instance);
/* Enters a row that is being flagged. With a zero version it enters the reminder of an upload. */
void journal_note(struct drive *d, const struct key_ref *ref, const struct version *ver);
/* These concern the journal in memory. */
bool watch_covers(const struct drive *d, const struct id128 *space);
void watch_end(struct drive *d);

/* ---- usage.c ---- */

/* Counts a row that gains its flag, or a flagged row that goes. */
_must_check_ int usage_note(struct drive *d, const struct key_ref *ref, const struct row *row,
                            bool gained);
/* Makes the drive count anew, after rows have gone that it could not read. */
_must_check_ int usage_forget(struct drive *d);
/* Counts some more rows in the open batch, if any are left. */
void usage_walk(struct drive *d);
drive_reader drive_usage;

#endif
