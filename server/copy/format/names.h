/* names.h: the keys that some stores take for other keys. It does no I/O.
 *
 * A store that treats keys as paths folds x//y into x/y, so a write or a DELETE of one would
 * destroy the other. */
#ifndef KOFN_SERVER_COPY_FORMAT_NAMES_H
#define KOFN_SERVER_COPY_FORMAT_NAMES_H

#include "config/base/bytes.h"

/* The object with which quirks.c tests a target. It may lie in any folder. */
#define PROBE_FOLDER ".kofn-probe"
#define PROBE_FILE "safe-to-delete"
#define PROBE_KEY PROBE_FOLDER "/" PROBE_FILE

enum key_shape {
  SHAPE_LEADING_SLASH = 1 << 0,
  SHAPE_DOUBLE_SLASH = 1 << 1,
  SHAPE_DOT = 1 << 2,
  SHAPE_DOT_DOT = 1 << 3,
  SHAPE_BACKSLASH = 1 << 4,
  SHAPE_TRAILING_SLASH = 1 << 5,
};
#define SHAPES 6

/* One row for each bit of enum key_shape. */
extern const struct shape_info {
  const char *before, *alias; /* The probe's key in this shape, before and after its folder. */
  const char *refusal;
} shape_infos[SHAPES];

/* Returns the shapes that a key has. No key in this file may be empty. */
unsigned name_shapes(struct slice key);
/* Returns the refusal for the first of some shapes, or NULL if there are none. */
const char *shapes_refusal(unsigned shapes);
/* Returns the key's leading folders as far as they have no shape, with their last slash. */
struct slice name_plain_folder(struct slice key);
bool name_is_probe(struct slice key);
/* Returns whether the key is named like a marker of release 0.5.0; see store/s3.c. */
bool name_is_fence(struct slice key);
bool name_is_ascii(struct slice key);
/* Returns true if two keys may differ only in case or in Unicode normalization, or are like a and
 * a/b. */
bool names_may_collide(struct slice a, struct slice b);

/* These return why that store would accept the key and then not list it, or NULL. */
const char *name_unfit_for_minio(struct slice key);
const char *name_unfit_for_seaweed(struct slice key);

#endif
