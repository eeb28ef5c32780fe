/* dialect.c: see dialect.h. */
#include "config/dialect.h"

#include <strings.h>

#include "config/base/err.h"

const char *dialect_name(enum dialect dialect) {
  return dialect == DIALECT_MINIO ? "minio" : "aws";
}

int dialect_parse(struct slice name, enum dialect *ret_dialect) {
  for (enum dialect d = DIALECT_AWS; d <= DIALECT_MINIO; d++) {
    const char *known = dialect_name(d);
    if (name.len != strlen(known) || strncasecmp((const char *)name.data, known, name.len) != 0)
      continue;
    *ret_dialect = d;
    return 0;
  }
  return ERR_INVALID;
}
