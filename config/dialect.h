/* dialect.h: whose access rules a policy, a user or a bucket follows (docs/use/dialects.md).
 *
 * AWS and MinIO share the syntax of policies, but give the same document different meanings. */
#ifndef KOFN_CONFIG_DIALECT_H
#define KOFN_CONFIG_DIALECT_H

#include "config/base/base.h"

enum dialect {
  DIALECT_UNSET, /* None was chosen, so AWS's rules apply. */
  DIALECT_AWS,
  DIALECT_MINIO,
};

/* Returns "aws" or "minio". */
const char *dialect_name(enum dialect dialect);
/* Takes either name in any case, or returns ERR_INVALID. */
_must_check_ int dialect_parse(struct slice name, enum dialect *ret_dialect);

#endif
