/* volumes.h: the directories of a command line, and what lies in them.
 *
 * A directory is either a drive itself, or a volume, which holds all that a new container needs:
 *
 *   DIR/kofn_drive   the drive
 *   DIR/kofn_state   the host's state and keys, in one of the volumes
 *
 * No bucket can have these names, so other directories beside them may stand for buckets.
 * MinIO would list the two as buckets, so in a volume that it has used they lie in DIR/.kofn. */
#ifndef KOFN_SERVER_VOLUMES_VOLUMES_H
#define KOFN_SERVER_VOLUMES_VOLUMES_H

#include <limits.h>

#include "config/util/minio_drive.h"
#include "server/volumes/notes.h"

#define VOLUME_STATE "kofn_state"
#define DRIVE_MARK "drive.id"
#define VOLUMES_NO_CLUSTER                                                                      \
  "a cluster of several hosts needs a configuration file, as in `kofn server --config FILE`; "  \
  "docs/deploy/docker.md has one for Compose. The data of a distributed MinIO then moves with " \
  "`kofn import`"

struct path {
  char text[PATH_MAX];
};
/* Returns "dir/name", or "" if that is too long. */
struct path path_in(const char *dir, const char *name);

struct dirs {
  unsigned count;
  char *paths[CONFIG_DRIVES_MAX];
};

/* Appends what `word` stands for: /data{1...4} is four directories. */
_must_check_ int dirs_add(struct dirs *dirs, const char *word, struct config_error *ret_error);
void dirs_free(struct dirs *dirs);
/* Returns the first directory in which the path `name` exists, or NULL. */
const char *dirs_first_holding(const struct dirs *dirs, const char *name);

enum dirs_use { DIRS_NEW, DIRS_DRIVES, DIRS_VOLUMES, DIRS_BESIDE_MINIO };
/* Finds out how kofn has used the directories, without changing them. Refuses a directory that
 * MinIO would take for a bucket, and a new one directly above it. */
_must_check_ int dirs_probe(const struct dirs *dirs, enum dirs_use *ret_use,
                            struct config_error *ret_error);

/* Lists DIR/.kofn for each DIR. These take the place of the volumes in the next two calls. */
void volumes_beside_minio(const struct dirs *volumes, struct dirs *ret);
/* Creates what the volumes lack, and lists their drives. */
_must_check_ int volumes_open(const struct dirs *volumes, struct dirs *ret_drives,
                              struct config_error *ret_error);
/* Chooses the state directory of open volumes. The caller frees it. NULL: no memory. */
char *volumes_state_dir(const struct dirs *volumes);
/* Removes DIR/.kofn where it has nothing but an empty directory for the drive. */
void volumes_remove_unused(const struct dirs *volumes);

#endif
