/* id_file.h: a drive's identity in its file `drive.id`, as lines of text with a CRC. */
#ifndef KOFN_STORAGE_DRIVE_ID_FILE_H
#define KOFN_STORAGE_DRIVE_ID_FILE_H

#include "storage/drive/drive.h"

#define ID_FILE "drive.id"
#define ID_FILE_BYTES_MAX 4096

/* These return ERR_CORRUPT if the text, or the file in this directory, is damaged. */
_must_check_ int id_parse(struct slice text, struct drive_identity *ret_id);
_must_check_ int id_read(int dir_fd, struct drive_identity *ret_id);
/* Replaces the contents of an open file, and syncs it. */
_must_check_ int id_write(int fd, const struct drive_identity *id);

#endif
