/* names.h: finds buckets by their uuid, also where their registers have lost their quorum.
 *
 * The loss of more than m drives takes the majority of some registers too. Each drive's own rows
 * are then read instead, so a bucket's settings may be outdated, and it may have been deleted. */
#ifndef KOFN_STORAGE_OBJECT_LOST_NAMES_H
#define KOFN_STORAGE_OBJECT_LOST_NAMES_H

#include "storage/object/object.h"
#include "storage/object/repair/census.h"

/* The members are private to names.c. */
struct bucket_names {
  const struct census *census;
  void (*done)(struct bucket_names *n, int err);
  struct byte_writer sorted;
  unsigned drive;
  char name[CONFIG_NAME_BYTES_MAX + 1];
  struct peer_call call;
};

/* `done` runs once, later. */
void bucket_names_load(struct bucket_names *n, const struct census *census,
                       void (*done)(struct bucket_names *n, int err));
/* Returns NULL for a uuid that no bucket has. */
const struct bucket_info *bucket_names_find(const struct bucket_names *n, const struct id128 *uuid);
void bucket_names_close(struct bucket_names *n);

#endif
