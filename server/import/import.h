/* import.h: copies the users, settings and objects of another store into a running cluster.
 *
 *   options -> import_perform -+-> hooks: each finding, change and bucket, and the progress
 *                              +-> result: the totals
 *
 * A bucket may have millions of findings, so each goes to the caller at once and none is kept. */
#ifndef KOFN_SERVER_IMPORT_IMPORT_H
#define KOFN_SERVER_IMPORT_IMPORT_H

#include "server/catalog/model.h"
#include "server/client/admin_client.h"
#include "server/client/sentence.h"
#include "server/import/ledger.h"

struct import_options {
  const char *address;            /* of kofn's admin port */
  const char *endpoint, *ca_file; /* of kofn's S3 service; both may be NULL */
  /* The source is a URL or an alias of mc, or else the drives of a stopped MinIO. */
  const char *from, *profile, *from_ca_file;
  char *const *drives;
  unsigned drive_count;
  const char **buckets;      /* It ends with NULL. Without a list, all buckets are imported. */
  uint64_t bytes_per_second; /* 0: no limit */
  /* These mean what the options of `kofn import` mean. */
  bool plan, verify, verify_bytes, repair, deletes, force, yes, objects_only, listed_only;
  bool finish, reopen; /* These need exactly one bucket. */
  bool unattended;     /* A run that would have to ask is refused. */

  /* The rest is for a migration in place, whose caller keeps the ledgers and judges the findings.
   * Such a run asks nothing, and gives no verdict. */
  bool in_place;
  /* A plan changes nothing. It has the findings that are known without a copy, and ends each bucket
   * that an import would walk. */
  enum import_scope { IMPORT_ALL, IMPORT_PLAN_SETTINGS, IMPORT_PLAN_ALL } scope;
  const struct copy_progress *whole; /* the source's versions and bytes, for the time left */
  unsigned volume_flags;             /* enum minio_open_flags */
  bool has_served; /* The host has had clients, so the server's settings are only notes. */
  /* A repair adds no version that would lack a disputed lock. With this, it handles only those. */
  bool repairs_disputed;
};

enum import_finding_kind {
  IMPORT_MISSING = COPY_MISSING,
  IMPORT_DIFFERS = COPY_DIFFERS,
  IMPORT_EXTRA = COPY_EXTRA,
  IMPORT_CONFLICT = COPY_CONFLICT,
  IMPORT_UNSUPPORTED = COPY_UNSUPPORTED,
  IMPORT_FAILED = COPY_FAILED,
  IMPORT_NOTE = COPY_NOTE,
  IMPORT_LEFT, /* The run has decided not to import it. */
};

/* It is valid during the hook, and all its texts are UTF-8. */
struct import_finding {
  enum import_finding_kind kind;
  const char *noun; /* "object", "source", "access", or one of catalog_entry_nouns */
  const char *name; /* of an object: its bucket's. The bucket "*" is the whole server. */
  const char *why;
  const char *key, *version_id; /* NULL if it is about no single key or version */
  bool is_warning;              /* The note is about a policy that means the same on both sides. */
  bool is_unverified;           /* Nothing confirms the bytes that the note is about. */
  struct {
    const char *request, *access_key; /* `request` is NULL unless the noun is "access". */
    int source_status, status;
  } access;
};

struct import_progress {
  enum import_phase {
    IMPORT_COUNTING,
    IMPORT_WALKING, /* It copies or compares. */
    IMPORT_REPAIRING,
    IMPORT_SEARCHING, /* for the keys that MinIO hides */
    IMPORT_PROBING,   /* It compares access. */
  } phase;
  const char *bucket;
  uint64_t done;    /* versions; a repair counts keys, and a comparison of access buckets */
  uint64_t buckets; /* of that comparison */
  uint64_t bytes;   /* that have been counted; in a walk, per second */
  double share;     /* of a walk, from 0 to 1; negative if that is unknown */
  long long seconds_left;
};

/* The caller embeds this. Each hook may be NULL. */
struct import_hooks {
  /* What one of these does not take is printed as text. */
  void (*finding)(struct import_hooks *h, const struct import_finding *finding);
  void (*progress)(struct import_hooks *h, const struct import_progress *progress);
  void (*change)(struct import_hooks *h, json_t *change); /* one of a catalog's plan */
  void (*bucket_summed)(struct import_hooks *h, const char *name, const struct copy_progress *sum);
  void (*configuration)(struct import_hooks *h, struct slice yaml); /* what kofn lacks, if any */
  void (*summary)(struct import_hooks *h, const char *words);       /* a part of the result */

  /* The others are for a migration in place. */
  void (*bucket_began)(struct import_hooks *h, const char *name);
  void (*bucket_ended)(struct import_hooks *h, const char *name);
  /* These two are the hooks of struct copy, for the bucket that has begun. */
  void (*arrived)(struct import_hooks *h, const struct copy_candidate *version);
  bool (*had_arrived)(struct import_hooks *h, const struct copy_candidate *version);
  /* Sees a finding of that bucket first, and may change it. Returns false to drop it. */
  bool (*screen)(struct import_hooks *h, struct copy_finding *finding);
  /* A repair needs this one. It opens the ledger for the results, also if the bucket is gone. */
  void (*repair_ledger_open)(struct import_hooks *h, const char *bucket, struct ledger *l);
};

struct import_result {
  uint64_t findings, notes; /* The warnings of policies count as neither. */
  uint64_t faults;          /* the findings that another copy may remove */
  /* Further members of the JSON report, or NULL. Only `plan` and `finish` give the caller any. */
  json_t *more;
  char error[2 * CATALOG_WORDS_BYTES]; /* why the run has ended early, or "" */
  bool has_begun;                      /* The options have named a usable source. */
  bool has_total, has_verdict;
  struct copy_progress total;
  bool skips_hidden;  /* Some bucket has not been searched for the keys that MinIO hides. */
  bool has_undeleted; /* `deletes` would remove a user, key, group or policy. */
  struct import_space {
    enum { IMPORT_SPACE_UNKNOWN, IMPORT_FITS, IMPORT_DOES_NOT_FIT } verdict;
    long long needed_bytes, free_bytes;
  } space; /* of `plan` */
  struct {
    bool is_compared;
    uint64_t access_keys, buckets, requests, different;
  } access;
  struct {
    bool has_ended;
    bool is_complete; /* Every version on the drives has been migrated. */
    uint64_t replaced, added, not_repaired;
  } repair;
};

/* Runs an import on an event loop of its own, and catches SIGINT and SIGTERM. It returns an exit
 * status, always fills `result`, and prints why it ends early. A migration in place returns CMD_OK
 * if it has reached its end, whatever it has found. */
_must_check_ int import_perform(const struct import_options *options, struct import_hooks *hooks,
                                struct import_result *result);
/* Gives a volume's notices to the hook for findings, as a migration in place would. */
struct minio_volume;
void import_notices_report(struct minio_volume *volume, struct import_hooks *hooks);

/* Returns "missing", "left" and so on. */
const char *import_finding_name(enum import_finding_kind kind);
void import_finding_print(const struct import_finding *finding);
/* Appends the text of the bar. It names no bucket if progress->bucket is NULL. */
void import_progress_words(struct sentence *s, const struct import_progress *progress);

#endif
