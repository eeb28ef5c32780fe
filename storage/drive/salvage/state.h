/* state.h: what the files of a salvage share. Each list is a byte_writer that holds structs. */
#ifndef KOFN_STORAGE_DRIVE_SALVAGE_STATE_H
#define KOFN_STORAGE_DRIVE_SALVAGE_STATE_H

#include "storage/drive/index/index.h"
#include "storage/drive/salvage/salvage.h"
#include "storage/drive/store/store_offline.h"
#include "storage/drive/store/wal.h"

#define SALVAGE_LIST_BYTES_MAX (256u << 20)

/* A key that a record names together with its bucket. Both slices lie in the log. */
struct named_key {
  struct slice row_key;
  struct key_ref ref;
};

/* A row that a record behind a lost one has dropped. */
struct dropped_row {
  struct slice row_key;
  uint8_t *bytes;
  size_t len;
  bool chosen;
};

/* A row that a lost record has written. */
struct lost_row {
  struct index_key row_key;
  enum row_kind kind; /* 0 if it is unknown */
  bool only_data;     /* The row is there, but its chunk has no record. */
  bool named; /* Otherwise `key` is only the last part of the key, and the bucket is unknown. */
  struct id128 bucket;
  size_t key_len;
  uint8_t key[KEY_BYTES_MAX];
};

struct salvage {
  const struct drive_options *opt;
  struct drive drive; /* only its store, its batch and what sys_load reads */
  struct store_txn *txn;
  bool shared, commits;
  int err;

  struct tree_loss tree;
  uint64_t rows_before; /* as the drive has counted them */

  uint8_t *log;
  size_t log_bytes;
  struct wal_mark mark; /* the tree's */
  bool log_damaged;
  bool ends_early; /* Only its end is missing, as in a restored copy of the drive. */
  uint64_t replayed_count, corrected_count, lost_count; /* of records */

  struct byte_writer named, dropped, lost, report;
  struct byte_writer flagged; /* struct slice: the rows that were flagged behind a lost record */
};

#define salvage_foreach(type, it, list) \
  for (type *it = (void *)(list).data; it && (uint8_t *)it < (list).data + (list).len; it++)

static inline struct index_key row_key_prefix(struct slice row_key) {
  struct index_key prefix = {0};
  (void)index_key_set(&prefix, slice_of(row_key.data, row_key.len - KEYS_VERSION_BYTES));
  return prefix;
}

/* Returns the part of the key that an index key holds. */
static inline struct slice row_key_tail(struct slice row_key) {
  return slice_of(row_key.data + KEYS_CTX_BYTES,
                  row_key.len - KEYS_CTX_BYTES - 1 - KEYS_VERSION_BYTES);
}

/* repair.c: makes the tables agree with each other, and notes the lost rows that this reveals. */
_must_check_ int salvage_repair(struct salvage *s);

/* losses.c */
/* Returns false unless the entry is one of STORE_UNDECIDED whose two copies of the key agree. */
bool named_key_decode(const struct wal_entry *e, struct named_key *ret_named);
/* Finds bucket and key from `row_key`, which may be that of a flag too. */
void lost_row_name(struct store_txn *txn, struct lost_row *lost);
/* `ref` may be NULL. */
void losses_add(struct salvage *s, struct slice row_key, const struct key_ref *ref, uint8_t kind);
/* Adds the rows that are legible in the damaged parts of the log, and those that lack data. */
void losses_search_log(struct salvage *s);
/* Returns false if the row has data, and the index has no record of any chunk of it. */
bool row_has_a_chunk(struct store_txn *txn, const struct row *row);

/* report.c */
void salvage_report(struct salvage *s);

#endif
