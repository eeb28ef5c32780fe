/* alias.h: finds a few rows of a key without a walk through its history
 * (docs/internals/protocol.md 3).
 *
 * Rows stand in the order of their versions, but the rules also ask for them by *name*. A row has
 * the names of its op_id, its data_id, its upload and its foreign version, and those below that
 * fit it. */
#ifndef KOFN_STORAGE_DRIVE_INDEX_ALIAS_H
#define KOFN_STORAGE_DRIVE_INDEX_ALIAS_H

#include "storage/drive/index/index.h"

#define ALIAS_NULL ((struct id128){{0}})         /* rows without KEEP */
#define ALIAS_MOVED ((struct id128){{[15] = 1}}) /* rows that were proposed again */
#define ALIAS_LIVE ((struct id128){{[15] = 3}})  /* all but flagged marks with KEEP */
#define NAMED_ROWS_NAMES_MAX 12

/* Iterates like key_rows, but may leave out rows that have none of the names that were added. It
 * never leaves out a row whose names are unknown. The caller closes it even after an error. */
struct named_rows {
  struct store_txn *txn;
  struct key_rows all; /* open only if the key has no aliases */
  struct id128 key_id;
  struct version last; /* Only rows below this are left. */
  unsigned count;
  struct named_rows_head {
    struct id128 name;
    struct version ver; /* the name's next row; it is stale unless it is below `last` */
  } heads[NAMED_ROWS_NAMES_MAX];
};
_must_check_ int named_rows_open(struct store_txn *txn, const struct index_key *prefix,
                                 struct id128 name, struct named_rows *ret_rows);
/* These take effect from the next row on. */
void named_rows_add(struct named_rows *rows, struct id128 name);
void named_rows_remove(struct named_rows *rows, struct id128 name);
/* Goes on at the newest row that is not above `ver`. */
_must_check_ int named_rows_skip_to(struct named_rows *rows, const struct version *ver);
_must_check_ int named_rows_next(struct named_rows *rows, struct key_row *ret_row);
void named_rows_close(struct named_rows *rows);
/* Sets *ret_named if `names` is true of any row of the key other than `except`, which may be NULL.
 * `id` is a name of those rows. An unreadable row that may have it counts as a match. */
_must_check_ int key_rows_name(struct store_txn *txn, const struct index_key *prefix,
                               const struct key_ref *ref, const struct version *except,
                               bool (*names)(const struct row *row, const struct id128 *id),
                               const struct id128 *id, bool *ret_named);
static inline bool row_names_data(const struct row *row, const struct id128 *data_id) {
  return row_has_data(row) && id128_eq(&row->data_id, data_id);
}
static inline bool row_names_upload(const struct row *row, const struct id128 *upload) {
  const struct id128 its = upload_of_data(&row->data_id);
  return row->manifest_len && id128_eq(&its, upload);
}

/* The writer calls the first after it has stored a row, and the second before it erases one. `row`
 * is NULL for a row that cannot be read. */
_must_check_ int aliases_add(struct drive *d, const struct index_key *row_key,
                             const struct key_ref *ref, const struct row *row);
_must_check_ int aliases_remove(struct drive *d, const struct index_key *row_key,
                                const struct row *row);
/* It calls this one after it has flagged a row. */
_must_check_ int aliases_flag(struct drive *d, const struct index_key *row_key,
                              const struct row *row);

/* A reader that had to walk a long history leaves the wish for its aliases, and the writer grants
 * it in its next batch. Only the latest wish is kept. */
void aliases_wish(struct drive *d, const struct id128 *bucket, struct slice key);
_must_check_ int aliases_grant(struct drive *d);

/* Notes this boot. It drops all aliases if the last boot was of a release that keeps none. */
_must_check_ int aliases_boot(struct drive *d, struct store_txn *txn);

#endif
