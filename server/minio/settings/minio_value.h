/* minio_value.h: reads the value of a variable as MinIO and Bitnami's image of it do.
 *
 * An empty variable counts as unset. NAME_FILE names a file that holds the value of NAME; a
 * relative name lies in /run/secrets, or else in the working directory. */
#ifndef KOFN_SERVER_MINIO_SETTINGS_MINIO_VALUE_H
#define KOFN_SERVER_MINIO_SETTINGS_MINIO_VALUE_H

#include "server/volumes/notes.h"

#define MINIO_NAME_BYTES 160
#define MINIO_FILE_SUFFIX "_FILE"
/* Releases before 2021 may have root's key pair in config.json, under these names. */
#define MINIO_STORED_ROOT_USER "MINIO_CREDENTIALS_ACCESS_KEY"
#define MINIO_STORED_ROOT_PASSWORD "MINIO_CREDENTIALS_SECRET_KEY"

struct minio_value {
  char name[MINIO_NAME_BYTES]; /* with _FILE if the value is from a file */
  char *text;                  /* NULL: not set */
};

/* Returns the variable's own text, or NULL. */
const char *minio_env_text(const char *name);
/* Finds the next MINIO_* variable that is set, and not by Kubernetes. *at begins as environ. */
bool minio_name_next(char *const **at, char name[MINIO_NAME_BYTES]);

/* Reads NAME_FILE or NAME, and leaves `v` as it is if neither is set. A missing file is an error,
 * unless NAME is set too or the file is one that MinIO's image names by default. */
_must_check_ int minio_value_read(const char *name, struct minio_value *v, struct config_error *e);
void minio_value_free(struct minio_value *v);

/* These two fail with ERR_INVALID. A duration is like 12h, 1.5h or 1h30m. */
_must_check_ int minio_parse_bool(const char *text, bool *ret_on);
_must_check_ int minio_parse_duration(const char *text, uint64_t *ret_ms);
/* Returns whether the text is a valid duration of at most 24 hours. */
bool minio_duration_fits_a_day(const char *text);

#endif
