/* names.h: finds buckets by their uuid, also where their registers have lost their quorum.
 *
 * The loss of more than m drives takes the majority of some registers too. Each drive's own rows
 * are then read instead, so a bucket's settings may be outdated, and it may have been deleted. */
#ifndef KOFN_STORAGE_MAINTAIN_STATE_NAMES_H
#define KOFN_STORAGE_MAINTAIN_STATE_NAMES_H

#include "storage/await/iter.h"

struct bucket_names {
  struct byte_writer sorted; /* private to names.c */
};

/* `drives` marks those to read without a quorum. The caller closes `n`, also after an error. */
_waits_ int bucket_names_read(struct bucket_names *n, struct object_layer *o,
                              const bool drives[MAP_DRIVES_MAX]);
/* Returns NULL for a uuid that no bucket has. */
const struct bucket_info *bucket_names_find(const struct bucket_names *n, const struct id128 *uuid);
/* Returns the bucket that has this space in any of its instances, or NULL. */
const struct bucket_info *bucket_names_find_any(const struct bucket_names *n,
                                                const struct id128 *space);
/* Returns the buckets in the order of their uuids, and NULL after the last. */
const struct bucket_info *bucket_names_at(const struct bucket_names *n, size_t index);
void bucket_names_close(struct bucket_names *n);

struct lost_name {
  char text[sizeof((struct bucket_info *)0)->name];
};
/* Returns what the lists of losses call the bucket or set of documents that has this space. */
struct lost_name lost_name_of(const struct bucket_names *buckets, const struct id128 *space);

#endif
