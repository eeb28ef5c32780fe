/* run.h: the state of one `kofn site restore`, and the steps that restore.c puts in order.
 *
 * A step that returns an exit status has printed the reason unless that is CMD_OK. */
#ifndef KOFN_SERVER_RESTORE_RUN_H
#define KOFN_SERVER_RESTORE_RUN_H

#include "config/base/alloc.h"
#include "config/base/config_types.h"
#include "server/catalog/cluster/sealed.h"
#include "server/client/moment.h"
#include "server/import/run.h"
#include "server/restore/restore.h"

#define FAIL(r, ...) import_report_error(&(r)->run, CMD_FAILED, __VA_ARGS__)
#define REFUSE(r, ...) import_report_error(&(r)->run, CMD_REFUSED, __VA_ARGS__)

struct point_place;

struct restore {
  struct import_run run; /* the two stores, the cluster's catalog and the report */
  const struct restore_options *o;
  uint64_t at_ms;     /* 0: the latest state */
  uint64_t began_ms;  /* by the host's clock */
  uint64_t repair_ms; /* A repair keeps the keys that have a later date. */
  json_t *remotes;    /* of the cluster's configuration, as the admin port lists them */
  json_t *facts;      /* see struct restore_result */
  json_t *record;     /* see restore.c */
  struct slice key;   /* the catalog_key, or empty */
  uint8_t key_bytes[CONFIG_SECRET_BYTES_MAX + 1]; /* of --key-file */
  struct catalog_key point_key; /* check.c derives it, and sets the next member. */
  bool has_point_key;

  json_t *copy;               /* the chosen copy of the catalog, or NULL; see catalogs.c */
  json_t *catalog;            /* borrowed from `copy` */
  json_t *point;              /* the recovery point, or NULL */
  long long young_generation; /* It has no point yet, so `point` is that of its origin; or 0. */
  bool lacks_point;           /* The backup had begun by --at, but had not reached a point. */
  bool lacks_key;             /* A repair has no catalog_key, so it cannot read the points. */
  bool rebuilds;              /* The cluster is new, and takes the place of the lost one. */
  json_t *wanted;             /* a catalog of the entries that this run brings back */
  /* The copies to read. Each is {"bucket", "target", "prefix", "complete"}. A bucket that
   * `wanted` has is filled, and any other is repaired. */
  json_t *sources;
  struct copy_progress sum;
  bool has_history;  /* Some copy is in a bucket of `kofn site prepare`. */
  bool has_failures; /* that another run may not have */
};

/* filled.c: sets `was_filled` in sources that need no second fill. */
void restore_filled_resume(struct restore *r);
/* Notes the wanted buckets in r->record, if this run has found them all complete. */
void restore_filled_note(struct restore *r);

/* catalogs.c: sets r->copy and r->catalog. `place` is as for --catalog, or NULL. */
_must_check_ _waits_ int restore_catalog_find(struct restore *r, const char *place);
/* Returns a new array with the catalogs of the other clusters whose objects this run reads, or
 * NULL. An earlier cluster's catalog that cannot be read is a finding. */
_waits_ json_t *restore_predecessors_find(struct restore *r);

/* point.c: sets r->point, and replaces r->copy with its catalog. `choice` is that of an unfinished
 * run, or NULL. */
_must_check_ _waits_ int restore_point_find(struct restore *r, const json_t *choice);
bool restore_has_backup(const json_t *catalog, const char *remote);
struct point_place restore_point_place(const struct restore *r, const char *cluster);
void restore_point_print(struct restore *r);
/* Returns the order in time of the chosen catalog and the point's own, like strcmp. */
int restore_catalog_order(const struct restore *r);
/* Reports that a bucket, or "*", had no point yet. */
void restore_unfinished_report(struct restore *r, const char *bucket, const char *cause);

/* check.c: returns when a copy was at the point, by its store's clock, or 0. */
uint64_t restore_point_cut(const struct restore *r, const json_t *source);
/* Returns whether the point shows that only the backup's rule wrote to a copy. */
bool restore_point_is_exclusive(const struct restore *r, const json_t *source);
/* Reports how a copy differs from the point, and sets its "has_later". False is a failure. */
_waits_ bool restore_point_check(struct restore *r, json_t *source);
/* Reports how the filled bucket differs from the point, if its copy had all of that. */
_waits_ void restore_result_check(struct restore *r, json_t *source, bool with_noncurrent);
void restore_result_print(const struct restore *r);

/* sources.c: returns whether one of r->remotes has the address of --from. */
bool restore_is_source(const struct restore *r, const json_t *remote);
/* Returns the remote with that URL, or NULL. Of several, it must be the only one with a catalog. */
const struct config_remote *restore_remote_configured(const struct config *config, const char *url);
/* Adds a bucket's copies to r->sources, and reports what its rules leave out. */
_must_check_ int restore_sources_add(struct restore *r, const char *bucket, const json_t *entry);

/* settings.c: these add to r->wanted. */
void restore_accounts_want(struct restore *r);
/* A cluster in use gets no accounts, but must reserve the names in the wanted buckets' policies. */
void restore_names_want(struct restore *r);
void restore_bucket_want(struct restore *r, const char *bucket);
/* Reports the users and access keys that the backup shows as revoked, and refuses a new cluster
 * that has any. */
_must_check_ _waits_ int restore_revived_check(struct restore *r);
/* Drops all wanted rules, because their copies are another cluster's. */
void restore_rules_drop(struct restore *r);
/* Gives the wanted access keys new secrets, and writes them to the file of --new-secrets. */
_must_check_ int restore_secrets_replace(struct restore *r);
enum restore_stage { RESTORE_PLAN, RESTORE_BEFORE_OBJECTS, RESTORE_AFTER_OBJECTS };
_must_check_ int restore_settings_send(struct restore *r, enum restore_stage stage);

/* objects.c: gives a bucket of this cluster that has objects, if there is one. */
_must_check_ _waits_ int restore_filled_find(struct restore *r, const char **ret_bucket);
/* Refuses an --at whose versions may have expired. With --force that is only a finding. */
_must_check_ _waits_ int restore_expiry_check(struct restore *r);
/* Counts or copies the versions of the wanted buckets into r->sum. */
_must_check_ _waits_ int restore_fill(struct restore *r, enum copy_mode mode);
/* Shows (COPY_COMPARE) or makes the changes of the other buckets, and counts them in `repair`. */
_must_check_ _waits_ int restore_repair(struct restore *r, enum copy_mode mode,
                                        struct copy_repair *repair);
/* Tells the cluster which buckets have got all of their copies. It must precede their rules,
 * except in a cluster in use, which scans them again. */
_must_check_ int restore_copies_record(struct restore *r);

/* It takes `why`. */
static inline void restore_report(struct restore *r, enum import_finding_kind kind,
                                  const char *bucket, json_t *why) {
  import_report_finding(&r->run, (struct import_finding){kind, "bucket", bucket,
                                                         json_string_value(alloc_checked(why))});
  json_decref(why);
}
/* Reports a finding about a bucket, or about the whole cluster if that is "*". */
#define REPORT(r, kind, bucket, ...) restore_report(r, kind, bucket, catalog_words(__VA_ARGS__))

static inline bool restore_fills(const struct restore *r, const json_t *source) {
  return catalog_entry(r->wanted, CATALOG_BUCKETS, text_of(source, "bucket"));
}

static inline bool restore_is_own(const struct restore *r, const json_t *copy) {
  return strcmp(text_of(copy, "cluster"), text_of(r->run.status, "cluster_id")) == 0;
}

/* Returns the configured remote of a name or of a target REMOTE/BUCKET, or NULL. */
const json_t *restore_remote_find(const struct restore *r, const char *target);

#endif
