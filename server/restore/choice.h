/* choice.h: decides whose catalog and whose recovery point a restore takes. It does no I/O.
 *
 * A generation is {"number", "cluster", "origin", "origin_point", "ms"}, the last one that had
 * arrived by --at. Its time is that of the arrival, by this machine's clock. */
#ifndef KOFN_SERVER_RESTORE_CHOICE_H
#define KOFN_SERVER_RESTORE_CHOICE_H

#include <jansson.h>

/* Each of `clusters` is {"cluster", "is_own", "has_buckets", "has_backup", "locked"}: its id,
 * whether that is the restoring cluster, whether it ever had a bucket, whether its last catalog has
 * the rules of a backup, and whether the key cannot open that catalog. `generation` may be NULL.
 *
 * Returns a new array of those that could be meant. Only a run with --bucket, which `repairs` says,
 * may take the cluster's own catalog. */
json_t *choice_clusters(const json_t *clusters, const json_t *generation, bool repairs);
/* Returns whether the generation names this cluster, as the writer or as its origin. */
bool choice_is_named(const json_t *cluster, const json_t *generation);
/* Returns whether the choice is this cluster, whichever others there are. */
bool choice_is_writer(const json_t *cluster, const json_t *generation);
/* Returns whether the point that the generation names replaces `point`, which is the last one of
 * the generation's cluster, or NULL. */
bool choice_takes_origin(const json_t *generation, const json_t *point);

#endif
