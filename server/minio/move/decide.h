/* decide.h: the decisions of a start on MinIO's volumes, and of `kofn minio remove`.
 *
 * They follow from the record, the options and facts that the caller has gathered. Nothing here
 * does I/O. */
#ifndef KOFN_SERVER_MINIO_MOVE_DECIDE_H
#define KOFN_SERVER_MINIO_MOVE_DECIDE_H

#include "server/minio/files/move_record.h"

#define MOVE_ACCEPT "KOFN_MOVE_ACCEPT"
#define MOVE_AGAIN "KOFN_MOVE_AGAIN"
#define MOVE_LATER "KOFN_MOVE_LATER"
#define MOVE_TRUST "KOFN_MOVE_TRUST_RECORD"

/* ---- a start ---- */

/* The values of the four variables above. */
struct move_options {
  const char *accept; /* a code, or "" */
  bool again, later, trusts_record;
};

/* A code is a letter, seven digits for MinIO's files and the findings before the copy, and six more
 * if the copy has added any. So a code that stays in a Compose file accepts nothing else later, and
 * YAML does not take it for a number. The letter is k to keep what MinIO has deleted, or d. */
bool code_is_given(const char *code, const struct move_options *o);
bool code_permits_copy(const char *code, const struct move_options *o);

struct move_facts {
  bool has_source;     /* A volume has MinIO's files, and is not retired. */
  bool matches_stamps; /* MinIO has not run since the record was written. */
  bool refusal_stands; /* Nothing has changed since the record's refusal. */
  bool state_is_back;  /* The import's state was lost, and its disk has returned. */
};

enum move_start {
  MOVE_SERVE,
  MOVE_REPEAT_QUESTION, /* Refuse with the lines of the record's refusal. */
  MOVE_MEASURE_SPACE,   /* Refuse if the record's counts still do not fit; otherwise attempt. */
  MOVE_ATTEMPT,         /* Take the lock, and recheck, migrate or resume. */
};
enum move_start move_start_decide(const struct move_record *r, const struct move_options *o,
                                  struct move_facts facts);

/* Returns whether the last attempt has ended, and has left out nothing that is not accepted. */
bool move_is_accepted(const struct move_record *r, const struct move_options *o);
/* Returns whether an attempt can skip the survey and the copy. */
bool move_is_current(const struct move_record *r, const struct move_options *o,
                     struct move_facts facts);

enum move_recheck { RECHECK_NONE, RECHECK_NOW, RECHECK_LATER };
/* Decides about the repair of what release 0.4.0 has misread. */
enum move_recheck move_recheck_decide(const struct move_record *r, const struct move_options *o,
                                      struct move_facts facts);

/* ---- a removal ---- */

struct version_facts {
  /* An earlier run has released the key. In FS mode that does not count for a file, which is never
   * half removed, and whose name any program may have given to a new file. */
  bool was_released, is_fs_file;
  bool is_unreadable, is_marker;
  bool is_equal;     /* kofn has the same bytes. */
  bool was_migrated; /* The ledger has it. */
  bool ledger_is_lost;
  bool is_doubted;     /* The repair has marked it in the ledger. */
  bool awaits_recheck; /* Release 0.4.0 may have misread it, and the repair is still due. */
  bool proves_itself;  /* It has an ETag or a checksum that can be verified. */
};

enum version_verdict {
  VERSION_GOES,
  VERSION_GOES_IF_PARITY_AGREES,
  /* The key stays. */
  VERSION_UNREADABLE,
  VERSION_NEVER_MIGRATED,
  VERSION_NOT_RECORDED,
  VERSION_MISREAD,
};
enum version_verdict removal_version_decide(struct version_facts v);

struct file_facts {
  bool is_kept, is_released; /* of the key that it belongs to */
  bool is_late;              /* It has changed since the removal began. */
  bool bucket_is_judged;     /* Every key of its bucket has been seen. */
  bool fs_mode, force;
};

enum file_verdict {
  FILE_GOES,
  FILE_STAYS_WITH_KEY,
  FILE_LEFTOVER, /* It stays, and belongs to no key. */
  FILE_UNJUDGED, /* It stays, and may belong to a key. */
};
enum file_verdict removal_file_decide(struct file_facts f);

struct removal_tally {
  uint64_t removable_keys, kept_keys;
  uint64_t leftovers, unjudged; /* directories that stay, besides those of the kept keys */
  bool has_unmigrated_settings; /* or users, or locks of verified versions */
  bool keeps_misread;           /* A kept key has a version that release 0.4.0 may have misread. */
};

/* Returns why a first run must not retire the volumes, or NULL. */
const char *removal_objection(const struct move_record *r, const struct removal_tally *t);
/* The objects that stay can be read only with MinIO's settings. */
bool removal_keeps_settings(const struct removal_tally *t, bool force);

#endif
