/* transfer.h: what the files of this room share. A transfer is the work on one version. */
#ifndef KOFN_SERVER_COPY_TRANSFER_H
#define KOFN_SERVER_COPY_TRANSFER_H

#include "server/copy/copy.h"
#include "server/copy/history.h"
#include "server/copy/tombstone.h"

/* What has been learned of the stores, besides their `lacks`. */
struct quirks {
  bool probing, probed, probe_denied;
  struct fiber_cond probe_ended;
  unsigned folds; /* the shapes of keys (format/names.h) that the target does not keep */
  enum { CASE_UNKNOWN, CASE_KEPT, CASE_IGNORED } letter_case;
  unsigned read_back; /* the lacks for which a copy has been tested */
  /* Copied versions whose ETags are the MD5s of their bytes, and those whose ETags are not. */
  uint64_t true_etags, false_etags;
  uint64_t unchecked;          /* Those of the latter that no checksum has confirmed either. */
  unsigned noted, unread;      /* the notes and the groups of facts that have been reported */
  unsigned refused_conditions; /* a mask; see condition.c */
};

struct target_lifecycle {
  struct s3_lifecycle *rules; /* may be NULL */
  uint64_t valid_ms;          /* when to read them again */
  bool denied;
};

struct copy_state {
  struct copy_store source, target;
  struct {
    bool running, good;
    bool in_doubt; /* A key has failed since. */
    uint64_t ended_ms;
    struct fiber_cond ended;
  } survey;
  struct quirks quirks;
  struct target_lifecycle lifecycle;
  struct tombstones tombstones; /* loaded during a walk */
  struct tombstones records;    /* likewise */
  bool overwrites;              /* The last changed key had an object at the target. */
  char unknown_kms_key[256];    /* a key id of SSE-KMS that the target lacks */
  struct list keys;             /* that are being copied, or wait for their turn */
  struct {
    bool works;              /* at the target, as a test has shown */
    char refusal[WHY_BYTES]; /* of the last test, or "" */
    uint64_t retest_ms;      /* when a retry may test it again, or 0 */
  } encryption;
  unsigned streams;
  struct list stream_queue;
};

/* What has been reported of one key. It outlasts a restart of the key. */
struct key_report {
  bool of_walk;
  bool has_finding, failed, unreachable;
  bool key_fits;        /* quirks_check_key has accepted it. */
  bool hiding_checked;  /* by hidden_check */
  uint64_t bytes_shown; /* in the progress, which does not count repeated work */
};

/* What a write expects to be current at the target. */
struct expectation {
  enum { EXPECT_ANYTHING, EXPECT_NO_OBJECT, EXPECT_OBJECT } kind;
  uint64_t time_ms;
  char etag[130];
};

struct key_condition {
  struct expectation now;     /* of the key's next write */
  struct expectation refused; /* of its last write, if the target has refused that */
};

struct transfer {
  struct copy *copy;
  const struct plan *plan;
  const struct plan_rules *rules;
  struct key_report *report;
  struct copy_object source, target;
  struct key_condition *condition; /* NULL: its writes are unconditional */
  bool is_conditional;             /* The request that commits the version has a condition. */
  bool unconfirmed;                /* The version comes from copy_newest, and not from a list. */
  struct slice beneath;            /* the id of the newer version that it goes beneath, or empty */
  bool as_new;                /* A repair writes it with a new id and date, over `target` only. */
  bool overrules;             /* It is written although a client has written the key. */
  struct slice kept;          /* facts that take the place of the source's, or empty; see redo.c */
  struct slice stand_in;      /* the id under which it is sent once more, or empty; see losses.c */
  uint64_t bytes_done;        /* of the key */
  bool checksum_is_redundant; /* A checksum is sent, and the ETag checks the bytes too. */
  unsigned checksum_refusals;
  /* How the version is sent after a refusal; see send_version. */
  bool without_tags, without_stamp, without_condition, in_even_parts, read_twice;
  bool etag_is_unused; /* The parts are cut anew, so the ETag cannot be checked. */
  bool etag_is_false;  /* Two reads agree with each other, and not with the ETag. */
  bool bytes_differ;   /* A comparison has found that. */
  bool has_no_place;   /* The target has refused to put it beneath the other version. */
  enum { NOT_SENT, SENT, WAS_PRESENT } result;
  char why[WHY_BYTES];
};

static inline void transfer_free(struct transfer *t) {
  copy_object_clear(&t->source);
  copy_object_clear(&t->target);
}
#define TRANSFER _cleanup_(transfer_free) struct transfer

/* ---- copy.c ---- */

/* Makes sure that the traits of both stores are known. It reports a failure. */
_waits_ bool copy_survey(struct copy *copy);
_waits_ void copy_report_bucket(struct copy *copy, enum outcome outcome, const char *words);
/* Reports something that concerns many keys, as a finding of the bucket. */
_waits_ void copy_report_once(struct copy *copy, enum copy_finding_kind kind, const char *words);
/* Passes the finding that belongs to an outcome to the caller's hook. */
_waits_ void transfer_report(struct transfer *t, enum outcome outcome, const char *words);
/* Counts more bytes of the key as done. */
void transfer_advance(struct transfer *t, uint64_t bytes);
struct copy_candidate transfer_candidate(const struct transfer *t);
/* Returns whether the version is the newest that the source has listed. */
bool transfer_is_current(const struct transfer *t);
void transfer_arrived(const struct transfer *t);
/* Tells the caller's hook of a request that changes the key at the target, whatever its result. */
void transfer_wrote(const struct transfer *t, const struct remote_call *call);
/* These read the facts or the layout of t->source or t->target. */
_waits_ enum outcome transfer_describe(struct transfer *t, struct copy_object *o, unsigned flags);
_waits_ enum outcome transfer_read_layout(struct transfer *t, struct copy_object *o);
/* A deletion needs the right to read its key, as an object without tags or an ACL. */
_waits_ enum outcome transfer_authorize_deletion(struct transfer *t);
/* Describes the source's version, and returns OUTCOME_OK if it belongs at the target. */
_waits_ enum outcome transfer_select(struct transfer *t, unsigned flags);

/* ---- key.c ---- */

/* Copies a key of a walk, and takes over its versions. If a side `has_older`, only its totals are
 * known. It returns ERR_PEER_DOWN if a store has stopped answering. */
_waits_ int key_copy_listed(struct copy *copy, struct slice key, struct key_versions *source,
                            struct key_versions *target);

/* ---- condition.c ---- */

/* Returns the expectation that a listed version, or NULL for none, is still the target's newest. */
struct expectation condition_expect(const struct copy_version *newest);
/* Adds the key's condition to a request that commits a version or a deletion. */
void condition_add(struct transfer *t, enum remote_method method, struct remote_call *call);
/* Returns OUTCOME_OK unless the condition may be the reason why that request has failed. */
enum outcome condition_refusal(const struct transfer *t, const struct remote_call *call, char *why);
/* After that request has succeeded, makes the key's next write expect its result. */
void condition_advance(struct transfer *t, const struct remote_call *call);

/* ---- repair.c ---- */

/* Takes the place of key_copy_listed in a repair. */
_waits_ int key_repair_listed(struct copy *copy, struct slice key, struct key_versions *source,
                              struct key_versions *target);

/* ---- losses.c: the transfer stands for a whole key ---- */

/* Returns whether the lists of a walk show that losses_record has nothing to do. */
bool losses_are_settled(const struct transfer *key);
/* Deals with the rules' changed version, or else with all. */
_waits_ enum outcome losses_record(struct transfer *key, bool of_deletion);
/* Fails the key if a replicated delete marker hides the copy of its current version. */
_waits_ enum outcome losses_check_undelete(struct transfer *key);
/* Asks whether the source may have lost a version of that date by damage. */
_waits_ enum outcome damage_ask(struct transfer *key, uint64_t time_ms, bool *ret_damaged);
_waits_ enum outcome losses_source_has(struct transfer *key, struct slice id, bool *ret_has);

/* ---- deletions.c ---- */

bool deletions_are_recorded(const struct copy *copy);
/* Is losses_record for a backup at another store. */
_waits_ enum outcome deletions_record(struct transfer *key, bool of_deletion);
/* Removes the tombstones of a described copy whose original exists. */
_waits_ enum outcome deletions_revive(struct transfer *t);

/* ---- records.c: these do nothing except for a backup at another store ---- */

/* Lists the names of all records, at the start of a walk. */
_waits_ enum outcome records_load(struct copy *copy, char *why);
/* Records the owner and the ACL of a version that has just been sent. */
_waits_ enum outcome records_add_rights(struct transfer *t);
/* Updates or compares that record. The copy has been described, unless it was not found. */
_waits_ enum outcome records_check_rights(struct transfer *t);
/* Records what the described copy has, before these groups of its facts are changed. */
_waits_ enum outcome records_add_undo(struct transfer *t, unsigned groups);
/* Applies the records to the facts of a restore's source. */
_waits_ enum outcome records_restore(struct transfer *t);

/* ---- original.c ---- */

struct encryption {
  enum { ENCRYPTION_NONE, ENCRYPTION_S3, ENCRYPTION_KMS } kind;
  struct slice key; /* the name of a KMS key, without the rest of an ARN; may be empty */
};
/* Returns the object's FACT_SSE, unless it has that only by its kofn's default. */
struct slice original_sse_asked(const struct copy_object *o);
/* Returns how the copy of the described version is to be encrypted. */
struct encryption original_encryption(const struct transfer *t);
/* Adds the stamp to a write that has its metadata, if the copy needs one and has room for it. */
void original_stamp(const struct transfer *t, bool keeps_kms_key, struct remote_call *call);
/* Returns whether owner and ACL go to a bucket that keeps history, or come from a backup. */
bool original_keeps_rights(const struct transfer *t);
/* Adds the default retention to the facts of a version that was written during a failover. */
void original_retain(struct transfer *t);

/* ---- hidden.c ---- */

#define WHY_HIDDEN                                                                                \
  "the target cannot hold it; MinIO lists no key a/b while it has the key a, so no import would " \
  "bring it back"
/* For a version that has a copy: reports its key if MinIO hides it, and the keys that it hides. */
_waits_ enum outcome hidden_check(struct transfer *t);

/* ---- gaps.c ---- */

/* For each plan, the caller sets `target` and zeroes the rest. */
struct gap_search {
  struct key_history *target;
  size_t loads;
  const struct list *window, *at;
  bool has_gap;
};
/* Runs an action with `may_be_gap`. Returns OUTCOME_MISSING for a gap that is not intended. */
_waits_ enum outcome gap_check(struct transfer *t, const struct action *a, struct gap_search *s);

/* ---- proof.c ---- */

/* Returns whether the user's metadata in these headers leaves room for a stamp of that length. */
bool proof_stamp_fits(size_t len, struct slice headers);
/* Returns whether every store has room for the stamp of a copy with this key and these headers. */
bool proof_can_stamp(struct slice key, struct slice headers);
/* Adds to the target's list what the plan needs to recognise copies, or `all` stamps. It drops the
 * versions that are too old to matter. The list may then borrow from the source's. */
_waits_ enum outcome proofs_read(const struct transfer *key, struct key_history *target, bool all,
                                 char *why);

/* Gives the source's versions the ETags that a read shows, where its list may have others. */
_waits_ enum outcome proofs_correct_etags(const struct transfer *key, struct key_history *source,
                                          bool after_mismatch, char *why);
/* Returns true if the stamp shows that another store serves the source's current version. */
_waits_ bool proof_current_is_copied(const struct transfer *key);
/* Corrects `hides` for a target that is no kofn, by the stamp of the object there. */
_waits_ enum outcome proof_read_origin(struct transfer *t, struct copy_candidate *marker);

/* ---- quirks.c ---- */

/* Refuses a write of a key that the target would take for another one. */
_waits_ enum outcome quirks_check_key(struct transfer *t);
/* Finds out whether the target lacks tags or metadata. If it denies the test, it lacks neither. */
_waits_ enum outcome quirks_learn(const struct transfer *t, char *why);
_waits_ void quirks_learn_from_copy(const struct transfer *t, const struct remote_call *write);
void quirks_count_stripped(const struct transfer *t);
/* Counts whether the ETag of a copied version was true, and names a false one. */
_waits_ void quirks_count_etag(struct transfer *t);
/* At the end of a walk, reports the false ETags that may be due to damage. */
_waits_ void quirks_judge_etags(struct copy *copy);
/* Names an object that the source lists only as this folder. */
enum outcome quirks_check_folder(struct transfer *t);
/* Has the target tested again when a key needs it. */
void quirks_forget(struct copy_state *s);
/* These report each lack of a store, and each group of facts that the source denies, once. */
_waits_ void quirks_note(struct copy *copy);
_waits_ void quirks_report_unread(struct transfer *t);

/* ---- send.c ---- */

_waits_ enum outcome send_version(struct transfer *t);
/* Carries out ACTION_DELETE. It only reports the version if the copy may not delete. */
_waits_ enum outcome send_deletion(struct transfer *t);
/* Returns OUTCOME_UNWANTED if the hook `defers_deletion` holds the key's deletion back. */
_waits_ enum outcome deletion_admit(struct transfer *t);

/* Returns true if the source's ETag follows from the bytes, and then gives its digest. */
bool send_etag_digest(const struct transfer *t, uint8_t ret_md5[MD5_LEN]);
/* Refuses bytes that neither their ETag nor anything else confirms, if the source can tell. */
enum outcome send_check_evidence(struct transfer *t);
/* These return the source's checksum and the groups of facts, as far as the target gets them. */
struct stated_checksum send_checksum(const struct transfer *t);
unsigned send_groups(const struct transfer *t);
/* These add headers: for any write, for one that begins an object, and for one that commits it. */
void send_mark_import(const struct transfer *t, struct remote_call *call);
void send_add_metadata(const struct transfer *t, struct remote_call *call);
void send_add_identity(const struct transfer *t, struct remote_call *call, bool with_etag);
/* Is request_outcome for a write. */
enum outcome send_refusal(const struct transfer *t, const struct remote_call *call, char *why);
/* Judges the answer to the request that commits a version, and counts a success. */
_waits_ enum outcome send_committed(struct transfer *t, const struct remote_call *call);

/* ---- multipart.c ---- */

_waits_ enum outcome multipart_send(struct transfer *t);
/* Aborts the interrupted upload of a key that has been copied without it. */
_waits_ void multipart_abort_interrupted(struct transfer *key);
/* Fails unless the target shows that it encrypts what it is told to. */
_waits_ enum outcome multipart_try_encryption(struct transfer *t);
/* Returns whether a key that needs encryption is to be retried. After a refusal, only one key now
 * and then is, and it repeats that test. */
bool multipart_retest_encryption(struct copy_state *s);
/* Aborts the uploads that an earlier run has left open, of one key or of all with that prefix.
 * Returns false if the target has refused to abort one. */
_waits_ bool multipart_abort_old(const struct copy_store *target, struct slice key, bool as_prefix);

/* ---- stream.c: a NULL part stands for the whole object ---- */

/* Sends bytes of the source as the body of a PUT. The outcome is that of the read. */
_waits_ enum outcome stream_put(struct transfer *t, const struct part *part,
                                struct remote_call *put, char *why);
/* Feeds bytes to the checksums, whose array ends with NULL. */
_waits_ enum outcome stream_sum(struct transfer *t, const struct copy_object *o,
                                const struct part *part, struct checksum *const *sums, char *why);
/* Begins a checksum, and returns it. */
struct checksum *sum_begin(struct checksum *sum, enum checksum_kind kind);

/* ---- check.c ---- */

_waits_ enum outcome check_count(struct transfer *t);
/* Carries out ACTION_CHECK. It returns OUTCOME_MISSING, without words, if there is no copy. */
_waits_ enum outcome check_copy(struct transfer *t);
/* Compares the bytes of both sides, which have been described. */
_waits_ enum outcome check_bytes(struct transfer *t);
/* Completes and sends a call that gives the copy one group of the source's facts. */
_waits_ bool check_amend(const struct transfer *t, unsigned group, struct remote_call *call);
bool check_is_under_compliance(const struct copy_object *o);
/* Asks by HEAD whether the target has the key without listing it. OUTCOME_OK means to go on. */
_waits_ enum outcome check_unlisted(struct transfer *t);
/* Asks a kofn by HEAD whether it has the source's version under `id`. If not, the outcome is
 * OUTCOME_MISSING, or OUTCOME_UNWANTED if a client's version has that id. */
_waits_ enum outcome check_id(struct transfer *t, struct slice id);

#endif
