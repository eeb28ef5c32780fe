/* minio_env.h: translates the variables of MinIO, and of Bitnami's image of it, into fields.
 *
 * minio_variables.h says which they are, and minio_value.h reads them. */
#ifndef KOFN_SERVER_MINIO_SETTINGS_MINIO_ENV_H
#define KOFN_SERVER_MINIO_SETTINGS_MINIO_ENV_H

#include <jansson.h>

#include "config/schema.h"
#include "server/volumes/volumes.h"

/* Sets the fields, with MinIO's defaults where they differ from kofn's. */
_must_check_ int minio_env_translate(struct raw *raw, struct start_notes *notes);
/* `stored`, which may be NULL, has the values for the variables that are not set. */
_must_check_ int minio_env_add_webhooks(struct raw *raw, json_t *stored, struct start_notes *notes);
/* Lowers the drives' reserve if a volume is small. */
_must_check_ int minio_env_fit_reserve(struct raw *raw, const struct dirs *volumes);
/* Makes a bucket of each directory in the volumes. */
_must_check_ int minio_env_add_buckets(struct raw *raw, const struct dirs *volumes,
                                       struct start_notes *notes);
/* Once those buckets exist, this removes their directories, so that a deleted bucket does not
 * return at the next start. A directory with files or a mount stays, and gets a mark instead. */
void minio_env_spend_directories(const struct config *s);
/* Adds root's key pair and the encryption key, which a file could not give in these forms. */
_must_check_ int minio_env_add_keys(struct config *s, struct start_notes *notes,
                                    struct config_error *ret_error);
/* Reads whether MinIO's variables ask to encrypt all objects; *ret_on is untouched if none is set.
 * If they do and the host has no key, it refuses with the words `lack`. */
_must_check_ int minio_env_auto_encryption(bool has_key, const char *lack, bool *ret_on,
                                           struct config_error *e);

#endif
