/* browse.h: reads lists from one drive, without a quorum. The caller embeds the struct and sets its
 * callbacks. `done` runs once, later. */
#ifndef KOFN_STORAGE_MAINTAIN_OPERATOR_BROWSE_H
#define KOFN_STORAGE_MAINTAIN_OPERATOR_BROWSE_H

#include "storage/object/layer.h"

#define HEAL_CURSOR_BYTES_MAX 512

struct heal_page {
  void (*entry)(struct heal_page *p, const struct peer_key_entry *e);
  void (*done)(struct heal_page *p, int err);
  /* A read begins here and moves it on. It is empty at the start, at the end and after an error. */
  uint8_t cursor[HEAL_CURSOR_BYTES_MAX];
  size_t cursor_len;

  struct peer_call call; /* private */
};

/* Reads the next page of the drive's heal queue. */
void heal_page_read(struct heal_page *p, struct object_layer *o, unsigned drive);

struct next_key {
  /* `key` is empty if there is none. It is valid until the struct is used again. */
  void (*done)(struct next_key *n, int err, struct slice key);

  /* These are private. */
  uint8_t found[WORK_CURSOR_BYTES_MAX];
  struct peer_call call;
};

/* Finds the drive's first key with `prefix` after `after`. Both slices live until `done`. */
void next_key_read(struct next_key *n, struct object_layer *o, unsigned drive,
                   const struct id128 *bucket, struct slice prefix, struct slice after);

#endif
