/* row.h: a bucket as a row of the system pool, and the conditional writes of it.
 *
 * Every state of a bucket has an ETag of its own, so that If-Match is a compare-and-swap. The row's
 * attributes: uuid, pool, state, created, owner, `location` where one was asked for, `versioning`
 * and `dialect` once set, `config` where there is a document (settings.h), and `revived` on an
 * ACTIVE row that follows a DELETING one until all drives have been told (push.h). A bucket that
 * has been ordered to move has `move`, and `move-waits` while something holds it up.
 * `pool` means the first pool of that name, unless `pool-number` names a later one. */
#ifndef KOFN_STORAGE_OBJECT_BUCKET_ROW_H
#define KOFN_STORAGE_OBJECT_BUCKET_ROW_H

#include "storage/object/object.h"

#define BUCKET_ATTRS 13
#define BUCKET_WAITS_BYTES_MAX 400
#define BUCKET_NAME_BYTES_MAX (sizeof((struct bucket_info *)0)->name - 1)

struct bucket_row {
  struct bucket_info info;
  bool revived;
  bool move_queued; /* The move waits only for its turn. Then `move_waits` is empty. */
  char move_waits[BUCKET_WAITS_BYTES_MAX + 1]; /* a sentence, which may quote a key; or empty */
  char etag[ETAG_BYTES_MAX + 1];
  struct version ver;
};

/* Parses a bucket's row. Returns ERR_CORRUPT if a field is missing or invalid, such as a pool that
 * is not in the map, and ERR_UNAVAILABLE if the pool's name has returned in a later layout. If
 * `o` is NULL, as in a rescue, the pool is not looked up. */
_must_check_ int bucket_row_parse(const struct object_layer *o, struct slice name,
                                  const struct row *row, struct bucket_row *ret_bucket);

/* This struct must live until the write's callback, because object_put borrows its strings. */
struct bucket_write {
  struct bucket_row row; /* what is being written; ver is filled by the caller from the result */
  char uuid[ID128_HEX_LEN + 1], settings[ID128_HEX_LEN + 1], created[24], pool_number[4],
      move[2 * sizeof(struct bucket_move) + 1], if_match[ETAG_BYTES_MAX + 1];
  struct attr attrs[BUCKET_ATTRS];
};

/* Writes w->row.info and w->row.revived under a new ETag (w->row.etag), or removes the bucket with
 * ROW_TOMB. `if_match` is the ETag of the row to replace; NULL demands that there is no row. */
_must_check_ int bucket_write_start(struct object_layer *o, struct bucket_write *w, uint8_t kind,
                                    const char *if_match, object_put_cb cb, void *arg);

/* Returns the bucket with its two instances swapped. */
struct bucket_info bucket_other_instance(const struct bucket_info *info);
/* Returns false for a name that no bucket can have. */
bool bucket_name_fits(struct slice name);
void bucket_name_copy(char to[BUCKET_NAME_BYTES_MAX + 1], struct slice name);

#endif
