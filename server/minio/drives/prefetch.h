/* prefetch.h: brings the metadata of the names that a walk visits next into the kernel's caches.
 *
 * A walk reads one file at a time, in the order of the names, which is random on the disk. Here
 * many threads ask at once, so that all drives work in parallel and each can sort its requests.
 * Nothing depends on the result: errors are ignored, and the walk meets them again. */
#ifndef KOFN_SERVER_MINIO_DRIVES_PREFETCH_H
#define KOFN_SERVER_MINIO_DRIVES_PREFETCH_H

#include "server/minio/drives/drive.h"

struct minio_name {
  char *text;
  bool sets[MINIO_SETS_MAX]; /* that have it */
  bool is_wanted;            /* It is a directory, or in FS mode a file. */
  bool has_more;             /* Set by the prefetch: its tree is too large to be read as a whole. */
};

/* Visits the wanted names in `dir`, which ends with a slash, and asks for the first `meta_bytes` of
 * each xl.meta. It blocks, and its threads have ended when it returns. */
void minio_prefetch(const struct minio_volume *v, struct slice dir, struct minio_name *names,
                    size_t count, size_t meta_bytes);

#endif
