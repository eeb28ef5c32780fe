/* upkeep.h: a drive's side of heal, scrub, purge and rejoin (docs/repair.md). Only this folder and
 * its tests include it.
 *
 *   heal_queue.c  the heal queue and its tally     look.c    LOOK and VERIFY
 *   repair.c      REPAIR                           work.c    WORK and STATE
 *   purge.c       the purge queue, SURVEY, PURGE   tidy.c    what a drive drops alone
 *   life.c        standing, epochs and the scrub's record: INSTALL and TEND
 *   shed.c        what a drive drops of a slot that it has given away
 *
 * Functions that take a drive and no transaction change the open batch. */
#ifndef KOFN_STORAGE_DRIVE_UPKEEP_H
#define KOFN_STORAGE_DRIVE_UPKEEP_H

#include "storage/drive/index/alias.h"

/* Hands the writer's bytes to the reply if `err` is 0, and frees them otherwise. */
_must_check_ int reply_take(struct peer_reply *reply, struct byte_writer *w, int err);

static inline struct key_record key_record_of(const struct peer_request *req) {
  return (struct key_record){0, req->pool, req->partition, req->bucket, req->key};
}

/* ---- heal_queue.c ---- */

/* An entry's number holds the missing slots in its low 32 bits, and these above them. */
#define HEAL_NO_DATA (1ull << 32)
#define HEAL_REASON_SHIFT 40

/* Returns the number of a row's entry, or 0 if it has none. */
uint64_t heal_entry(struct store_txn *txn, const struct index_key *row_key);
_must_check_ int heal_add(struct drive *d, const struct index_key *row_key,
                          const struct key_record *rec, uint32_t missing);
/* Takes slots off a row's entry. The entry goes with its last slot. */
_must_check_ int heal_clear(struct drive *d, const struct index_key *row_key, uint32_t slots);
_must_check_ int heal_set_aside(struct drive *d, const struct index_key *row_key, unsigned reason);
_must_check_ int drive_healed(struct drive *d, const struct peer_request *req,
                              struct peer_reply *reply);
/* Counts the queue anew, at the start and after a batch that was aborted. */
_must_check_ int heal_recount(struct drive *d, struct store_txn *txn);
/* Appends the tallies, or returns -ENOMEM if they are not to be trusted. */
_must_check_ int heal_tallies_put(struct drive *d, struct byte_writer *w);
void heal_tallies_free(struct drive *d);
uint64_t heal_rate_per_hour(struct drive *d);

/* ---- look.c ---- */

/* What the rows of a key say about one of its places. */
struct place_view {
  bool known; /* the key has a prefix */
  struct index_key prefix, row_key;
  struct key_row at; /* value.data is NULL without a row; valid until the next put */
  bool unreadable;
  struct row row;     /* if there is a readable one */
  bool ended, ending; /* as in struct peer_look */
};
/* `want` describes the row that belongs at the place. Its op_id is zero if that is unknown. */
_must_check_ int place_view(struct store_txn *txn, const struct peer_request *req,
                            const struct row_peek *want, struct place_view *ret_view);
/* Returns the row that a LOOK, SURVEY or PURGE describes. */
struct row_peek place_wanted(const struct version *ver, const struct row_target *target);
uint64_t ticket_of(struct drive *d, unsigned partition);
void tickets_end(struct drive *d, unsigned partition);
_must_check_ int drive_look(struct drive *d, struct store_txn *txn, const struct peer_request *req,
                            struct peer_reply *reply);
_must_check_ int drive_verify(struct drive *d, struct store_txn *txn,
                              const struct peer_request *req, struct peer_reply *reply);

/* ---- repair.c ---- */

_must_check_ int drive_repair(struct drive *d, const struct peer_request *req,
                              struct peer_reply *reply);

/* ---- shed.c ---- */

_must_check_ int drive_shed(struct drive *d, const struct peer_request *req);

/* ---- work.c ---- */

_must_check_ int drive_work(struct drive *d, struct store_txn *txn, const struct peer_request *req,
                            struct peer_reply *reply);
_must_check_ int drive_state(struct drive *d, struct store_txn *txn, const struct peer_request *req,
                             struct peer_reply *reply);

/* ---- purge.c ---- */

struct purge_entry {
  struct slice buried;   /* the row, if it has left STORE_ROWS (keys.h) */
  uint8_t place;         /* 0 for a row, or RECORD_UPLOAD or RECORD_BUCKET */
  struct key_record rec; /* its number is the monotonic time of the entry */
};
_must_check_ int purge_entry_decode(struct slice value, struct purge_entry *ret_entry);
/* Returns a time that has surely passed since the entry was made. */
uint64_t purge_entry_age_ms(const struct drive *d, const struct purge_entry *e);
/* Returns the age from which an entry may be purged. */
uint64_t purge_ripe_ms(const struct drive *d);
/* Queues a flagged row for the purge if it is a tombstone or a mark. */
_must_check_ int purge_note_row(struct drive *d, const struct index_key *prefix,
                                const struct key_record *rec, const struct version *ver);
/* Queues what is left of an upload of the object `rec`. */
_must_check_ int purge_note_upload(struct drive *d, const struct key_record *rec,
                                   const struct id128 *upload);
/* Buries the key's tombstone if that is its only row. purge_exhume undoes that, and must run before
 * the key gets another row or loses this one. */
_must_check_ int purge_bury(struct drive *d, const struct index_key *prefix);
_must_check_ int purge_exhume(struct drive *d, const struct index_key *prefix);
_must_check_ int floor_raise(struct drive *d, const struct version *to);
/* Raises the floor as far as this drive may by itself, and returns it. */
_must_check_ int floor_advance(struct drive *d, struct version *ret_floor);
_must_check_ int drive_survey(struct drive *d, const struct peer_request *req,
                              struct peer_reply *reply);
_must_check_ int drive_purge(struct drive *d, const struct peer_request *req,
                             struct peer_reply *reply);

/* ---- tidy.c ---- */

_must_check_ int drive_tidy(struct drive *d, bool keeps_chunks, struct maintain_reply *reply);
/* Drops the record of a chunk, and its file after the commit. */
_must_check_ int chunk_forget(struct drive *d, const struct id128 *data_id, unsigned slot);

/* ---- life.c ---- */

/* Gives a new index the life of a drive that has lost everything. */
_must_check_ int life_format_lost(struct store_txn *txn);
_must_check_ int life_load(struct drive *d, struct store_txn *txn);
/* Records in the batch what drive_doubt has found. */
void life_note_loss(struct drive *d);
/* Counts the transaction and writes the drive's life into it. */
_must_check_ int life_store(struct drive *d);
/* Shows other threads the life that was committed. */
void life_publish(struct drive *d);
/* Returns ERR_NO_VOTE or ERR_STALE_EPOCH if the drive must not serve this request. */
_must_check_ int life_admits(const struct drive_life *life, struct drive *d,
                             const struct peer_request *req, struct peer_reply *reply);
struct drive_life life_published(struct drive *d);
struct scrub_state scrub_get(struct store_txn *txn);
_must_check_ int scrub_start(struct drive *d, unsigned flags);
_must_check_ int drive_install(struct drive *d, const struct peer_request *req,
                               struct peer_reply *reply);
_must_check_ int drive_tend(struct drive *d, const struct peer_request *req,
                            struct peer_reply *reply);

/* ---- a bucket that moves: watch.c, and its part of work.c ---- */

_must_check_ int drive_watch(struct drive *d, const struct peer_request *req,
                             struct peer_reply *reply);
bool watch_covers(const struct drive *d, const struct id128 *space);
/* Enters a row that is being flagged. With a zero version it enters the reminder of an upload. */
void watch_note(struct drive *d, const struct key_record *rec, const struct version *ver);
void watch_end(struct drive *d);
/* Forgets what movers have copied of a home, or of all homes if that is NULL. */
_must_check_ int progress_drop(struct drive *d, const struct id128 *home);
/* Returns whether the request's filter lets the partition through. */
bool work_wants(const struct work_request *work, unsigned partition);
/* Reads up to a page of a journal, and appends it as entries of WORK_HOME. */
_must_check_ int work_put_journal(struct drive *d, const struct peer_request *req,
                                  struct byte_reader *journal, struct byte_writer *body);
/* Leaves the trace of an upload whose claimed register is imported, since traces do not move. */
_must_check_ int drive_register_imported(struct drive *d, const struct key_record *reg);

#endif
