/* rules.h: the rules of docs/internals/protocol.md 4 to 7 on one drive. It is internal to
 * storage/drive/.
 *
 * Functions that take a drive and no transaction change the open batch. */
#ifndef KOFN_STORAGE_DRIVE_RULES_RULES_H
#define KOFN_STORAGE_DRIVE_RULES_RULES_H

#include "storage/drive/index/alias.h"
#include "storage/protocol/feed/entry.h"

/* ---- read.c and list.c ---- */

drive_reader drive_rows, drive_list; /* The first also builds the reply to a granted PROMISE. */

/* ---- accept.c ---- */

drive_writer drive_accept, drive_promise;
/* Checks that the request's units are exactly the row's chunk: order, lengths, CRCs and digest. */
_must_check_ int inline_check(const struct peer_request *req, const struct row *row);
/* Stores the chunk that the request carries or has staged, in place of any that the drive has. */
_must_check_ int accept_fresh_chunk(struct drive *d, const struct peer_request *req,
                                    const struct row *row);
/* Returns ERR_CONFLICT if the drive has the mark of the row's version. */
_must_check_ int accept_check_killed(struct drive *d, const struct peer_request *req,
                                     const struct row *row);
/* Stores a row or mark that the drive lacks, without its flag, whatever was promised. */
_must_check_ int accept_healed(struct drive *d, const struct peer_request *req,
                               const struct row *row, bool doubted, struct index_key *ret_prefix);

/* ---- commit.c ---- */

drive_writer drive_commit_row, drive_discard, drive_bucket;
/* Sets the C (chosen) flag on a stored row and updates the queues that depend on it. */
_must_check_ int drive_choose(struct drive *d, const struct index_key *prefix,
                              const struct key_ref *ref, const struct version *ver,
                              uint32_t missing);
/* Returns true, with the COMMIT's `missing` mask, if a COMMIT arrived before this row. */
bool drive_early_take(struct drive *d, const struct peer_request *req, const struct version *ver,
                      uint32_t *ret_missing);

/* ---- trash.c ---- */

enum drop_reason {
  DROP_SUPERSEDED,
  DROP_KILLED,
  DROP_BUCKET, /* its parts go with the bucket too */
  DROP_DEAD,   /* never chosen: the same data may be proposed again */
};
/* Drops one row with its flag and queue entries. Its chunk moves to the trash unless another row of
 * the key names it. Its parts are dropped too if their upload is over. */
_must_check_ int drive_drop_row(struct drive *d, const struct index_key *prefix,
                                const struct key_ref *ref, const struct version *ver,
                                enum drop_reason reason);
/* Drops a row whose bucket or slot leaves the drive, even if the row cannot be read. */
_must_check_ int drive_remove_row(struct drive *d, const struct index_key *prefix,
                                  const struct key_ref *ref, const struct version *ver);
/* Removes a row, its flag, its aliases and its queue entries, and nothing else. `row` is NULL if
 * the caller could not read it. */
_must_check_ int drive_erase_row(struct drive *d, const struct index_key *row_key,
                                 const struct row *row);
/* Drops the rows that durable C flags supersede, for at most `budget` keys. Returns the number of
 * keys handled, or an error. */
_must_check_ int drive_drop_superseded(struct drive *d, unsigned budget);
/* Keeps the chunk of an ACCEPT that was refused because of a tranche or a promise. Returns that
 * refusal, which is in `reply`, or an error of the index. */
drive_writer trash_keep_refused;
/* Deletes at most `budget` chunks whose time has come, and returns the next deadline. */
uint64_t trash_collect(struct drive *d, unsigned budget);
/* Returns how long before its deadline a chunk is due while the drive is below its reserve. */
uint64_t trash_early_ms(const struct drive *d);

/* ---- parts.c ---- */

/* These return ERR_UPLOAD_OVER if `key` names a part, or `row` a multipart object, whose upload is
 * over on this drive. */
_must_check_ int parts_check(struct store_txn *txn, const struct id128 *bucket, struct slice key);
_must_check_ int parts_check_object(struct store_txn *txn, const struct peer_request *req,
                                    const struct row *row);
/* Handles a newly chosen row. If it is the tombstone of an upload's register, and the upload was
 * aborted or its object is gone, the upload is over. The drive then drops the parts unless an
 * object's row names them. */
_must_check_ int drive_register_chosen(struct drive *d, const struct key_ref *ref,
                                       const struct index_key *row_key);
enum object_outcome {
  PARTS_OVER,   /* the object was chosen, and is gone for good */
  PARTS_KILLED, /* the object will be gone once its kill mark is chosen */
  PARTS_UNSURE, /* a later row supersedes it; it may or may not have been chosen */
  PARTS_DEAD,   /* the object's row was never chosen */
};
/* Handles a multipart row of the object `ref` that was dropped or arrived too late to be stored.
 * Drops the parts if the upload is over and no other row names it. */
_must_check_ int drive_parts_unnamed(struct drive *d, const struct index_key *prefix,
                                     const struct key_ref *ref, const struct row *row,
                                     enum object_outcome outcome);
/* Ends the upload of a killed version when its kill mark becomes chosen. */
_must_check_ int drive_parts_killed(struct drive *d, const struct index_key *prefix,
                                    const struct key_ref *ref, const struct index_key *mark_key);
/* Sets *ret_named if a row of the object names the upload. An unreadable row counts as a match. */
_must_check_ int parts_named(struct store_txn *txn, const struct index_key *prefix,
                             const struct key_ref *ref, const struct id128 *upload,
                             bool *ret_named);
/* parts_note_read records that a FETCH named this upload (16 bytes). parts_are_read returns true if
 * that happened within `period_ms` for the part `ref`. The part then stays in the trash, like a
 * file that is being read. */
void parts_note_read(struct drive *d, struct slice upload);
bool parts_are_read(struct drive *d, const struct key_ref *ref, uint64_t period_ms);
/* Ends the upload of the part req->key, because another drive has reported it as over. */
_must_check_ int drive_parts_told(struct drive *d, const struct peer_request *req);
/* Processes one STORE_DROP entry that names the parts of an upload. */
_must_check_ int drive_drop_parts(struct drive *d, const struct index_key *queued,
                                  const struct key_ref *ref);
/* Ends an upload of the object `ref`, and queues its parts for deletion. */
_must_check_ int drive_upload_end(struct drive *d, const struct key_ref *ref,
                                  const struct id128 *upload);
/* Leaves the trace of an upload whose claimed register is imported; a migration copies no trace. */
_must_check_ int drive_register_imported(struct drive *d, const struct key_ref *reg);

/* ---- feed.c ---- */

drive_reader drive_feed_list;
drive_writer drive_feed_ack;

/* Records the drive's vote for `row`, which req->row encodes, for each consumer in its note. */
_must_check_ int feed_vote(struct drive *d, const struct peer_request *req, const struct row *row);

/* Describes a record of STORE_FEED for WORK_FEED. Returns false if there is nothing to copy. */
bool feed_describe(struct slice key, struct slice value, struct peer_work *ret_work);
/* Applies REPAIR_FEED. */
_must_check_ int feed_copy(struct drive *d, const struct peer_request *req);

/* ---- upload_view.c ---- */

struct upload_view {
  struct key_ref object; /* borrows the register's key */
  struct id128 upload;
  bool has_prefix;
  struct index_key prefix; /* of its parts, where its end or trace stands */
  bool has_record, over;   /* it has an end or a trace; it is an end */
  bool has_register, has_parts;
  bool named, undecided;   /* a row of the object names it; the object has an unflagged row */
  struct version promised; /* for the object's key */
};
_must_check_ int upload_view(struct store_txn *txn, const struct key_ref *reg,
                             struct upload_view *ret_view);
_must_check_ int parts_any(struct store_txn *txn, const struct key_ref *parts, bool *ret_any);
/* Sets *ret_any if an upload of the object is being completed or has a register's tombstone. */
_must_check_ int uploads_completing(struct store_txn *txn, const struct key_ref *ref,
                                    bool *ret_any);
/* Returns ERR_NO_REGISTER if the ACCEPT is for an upload that this drive may have purged. */
_must_check_ int upload_fence(struct store_txn *txn, const struct peer_request *req,
                              const struct version *floor);
/* Returns ERR_NO_VOTE if a READ asks for the trace of an upload that began before the drive's last
 * rejoin, because the drive may have lost it. */
_must_check_ int upload_trace_check(struct store_txn *txn, const struct peer_request *req);
/* Queues the rest of an upload for the purge, if `ref` was its register. */
_must_check_ int drive_register_purged(struct drive *d, const struct key_ref *ref);

#endif
