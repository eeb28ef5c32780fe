/* stored.h: reads what a host has stored of its cluster, for commands that run beside the host.
 *
 * It takes no lock and changes nothing. It asks no other host, so it may miss a newer layout. */
#ifndef KOFN_STORAGE_CLUSTER_STORED_H
#define KOFN_STORAGE_CLUSTER_STORED_H

#include "storage/protocol/placement.h"

struct drive_identity;

/* Returns whether the directory can be probed, and holds a formatted drive. */
bool stored_identity(const char *path, struct drive_identity *ret_identity);

/* Returns the members and tables that the host of `s` would start with, for the caller to free.
 * ERR_NOT_FOUND means that neither its state directory nor its drives say so. */
_must_check_ int stored_layout(const struct config *s, const struct cluster_map *file,
                               struct cluster_map **ret_map, const struct placement **ret_layout);
/* Runs the checks of a start that open no index, and returns its refusal. `warn` hears of an
 * upgrade that the start would begin. */
_must_check_ int stored_check_start(const struct config *s, const struct cluster_map *file,
                                    void (*warn)(const char *words),
                                    struct config_error *ret_error);
/* Returns the members that the state directory knows, for the caller to free, or NULL. It touches
 * no drive. */
struct cluster_map *stored_members(const struct config *s);

#endif
