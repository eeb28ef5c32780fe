/* tree.h: what tree.c and store_lmdb.c share: an open LMDB environment, and the store around it. */
#ifndef KOFN_STORAGE_DRIVE_STORE_TREE_H
#define KOFN_STORAGE_DRIVE_STORE_TREE_H

#include <lmdb.h>

#include "config/base/list.h"
#include "storage/drive/pages/pages.h"
#include "storage/drive/store/index_space.h"

/* A few small tables lead to everything else, as do the rows of STORE_BUCKET_NAMES. This table has
 * a second copy of these entries, behind the number of their table. Only a salvage reads it. */
constexpr unsigned TREE_COPIES = STORE_TABLE_COUNT;
constexpr unsigned TREE_TABLE_COUNT = TREE_COPIES + 1;
static inline bool table_is_copied(unsigned table) {
  return table == STORE_SYS || table == STORE_CTX || table == STORE_BUCKET ||
         table == STORE_PARTITION;
}
extern const struct pages_table tree_tables[TREE_TABLE_COUNT];

struct store_lmdb {
  struct store_files files; /* first: holds the vtable */
  struct logged *logged;
  struct store tree;
  MDB_env *env;
  struct pages *pages;
  MDB_dbi tables[TREE_TABLE_COUNT];
  bool has_copies; /* TREE_COPIES is open and up to date */
  int witness_fd;  /* see index_blocks_were_taken; a scrub reads through it, past the cache */
  int sigbus_slot;
  struct iovec map;
  atomic_bool faulted; /* the map cannot be read: the env is never touched again, not even closed */
  atomic_bool damaged; /* a page has failed its check */
  pthread_mutex_t txn_mutex;
  struct list live; /* all transactions, including those that a fault interrupted */
  struct lmdb_txn *kept;
  unsigned kept_count;
  _Atomic uint64_t era; /* rises before and after each commit, so it is odd during one */
  struct index_space space;
  uint64_t idle_txn; /* the last commit that has served only a trim */
  struct store_lmdb *next_buried;
};

extern const struct store_ops tree_ops;

int lmdb_err(int rc);
/* Takes a new sample of the space, and trims the index if that is due. */
void lmdb_trim(struct store_lmdb *s);
/* Works like `scrub` of struct store_ops. */
int tree_scrub(struct store_lmdb *s, uint64_t *position);
/* Checks all that LMDB reads when it copies the environment. */
_must_check_ int tree_prepare_copy(struct store_lmdb *s);
/* Ends the transactions that are kept for reuse. */
void tree_kept_close(struct store_lmdb *s);

#endif
