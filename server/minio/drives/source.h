/* source.h: a volume as the source of a copy. The disks are read on the loop's CPU threads.
 *
 * It serves one copy_walk at a time, and that must have no prefix. */
#ifndef KOFN_SERVER_MINIO_DRIVES_SOURCE_H
#define KOFN_SERVER_MINIO_DRIVES_SOURCE_H

#include "server/copy/copy.h"
#include "server/minio/drives/volume.h"

struct minio_source;
/* It borrows the volume. A rate of 0 is no limit. */
struct minio_source *minio_source_new(struct minio_volume *v, uint64_t bytes_per_second);
void minio_source_free(struct minio_source *s);
struct copy_source copy_source_minio(struct minio_source *s);

#endif
