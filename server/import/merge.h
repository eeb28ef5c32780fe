/* merge.h: decides which of the source's users and settings a run gives to kofn.
 *
 * It compares three states of each field: the source's, kofn's, and the one that an earlier run has
 * left, which is called the base. A field follows the source while kofn still has the base. Any
 * other value is an operator's; it stays, and is named. The base holds only hashes.
 *
 * The base may be missing or outdated, so the cluster records it too, without secret keys. That
 * record may be another source's, so it never permits a change. It only shows an operator's. */
#ifndef KOFN_SERVER_IMPORT_MERGE_H
#define KOFN_SERVER_IMPORT_MERGE_H

#include "server/import/found.h"

enum import_stage {
  IMPORT_WHOLE,
  /* users, and the settings that decide how objects are stored; the others would expire, refuse,
   * announce or publish them while they arrive. An existing bucket policy is updated too. */
  IMPORT_BEFORE_COPY,
  IMPORT_AFTER_COPY, /* all settings of the buckets in `ended` */
};

struct import_merge {
  const json_t *cluster, *base; /* catalogs */
  enum import_stage stage;
  const json_t *recorded;          /* a catalog, or NULL */
  const json_t *ended;             /* an object with the names of buckets */
  bool knows_users, knows_buckets; /* What the source lacks of these has been deleted there. */
  bool force;                      /* The source prevails over an operator. */
  bool deletes;
  /* It is a migration in place. That has no --force and no --delete to recommend, and names an
   * operator's change only if the source has changed the same thing. */
  bool in_place;
  /* If not NULL, it keys the hashes of secret keys, so that the base confirms no guess of one. */
  const char *base_key;

  /* The results are catalogs, which import_merge_free frees. */
  json_t *wanted;        /* the entries to create or change */
  json_t *gone;          /* the entries to delete */
  json_t *next;          /* the base once that is done */
  json_t *next_recorded; /* NULL without `recorded` */
  bool lacks_base; /* kofn has other rights than the source, and the base does not say from whom. */
  bool has_undeleted; /* `deletes` would put something into `gone`. */
};

/* It names in `f` what stays different, and takes out of f->catalog what must not be imported. The
 * error is -ENOMEM. */
_must_check_ int import_merge(struct import_merge *m, struct import_found *f);
void import_merge_free(struct import_merge *m);

#endif
