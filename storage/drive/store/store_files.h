/* store_files.h: the chunk-file half of the real store. Only store_lmdb.c embeds it. */
#ifndef KOFN_STORAGE_DRIVE_STORE_STORE_FILES_H
#define KOFN_STORAGE_DRIVE_STORE_STORE_FILES_H

#include <pthread.h>

#include "storage/drive/store/store.h"

#define STORE_SPACE_AGE_MS 1000 /* how old the figures of the file system may be */

#define CHUNK_NAME_BYTES_MAX 64
void chunk_name_print(const struct chunk_name *name, char out[CHUNK_NAME_BYTES_MAX]);
bool chunk_name_parse(const char *text, struct chunk_name *ret_name);

struct store_files {
  struct store store; /* first: the vtable's argument */
  int data_fd;        /* `path`/data */
  int dir_fds[STORE_CHUNK_DIRS];
  uint32_t magic; /* f_type of statfs(2) */
  pthread_mutex_t space_mutex;
  struct store_space space;
  uint64_t space_at_ms; /* 0: never asked */
  /* Bytes written since the free space was sampled. A disk can fill between two samples. */
  _Atomic uint64_t written_since;
};

_must_check_ int store_files_open(struct store_files *f, const char *path);
void store_files_close(struct store_files *f);
/* Makes and syncs `path`/data and its directories (drive_format). */
_must_check_ int store_files_make_dirs(const char *path);
/* Reads a file from the disk, past the page cache. Returns ERR_CORRUPT if it is missing. */
_must_check_ int store_files_read_whole(const char *file);

int store_files_create(struct store *s, const struct chunk_name *name,
                       struct store_file **ret_file);
int store_files_open_file(struct store *s, const struct chunk_name *name,
                          struct store_file **ret_file, uint64_t *ret_size);
int store_files_edit(struct store *s, const struct chunk_name *name, struct store_file **ret_file,
                     uint64_t *ret_size);
int store_files_write(struct store_file *f, struct iovec *iov, unsigned count, uint64_t offset);
void store_files_allow_direct(struct store_file *f, bool allow);
int store_files_read(struct store_file *f, struct iovec *iov, unsigned count, uint64_t offset);
void store_files_flush(struct store_file *f, uint64_t offset, uint64_t len);
void store_files_read_ahead(struct store_file *f, uint64_t offset, uint64_t len);
int store_files_drain(struct store_file *f, uint64_t offset, uint64_t len);
void store_files_evict(struct store_file *f, uint64_t offset, uint64_t len);
int store_files_punch(struct store_file *f, uint64_t offset, uint64_t len);
uint64_t store_files_seek_data(struct store_file *f, uint64_t offset);
int store_files_sync(struct store_file *f);
int store_files_fd(struct store_file *f);
void store_files_close_file(struct store_file *f);
int store_files_unlink(struct store *s, const struct chunk_name *name);
int store_files_dir_sync(struct store *s, unsigned dir);
int store_files_list(struct store *s, bool (*each)(void *arg, const struct chunk_name *name),
                     void *arg);
/* Fills all but the figures of the index. Returns 1 for a new sample and 0 for a cached one. */
int store_files_space(struct store_files *f, struct store_space *space);
/* Makes the next call take a new sample. */
void store_files_space_expire(struct store_files *f);
/* Returns the free bytes where the file `fd` lies, or 0 on an error, and says whether that is on
 * another device than the chunks. Only `chunks`, from store_files_space, knows of a quota. */
uint64_t store_files_free_beside(const struct store_files *f, const struct store_space *chunks,
                                 int fd, bool *ret_apart);
uint64_t store_files_random(struct store *s);

#endif
