/* system.h: the buckets, users and settings that MinIO keeps in .minio.sys. */
#ifndef KOFN_SERVER_MINIO_DRIVES_SYSTEM_H
#define KOFN_SERVER_MINIO_DRIVES_SYSTEM_H

#include "server/minio/drives/format/documents.h"
#include "server/minio/drives/volume.h"

/* Reads an object of .minio.sys into an empty writer. Returns -ENOENT if there is none. */
_must_check_ int minio_system_read(struct minio_volume *v, const char *key, struct byte_writer *out,
                                   struct config_error *e);
/* Also returns -ENOKEY if the object is encrypted, and the volume's secrets do not fit. */
_must_check_ int minio_system_read_json(struct minio_volume *v, const char *key, json_t **ret_doc,
                                        struct config_error *e);

/* Adds the names of the buckets to a set. */
_must_check_ int minio_buckets_list(struct minio_volume *v, json_t *names, struct config_error *e);
/* Reads a setting as minio_bucket_setting names it. Returns -ENOENT if the bucket has no settings
 * at all, which is normal only in FS mode and is no error there. */
_must_check_ int minio_bucket_read(struct minio_volume *v, struct slice bucket, const char *file,
                                   struct byte_writer *out, struct config_error *e);
/* Fills `files` with the files of MinIO's `export-iam`, without the built-in policies. It fails if
 * any entry cannot be read, because that entry may be the one that denies something. */
_must_check_ int minio_iam_read(struct minio_volume *v, json_t *files, struct config_error *e);

#endif
