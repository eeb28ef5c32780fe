/* keys.h: maps S3 keys of up to 1024 bytes to index keys of at most 511 (LMDB's limit), preserving
 * byte order (docs/internals/protocol.md 3).
 *
 *   ctx(8) tail(<= 480) 00 ~ver(16)      a row
 *   ctx(8) tail(<= 480) 00 ~ver(16) c1   its C (chosen) flag
 *   ctx(8) first 480 bytes 01            -> the child ctx in which a longer key continues
 *
 * The flag directly follows its row, so COMMIT dirties the same leaf page and never rewrites a row.
 *
 * Every bucket uuid has a root context, or ctx (STORE_CTX). S3 keys contain no U+0000, so the 00
 * that ends a tail sorts before any continuation, and the entries of two keys never interleave.
 *
 * A flagged tombstone that is its key's only row is *buried*: it moves to the front of its entry in
 * STORE_PURGE, behind a 16-bit length. key_rows and key_row_get find it there. key_walk does not,
 * so deleted keys cost a list nothing. */
#ifndef KOFN_STORAGE_DRIVE_INDEX_KEYS_H
#define KOFN_STORAGE_DRIVE_INDEX_KEYS_H

#include "storage/drive/store/store.h"
#include "storage/protocol/row.h"

#define KEYS_CTX_BYTES 8
#define KEYS_TAIL_BYTES_MAX 480
#define KEYS_VERSION_BYTES 16
#define KEYS_END 0x00
#define KEYS_CHILD 0x01
#define KEYS_CHOSEN 0xc1
#define KEYS_BURIED_BYTES_MAX 512
#define KEYS_BYTES_MAX (KEYS_CTX_BYTES + KEYS_TAIL_BYTES_MAX + 1 + KEYS_VERSION_BYTES + 1)
#define KEYS_DEPTH_MAX (KEY_BYTES_MAX / KEYS_TAIL_BYTES_MAX)
static_assert(KEYS_BYTES_MAX <= STORE_KEY_BYTES_MAX, "LMDB ends at 511");

/* This takes the place of the time in the `undecided` entry of a doubted row (struct peer_row). */
#define UNDECIDED_DOUBTED 1

struct index_key {
  uint16_t len;
  uint8_t bytes[KEYS_BYTES_MAX + 1];
};

static inline struct slice index_key_slice(const struct index_key *k) {
  return (struct slice){k->bytes, k->len};
}

/* A valid key has 1 to 1024 bytes and no U+0000. */
bool keys_valid(struct slice key);

/* These build a key's prefix: ctx, tail and the final 00. keys_find returns ERR_NOT_FOUND if the
 * drive never stored the bucket or the long key. keys_make creates missing contexts, so it needs a
 * write transaction. */
_must_check_ int keys_find(struct store_txn *txn, const struct id128 *bucket, struct slice key,
                           struct index_key *ret_prefix);
_must_check_ int keys_make(struct store_txn *txn, const struct id128 *bucket, struct slice key,
                           struct index_key *ret_prefix);
/* Frees the contexts of a long key that nothing stands in any more. */
_must_check_ int keys_release(struct store_txn *txn, const struct id128 *bucket, struct slice key);
/* Moves *at to the first entry of a table at or behind it. The caller may then change the table,
 * and append a zero to *at to go on. Returns ERR_NOT_FOUND at the end. */
_must_check_ int keys_seek(struct store_txn *txn, enum store_table table, struct index_key *at,
                           struct slice *ret_value);

/* Iterates over a table that does not change meanwhile. The caller sets the first two members, and
 * may set `k` to begin there. It zeroes the rest, and closes the scan. */
struct table_scan {
  struct store_txn *txn;
  enum store_table table;
  struct slice k, v; /* the current entry */
  struct store_cursor *cursor;
  int err; /* The end of the table is no error. */
};
/* Returns false at the end, and after an error. */
bool table_scan_next(struct table_scan *s);
void table_scan_close(struct table_scan *s);

/* Copies a key of the index. Returns false if it is too long to be one. */
bool index_key_set(struct index_key *to, struct slice from);

void keys_row(const struct index_key *prefix, const struct version *ver, struct index_key *ret_key);
void keys_flag(const struct index_key *row_key, struct index_key *ret_key);
void keys_put_version(uint8_t out[KEYS_VERSION_BYTES], const struct version *ver);
struct version keys_get_version(const uint8_t in[KEYS_VERSION_BYTES]);

/* A row as the index holds it; `value` is borrowed. */
struct key_row {
  struct version ver;
  bool chosen;
  struct slice value;
};

/* These return ERR_NOT_FOUND if there is no such row. */
_must_check_ int key_row_get(struct store_txn *txn, const struct index_key *row_key,
                             struct key_row *ret_row);
_must_check_ int key_buried_get(struct store_txn *txn, const struct index_key *prefix,
                                struct key_row *ret_row);

/* Iterates over the rows of one key, newest first. key_rows_next returns 1 for a row, 0 at the end,
 * or an error. The caller closes the iterator even after an error. */
struct key_rows {
  struct store_cursor *cursor;
  struct index_key prefix;
  struct key_row buried; /* value.data is NULL if there is none to return */
  struct slice k, v;
  bool have;
};
_must_check_ int key_rows_open(struct store_txn *txn, const struct index_key *prefix,
                               struct key_rows *ret_rows);
/* Opens the iterator at the newest row that is not above `ver`. */
_must_check_ int key_rows_from(struct store_txn *txn, const struct index_key *prefix,
                               const struct version *ver, struct key_rows *ret_rows);
_must_check_ int key_rows_next(struct key_rows *rows, struct key_row *ret_row);
void key_rows_close(struct key_rows *rows);

/* Iterates over a bucket's rows in S3 key order, newest first within a key. Open it, seek, then
 * call key_walk_next, which returns 1 for a row (its S3 key is walk.key) or 0 at the end. */
struct key_walk {
  struct store_cursor *cursor;
  uint64_t ctx[KEYS_DEPTH_MAX + 1];
  unsigned depth;
  uint8_t path[KEY_BYTES_MAX + KEYS_TAIL_BYTES_MAX]; /* pieces of 480 bytes above this depth */
  struct slice key;                                  /* of the current row; points into `path` */
  struct slice k, v;
  bool have;
};
/* Returns ERR_NOT_FOUND if the drive has no key of this bucket. */
_must_check_ int key_walk_open(struct store_txn *txn, const struct id128 *bucket,
                               struct key_walk *ret_walk);
/* Seeks to the first key >= `key`, or > `key` with `after`. `key` may have any length. */
_must_check_ int key_walk_seek(struct key_walk *w, struct slice key, bool after);
/* Seeks to the newest row of `key` below `ver`, or past the key if there is none. */
_must_check_ int key_walk_seek_below(struct key_walk *w, struct slice key,
                                     const struct version *ver);
/* Opens a walk at the first key >= `key`. Unless `below` is NULL, it seeks as the call above. */
_must_check_ int key_walk_from(struct store_txn *txn, const struct id128 *bucket, struct slice key,
                               const struct version *below, struct key_walk *ret_walk);
_must_check_ int key_walk_next(struct key_walk *w, struct key_row *ret_row);
void key_walk_close(struct key_walk *w);

/* A key may have been damaged before the index had checksums. The iterators then return
 * STORE_DAMAGED, and keys_verify, which reads all of STORE_ROWS, returns ERR_CORRUPT. It also
 * proves that a walk of the buckets reaches every row. Once STORE_SYS has SYS_VERIFIED, it leaves
 * that proof out, because a salvage can leave rows behind, and does nothing without `again`. */
#define SYS_VERIFIED "verified"
_must_check_ int keys_verify(struct store_txn *txn, bool again);
/* Returns whether the key is that of a row, of a link, or of the flag of the entry before it. */
bool keys_entry_fits(struct slice key, struct slice before);
bool row_key_is_valid(struct slice k);

#endif
