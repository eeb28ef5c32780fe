/* drive.h: the drives of an open volume, and access to their files. It is private to this room. */
#ifndef KOFN_SERVER_MINIO_DRIVES_DRIVE_H
#define KOFN_SERVER_MINIO_DRIVES_DRIVE_H

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/util/format.h"
#include "server/minio/drives/volume.h"

#define MINIO_SETS_MAX 256
#define MINIO_PATH_BYTES_MAX 3072
#define MINIO_DOCUMENT_BYTES_MAX (16u << 20)
#define MINIO_DIR_SUFFIX "__XLDIR__" /* It stands for the slash at the end of a key. */

struct minio_drive {
  char *path; /* NULL: the drive is missing */
  int fd;
  uint64_t stamp; /* see minio_drive_stamp */
};

struct minio_set {
  struct minio_drive drives[MINIO_SHARDS_MAX];
  unsigned width, missing;
};

struct minio_volume {
  char id[64];
  bool fs_mode;
  bool is_retired; /* `kofn minio remove` has run, so a key that is missing was not deleted. */
  unsigned flags;
  struct minio_secrets secrets;
  struct minio_set sets[MINIO_SETS_MAX]; /* of all pools */
  unsigned set_count;
  pthread_mutex_t lock;                /* for the notices */
  json_t *notices[MINIO_NOTICE_KINDS]; /* sets of texts */
};

/* Writes the message, and returns `err`. */
#define minio_fail(e, err, ...) reason_write(err, (e)->text, sizeof(e)->text, __VA_ARGS__)
void minio_notice(struct minio_volume *v, enum minio_notice_kind kind, const char *format, ...)
    _printf_(3, 4);
/* A path that is too long becomes empty, and so names no file. */
const char *minio_path(char out[PATH_MAX], const char *format, ...) _printf_(2, 3);

/* These two return a descriptor, or -ENOENT if there is no such file or directory. */
int minio_drive_open_file(const struct minio_drive *d, const char *path, struct stat *ret_stat);
int minio_drive_open(const struct minio_drive *d, const char *path, int flags);
/* Returns ERR_BODY_SHORT if the file ends early. */
_must_check_ int minio_drive_read(int fd, void *out, size_t len, uint64_t offset);
/* Starts to read a range into the page cache, and does not wait for it. */
void minio_drive_prefetch(int fd, uint64_t offset, uint64_t len);
/* Returns ERR_INVALID unless the file holds a JSON object. */
_must_check_ int minio_drive_read_json(const struct minio_drive *d, const char *path,
                                       json_t **ret_doc);
/* Calls `each` for the entries of a directory until it returns something other than 0, and returns
 * that. `type` is DT_DIR, DT_LNK for a link that leads to no file, or else DT_REG. */
int minio_drive_list(const struct minio_drive *d, const char *path,
                     int (*each)(void *arg, const char *name, int type), void *arg);
/* Words an error of the functions above. */
const char *minio_drive_error(int err);

/* Returns a number that changes whenever MinIO writes or deletes an object on the drive. */
uint64_t minio_drive_stamp(const struct minio_drive *d);

static inline void minio_drive_closep(int *fd) {
  if (*fd >= 0) close(*fd);
}

#endif
