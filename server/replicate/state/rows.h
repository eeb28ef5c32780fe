/* rows.h: sets of object keys in the system pool, with one small document ("row") for each key.
 *
 * A row's name is the id of its set in hex, a slash and the key. A target's record names its sets
 * before they get rows, so a set that no record names is garbage. */
#ifndef KOFN_SERVER_REPLICATE_ROWS_H
#define KOFN_SERVER_REPLICATE_ROWS_H

#include "server/copy/copy.h"
#include "server/replicate/state/record.h"
#include "storage/await/iter.h"

#define ROWS_PREFIX_BYTES (ID128_HEX_LEN + 1)

/* The documents that are the records of targets and of catalogs. */
extern const struct id128 record_docs;
/* A remote has these records there. The key is the kind, followed by the remote's name. */
#define RECORD_CATALOG "catalog:"
#define RECORD_POINT "point:"
#define RECORD_GATE "gate:"
struct s3_target_key record_key_of(const char *kind, const char *remote);

/* Decodes a stored record. One of 0.3.0 gets the set into which its `named` keys will be migrated,
 * and a pending scan, which finds the keys that it has only hashed or counted. */
int record_from_doc(const struct doc_copy *doc, struct record *ret, struct failure_page *named);

/* These are await_doc_read and await_doc_write for a row. */
_waits_ int rows_read(struct object_layer *o, const struct id128 *set, struct slice key,
                      struct doc_copy *ret_row);
_waits_ int rows_write(struct object_layer *o, const struct id128 *set, struct slice key,
                       struct slice text, const char *if_match);

/* Lists the keys of a set. The caller gives the first two or three members, and checks list.err. */
struct rows_iter {
  struct object_layer *o;
  struct id128 set;
  struct slice after;
  struct iter list;
  char start[KEY_BYTES_MAX];
};
_waits_ bool rows_next(struct rows_iter *it, struct slice *ret_key);
void rows_iter_free(struct rows_iter *it);

/* Fills an empty page with up to `limit` failed keys that sort after `after`. */
_waits_ int rows_read_page(struct object_layer *o, const struct id128 *set, struct slice after,
                           unsigned limit, struct failure_page *page);
/* Deletes the rows of every set for which `is_garbage`, which may wait, returns true. */
_waits_ int rows_collect(struct object_layer *o,
                         bool (*is_garbage)(void *arg, const struct id128 *set), void *arg);

/* Keeps the notes of a target's interrupted uploads as rows. Another host often takes over
 * during an outage, so memory would not do. A lost note makes its upload start over. */
struct upload_notes {
  struct copy_uploads hooks;
  struct object_layer *o;
  const struct record *record;
  struct key_filter filter;
  bool listed;      /* The owner clears this if another host may have added notes. */
  unsigned listers; /* The filter is incomplete while there are any. */
};
struct upload_notes upload_notes_of(struct object_layer *o, const struct record *record);
/* Returns the set of those rows. Its id follows from that of the failed keys. */
struct id128 upload_notes_set(const struct record *record);

#endif
