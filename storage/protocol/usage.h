/* usage.h: what a bucket holds, and how a drive reports it (docs/internals/quota.md).
 *
 * WORK_USAGE names some buckets, and in `slots` the partitions to add up. The reply has one byte of
 * USAGE_ flags and a struct peer_usage for each bucket. With USAGE_SAVES, `counted.saved` of each
 * bucket follows as a u64. Without `slots` the drive adds up no partition, and appends its heal
 * tallies. */
#ifndef KOFN_STORAGE_PROTOCOL_USAGE_H
#define KOFN_STORAGE_PROTOCOL_USAGE_H

#include "config/base/bytes.h"

#define USAGE_BUCKETS_MAX 128
#define USAGE_BYTES 32

#define USAGE_COUNTING 1u /* the drive has not counted all its rows yet */
#define USAGE_DOUBTFUL 2u /* it may lack rows that no heal queue names */
#define USAGE_SAVES 4u    /* it has compressed rows of these buckets */

/* The members wrap round, so that a difference is a struct usage too. */
struct usage {
  uint64_t objects; /* every version, but no delete marker */
  uint64_t bytes;   /* of objects that came in one piece, and of all parts */
  uint64_t uploads; /* that are open */
  uint64_t blobs;   /* the objects and parts that have chunks */
  uint64_t saved;   /* what compression has taken off `bytes`; not among the USAGE_BYTES */
};

struct peer_usage {
  struct usage counted;
  struct usage undecided; /* in any partition */
  bool changing;          /* a row is undecided, or waits to be dropped */
};

static inline void usage_add(struct usage *to, const struct usage *u) {
  to->objects += u->objects;
  to->bytes += u->bytes;
  to->uploads += u->uploads;
  to->blobs += u->blobs;
  to->saved += u->saved;
}

/* Returns what the objects take on the drives, without parity. */
static inline uint64_t usage_stored_bytes(const struct usage *u) {
  return u->bytes - MIN(u->saved, u->bytes);
}

static inline bool usage_is_zero(const struct usage *u) {
  return !(u->objects | u->bytes | u->uploads | u->blobs);
}

static inline void usage_store(uint8_t out[USAGE_BYTES], const struct usage *u) {
  store_be64(out, u->objects);
  store_be64(out + 8, u->bytes);
  store_be64(out + 16, u->uploads);
  store_be64(out + 24, u->blobs);
}

static inline struct usage usage_get(struct byte_reader *r) {
  struct usage u = {.objects = get_u64(r)};
  u.bytes = get_u64(r);
  u.uploads = get_u64(r);
  u.blobs = get_u64(r);
  return u;
}

static inline void peer_usage_put(struct byte_writer *w, const struct peer_usage *u) {
  uint8_t bytes[2][USAGE_BYTES];
  usage_store(bytes[0], &u->counted);
  usage_store(bytes[1], &u->undecided);
  put_bytes(w, slice_of(bytes, sizeof bytes));
  put_u8(w, u->changing);
}

static inline struct peer_usage peer_usage_get(struct byte_reader *r) {
  struct peer_usage u = {.counted = usage_get(r)};
  u.undecided = usage_get(r);
  u.changing = get_u8(r);
  return u;
}

#endif
