/* volumes.h: the directories of a command line, and what lies in them.
 *
 * A directory is either a drive itself, or a volume, which holds all that a new container needs:
 *
 *   DIR/kofn_drive   the drive
 *   DIR/kofn_state   the host's state and keys, in one of the volumes
 *
 * No bucket can have these names, so other directories beside them may stand for buckets. */
#ifndef KOFN_SERVER_START_VOLUMES_H
#define KOFN_SERVER_START_VOLUMES_H

#include "server/start/notes.h"

#define VOLUME_DRIVE "kofn_drive"
#define VOLUME_STATE "kofn_state"

struct dirs {
  unsigned count;
  char *paths[CONFIG_DRIVES_MAX];
};

/* Appends what `word` stands for: /data{1...4} is four directories. */
_must_check_ int dirs_add(struct dirs *dirs, const char *word, struct config_error *ret_error);
void dirs_free(struct dirs *dirs);

enum dirs_use { DIRS_NEW, DIRS_DRIVES, DIRS_VOLUMES };
/* Finds out how kofn has used the directories, without changing them. Refuses MinIO's data. */
_must_check_ int dirs_probe(const struct dirs *dirs, enum dirs_use *ret_use,
                            struct config_error *ret_error);

/* Creates what the volumes lack, and lists their drives. */
_must_check_ int volumes_open(const struct dirs *volumes, struct dirs *ret_drives,
                              struct config_error *ret_error);
/* Chooses the state directory of open volumes. The caller frees it. NULL: no memory. */
char *volumes_state_dir(const struct dirs *volumes);

#endif
