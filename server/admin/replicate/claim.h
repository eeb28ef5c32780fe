/* claim.h: makes the commands that add the same target take turns, on whichever hosts they run.
 *
 * A claim is a document under the name of the target's bucket. One that has stood for CLAIM_MS is
 * taken over, because its host may have died. No clocks are compared. */
#ifndef KOFN_SERVER_ADMIN_REPLICATE_CLAIM_H
#define KOFN_SERVER_ADMIN_REPLICATE_CLAIM_H

#include "storage/object/doc/doc.h"

#define CLAIM_MS 15000

/* The owner zeroes this and sets the first three members. */
struct claim {
  struct object_layer *o;
  const char *name;
  /* Runs once, later. The errors are ERR_TIMEOUT, ERR_SHUTDOWN and those of doc_read_cb. */
  void (*done)(struct claim *c, int err);
  bool cancelled; /* The owner may set it while it waits. */

  /* The rest is private. */
  struct id128 id;
  char etag[ETAG_BYTES_MAX + 1]; /* of the document as last read */
  uint64_t began_ms, seen_ms, written_ms;
  bool held;
  struct env_timer pause;
};

void claim_take(struct claim *c);
/* Returns whether the claim is held, and leaves time for a write before another may take it. */
bool claim_is_fresh(const struct claim *c);
/* The caller does not wait for it. It is safe on a claim that is not held. */
void claim_release(struct claim *c);

#endif
