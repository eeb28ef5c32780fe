/* minio_drive.h: finds out how a directory relates to the drives of a MinIO. All calls block. */
#ifndef KOFN_CONFIG_UTIL_MINIO_DRIVE_H
#define KOFN_CONFIG_UTIL_MINIO_DRIVE_H

#include <stddef.h>

#define MINIO_SYSTEM ".minio.sys"
/* A migration in place keeps its drive in DIR/.kofn/kofn_drive (server/volumes/volumes.h). */
#define VOLUME_BESIDE_MINIO ".kofn"
#define VOLUME_DRIVE "kofn_drive"

/* Returns true if `dir` lies in a folder of a MinIO's drive that is not hidden, and then writes the
 * refusal to `words`. MinIO lists such a folder as an empty bucket, and erases it with that bucket.
 * `dir` may be NULL, and need not exist. */
bool minio_drive_endangers(const char *dir, char *words, size_t cap);
/* Returns true if `dir` lies in a hidden folder of a MinIO's drive. The drive of a migration in
 * place does not count, because its MinIO has stopped. */
bool minio_drive_is_shared_by(const char *dir);
/* Returns true if a store such as RustFS has used the volume, and then writes the refusal. Such a
 * store leaves MinIO's own folder behind, with users and policies that no longer apply. */
bool minio_drive_is_of_other_store(const char *dir, char *words, size_t cap);

#endif
