/* copy.h: copies, compares and counts the versions of a bucket, from one S3 store to another.
 *
 *   walk.c -> key.c: list both sides -> format/plan.c: the actions -> send.c or check.c
 *
 * Nothing is remembered between runs: what is left to do follows from the two stores. A kofn gets
 * an exact copy through its import path. Any other target gets the bytes, metadata, tags and locks,
 * in order. Memory does not grow with the number of keys or versions. */
#ifndef KOFN_SERVER_COPY_COPY_H
#define KOFN_SERVER_COPY_COPY_H

#include "server/copy/remote/remote.h"

#define COPY_KEYS_DEFAULT 64
#define FALSE_ETAGS_FEW 10 /* So many may be damaged objects, even if no ETag is true. */

/* Where a copy reads from (store/store.h). It borrows its argument. */
struct copy_source {
  const struct copy_store_ops *ops;
  void *arg;
};
struct copy_source copy_source_s3(struct remote *remote);

enum copy_mode {
  COPY_COUNT,         /* reads only the source, and reports what has no counterpart */
  COPY_WRITE,         /* brings the target up to date */
  COPY_COMPARE,       /* ids, order, times, ETags, parts, checksums, headers, tags, ACLs, locks */
  COPY_COMPARE_BYTES, /* and the bytes of both sides */
};

enum copy_finding_kind {
  COPY_MISSING,     /* Compare: the target lacks the version. */
  COPY_DIFFERS,     /* The version is on both sides, and is not the same. */
  COPY_EXTRA,       /* An imported version is gone from the source, and was not deleted. */
  COPY_CONFLICT,    /* A client has written or deleted the key at the target, and that stays. */
  COPY_UNSUPPORTED, /* It cannot be copied, now or later: SSE-C, an archive, a kofn's limits. */
  COPY_FAILED,      /* It was not copied or compared this time. */
  COPY_NOTE,        /* No fault: a tier is left out, or only a replica has its current version. */
};

/* It is valid during the callback. */
struct copy_finding {
  enum copy_finding_kind kind;
  struct slice key;        /* empty: the bucket */
  struct slice version_id; /* empty: the key as a whole */
  const char *words;       /* why, for a person; it may quote a store */
  bool denied;             /* COPY_FAILED: the target refuses it until an operator steps in. */
  bool had_arrived;        /* The hook of that name knows the version, or the key's newest. */
  bool has_copy;           /* The target lists the version. */
  bool bytes_differ;       /* COPY_DIFFERS: The two have the same ETag, and other bytes. */
  uint64_t unsent_ms;      /* the date of the source's version if it has no copy, or 0 */
};

/* A version of the source, for a filter. */
struct copy_candidate {
  struct slice key, version_id;
  uint64_t time_ms;
  bool marker;
  struct slice tags; /* as in x-amz-tagging */
  struct slice etag;
  /* If it is the marker for a key that only the target has: the version that it would hide. */
  struct {
    uint64_t time_ms;
    bool exact;    /* The target tells copies from other objects, and their originals' times. */
    bool imported; /* The target has got it as a copy, and not from a client. */
  } hides;
};

/* The counters only grow, and may be read at any time. Versions include delete markers. */
struct copy_progress {
  uint64_t keys, versions, markers, bytes;    /* of the source, as far as it has been listed */
  uint64_t encrypted;                         /* Count: versions with SSE-S3 or SSE-KMS */
  uint64_t versions_done, bytes_done;         /* dealt with in any way, also in part: for a bar */
  uint64_t versions_copied, bytes_copied;     /* now at the target */
  uint64_t versions_compared, bytes_compared; /* Compare: without those that are left out */
  uint64_t bytes_moved;      /* read from the source, with repetitions: for a rate */
  uint64_t amended, deleted; /* versions of the target */
  uint64_t findings;         /* without notes */
};

enum copy_change {
  COPY_PUT_BACK,  /* A version that the target lacks gets its id and place again. */
  COPY_CREATE,    /* The source's current version is written as a new one, where none is current. */
  COPY_OVERWRITE, /* The same, over an object that differs. */
  COPY_DELETE,    /* Only the target has a current object, and that gets a plain DELETE. */
  COPY_KEEP,      /* The same without `deletes`, so nothing is done. */
  COPY_CHANGES
};

struct copy;
struct copy_version;

/* Makes copy_walk repair a kofn's bucket that clients use: it overrules their writes and deletions.
 * COPY_COMPARE only reports the changes that COPY_WRITE would make. */
struct copy_repair {
  uint64_t began_ms; /* A key that was written later is a conflict. */
  /* It may be NULL. `target` is the object that stops being current, or NULL. */
  void (*changed)(struct copy *copy, enum copy_change change, const struct copy_version *source,
                  const struct copy_version *target);
  void *arg;
  /* It may be NULL, and may wait. Returns why the target's current object must stay, or NULL. */
  const char *(*protects)(struct copy *copy, const struct copy_version *target);
  uint64_t counts[COPY_CHANGES];
};

/* Makes a copy restore a backup; see original.c. */
struct copy_restore {
  struct slice sse, kms_key, lock_mode; /* the bucket's defaults; each may be empty */
  uint64_t retention_ms;
  bool rights; /* The rule has followed every change, so no recorded ACL has been revoked unseen. */
  /* At another store: where records.c reads, and as of which time by that store's clock, or 0. */
  struct slice catalog_bucket;
  uint64_t at_ms;
};

/* Stores one note of up to UPLOAD_NOTE_BYTES_MAX for each key whose upload was interrupted, so that
 * any host can resume it. Both functions may wait. */
#define UPLOAD_NOTE_BYTES_MAX 60000
struct copy_uploads {
  bool (*put)(struct copy_uploads *uploads, struct slice key, struct slice note);
  /* Removes the key's note, if any, and appends it to `note`. With `cheaply` it may miss one that
   * another host has just stored. */
  void (*take)(struct copy_uploads *uploads, struct slice key, bool cheaply,
               struct byte_writer *note);
  const char *secret; /* It keys a note's hash of the ETag, and is not stored with the notes. */
};

/* What to do with one bucket. The caller embeds it, zeroes it and fills in the first three
 * paragraphs. All that it points to must live until copy_close. */
struct copy {
  struct copy_source source;
  struct remote_writable *target; /* may be NULL for COPY_COUNT */
  struct slice source_bucket, target_bucket;
  struct slice prefix; /* of the keys that copy_walk visits */
  struct slice after;  /* copy_walk skips the keys up to this one. */
  enum copy_mode mode;
  unsigned keys_max; /* that copy_walk works on at once; 0: the default */

  /* Versions are marked REPLICA, the source's own replicas are skipped, ACLs are left out, no lock
   * is shortened, and what only the target has is no finding. A kofn also gets the versions that
   * it lacks beneath newer ones. Without this the target must be a kofn. */
  bool replica;
  bool backup;          /* The target belongs to `kofn replicate add --all`. */
  bool passes_replicas; /* The source's own replicas are copied too. */
  /* Imported versions that the source no longer has are deleted. With `replica` no version is ever
   * deleted by its id: a key that is gone from a source without versioning gets a plain DELETE. */
  bool deletes;
  /* A version that only the target has is ignored, unless `had_arrived` knows it. */
  bool spares_other_imports;
  /* A target's bucket that lacks versioning or object lock gets what it can hold, as a replica
   * does. Without this the copy fails there. */
  bool fits_target;
  struct copy_repair *repair;         /* may be NULL */
  const struct copy_restore *restore; /* may be NULL */
  struct copy_uploads *uploads;       /* NULL: an interrupted upload starts over */
  /* For a replica at a target that keeps history. A version that the source lacks is recorded as
   * lost if it has come from the bucket with this identity. */
  struct id128 sender;
  bool complete; /* A replica from any sender counts as deleted if the source lacks it. */
  /* For a backup at another store: where deletions.c keeps its records, or NULL, and when the
   * source's bucket was created. */
  const char *catalog_bucket;
  uint64_t created_ms;

  /* Each hook may be NULL, and only the first six may wait.
   * A version for which it returns false is neither copied nor missed. */
  bool (*wanted)(struct copy *copy, const struct copy_candidate *candidate);
  /* Returns 0 if an object or a deletion may be sent, or else ERR_REFUSED or a transient error,
   * with `why`. `rights` is its FACT_RIGHTS. With `by_id` it is noncurrent, and has no copy yet. */
  int (*may_read)(struct copy *copy, const struct copy_candidate *version, struct slice rights,
                  bool by_id, char *why);
  void (*found)(struct copy *copy, const struct copy_finding *finding);
  /* Returns 1 if the source may have lost a version of that date by damage, 0, or an error. */
  int (*damaged_since)(struct copy *copy, uint64_t time_ms);
  /* Returns 1 if a restore has not finished filling the source, 0, or an error. */
  int (*is_being_restored)(struct copy *copy);
  /* Runs just before a key is deleted, hidden or given a tombstone. Returns 1 if the caller will
   * have that done later, 0, or an error. */
  int (*defers_deletion)(struct copy *copy, struct slice key, bool of_walk);
  /* Runs for each version that has been written, or that was found at the target. */
  void (*arrived)(struct copy *copy, const struct copy_candidate *version);
  /* Runs right before that if a written version matches its ETag, or if nothing confirms it. */
  void (*etag_checked)(struct copy *copy, const struct copy_candidate *version, bool matches);
  /* Runs for each written or checked version whose tags or user metadata the target drops. */
  void (*stripped)(struct copy *copy);
  /* Runs after each request that changes a key at the target, also in a cancelled fiber. One that
   * is `in_doubt` may still take effect, even after later ones. */
  void (*wrote)(struct copy *copy, struct slice key, bool in_doubt);
  /* Returns whether a version that the target lacks has `arrived` in an earlier run.
   * It is then a conflict, and is not copied again. */
  bool (*had_arrived)(struct copy *copy, const struct copy_candidate *version);
  /* Optional, for a target that lacks the source's versioning. The first is told whether the key's
   * current version has arrived as a removal, and the second returns what it was last told. */
  void (*current_arrived)(struct copy *copy, struct slice key, bool removed);
  bool (*had_removed)(struct copy *copy, struct slice key);
  /* Returns whether a version that the target lacks has surely never arrived. It then goes beneath
   * newer ones at a kofn, and cannot have expired at another store. */
  bool (*was_skipped)(struct copy *copy, const struct copy_candidate *version);
  /* Returns whether its change may have made an old version `wanted`. */
  bool (*is_newly_wanted)(struct copy *copy, const struct copy_candidate *version);
  /* Runs now and then in copy_walk, when it has dealt with all keys up to this one. */
  void (*passed)(struct copy *copy, struct slice key);
  /* Runs for each encrypted version of the source. Only SSE-KMS gives a name. */
  void (*key_used)(struct copy *copy, struct slice name);
  /* Returns whether the permanent deletions of a key are to be recorded. */
  bool (*follows_losses)(struct copy *copy, struct slice key);
  /* Returns whether an undelete or a rollback by id is to reach a target that is no kofn. */
  bool (*follows_current)(struct copy *copy);

  struct copy_progress progress;
  struct copy_state *state; /* belongs to this room */
};

/* Sends nothing yet. The first call below asks both stores what they are and whether the buckets
 * have versions, and later calls ask again after a minute or a failure. */
void copy_open(struct copy *copy);
/* These return what the last survey has found, or all zero. */
const struct store_traits *copy_source_traits(const struct copy *copy);
const struct store_traits *copy_target_traits(const struct copy *copy);
/* No call may be running. It is safe on a copy that is not open. */
void copy_close(struct copy *copy);

/* These return 0 if the work has ended without a finding of the kind COPY_FAILED, and otherwise
 * ERR_UNAVAILABLE, which is worth a retry. In a cancelled fiber they abort their open uploads and
 * return ERR_CANCELLED. Any number may run at once, and they take turns at each key. Two different
 * `struct copy` must not write the same key to a target that is no kofn.
 *
 * copy_key copies all versions that the target lacks. Of those that it has, it looks for changed
 * tags and locks in the version `changed_id` ("null" is an id), or in all if that is empty. */
_waits_ int copy_key(struct copy *copy, struct slice key, struct slice changed_id);
/* Is copy_key for a version that is probably the key's newest, and whose older ones are copied. If
 * a read of the source confirms that, a small new key goes to a kofn without any list. */
_waits_ int copy_newest(struct copy *copy, const struct copy_candidate *version, uint64_t size);
/* Is copy_key for a key that a late write may have changed at the target. If that write hides the
 * source's current version there, the version is sent again. A client's object stays. */
_waits_ int copy_recheck(struct copy *copy, struct slice key);
/* Records a permanent deletion, if the target keeps history. It copies no new version, except
 * with `follows_current`. */
_waits_ int copy_loss(struct copy *copy, struct slice key, struct slice id);
_waits_ int copy_walk(struct copy *copy);
/* Returns true if one of a failed key's newest versions would fail again. If the target has denied
 * the key, the version needs an encryption that the target has just refused. Otherwise it can never
 * be read, as with SSE-C. It asks only the source, and returns false in doubt. */
_waits_ bool copy_retry_is_futile(struct copy *copy, struct slice key, bool was_denied);

enum copy_redo_result {
  REDO_RIGHT,
  REDO_REPLACED,
  REDO_ADDED,
  REDO_SUPERSEDED, /* A client has replaced or deleted it. */
  REDO_ABSENT,     /* The target lacks it, and `may_add` is not set. */
  REDO_WRONG,      /* The target keeps other bytes, for the reason in `why`. */
  REDO_FAILED,     /* See `why`. */
  REDO_RESULTS
};

/* A version that an earlier import into a kofn may have left out, or copied with wrong bytes. A
 * wrong copy is replaced with the same id, time and place, and keeps its tags, ACL and lock. */
struct copy_redo {
  struct slice key, id;
  bool proves_itself; /* If the target has a copy, that is right. */
  bool may_add;       /* It has never been copied. */
  /* Stores `kept` durably, or removes it if it is empty. */
  int (*keep)(struct copy_redo *job);
  /* What the copy had, while a replacement is unfinished. The caller loads and frees it. */
  struct byte_writer kept;

  bool unproven;     /* The source cannot confirm its own bytes. */
  bool is_permanent; /* REDO_WRONG and REDO_FAILED: another try would end in the same way. */
  char why[REMOTE_WORDS_BYTES + 256];
};
/* The copy needs `had_arrived`. Calls for the same key must not overlap. */
_waits_ enum copy_redo_result copy_redo(struct copy *copy, struct copy_redo *job);

/* Returns "missing", "differs", "extra", "conflict", "unsupported", "failed" or "note". */
const char *copy_finding_name(enum copy_finding_kind kind);

#endif
