/* rows.h: the sound rows of one bucket on one drive, in key order and newest first within a key.
 *
 * It reads the layout of storage/drive/index/keys.h. Unlike key_walk it goes on behind damage. */
#ifndef KOFN_STORAGE_RESCUE_ROWS_H
#define KOFN_STORAGE_RESCUE_ROWS_H

#include "storage/drive/index/keys.h"
#include "storage/drive/store/index_file.h"

struct rescue_context {
  struct index_cursor cursor;
  struct index_key range;   /* what the wanted entries begin with */
  struct index_entry ahead; /* read, and not yet used */
  bool has_ahead;
};

struct rescue_rows {
  struct index_file *file;
  struct id128 bucket;
  struct slice prefix; /* borrowed */
  struct rescue_context contexts[KEYS_DEPTH_MAX + 1];
  unsigned depth;             /* contexts in use; 0: there is no row left */
  struct index_cursor lookup; /* for the other tables */
  /* The current row. */
  struct slice key, encoded;
  struct row row;
  bool chosen;
  bool doubted; /* the drive has copied it after a loss, so it is no vote */
  uint8_t path[(KEYS_DEPTH_MAX + 1) * KEYS_TAIL_BYTES_MAX], bytes[ROW_BYTES_MAX];
};

/* Moves zeroed `rows` to the first row whose key begins with `prefix`. */
void rescue_rows_open(struct rescue_rows *rows, struct index_file *f, const struct id128 *bucket,
                      struct slice prefix);
void rescue_rows_next(struct rescue_rows *rows);
/* Returns the version of a key's buried tombstone, which the walk does not meet, or zero. */
struct version rescue_rows_buried(struct rescue_rows *rows, struct slice key);
void rescue_rows_close(struct rescue_rows *rows);

#endif
