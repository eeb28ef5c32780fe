/* system.h: the buckets, users and settings that MinIO keeps in .minio.sys. */
#ifndef KOFN_SERVER_MINIO_DRIVES_SYSTEM_H
#define KOFN_SERVER_MINIO_DRIVES_SYSTEM_H

#include "server/minio/drives/format/documents.h"
#include "server/minio/drives/volume.h"
#include "server/volumes/volumes.h"

/* Reads an object of .minio.sys into an empty writer. Returns -ENOENT if there is none. */
_must_check_ int minio_system_read(struct minio_volume *v, const char *key, struct byte_writer *out,
                                   struct config_error *e);
/* Also returns -ENOKEY if the object is encrypted, and the volume's secrets do not fit. */
_must_check_ int minio_system_read_json(struct minio_volume *v, const char *key, json_t **ret_doc,
                                        struct config_error *e);
/* Returns the settings of config.json by the names of MinIO's variables, or NULL if the volumes or
 * that file cannot be read. MinIO may be running. */
json_t *minio_settings_read(const struct dirs *volumes);

/* Adds the names of the buckets to a set. */
_must_check_ int minio_buckets_list(struct minio_volume *v, json_t *names, struct config_error *e);
/* Reads a setting as minio_bucket_setting names it. One that is certainly unset is empty, also
 * in a bucket that was made with mkdir. Returns -ENOENT if the setting is unknown. */
_must_check_ int minio_bucket_read(struct minio_volume *v, struct slice bucket, const char *file,
                                   struct byte_writer *out, struct config_error *e);
/* Fills `files` with the files of MinIO's `export-iam`, without the built-in policies. It fails if
 * any entry cannot be read, because that entry may be the one that denies something. It
 * adds words for each record or field that kofn does not know to the set `unknown`. */
_must_check_ int minio_iam_read(struct minio_volume *v, json_t *files, json_t *unknown,
                                struct config_error *e);
/* Returns whether Silo has left its traces. `files` is the result of minio_iam_read. */
bool minio_is_silo(const struct minio_volume *v, const json_t *files);
/* Adds to `unknown` the folders that neither MinIO nor Silo is known to make. */
void minio_folders_check(const struct minio_volume *v, json_t *unknown);

#endif
