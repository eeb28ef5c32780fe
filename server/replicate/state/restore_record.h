/* restore_record.h: what a cluster remembers of `kofn site restore`.
 *
 * The command writes the record through the admin port (docs/reference/admin.md), so that a
 * repeated run continues with the same copy of the catalog from any machine. The hosts read it
 * too: "unfinished" stops the copies of the catalog, "copy" names the one that was
 * restored, and "replaced" is the set of the clusters that this one has taken over from.
 * "family" has all earlier clusters of the site, and "take_overs" counts the command's. */
#ifndef KOFN_SERVER_REPLICATE_RESTORE_RECORD_H
#define KOFN_SERVER_REPLICATE_RESTORE_RECORD_H

#include <jansson.h>

#include "storage/await/await.h"

/* The error in a catalog's record while "unfinished" stops its copies. */
#define RESTORE_UNFINISHED "`kofn site restore` is unfinished"

/* The caller owns the result, which is an empty object if there has been no restore. */
_waits_ int restore_record_read(struct object_layer *o, json_t **ret_record);
/* Returns ERR_INVALID unless `text` is a JSON object. */
_waits_ int restore_record_write(struct object_layer *o, struct slice text);
/* Returns 1 if a restore has begun and has yet to finish this bucket, 0, or an error. */
_waits_ int restore_is_filling(struct object_layer *o, const char *bucket);

/* A restore has given the bucket all that had arrived at the target before a time of the target's
 * clock. If the bucket lacks such a version later, it has been deleted. The time is 0 without a
 * restore, or for a store at another `url`. */
_waits_ int restored_copy_find(struct object_layer *o, const struct bucket_info *bucket,
                               const char *target, const char *url, uint64_t *ret_ms);
_waits_ int restored_copy_add(struct object_layer *o, const struct bucket_info *bucket,
                              const char *target, const char *url, uint64_t ms);

/* The last time that this cluster took replication to a remote over from another one. */
struct hand_back {
  uint64_t time_ms;  /* 0: never */
  uint64_t point_ms; /* its own last recovery point before that, or 0 */
};
_waits_ int hand_back_read(struct object_layer *o, const char *remote, struct hand_back *ret);
_waits_ int hand_back_write(struct object_layer *o, const char *remote, uint64_t point_ms);
/* In place of a remote: when this cluster last took over. No repair counts as that. */
#define HAND_BACK_CHOICE "*"

/* The id of the cluster that has replaced this one, as the remote has last named it, or "". The
 * read returns 1, 0 if the remote has never answered, or an error. */
_waits_ int successor_record_read(struct object_layer *o, const char *remote,
                                  char ret_id[ID128_HEX_LEN + 1]);
_waits_ int successor_record_write(struct object_layer *o, const char *remote, const char *id);

#endif
