/* undecided.h: finds the keys whose write cannot be decided with the drives that are left.
 *
 * Such a write may be chosen, and fewer than Q drives or too few of its chunks are in reach. A GET
 * of its key answers 503. A key that the sweep keeps failing to decide counts too, whatever the
 * cause. The search only reads. */
#ifndef KOFN_STORAGE_MAINTAIN_LOST_UNDECIDED_H
#define KOFN_STORAGE_MAINTAIN_LOST_UNDECIDED_H

#include "storage/fiber/fiber.h"
#include "storage/object/layer.h"

#define UNDECIDED_PAGE 32
#define UNDECIDED_AGE_MS 250 /* A younger write may still be under way. */

struct undecided_page {
  /* The caller fills these and zeroes the rest. */
  struct object_layer *o;
  const bool *votes; /* by drive: those to ask */
  unsigned drive;

  /* These hold until the close. Each key is found on one drive only. */
  struct undecided_key {
    bool found;
    struct peer_key_entry entry;       /* op_id is zero unless the row is a kept version */
    char id[VERSION_ID_BYTES_MAX + 1]; /* of a kept version, as clients know it */
  } keys[UNDECIDED_PAGE];
  struct slice next; /* the cursor; empty after the last page */

  struct peer_call call; /* private */
};

/* Judges a page of the drive's undecided rows. */
_waits_ int undecided_page_read(struct undecided_page *p, struct slice from);
void undecided_page_close(struct undecided_page *p);

#endif
