/* paths.h: finds the keys and prefixes of a bucket that a caller's policies name. A comparison of
 * access probes them, because that is where the verdicts change. */
#ifndef KOFN_SERVER_IMPORT_PATHS_H
#define KOFN_SERVER_IMPORT_PATHS_H

#include "server/import/found.h"

/* It stands in for a star, and no bucket is expected to have such a key. */
#define IMPORT_PROBE_NAME "kofn-verify-probe"

/* For each pattern, adds a member to the object `paths`: its name is a key that matches, and its
 * value the prefix before the first wildcard. `access_key` is NULL for an anonymous caller. */
void import_paths_find(struct import_found *f, const json_t *catalog, const char *access_key,
                       const char *bucket, json_t *paths);

#endif
