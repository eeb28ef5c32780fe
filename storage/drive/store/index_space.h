/* index_space.h: the disk blocks of `index/data.mdb`, and how much room the index has.
 *
 * Blocks are allocated *ahead* of the file's end, so that a full disk does not stop deletes.
 *
 * LMDB reuses the pages that deletes have freed, but never returns them to the file system. A
 * *trim* punches holes for them, and the file is then *sparse*. LMDB writes into those holes before
 * it grows the file, so a commit of a sparse file needs free blocks. On a full disk it gets the
 * blocks that were allocated ahead. */
#ifndef KOFN_STORAGE_DRIVE_STORE_INDEX_SPACE_H
#define KOFN_STORAGE_DRIVE_STORE_INDEX_SPACE_H

#include <lmdb.h>
#include <stdatomic.h>

#include "storage/drive/pages/pages.h"
#include "storage/drive/store/store_files.h"

struct index_blocks {
  MDB_env *env;
  struct pages *pages;
  int fd;
  uint32_t page_bytes;
  uint64_t ahead_bytes; /* Between half and all of this is allocated ahead. */
  atomic_bool sparse, can_trim;
  _Atomic uint64_t file_bytes;           /* up to the last page */
  _Atomic uint64_t map_left, ahead_left; /* bytes behind the last page */

  /* These belong to the thread that commits. */
  uint64_t allocated_bytes;
  uint64_t released_bytes; /* since the last allocation */
  bool has_committed;
  unsigned ahead_wait; /* commits until a refused allocation is tried again */

  /* LMDB's write lock guards these. */
  size_t trim_page;             /* where an unfinished pass over the file continues */
  size_t trim_txn, trimmed_txn; /* the oldest snapshot when this pass began, and the last one */
};

/* These calls read LMDB's map, so the caller guards them. */
void index_blocks_open(struct index_blocks *b, MDB_env *env, struct pages *pages,
                       uint64_t limit_bytes);
/* Returns true if a commit has failed with `rc` because the disk was full, and has had no effect.
 * Another program can take the free blocks at any time. The caller clears errno beforehand.
 * `witness_fd` is the index file, opened separately before the commit. */
bool index_blocks_were_taken(const struct index_blocks *b, int witness_fd, int rc,
                             int commit_errno);
/* Allocates ahead. Returns true if the commit or this call may have taken free blocks. */
bool index_blocks_after_commit(struct index_blocks *b);
/* Punches holes for a bounded time. The calling thread has no write transaction. */
void index_blocks_trim(struct index_blocks *b);

/* Any thread may use this. */
struct index_space {
  struct index_blocks blocks;
  uint64_t limit_bytes;
  _Atomic uint64_t reserve_bytes; /* the drive's */
  /* These are of the last sample. */
  _Atomic uint64_t disk_free_bytes, used_bytes, spare_bytes;
  atomic_bool disk_apart;         /* The index lies on another file system than the chunks. */
  atomic_bool disk_full;          /* That file system was full at the last report. */
  _Atomic uint64_t written_bytes; /* an estimate of the growth since */
};

/* Returns ERR_NO_SPACE if the disk may lack the blocks for a commit that writes so much. Only the
 * thread that commits may call it. */
_must_check_ int index_space_before_commit(struct index_space *s, uint64_t write_bytes);
/* `chunks` is from store_files_space, and `used_bytes` counts the pages of all tables. */
void index_space_sample(struct index_space *s, const struct store_files *files,
                        const struct store_space *chunks, uint64_t used_bytes);
/* Adds the index's figures to `space`. `pending_bytes` have yet to come from the log. */
void index_space_report(struct index_space *s, uint64_t pending_bytes, struct store_space *space);
/* Returns by how many bytes the records of the log may make the tree grow. */
uint64_t index_space_room(const struct index_space *s);
bool index_space_wants_trim(const struct index_space *s);

#endif
