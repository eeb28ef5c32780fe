/* settings.h: finds out whether a bucket's register names a document that no drive has any more.
 * Such a bucket serves no request, because its policy is not known. */
#ifndef KOFN_STORAGE_MAINTAIN_LOST_SETTINGS_H
#define KOFN_STORAGE_MAINTAIN_LOST_SETTINGS_H

#include "storage/object/bucket/row.h"

struct settings_check {
  /* The caller fills these, zeroes the rest, and keeps the bucket until `done`. */
  struct object_layer *o;
  const struct bucket_info *bucket;
  bool forgets; /* the bucket goes on without settings if they are lost */
  void (*done)(struct settings_check *q);

  bool lost;
  int err; /* of forgetting them */

  /* The rest is private to settings.c. */
  struct key_read *read;
  struct bucket_write write;
};

/* `done` runs once. What cannot be found out is not lost. */
void settings_check_start(struct settings_check *q);

#endif
