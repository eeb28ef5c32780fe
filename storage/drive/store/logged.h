/* logged.h: an index with a write-ahead log in front of its tree.
 *
 *   put, del -> record and memtable -> commit: one append, one sync -> checkpoint -> tree (LMDB)
 *   get, cursors <- active memtable <- frozen memtable <- snapshot of the tree
 *
 * A transaction is *direct* instead, and commits to the tree after a checkpoint of all before it,
 * if it lacks `may_log`, if it is too large for a record, or if the tree might have no room for it
 * later. One without `may_log` also ends the log, unless the tree is sparse.
 *
 * A drive cannot start without its first transaction. That one is therefore logged even if the tree
 * has no room, and a sparse tree keeps a part of the ring for it.
 *
 * The functions are those of struct store_ops. While the tree has everything, a reader gets the
 * tree's own transaction. */
#ifndef KOFN_STORAGE_DRIVE_STORE_LOGGED_H
#define KOFN_STORAGE_DRIVE_STORE_LOGGED_H

#include "storage/drive/store/store.h"

struct logged;

struct logged_options {
  struct store *front; /* its operations call the functions below */
  struct store *tree;
  uint64_t (*tree_room)(struct store *tree); /* by how many bytes the tree can grow */
  uint64_t limit_bytes;                      /* of the index; a small one gets a short log */
  /* While this is true the log does not end, so that the next start needs no free block. */
  const _Atomic bool *tree_sparse;
  uint32_t page_bytes; /* of the tree */
};

/* Replays the log in `dir` into memory. It changes neither log nor tree before the first write
 * transaction. Returns ERR_CORRUPT if the log is missing or damaged. The caller guards the call,
 * and closes *ret_logged even after an error. Without a `dir`, the tree alone is the index. */
_must_check_ int logged_open(const struct logged_options *options, const char *dir,
                             struct logged **ret_logged);
/* Makes no checkpoint. It also frees the transactions that a fault has interrupted. */
void logged_close(struct logged *l);
/* Estimates what the tree has yet to take. Any thread may ask. */
uint64_t logged_pending_bytes(struct logged *l);

int logged_begin(struct logged *l, bool write, struct store_txn **ret_txn);
int logged_commit(struct store_txn *txn);
void logged_abort(struct store_txn *txn);
int logged_get(struct store_txn *txn, enum store_table table, struct slice key,
               struct slice *ret_value);
int logged_put(struct store_txn *txn, enum store_table table, struct slice key, struct slice value);
int logged_reserve(struct store_txn *txn, enum store_table table, struct slice key, size_t len,
                   uint8_t **ret_value);
int logged_del(struct store_txn *txn, enum store_table table, struct slice key);
int logged_clear(struct store_txn *txn, enum store_table table);
uint64_t logged_count(struct store_txn *txn, enum store_table table);
int logged_cursor_open(struct store_txn *txn, enum store_table table,
                       struct store_cursor **ret_cursor);
void logged_cursor_close(struct store_cursor *cursor);
int logged_cursor_seek(struct store_cursor *cursor, struct slice key, struct slice *ret_key,
                       struct slice *ret_value);
int logged_cursor_next(struct store_cursor *cursor, struct slice *ret_key, struct slice *ret_value);

#endif
