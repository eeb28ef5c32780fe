/* weight.h: says how many bytes the slots of each pool hold, by the counters of its buckets. */
#ifndef KOFN_STORAGE_OBJECT_QUOTA_WEIGHT_H
#define KOFN_STORAGE_OBJECT_QUOTA_WEIGHT_H

#include "storage/object/quota/measure.h"

struct weight {
  bool known;
  double slot_bytes[MAP_POOLS_MAX]; /* on average, with the rows */

  /* The rest is private to weight.c. */
  struct object_layer *o;
  void (*done)(struct weight *w);
  char after[CONFIG_NAME_BYTES_MAX + 1]; /* empty on the last page */
  unsigned count;
  struct measured page[USAGE_BUCKETS_MAX];
};

/* Returns the bytes that a bucket of this use would take of each slot of the pool. */
double weight_per_slot(const struct object_layer *o, unsigned pool, const struct usage *used);

/* `done` runs once, later. */
void weight_start(struct weight *w, struct object_layer *o, void (*done)(struct weight *w));

#endif
