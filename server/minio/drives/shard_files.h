/* shard_files.h: tells from the sizes of a version's files whether it can be read. */
#ifndef KOFN_SERVER_MINIO_DRIVES_SHARD_FILES_H
#define KOFN_SERVER_MINIO_DRIVES_SHARD_FILES_H

#include "server/minio/drives/key.h"

/* Returns how many shards have their full size in every part, up to `wanted`. If that is fewer, `e`
 * names a file. A version without files has all that are wanted. */
unsigned minio_shard_files_count(const struct minio_volume *volume, const struct minio_key *key,
                                 const struct minio_version *v, unsigned wanted,
                                 struct config_error *e);

#endif
