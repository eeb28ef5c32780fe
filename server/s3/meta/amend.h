/* amend.h: other tags, or another ACL, for a version that is there; whichever of its key it is.
 *
 *   what its key holds -> object_amend: its row
 *   an older one -> (the bucket's mark, once ->) its register (register.h)
 *
 * Where the mark is set, registers take every change, for a version that is the newest today may
 * have been below others, and be so again. The mark is set in two steps: "soon", which every
 * gateway believes a second later, when none changes rows any more; then "on", which tells the
 * others that they need not wait for that. */
#ifndef KOFN_SERVER_S3_META_AMEND_H
#define KOFN_SERVER_S3_META_AMEND_H

#include "server/s3/request/op.h"

/* op->state begins with it. The first members are the caller's. */
struct s3_amend {
  const char *name;                /* of the attribute */
  unsigned keeps;                  /* S3_ATTRS_*: what else of the row stays */
  int status;                      /* of the answer */
  void (*again)(struct s3_op *op); /* the version has to be looked for anew */
  struct slice value;              /* none where it is empty */
  struct id128 op_id;
  bool keep, older;
  unsigned rounds;
};

/* Gives the version of the op's key that was found another value of the attribute, which lives as
 * long as the op, and answers; or calls `again`. `row` is not needed any more when this returns. */
void s3_amend(struct s3_op *op, const struct row *row, struct slice value);

#endif
