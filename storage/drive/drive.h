/* drive.h: one drive: its format on disk and the rules of docs/internals/protocol.md 4 to 7.
 *
 * All calls are synchronous and do not use libuv. Reads, and stages of different chunks, may run on
 * any number of threads at once. Mutations run in batches on one thread, the writer lane:
 * drive_batch_begin, drive_batch_apply for each request, then drive_batch_commit. The rules use
 * only `struct store` (store.h). store/ implements it with LMDB and files, and the simulator
 * has its own implementation.
 *
 * A drive acknowledges a write only after these steps (the test cluster.syscall_order):
 *
 *   write units -> fdatasync(chunk) -> fsync(directory) -> index commit (full sync) ->
 *   the files still have their names (format.c) -> reply
 *
 * The chunks of a batch that go into a segment share one fdatasync (index/segments.c and
 * index/appender.h).
 *
 * A failed sync or commit, or a SIGBUS in the index map, takes the drive out of service. The host
 * records that in its state directory. */
#ifndef KOFN_STORAGE_DRIVE_DRIVE_H
#define KOFN_STORAGE_DRIVE_DRIVE_H

#include <errno.h>

#include "storage/drive/index/status.h"
#include "storage/drive/store/span.h"

#define DRIVE_BATCH_OPS_MAX 256
#define DRIVE_INDEX_AWAY (-ENOMEDIUM) /* The disk of its index_path is not there. */

enum drive_state {
  DRIVE_EMPTY,     /* an existing, empty directory */
  DRIVE_FORMATTED, /* carries drive.id */
  DRIVE_FOREIGN,   /* not empty and not ours */
};

struct pending_entry;

struct drive_error {
  char text[1536]; /* a sentence that names the directory, what is wrong and what to do */
  bool denied;     /* The process lacks a permission on the drive's files, so a chown helps. */
};

/* Inspects a directory without changing it. An interrupted format, which has no drive.id, counts as
 * EMPTY. If the drive is FORMATTED, fills the identity, with boot_counter 0. Returns ERR_CONFIG
 * with a message if the path is missing, is not a directory or is inaccessible; the last message
 * names the uid and the chown to run. */
_must_check_ int drive_probe(const char *path, enum drive_state *ret_state,
                             struct drive_identity *ret_identity, struct drive_error *ret_error);

/* Reads the stored format of a FORMATTED drive, which may exceed DRIVE_FORMAT. It takes no lock and
 * writes nothing. Returns ERR_CORRUPT if the index is too damaged, or -errno. */
_must_check_ int drive_format_read(const char *path, unsigned *ret_format);

/* Formats an EMPTY directory. Creates and syncs the chunk directories, the index with its sys
 * records, and last drive.id. Stores `canonical`, `table` and all of `identity` but
 * boot_counter. */
_must_check_ int drive_format(const char *path, const struct drive_identity *identity,
                              const char *canonical, struct slice table, uint64_t index_map_bytes,
                              struct drive_error *ret_error);

struct drive_options {
  const char *path;
  const char *index_path; /* or NULL; see index_location.h */
  uint64_t index_map_bytes, reserve_bytes, trash_delay_ms;
  unsigned marks_max; /* A reply with more marks is thinned. Zero means PEER_KILLED_MAX. */
  bool direct_writes; /* see file_allow_direct in store.h */
  bool keeps_files;   /* A hard disk moves no staged chunk into a segment. */
  enum config_switch rotational;
  uint64_t warm_bytes;  /* so much of an index on a hard disk may be read ahead (index/warmer.h) */
  uint64_t stage_bytes; /* the limit of chunk/stage_memory.h */
  uint64_t (*wall_ms)(void); /* NULL: the system's clock */
  uint64_t (*now_ms)(void);  /* NULL: the system's monotonic clock */
  uint64_t purge_after_ms;
  uint32_t segment_bytes; /* for tests: the length of a full segment; 0: SEGMENT_BYTES_MAX */
  const _Atomic uint32_t *round_ms; /* the longest that another host allows a round, or NULL */
  /* Where the host keeps an ordered bandwidth, so that it outlasts this open drive, or NULL. */
  _Atomic uint64_t *bandwidth;
  /* The writer calls this, if it is set, before it acknowledges a new value. */
  void (*bandwidth_changed)(_Atomic uint64_t *bandwidth);
  /* While this is true, STATE says that the drive owes a compare. It may be NULL. */
  const _Atomic bool *compare_pending;
  /* The last transaction that the host remembers. A drive that lacks it opens without its vote. */
  uint64_t serial_known;
  /* A person has said that a drive which lost something shall vote with what it has. */
  bool trusted;
  uint64_t version_ms; /* with `trusted`: the time in the versions that gateways make now */
  /* The other drives cannot rebuild this one. Only then may it be trusted after a salvage. */
  bool irreplaceable;
  /* A person has given up an index that cannot be reached. */
  bool rebuilds;
  /* The drive has been out of service, so it owes a scrub. */
  bool checked;
  /* Runs on the writing thread after each commit, before any reply. It may be NULL. */
  void (*committed)(void *arg, const struct drive *d);
  void *committed_arg;
  /* Compares the drive's identity (with the boot counter of this open), membership text and slot
   * table with what the caller expects. An error ends the open and leaves the drive unchanged. If
   * `check` is NULL, any drive is accepted. */
  int (*check)(void *arg, struct drive *d);
  void *check_arg;
};

/* Locks the directory, opens the store, calls opt->check and increments the boot counter durably.
 * An earlier format becomes 5, which older releases refuse. Returns ERR_BUSY if another
 * process holds the lock; the message names it if known. ERR_DRIVE_FAILED means that a sync or the
 * index map failed and that the drive must not be trusted again. */
_must_check_ int drive_open(const struct drive_options *opt, struct drive **ret_drive,
                            struct drive_error *ret_error);
/* Makes the last write, which marks a clean shutdown. drive_close does this too; a caller that must
 * record a failure calls drive_finish itself and then checks drive_failed(). */
void drive_finish(struct drive *d);
void drive_close(struct drive *d);
/* Closes the drive's files and takes it out of service with these words, but keeps the struct for
 * threads that still point at it. No batch or stage may be running. drive_close frees it later. */
void drive_retire(struct drive *d, const char *why);

/* These work on the index of a drive that is not open, as store.h describes. drive_index_renew
 * moves the index to `index.damaged` and makes an empty one that has no vote. */
_must_check_ int drive_index_check(const struct drive_options *opt, struct drive_error *ret_error);
_must_check_ int drive_index_compact(const struct drive_options *opt,
                                     struct drive_error *ret_error);
_must_check_ int drive_index_renew(const struct drive_options *opt, const char *canonical,
                                   struct slice table, struct drive_error *ret_error);
/* Gives the tree the second name `index.damaged`. The caller holds the lock. */
_must_check_ int drive_index_keep(const char *path);
/* Takes the lock for other work on that index. Returns the descriptor that holds it. */
_must_check_ int drive_index_lock(const struct drive_options *opt, struct drive_error *ret_error);
/* Makes the directories of chunks that a drive which is not open has lost. Without them,
 * drive_index_check returns -ENOENT. */
_must_check_ int drive_dirs_renew(const struct drive_options *opt, struct drive_error *ret_error);
/* Returns the report of a salvaged drive that has no vote yet, or NULL. The caller frees it. */
char *drive_salvage_report(struct drive *d);
const struct drive_identity *drive_identity_of(const struct drive *d);
/* These return the stored membership text and slot table, borrowed from the drive. */
const char *drive_canonical(const struct drive *d);
struct slice drive_table(const struct drive *d);

/* Serves the verbs that only read, on any thread. Errors go into `reply`. */
void drive_read(struct drive *d, struct peer_request *req, struct peer_reply *reply);
/* Returns true for a FETCH that only asks a hard disk to read ahead. */
bool drive_is_hint(const struct peer_request *req);
/* Serves a FETCH of a chunk that is open already, without touching index or disk. It fills in the
 * units' CRCs and shows `take` where their bytes lie. If it returns false, drive_read must serve
 * the request. An entry that is freed meanwhile turns into zeros, which fail the gateway's CRC. */
bool drive_fetch_span(struct drive *d, struct peer_request *req, span_taker take, void *arg);
/* Serves STAGE and DROP on any thread. Calls for one (data_id, slot) must come one at a time, in
 * order of unit_first. */
void drive_stage(struct drive *d, const struct peer_request *req, struct peer_reply *reply);
/* Returns true if a staged file must be finished before the request can be applied. */
bool drive_needs_seal(const struct peer_request *req, struct id128 *ret_data_id);
/* Runs the first half of ACCEPT on a reader lane: compares the staged chunk's digest with the
 * row's, writes the trailer and calls fdatasync, or moves a short chunk of a hard disk into a
 * segment. Returns 0 or the error to reply with. Inline and empty chunks need no seal. */
int drive_seal(struct drive *d, const struct peer_request *req);
/* Returns when a hard disk last got units of a chunk that could share the next batch's sync, on the
 * clock of drive_options.now_ms. Returns 0 if no such chunk is open. */
uint64_t drive_awaited_ms(const struct drive *d);
/* Checks the chunk that an ACCEPT carries and writes it to a segment, on a reader lane. If this
 * returns NULL, the batch does both. Release the entry (chunk/pending_entry.h) after the batch. */
struct pending_entry *drive_append(struct drive *d, const struct peer_request *req);

/* Only the writer lane calls these, and it may reply only after drive_batch_commit has returned 0.
 * The commit syncs the directories that gained a file, then commits the transaction with a full
 * sync. An error in either step fails the drive permanently. */
_must_check_ int drive_batch_begin(struct drive *d);
void drive_batch_apply(struct drive *d, const struct peer_request *req, struct peer_reply *reply);
/* Does the same with what drive_append has returned for the request. */
void drive_batch_apply_appended(struct drive *d, const struct peer_request *req,
                                struct pending_entry *entry, struct peer_reply *reply);
_must_check_ int drive_batch_commit(struct drive *d);
/* Gives back the space of appended chunks that were refused or dropped. Call it between batches. */
void drive_collect_appended(struct drive *d);
/* These take the drive out of service and return ERR_DRIVE_FAILED, or return 0. They do not sync.
 * The writer lane checks that the files of its last batch, or all files, are still the drive's. Any
 * lane may check that no file was denied to the process, because such a file is not damaged. */
_must_check_ int drive_check_batch(struct drive *d);
int drive_check_all(struct drive *d);
int drive_check_access(struct drive *d);
/* Returns whether the process has lacked a permission on a file of the open drive. */
bool drive_was_denied(const struct drive *d);
/* Collects garbage between batches: superseded rows and expired trash, at most `budget` items.
 * Returns the milliseconds until the next call is due, or UINT64_MAX if no work is left. */
uint64_t drive_gc(struct drive *d, unsigned budget);
/* Returns true if a reader or drive_doubt has left work for drive_gc since. */
bool drive_gc_is_wanted(struct drive *d);

/* Any thread may read these counters; the drive keeps them in relaxed atomics. */
struct drive_stats {
  uint64_t rows, undecided, heal_entries;
  uint64_t batches, batch_ops, chunk_files_written, bytes_written, bytes_read;
  uint64_t orphans_swept, trash_waiting, stages_open;
  uint64_t healed, healed_bytes, purged, purge_entries;
  uint64_t free_bytes, total_bytes, index_used_bytes, index_limit_bytes;
  uint64_t reserve_bytes;         /* It is full with fewer free bytes, or without inodes. */
  uint64_t index_untrimmed_bytes; /* as in struct store_space */
  bool full, index_full, rotates;
};
/* Never waits for the disk. The figures of space are those of the last drive_stats_sample, which
 * the open and the writer lane call. */
void drive_stats_get(struct drive *d, struct drive_stats *ret);
void drive_stats_sample(struct drive *d);

#endif
