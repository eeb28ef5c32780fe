/* minio_drive.h: finds out whether a directory lies where MinIO would take it for a bucket. */
#ifndef KOFN_CONFIG_UTIL_MINIO_DRIVE_H
#define KOFN_CONFIG_UTIL_MINIO_DRIVE_H

#include <stddef.h>

#define MINIO_SYSTEM ".minio.sys"

/* Returns true if `dir` lies in a folder of a MinIO's drive that is not hidden, and then writes the
 * refusal to `words`. MinIO lists such a folder as an empty bucket, and erases it with that bucket.
 * `dir` may be NULL, and need not exist. The call blocks. */
bool minio_drive_endangers(const char *dir, char *words, size_t cap);

#endif
