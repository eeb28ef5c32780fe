/* check.h: finds out whether a version, or an open upload, can ever be read again. */
#ifndef KOFN_STORAGE_MAINTAIN_LOST_CHECK_H
#define KOFN_STORAGE_MAINTAIN_LOST_CHECK_H

#include "storage/maintain/state/poll.h"
#include "storage/object/upload/upload.h"

/* The worse finding has the higher value. */
enum finding {
  FOUND_READABLE,
  FOUND_WAITING, /* a drive that is absent and not declared destroyed may have what it lacks */
  FOUND_LOST,
};

struct loss_check {
  /* The caller fills these, zeroes the rest, and keeps what they point to until `done`. */
  const struct state_poll *poll;
  const struct bucket_info *bucket;
  struct slice key;    /* of the object */
  struct row row;      /* of the version, or of the upload's register */
  struct id128 upload; /* zero for a version */
  void (*done)(struct loss_check *q);

  enum finding finding;

  /* The rest is private to check.c. */
  struct upload_part *parts;
  unsigned part_count, part_next;
  struct check_blob {
    struct key_place place;
    uint8_t part_key[PART_KEY_LEN];
    struct slice key, bytes;
    struct row row;
    uint32_t there, hoped; /* slots */
    unsigned pending;
    struct check_call {
      struct peer_call call;
      struct loss_check *q;
    } looks[MAP_SLOTS_MAX], verifies[MAP_SLOTS_MAX + 1]; /* The last asks a slot's former drive. */
  } blob;
  struct object_get *get;
  struct env_timer timer;
};

/* `done` runs once, later. Whatever cannot be found out counts as FOUND_WAITING. */
void loss_check_start(struct loss_check *q);

#endif
