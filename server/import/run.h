/* run.h: the state of one import, and the steps that import.c puts in order.
 *
 * A step that returns an exit status has printed the reason unless that is CMD_OK. */
#ifndef KOFN_SERVER_IMPORT_RUN_H
#define KOFN_SERVER_IMPORT_RUN_H

#include <limits.h>
#include <signal.h>

#include "server/client/answer.h"
#include "server/copy/copy.h"
#include "server/import/merge.h"
#include "server/import/needs.h"
#include "server/import/rules.h"

#define IMPORT_SOURCE_ID_BYTES 17
#define IMPORT_STAMP_BYTES 40

struct import_run {
  const struct import_options *o;
  struct import_hooks *hooks;
  const char *command; /* for messages; `kofn site restore` shares these steps */
  int exit_status;
  struct import_result result;
  uint64_t began_ms;                      /* by the loop's clock */
  json_t *profile;                        /* of the source; see import_profile_read */
  const struct config_remote *configured; /* the source as a remote of this host, or NULL */
  struct remote *source;
  struct remote_writable *target;
  struct minio_volume *volume; /* With --from-drives, these two take the place of `source`. */
  struct minio_source *drives;
  bool has_master_key;
  /* The host's S3 port is on this machine, so no request leaves it. Its certificate is then not
   * verified, and may be a private one, or be made for the clients' name of the cluster. */
  bool trusts_target;

  json_t *status, *s3;     /* what kofn's admin port says of the cluster, and of its S3 service */
  json_t *own_key;         /* the key that this run has made for itself, or NULL */
  json_t *beside_minio;    /* {"k", "m"} of the default pool, if kofn shares MinIO's disks */
  json_t *cluster;         /* kofn's catalog when it was last read */
  json_t *base, *recorded; /* see import/merge.h */
  bool has_base_file, discards_base;

  struct import_found found;
  json_t *offered; /* found.catalog before the plan has left anything out */
  struct import_needs needs;
  char refusal[2 * CATALOG_WORDS_BYTES]; /* why kofn cannot take the source's settings, or "" */
  bool of_minio, knows_users;
  bool keeps_gone; /* --finish deletes no objects, because that would erase most of the bucket. */
  json_t *usage;   /* what MinIO's scanner has counted, or NULL */
  json_t *late;    /* the set of the buckets whose ledger this run has found missing */
  json_t *ended;   /* the set of the buckets whose walk has reached its end */
  json_t *counted; /* {"bytes", "versions", "ms"} of each bucket that has been counted */
  json_t *mark;    /* of the bucket that --finish names, if it is finished already */
  uint64_t newest_ms; /* the time of the newest version that has been found on both sides */

  bool bar_is_shown;
  uint64_t line_ms; /* when the progress was last printed without a terminal */
};

/* Set by SIGINT and SIGTERM. */
extern volatile sig_atomic_t import_stopped;
/* import.c: has the first of these signals set import_stopped. The second ends the process. */
void import_signals_catch(void);
/* Asks the operator unless --yes is given. r->target is closed meanwhile. */
_must_check_ _waits_ int import_confirm(struct import_run *r);
/* Finds the source's key pair or drives, runs steps(r) in a fiber, frees what `r` holds, and
 * returns r->exit_status. The caller sets the first three members, and zeroes the rest. */
_must_check_ int import_run_steps(struct import_run *r, void (*steps)(void *r));

/* profile.c: sets r->profile to {"url", "access_key", "secret_key", "token", "region", "ca_file"},
 * of which the last three may be missing. */
_must_check_ int import_profile_read(struct import_run *r);

/* source.c: connects to the source, and fills r->found. */
_must_check_ _waits_ int import_source_read(struct import_run *r);
/* Only opens r->source, and fails soon if nothing answers there. */
_must_check_ _waits_ int import_source_connect(struct import_run *r);
_must_check_ _waits_ int import_buckets_list(struct import_run *r, json_t *names);
/* Reduces the set to the buckets that --bucket names. */
_must_check_ _waits_ int import_buckets_choose(struct import_run *r, json_t *names);
/* Returns the name in a bucket as people type it, such as s3://photos/. */
struct slice import_bucket_name(const char *typed);
/* Adds an answer to ListBuckets to the set `names`, and leaves the next page's token in `token`. It
 * sets *of_minio if the answer has MinIO's owner, and returns false if it is no such list. */
bool import_bucket_page_parse(struct slice xml, json_t *names, struct byte_writer *token,
                              bool *of_minio);

/* drives.c: opens r->volume and r->drives, and sets r->profile. */
_must_check_ int import_drives_open(struct import_run *r);
void import_drives_close(struct import_run *r);
_must_check_ int import_drives_buckets_list(struct import_run *r, json_t *names);
_waits_ void import_drives_users_read(struct import_run *r);
/* Fills r->needs.variables. */
_must_check_ int import_drives_config_read(struct import_run *r);
/* These do nothing for another source. The first fails if MinIO has written meanwhile, and the
 * second names the damage that the reader has met. */
_must_check_ int import_drives_check(struct import_run *r);
void import_drives_report(struct import_run *r);

/* minio.c: sends a GET, and returns its status, or 0 if no answer has come that lasts. */
_waits_ int import_minio_ask(struct import_run *r, const char *key, struct remote_call *call);
/* Returns true only if the source is known to have no keys for SSE-S3 and SSE-KMS. */
_waits_ bool import_minio_lacks_kms(struct import_run *r);
/* Fills r->needs.variables, and notes what the key may not read. */
_waits_ void import_minio_config_read(struct import_run *r);
/* Names in r->found what those variables set up, and kofn does not take over. */
void import_minio_settings_name(struct import_run *r);
/* Refuses r->target, which is at `url`, if it names another cluster than the admin port. */
_must_check_ _waits_ int import_minio_cluster_check(struct import_run *r, const char *url);
/* Returns the bytes on MinIO's disks for each byte of an object, or 1 if that is unknown. */
_waits_ double import_minio_overhead(struct import_run *r);
/* Sets r->usage. */
_waits_ void import_minio_usage_read(struct import_run *r);
/* Notes in r->found if MinIO has counted more keys than the bucket's whole list has shown. */
void import_minio_count_check(struct import_run *r, const char *bucket, uint64_t listed);
/* Names in r->found the policies that keep MinIO from exporting its users. */
_waits_ void import_minio_policies_name(struct import_run *r);

/* hidden.c: reports the keys that a running MinIO does not list, or sets `skips_hidden`. A copy
 * does not search, because it could not copy them. `keys` is the number of listed keys. */
_waits_ void import_hidden_search(struct import_run *r, const char *bucket, uint64_t keys);

/* target.c: asks kofn about itself. */
_must_check_ int import_target_ask(struct import_run *r);
/* Opens r->target with a key of root. */
_must_check_ _waits_ int import_target_open(struct import_run *r);
void import_target_close(struct import_run *r);
/* Returns one of kofn's buckets, for listing. */
struct copy_store import_target_store(const struct import_run *r, const char *bucket);
/* Returns whether a catalog's access key is one that a run has made for itself. */
bool import_key_is_temporary(const json_t *key);
/* Returns whether kofn's S3 service accepts the source's key pair. */
_waits_ bool import_target_knows_pair(struct import_run *r);

/* settings.c: reads r->cluster and r->base. */
_must_check_ int import_settings_read(struct import_run *r);
_must_check_ int import_cluster_read(struct import_run *r); /* only r->cluster */
/* Changes nothing. It leaves out what kofn would refuse, and returns the changes that remain. The
 * caller owns them. If no import can do without what is left out, it sets r->refusal. */
_must_check_ _waits_ int import_settings_plan(struct import_run *r, json_t **ret_changes);
/* Fails if the planned changes may undo what was revoked after an import whose base is missing, and
 * fills r->late. r->target must be open. */
_must_check_ _waits_ int import_base_check(struct import_run *r, const json_t *changes);
_must_check_ int import_settings_apply(struct import_run *r, enum import_stage stage);
/* Opens the ledger of a bucket, which lies beside the base. A failure stands in l->err. */
void import_ledger_open(const struct import_run *r, const char *bucket, struct ledger *l);
/* Returns when the bucket was created in kofn, or 0 if that is unknown. */
uint64_t import_bucket_created_ms(const struct import_run *r, const char *bucket);
/* Gives the ledger's path, and makes only its folder. */
_must_check_ int import_ledger_path(const struct import_run *r, const char *bucket,
                                    char out[PATH_MAX]);
/* Gives the hash of the source's address that names its state files. */
void import_source_id(const struct import_run *r, char out[IMPORT_SOURCE_ID_BYTES]);
/* Returns whether the ledgers of other addresses have these stamps, and no version of the source.
 * With NULL, they must have all that was imported into kofn's bucket instead of the stamps. */
_waits_ bool import_is_of_other_sources(struct import_run *r, const char *bucket, json_t *stamps);

/* record.c: reads r->recorded for the entries of the source and the base. */
_must_check_ int import_recorded_read(struct import_run *r);
/* Stores how `next` differs from r->recorded. */
_must_check_ int import_recorded_write(struct import_run *r, const json_t *next);

/* What the cluster knows of the runs that have copied into one bucket. */
struct import_runs {
  char name[128], stamp[IMPORT_STAMP_BYTES];
  uint64_t began_ms, renewed_ms;
  bool is_recorded;
  json_t *missed;       /* the stamps that the ledger lacks */
  uint64_t newest_ms;   /* No copied version is newer. The caller raises it. */
  uint64_t restored_ms; /* The bucket came from a backup then, without tombstones; or 0. */
};
/* These enclose a copy. The second frees `runs`, and does nothing if the first has failed. */
_must_check_ int import_runs_begin(struct import_run *r, const char *bucket, uint64_t created_ms,
                                   struct ledger *l, struct import_runs *runs);
_must_check_ int import_runs_end(struct import_run *r, struct import_runs *runs, struct ledger *l,
                                 bool has_caught_up);
/* Renews the run's lease when that is due. It does nothing outside those two calls. */
void import_runs_renew(struct import_run *r, struct import_runs *runs, struct ledger *l);
/* Records a copy that no ledger knows: a migration in place, or whatever preceded a restore. */
_must_check_ int import_runs_add(struct import_run *r, const char *bucket, uint64_t newest_ms,
                                 bool is_restore);
_must_check_ int import_bucket_was_restored(struct import_run *r, const char *bucket,
                                            bool *ret_restored);
bool import_ledger_has_stamp(struct ledger *l, const char *stamp);

/* These read the marks of finished buckets into `marks` under their names, and write one or a JSON
 * null. The first prints no reason if it is `quiet`. */
_must_check_ int import_marks_read(struct import_run *r, const json_t *buckets, bool quiet,
                                   json_t *marks);
_must_check_ int import_mark_write(struct import_run *r, const char *bucket, json_t *mark);

/* finish.c: takes the finished buckets out of a set, and obeys --reopen. */
_must_check_ int import_finished_skip(struct import_run *r, json_t *names);
/* Returns false also if kofn cannot tell. */
bool import_is_finished(struct import_run *r, const char *bucket, uint64_t created_ms);
/* Marks the bucket after its comparison, unless r->mark is set, and says how to free it. */
_must_check_ _waits_ int import_finish(struct import_run *r);

/* space.c: judges whether the counted buckets fit. With `one_by_one`, it reports their order. */
_waits_ struct import_space import_space_plan(struct import_run *r, bool one_by_one);

/* repair.c: the steps of --repair, for import_run_steps. */
_waits_ void import_repair_steps(void *r);

/* emptied.c: asks if --delete would remove most of a bucket or folder. r->target must be open. */
_must_check_ _waits_ int import_deletions_confirm(struct import_run *r);

/* objects.c: walks every bucket, and adds up what it has done. `whole` is the result of a count,
 * for the bar, or NULL. A quiet walk reports only failures. */
_must_check_ _waits_ int import_walk(struct import_run *r, enum copy_mode mode, bool quiet,
                                     const struct copy_progress *whole,
                                     struct copy_progress *ret_sum);
struct copy_source import_copy_source(const struct import_run *r);
/* Walks a copy that the caller has set up, with the bar and the findings. It sets the copy's
 * progress and adds it to `sum`, and sets *failed after a failure that is worth another run. */
_must_check_ _waits_ int import_walk_one(struct import_run *r, const char *bucket,
                                         struct copy *copy, struct copy_progress *sum,
                                         bool *failed);

/* access.c: compares who may read what. r->target must be open. */
_must_check_ _waits_ int import_access_compare(struct import_run *r);

/* report.c: each of these goes to its hook, or is printed. */
void import_report_progress(struct import_run *r, const struct import_progress *p);
void import_report_finding(struct import_run *r, struct import_finding f);
/* Without a key, the finding is about the bucket. */
void import_report_object(struct import_run *r, enum import_finding_kind kind, const char *bucket,
                          struct slice key, struct slice version_id, const char *why);
/* `change` is one of a catalog's plan. */
void import_report_change(struct import_run *r, const json_t *change, bool made);
void import_report_bucket(struct import_run *r, const char *name, enum copy_mode mode,
                          const struct copy_progress *p);
/* The text is wrapped behind `lead`, or is one line if that is NULL. */
void import_report_summary(struct import_run *r, const char *lead, const char *fmt, ...)
    _printf_(3, 4);
/* Appends what a walk has counted and done. */
void import_report_words(struct sentence *s, enum copy_mode mode, const struct copy_progress *p);
/* Prints why the run ends, and returns `status`. */
int import_report_error(struct import_run *r, int status, const char *fmt, ...) _printf_(3, 4);
/* Reports what r->found has left out and noted, and the configuration that kofn lacks. */
void import_report_found(struct import_run *r);
/* Takes the bar off the terminal, so that a line can be printed. */
void import_bar_clear(struct import_run *r);

static inline bool import_bucket_is_locked(const struct import_run *r, const char *bucket) {
  return flag_of(catalog_entry(r->found.catalog, CATALOG_BUCKETS, bucket), "object_lock");
}

static inline bool import_only_reads(const struct import_run *r) {
  return r->o->plan || r->o->verify || r->o->verify_bytes;
}

static inline struct slice answer_of(const struct remote_call *call) {
  return slice_of(call->answer.data, call->answer.len);
}

static inline const char *text_if_set(const json_t *o, const char *name) {
  return text_of(o, name)[0] ? text_of(o, name) : nullptr;
}

#endif
