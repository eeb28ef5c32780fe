/* store_offline.h: access to an index that is not in service. */
#ifndef KOFN_STORAGE_DRIVE_STORE_STORE_OFFLINE_H
#define KOFN_STORAGE_DRIVE_STORE_STORE_OFFLINE_H

#include <limits.h>
#include <stdio.h>

#include "storage/drive/store/store.h"

static inline void index_file_path(const char *path, const char *name, char out[PATH_MAX]) {
  snprintf(out, PATH_MAX, "%s/index/%s", path, name);
}

/* Opens an index as its checkpoints have left it, and leaves its log alone. */
_must_check_ int store_lmdb_open_tree(const char *path, uint64_t index_map_bytes,
                                      struct store **ret_store);
/* Returns ERR_CORRUPT unless each table has its entries, in order. The caller guards this. */
_must_check_ int store_check_tables(struct store_txn *txn);
/* Writes the tree without its free pages. The log fits the copy. The caller guards this. */
_must_check_ int store_lmdb_copy(struct store *store, int fd);

#endif
