/* store_offline.h: access to an index that is not in service. */
#ifndef KOFN_STORAGE_DRIVE_STORE_STORE_OFFLINE_H
#define KOFN_STORAGE_DRIVE_STORE_STORE_OFFLINE_H

#include <limits.h>
#include <stdio.h>

#include "config/base/bytes.h"
#include "storage/drive/store/store.h"

#define INDEX_SUMS_FILE "sums"
#define INDEX_NEW_FILE "data.new" /* a compacted or salvaged tree, until it replaces data.mdb */

static inline void index_file_path(const char *path, const char *name, char out[PATH_MAX]) {
  snprintf(out, PATH_MAX, "%s/index/%s", path, name);
}

/* Opens an index as its checkpoints have left it, and leaves its log alone. */
_must_check_ int store_lmdb_open_tree(const char *path, uint64_t index_map_bytes,
                                      struct store **ret_store);
/* Opens an empty INDEX_NEW_FILE, without a log. Only one thread may use it. */
_must_check_ int store_lmdb_create_aside(const char *path, uint64_t index_map_bytes,
                                         struct store **ret_store);
/* Writes the tree without its free pages. The log fits the copy. The caller guards this. */
_must_check_ int store_lmdb_copy(struct store *store, int fd);

/* What a tree has lost with its damaged pages. The caller frees `row_gaps`. */
struct tree_loss {
  bool rebuilt;
  bool unsure; /* It may have lost more than these pages. */
  uint64_t page_counts[STORE_TABLE_COUNT], page_count;
  struct byte_writer row_gaps; /* pairs of str16: the keys around a lost page, or empty ones */
};
/* Opens the tree without its log. If it is damaged and `may_rebuild`, this opens INDEX_NEW_FILE
 * with the entries that are left. The caller then closes it, and installs or drops it. */
_must_check_ int store_lmdb_salvage(const char *path, uint64_t index_map_bytes, bool may_rebuild,
                                    struct tree_loss *loss, struct store **ret_store);
/* Puts INDEX_NEW_FILE in the place of data.mdb. */
_must_check_ int store_lmdb_install(const char *path);

#endif
