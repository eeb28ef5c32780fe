/* index_space.h: how much room an index has, by its limit and by its disk. Any thread may ask. */
#ifndef KOFN_STORAGE_DRIVE_STORE_INDEX_SPACE_H
#define KOFN_STORAGE_DRIVE_STORE_INDEX_SPACE_H

#include "storage/drive/store/index_blocks.h"
#include "storage/drive/store/store_files.h"

struct index_space {
  struct index_blocks blocks;
  uint64_t limit_bytes;
  _Atomic uint64_t reserve_bytes; /* the drive's */
  /* These are of the last sample. */
  _Atomic uint64_t disk_free_bytes, used_bytes, spare_bytes;
  atomic_bool disk_apart;         /* The index lies on another file system than the chunks. */
  _Atomic uint64_t written_bytes; /* an estimate of the growth since */
};

/* `chunks` is from store_files_space, and `used_bytes` counts the pages of all tables. */
void index_space_sample(struct index_space *s, const struct store_files *files,
                        const struct store_space *chunks, uint64_t used_bytes);
/* Adds the index's figures to `space`. `pending_bytes` have yet to come from the log. */
void index_space_report(const struct index_space *s, uint64_t pending_bytes,
                        struct store_space *space);
/* Returns by how many bytes the records of the log may make the tree grow. */
uint64_t index_space_room(const struct index_space *s);
bool index_space_wants_trim(const struct index_space *s);

#endif
