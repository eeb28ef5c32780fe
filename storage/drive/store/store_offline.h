/* store_offline.h: what store_offline.c shares with store_lmdb.c. */
#ifndef KOFN_STORAGE_DRIVE_STORE_STORE_OFFLINE_H
#define KOFN_STORAGE_DRIVE_STORE_STORE_OFFLINE_H

#include <limits.h>
#include <stdio.h>

#include "storage/drive/store/store.h"

static inline void index_file_path(const char *path, const char *name, char out[PATH_MAX]) {
  snprintf(out, PATH_MAX, "%s/index/%s", path, name);
}

/* Writes the tree without its free pages. The log fits the copy. The caller guards this. */
_must_check_ int store_lmdb_copy(struct store *store, int fd);

#endif
