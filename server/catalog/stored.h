/* stored.h: puts a catalog together from the records that a cluster stores.
 *
 * The records may come from running hosts or from dead drives, and in any order. What has no effect
 * is left out: a key whose user is gone, and a link to a group or policy that is gone.
 *
 * A catalog travels between clusters, so it does not hold the canonical id of root, which every
 * cluster makes for itself, nor more than the quota of a user that the configuration defines. */
#ifndef KOFN_SERVER_CATALOG_STORED_H
#define KOFN_SERVER_CATALOG_STORED_H

#include "server/catalog/model.h"
#include "storage/object/object.h"

#define CATALOG_INCOMPLETE "# INCOMPLETE: a record cannot be read: " /* a line of an export */

/* Each member is an object. Those that are sets map names to true. */
struct catalog_stored {
  json_t *catalog;
  json_t *ids;        /* of all users, by name */
  json_t *configured; /* the set of the users that have no record */
  json_t *quotas;     /* by canonical id, also of users that are gone */
  json_t *orphans;    /* the keys whose user is gone, each with that user's name */
  json_t *damaged;    /* the set of paths, such as "users.alice", whose records cannot be read */
  json_t *retired;    /* the last holder's id by retired name, or "" if it was not read */
  json_t *admissions; /* the records configured/NAME; they may be missing if `retired` is empty */
  json_t *moving;     /* the other pool of each bucket that moves; the caller fills it */
  json_t *filled;     /* the set of buckets that hold objects; the caller fills it */
  const struct config *config; /* has the keys that decrypt secrets; the caller sets it */
  bool for_backup;             /* Configured names count as retired; the caller sets it. */

  /* The rest is private to stored.c. */
  json_t *link_ids, *bucket_ids, *undecrypted;
};

/* The error of all these is -ENOMEM. The caller closes `s` also after an error. */
_must_check_ int catalog_stored_open(struct catalog_stored *s);
void catalog_stored_close(struct catalog_stored *s);

_must_check_ int catalog_stored_add_configured(struct catalog_stored *s, const char *name,
                                               const char *canonical_id);
/* Adds a document of users_set or quota_set, unless its key is no concern of the catalog. A text
 * that cannot be parsed counts as damaged. */
_must_check_ int catalog_stored_add_document(struct catalog_stored *s, struct slice key,
                                             struct slice text);
/* If the bucket names a settings document and `settings` is empty, it counts as damaged. */
_must_check_ int catalog_stored_add_bucket(struct catalog_stored *s, const struct bucket_info *info,
                                           const char *pool, struct slice settings);
/* Joins what has been added. The members are valid from then on. */
_must_check_ int catalog_stored_finish(struct catalog_stored *s);

/* Returns whether this very bucket has been added, and with these settings. */
bool catalog_stored_has_seen(const struct catalog_stored *s, const struct bucket_info *info);

/* A key whose secret cannot be decrypted has an entry without one. This adds such keys to
 * `damaged`, after the finish, and returns their number. */
_must_check_ int catalog_stored_need_secrets(struct catalog_stored *s);
/* Appends the catalog's file, behind comments that say what it lacks. */
_must_check_ int catalog_stored_write(const struct catalog_stored *s, bool secrets,
                                      struct byte_writer *w);

/* Returns a copy of a bucket's entry in which `by` has replaced the owner and the users of the
 * grants, as far as it knows them. It returns NULL without memory. */
json_t *catalog_bucket_translate(const json_t *bucket, const json_t *by);

#endif
