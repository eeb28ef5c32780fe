/* minio_env.h: translates the variables of MinIO, and of Bitnami's image of it, into fields.
 *
 * An empty variable counts as unset. NAME_FILE names a file that holds the value of NAME; a
 * relative name lies in /run/secrets. */
#ifndef KOFN_SERVER_START_MINIO_ENV_H
#define KOFN_SERVER_START_MINIO_ENV_H

#include "config/schema.h"
#include "server/start/volumes.h"

/* Returns whether a variable that kofn translates is set. */
bool minio_env_given(void);
/* Names the MINIO_* variables that have no effect. With a reason `why_all`, that is all of them. */
void minio_env_note_ignored(const char *why_all, struct start_notes *notes);

/* Sets the fields, with MinIO's defaults where they differ from kofn's. Directories in `volumes`,
 * which may be NULL, become buckets. */
_must_check_ int minio_env_translate(struct raw *raw, const struct dirs *volumes,
                                     struct start_notes *notes);
/* Adds root's key pair and the encryption key, which a file could not give in these forms. */
_must_check_ int minio_env_add_keys(struct config *s, struct start_notes *notes,
                                    struct config_error *ret_error);

#endif
