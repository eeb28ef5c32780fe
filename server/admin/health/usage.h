/* usage.h: what buckets and users hold and may hold, for the admin port and the console. */
#ifndef KOFN_SERVER_ADMIN_HEALTH_USAGE_H
#define KOFN_SERVER_ADMIN_HEALTH_USAGE_H

#include "server/host/worker.h"
#include "storage/object/quota/limits.h"
#include "storage/object/quota/measure.h"

struct catalogue_entry {
  char name[CONFIG_NAME_BYTES_MAX + 1];
  char owner[CONFIG_CANONICAL_ID_LEN + 1];
  struct id128 uuid;
  unsigned pool;
  struct bucket_move move;
  struct quota_amount most;
};

struct catalogue {
  uint64_t read_ms;
  unsigned buckets, count;
  struct catalogue_entry entries[]; /* the buckets by name, and then the owners */
};

struct use_report {
  struct catalogue *catalogue;
  struct measured of[]; /* by entry of the catalogue */
};

/* measure_start, in a fiber. */
_waits_ int buckets_measure(struct object_layer *o, struct measured *buckets, unsigned count);

/* Lists and measures the buckets and quotas of one owner, or with NULL of all. With `only`, the
 * report has no other bucket, unless their owner has a quota. */
_waits_ int use_report_read(struct object_layer *o, const char *owner,
                            const struct bucket_info *only, struct use_report **ret_report);
/* Reports on all buckets for a page that is polled. It may use a recent list of the buckets, and
 * returns NULL if there is none. */
_waits_ struct use_report *use_report_polled(struct worker *w, bool healing);
void use_report_freep(struct use_report **report);
/* Adds up the buckets of one owner. */
struct measured use_report_owner(const struct use_report *report, const char *owner);

/* How many bytes the slots of each pool hold, by the counters of its buckets. */
struct weight {
  bool known;
  double slot_bytes[MAP_POOLS_MAX]; /* on average, with the rows */
};
_waits_ struct weight weight_measure(struct object_layer *o);
/* Returns the bytes that a bucket of this use would take of each slot of the pool. */
double weight_per_slot(const struct object_layer *o, unsigned pool, const struct usage *used);

#endif
