/* minio_files.h: MinIO's files in a volume, seen only as files: whether they have changed, how much
 * space they take, and their removal. All calls block. */
#ifndef KOFN_SERVER_MINIO_FILES_MINIO_FILES_H
#define KOFN_SERVER_MINIO_FILES_MINIO_FILES_H

#include <jansson.h>

#include "config/util/minio_drive.h"
#include "server/volumes/volumes.h"

/* The "format" in format.json once kofn has begun to remove MinIO's files. */
#define MINIO_FORMAT_REMOVED "removed-by-kofn"
#define MINIO_FORMAT_ORIGINAL "original" /* the member that then has MinIO's own format.json */

enum minio_files_state {
  MINIO_FILES_NONE,
  MINIO_FILES_PRESENT,
  MINIO_FILES_RETIRED, /* Their removal has begun or ended. */
};
enum minio_files_state minio_files_state(const char *volume);
bool minio_files_any_is(const struct dirs *volumes, enum minio_files_state state);
bool minio_files_are_fs_mode(const char *volume);

/* Returns a hash that changes whenever MinIO starts on the volume. It costs a few system calls. */
uint64_t minio_files_stamp(const char *volume);
bool minio_has_run_since(const char *volume, json_int_t time_ns);
/* Returns whether anyone has touched one of the files or directories since then. It looks only for
 * `patience_ms`, and then says no. */
bool minio_files_touched_since(const char *volume, json_int_t time_ns, uint64_t patience_ms);

struct minio_survey {
  /* Covers the name, size and time of each file of an object, a user or a bucket's settings. A
   * MinIO that only reads leaves it as it is. */
  uint64_t fingerprint;
  uint64_t disk_bytes;
  int err; /* The first failure. The survey covers all that could be read. */
};
/* Visits every file, and adds the buckets that have objects to the set `buckets`. */
struct minio_survey minio_files_survey(const char *volume, json_t *buckets);

/* Durably replaces format.json with one that MinIO and the import refuse. */
_must_check_ int minio_files_retire(const char *volume);

/* These two remove files from a retired volume, and may be repeated after a kill.
 *
 * The first enters the directories in the set `buckets`, and removes the files for which `goes`
 * returns true. `path` is relative to the volume. Links, and files that are not MinIO's, stay. */
struct minio_removal {
  const json_t *buckets;
  bool (*goes)(struct minio_removal *r, const char *volume, const char *path,
               json_int_t changed_ns);
  bool (*dir_goes)(struct minio_removal *r, const char *path); /* if it is empty */
  struct path failed; /* the first that could not be removed, or else the volume */
  uint64_t foreign;   /* counts the files that are not MinIO's */
};
_must_check_ int minio_files_remove_objects(const char *volume, struct minio_removal *r);
/* The second empties .minio.sys but for format.json. With `keeps_settings` it removes only the
 * temporary files and the unfinished uploads, and leaves MinIO's format.json under another name. */
_must_check_ int minio_files_remove_system(const char *volume, bool keeps_settings);

/* Returns the space that a directory takes with all below it. */
uint64_t tree_disk_bytes(const char *dir);

#endif
