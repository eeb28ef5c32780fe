/* change.h: changes a bucket's register by compare-and-swap, in a fiber.
 *
 * Creation, deletion, versioning and settings each read the register, decide and write it. They
 * begin again if another gateway was quicker. */
#ifndef KOFN_STORAGE_OBJECT_BUCKET_CHANGE_H
#define KOFN_STORAGE_OBJECT_BUCKET_CHANGE_H

#include "storage/fiber/fiber.h"
#include "storage/object/bucket/row.h"

#define BUCKET_AGAIN 1 /* The attempt has lost a race, or does not know whether it has. */
#define BUCKET_CHANGE_TRIES 6

/* Reads the register without the cache. A missing one gives ERR_NO_SUCH_BUCKET. */
_waits_ int bucket_row_read(struct object_layer *o, const char *name, struct bucket_row *ret_row);
/* Replaces the register if it still has the ETag of `row`, and updates that ETag and version. */
_waits_ int bucket_row_swap(struct object_layer *o, struct bucket_row *row, uint8_t kind);
/* An object_put_cb that completes a struct fiber_wait, whose `result` it fills. */
void bucket_put_done(void *wait, const struct object_put_result *result);

/* The struct of each kind of change begins with this. */
struct bucket_change {
  struct object_layer *o;
  bucket_cb cb;
  void *arg;
  struct bucket_row row; /* `cb` gets its bucket, on success and with ERR_BUCKET_EXISTS. */
  bool unknown;          /* A write of this change may still take effect. */
  int err;               /* If this is set at the start, `cb` gets it and nothing runs. */

  /* The rest is private. */
  int (*run)(struct bucket_change *c);
  struct env_timer report;
};
typedef int bucket_change_fn(struct bucket_change *c);

/* Calls `run` with a copy of the change, in a fiber that ignores cancellation. `cb` gets its result
 * later. */
void bucket_change_start(const struct bucket_change *change, size_t size, bucket_change_fn *run);
/* Repeats `attempt` while it returns BUCKET_AGAIN, and gives up with ERR_CONFLICT. */
_waits_ int bucket_change_retry(struct bucket_change *c, unsigned tries, bucket_change_fn *attempt);
/* Swaps the register for c->row. Returns 0, BUCKET_AGAIN or an error. */
_waits_ int bucket_change_swap(struct bucket_change *c, uint8_t kind);
/* Waits until no gateway's cache can have the bucket's old state. */
_waits_ void bucket_change_await_caches(struct bucket_change *c);

/* Stores a settings document that no register names yet. Sets its new id even after a failure. */
_waits_ int bucket_settings_store(struct object_layer *o, struct slice document, struct id128 *id);

#endif
