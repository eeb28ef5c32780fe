/* amend.h: changes the tags or the ACL of any version.
 *
 *   what its key holds -> object_amend: its row
 *   an older one -> (the bucket's mark, once ->) its register (register.h)
 *
 * Once a bucket has the mark, registers take every change, because the newest version may have been
 * an older one before and may become one again. The mark is set in two steps. "soon" reaches every
 * gateway with that change, after which none changes rows. "on" then tells later requests that they
 * need not wait. */
#ifndef KOFN_SERVER_S3_META_AMEND_H
#define KOFN_SERVER_S3_META_AMEND_H

#include "server/http/revision.h"
#include "server/s3/request/op.h"

/* The handler's op->state must begin with this struct, and the handler fills its first members. */
struct s3_amend {
  const char *name; /* of the attribute */
  unsigned keeps;   /* S3_ATTRS_*: what else of the row stays */
  int status;       /* of the answer */
  /* Gets the version in each round, and calls s3_amend or answers. */
  void (*change)(struct s3_op *op, const struct row *row);
  struct slice value; /* none where it is empty */
  struct object_version version;
  struct revision in_row;
  bool older, foreign;
  unsigned rounds;
};

/* Returns the revision of one attribute of a version. */
struct revision s3_amend_revision(const struct object_version *version, struct slice value);

/* Tries the key's latch, and looks for the version that the request names. */
void s3_amend_begin(struct s3_op *op);
/* Sets the attribute of the found version to `value`, which lives as long as the op. It then
 * answers, or looks again. It does not need `row` after it returns. */
void s3_amend(struct s3_op *op, const struct row *row, struct slice value);

#endif
