/* pages.h: checksums for the pages of an LMDB file, which has none of its own.
 *
 *   LMDB commits -> pages_seal: sum the new pages, sync `sums` -> a new snapshot for readers
 *   a reader     -> pages_cursor: checks each page before it uses it
 *   a writer     -> pages_prepare: checks the pages that LMDB is about to use -> LMDB
 *
 * A page that is changed, zeroed or outdated therefore never decides an answer, and LMDB never
 * copies or follows one. A single flipped bit is corrected in the file. A check holds for a
 * second, so a busy page costs no time.
 *
 * Every function returns ERR_CORRUPT for damage. Those that read the map can raise SIGBUS. */
#ifndef KOFN_STORAGE_DRIVE_PAGES_PAGES_H
#define KOFN_STORAGE_DRIVE_PAGES_PAGES_H

#include "config/base/err.h"
#include "storage/drive/pages/page.h"

/* The caller numbers its tables from 0. */
enum : unsigned { PAGES_UNKNOWN_TABLE = 29, PAGES_FREE_LIST, PAGES_MAIN_TREE, PAGES_TREE_COUNT };

struct pages_table {
  const char *name;
  /* The values have checksums of their own. The sums leave them out, so that damage to one costs
   * only that value. */
  bool self_checking;
};

struct pages_options {
  const struct pages_table *tables;
  unsigned table_count;
  const char *tree_file, *sums_file; /* Without the second, the sums stay in memory. */
  uint64_t map_bytes;                /* the most that the tree can grow to */
};

struct pages;

/* Reads the sums and checks the meta pages, which LMDB believes when it opens the file. */
_must_check_ int pages_open(const struct pages_options *options, struct pages **ret_pages);
/* Brings the sums up to date with LMDB's map of the file `fd`. If they are missing, damaged or of
 * another program's tree, it reads the whole tree, checks its structure and computes them anew. */
_must_check_ int pages_attach(struct pages *p, const void *map, int fd);
void pages_close(struct pages *p);
/* Must follow each commit before the next one begins. After an error, no commit may follow. */
_must_check_ int pages_seal(struct pages *p);

/* The last sealed transaction. An LMDB transaction that began before pages_snapshot keeps its pages
 * from being reused, even if it is one commit ahead: LMDB holds back that much. */
struct pages_snapshot {
  struct pages *pages;
  uint64_t txn, page_count, used_bytes;
  uint64_t second; /* Checks from another second do not count. */
  struct {
    uint64_t root, entry_count;
  } trees[PAGES_TREE_COUNT];
};
void pages_snapshot(struct pages *p, struct pages_snapshot *ret_snapshot);
/* Makes a snapshot that is used again check its pages again. Returns true if its checks have
 * expired, and its cursors must then begin anew. */
bool pages_snapshot_renew(struct pages_snapshot *s);

/* The caller sets the first two members and zeroes the next two. A cursor can be copied. */
struct pages_cursor {
  const struct pages_snapshot *snapshot;
  unsigned tree, depth;
  const struct page *deleted_in; /* the last leaf whose neighbours have been checked */
  const struct page *path[PAGE_DEPTH_MAX];
  uint16_t at[PAGE_DEPTH_MAX];
};
/* These return ERR_NOT_FOUND if there is no such entry. The slices lie in the map. */
_must_check_ int pages_get(struct pages_cursor *c, struct slice key, struct slice *ret_value);
_must_check_ int pages_seek(struct pages_cursor *c, struct slice key, struct slice *ret_key,
                            struct slice *ret_value);
_must_check_ int pages_next(struct pages_cursor *c, struct slice *ret_key, struct slice *ret_value);

/* A write transaction calls these with the snapshot that it is based on: the first once, the second
 * before LMDB works at a key, and the third before it works on a whole table. */
enum pages_use { PAGES_GET, PAGES_PUT, PAGES_STEP, PAGES_DELETE };
_must_check_ int pages_prepare_txn(const struct pages_snapshot *s);
_must_check_ int pages_prepare(struct pages_cursor *c, struct slice key, enum pages_use use);
_must_check_ int pages_prepare_tree(const struct pages_snapshot *s, unsigned tree);

/* Reads some live pages from `fd`, which may have O_DIRECT, and checks them. It advances *page, and
 * returns 1 at the end of the file. */
_must_check_ int pages_scrub(const struct pages_snapshot *s, int fd, uint64_t *page);

#endif
