/* browse.h: reads the heal queue of one drive. */
#ifndef KOFN_STORAGE_MAINTAIN_OPERATOR_BROWSE_H
#define KOFN_STORAGE_MAINTAIN_OPERATOR_BROWSE_H

#include "storage/await/await.h"

#define HEAL_CURSOR_BYTES_MAX 512

/* It is empty at the start, at the end and after an error. */
struct heal_cursor {
  uint8_t bytes[HEAL_CURSOR_BYTES_MAX];
  size_t len;
};

/* Reads the next page of the drive's heal queue, and advances the cursor. */
_waits_ int heal_page_read(struct object_layer *o, unsigned drive, struct heal_cursor *cursor,
                           void (*each)(void *arg, const struct peer_key_entry *e), void *arg);

#endif
