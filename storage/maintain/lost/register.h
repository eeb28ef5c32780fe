/* register.h: finds and repairs what a loss of drives has done to a bucket's register.
 *
 * It may have gone back behind a move (docs/internals/instances.md), or name settings that no drive
 * has any more. What cannot be found out counts as sound. */
#ifndef KOFN_STORAGE_MAINTAIN_LOST_REGISTER_H
#define KOFN_STORAGE_MAINTAIN_LOST_REGISTER_H

#include "storage/fiber/fiber.h"
#include "storage/object/bucket/row.h"
#include "storage/protocol/instance.h"

/* What the drives know of a bucket. The sets have a bit for each instance that some drive has in
 * that state. */
struct instances {
  uint64_t serving, filling, moved;
  uint8_t pools[INSTANCES_MAX + 1];
  bool deleted;
};
/* Updates `b`. Returns false if it knows all that the drives do, or if no instance is left. */
bool instances_correct(struct instances known, struct bucket_info *b);

struct register_fault {
  bool found;
  int err; /* why it was not repaired */
};
/* A repair fails with ERR_PEER_DOWN unless every drive in use has answered. */
_waits_ struct register_fault register_check_move(struct object_layer *o,
                                                  const struct bucket_info *bucket, bool repairs);
/* A bucket with lost settings serves no request, because its policy is not known. With `forgets`
 * it goes on with the document `substitute`, or without settings if that is NULL. */
_waits_ struct register_fault register_check_settings(struct object_layer *o,
                                                      const struct bucket_info *bucket,
                                                      bool forgets, const char *substitute);

#endif
