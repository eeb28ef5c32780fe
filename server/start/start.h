/* start.h: the configuration of `kofn server DIR...`, a host without a file.
 *
 *   server/volumes: DIR... -> directories of drives
 *   kofn's defaults -> those of a container -> minio_stored.h -> minio_env.h
 *     -> KOFN_* variables -> options
 *
 * Each step overrides those before it. A container is where the variable `container` is set. */
#ifndef KOFN_SERVER_START_START_H
#define KOFN_SERVER_START_START_H

#include "server/minio/settings/minio_stored.h"
#include "server/volumes/volumes.h"

struct start_options {
  char *const *dirs;
  unsigned dir_count;
  const char *address, *console_address, *certs_dir; /* may be NULL */
  bool quiet, json;
  /* If set, the result is that of a first start on MinIO's volumes, except that the drives and the
   * state lie in the subdirectories 1, 2, ... of this directory. The volumes are only read. */
  const char *trial_dir;
  /* Returns MinIO's stored settings by the names of its variables, or NULL if it cannot read them.
   * It is called only if MinIO has used the directories. */
  json_t *(*read_stored)(const struct dirs *volumes);
  struct minio_stored *ret_stored; /* The caller saves and frees the result. */
  /* Gets the directories if MinIO has used them, also after a failure. The caller frees them. */
  struct dirs *ret_minio_volumes;
  bool *ret_minio_variables; /* Gets whether MinIO's variables count. It may be NULL. */
  bool *ret_bucket_dirs;     /* Gets whether directories stand for buckets. It may be NULL. */
};

/* May create directories. The caller frees *ret_config, which can be set after a failure too. */
_must_check_ int start_config(const struct start_options *options, struct start_notes *notes,
                              struct config **ret_config, struct config_error *ret_error);
/* Reads the variables and their files again for a reload, and changes no directory. The result
 * lacks what the other options and the directories gave to `running`. The caller frees it
 * after a failure too. */
_must_check_ int start_config_again(const struct config *running, const char *certs_dir,
                                    bool with_minio, const struct minio_stored *stored,
                                    struct config **ret_config, struct config_error *ret_error);

#endif
