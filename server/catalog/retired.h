/* retired.h: the names that a catalog reserves besides those of removed users.
 *
 * They come from retired/NAME and configured/NAME (identity/directory/). Every removed access key
 * has a tombstone, so a catalog lists only the names that could give a new holder something.
 * A backup also lists configured names, because the restored site's configuration may lack them. */
#ifndef KOFN_SERVER_CATALOG_RETIRED_H
#define KOFN_SERVER_CATALOG_RETIRED_H

#include "server/catalog/stored.h"

/* Maps the ACCESS_KEY/TAG of each tombstone under revoked/, term/ and tombstone-id/ to "secret",
 * "term" and "id". A secret's tag would confirm a guess. So a catalog without secrets has only the
 * tag that stands for all secrets of the access key. The ids show whether a cluster needs that. */
#define CATALOG_REVOKED "x-kofn-revoked-keys"
/* Tombstones are never deleted, and must not make a backup's catalog too large to restore. */
#define CATALOG_REVOKED_MAX 40000

bool catalog_revoked_name_valid(const char *name);
bool catalog_revoked_kind_valid(const char *kind);
const char *catalog_revoked_prefix(const char *kind);
/* Takes the key of any document, and ignores all but those tombstones. */
_must_check_ int catalog_revoked_add(struct catalog_stored *s, struct slice key);
/* Takes an entry of `keys` whose user was removed, with its "canonical_id" and "created". */
_must_check_ int catalog_revoked_add_orphan(struct catalog_stored *s, const char *access_key,
                                            const json_t *key);
bool catalog_revoked_has(const json_t *catalog, const char *access_key, const char *secret);
/* Returns a new table for CATALOG_REVOKED in which no tag depends on a secret. */
json_t *catalog_revoked_mask(const json_t *catalog);
/* Returns a new catalog with only those revocations of `wanted` that `stored` lacks. */
json_t *catalog_revoked_missing(const json_t *wanted, const json_t *stored);

bool catalog_key_is_configured(const struct config *config, const char *access_key);
/* Returns whether a user or an access key of the configuration has this name. */
bool catalog_name_is_configured(const struct config *config, const char *name);

bool catalog_retired_name_valid(const char *name);
/* Release 0.5.0 stored markers that begin with "*" among the retired names.
 * They are valid in a catalog, and are ignored. */
bool catalog_retired_is_marker(const char *name);

/* These take the text of retired/NAME, which is empty if it is not read, and of configured/NAME. */
_must_check_ int catalog_retired_add(struct catalog_stored *s, const char *name, struct slice text);
_must_check_ int catalog_retired_add_admission(struct catalog_stored *s, const char *name,
                                               struct slice text);

/* Returns a new table for CATALOG_RETIRED from what has been added. */
json_t *catalog_retired_select(const struct catalog_stored *s);
/* Gives `into` the retired names of `catalog`, and those that tombstones_survey would add. */
void catalog_retired_survey(const json_t *catalog, json_t *into);
/* The same for buckets that `into` takes from `lost` to a `cluster` that has other users. */
void catalog_retired_survey_buckets(const json_t *lost, const json_t *cluster, json_t *into);

#endif
