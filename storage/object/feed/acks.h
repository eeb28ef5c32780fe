/* acks.h: gathers a consumer's acknowledgements by drive, and sends them in rounds (internal). */
#ifndef KOFN_STORAGE_OBJECT_FEED_ACKS_H
#define KOFN_STORAGE_OBJECT_FEED_ACKS_H

#include "storage/object/layer.h"
#include "storage/protocol/feed/entry.h"

struct feed_acks_drive;

/* The owner zeroes this and sets the members up to `done`. It must not free it while `sending`. */
struct feed_acks {
  struct object_layer *o;
  const char *consumer;
  void (*done)(struct feed_acks *a);

  bool waiting, sending;
  bool stored[MAP_DRIVES_MAX]; /* In `done`: the drive has stored all that the round had for it. */

  /* The rest is private. */
  struct byte_writer next[MAP_DRIVES_MAX];
  struct version fence;
  struct feed_acks_drive *round;
  unsigned round_len, pending;
  struct env_timer patience;
  uint64_t begun_ms;
};

/* Adds one for the next round. If memory is short it is lost, and the entry is found again. */
void feed_acks_add(struct feed_acks *a, unsigned drive, const struct feed_ack *ack);
/* Makes the next round ask every drive to raise its floor towards this version. */
void feed_acks_fence(struct feed_acks *a, const struct version *ver);
/* Begins a round, which must not be done while `sending`. `done` runs later. */
void feed_acks_send(struct feed_acks *a);
void feed_acks_free(struct feed_acks *a);

#endif
