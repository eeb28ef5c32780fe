/* attr_set.h: attributes with memory of their own, for operations that outlive what they were
 * given.
 */
#ifndef KOFN_STORAGE_PROTOCOL_ATTR_SET_H
#define KOFN_STORAGE_PROTOCOL_ATTR_SET_H

#include "storage/protocol/row.h"

struct attr_set {
  struct attr attrs[ATTR_COUNT_MAX];
  unsigned count;
  uint8_t *bytes; /* names and values, one behind the other */
  size_t len;
};

/* Copies into an empty set. ERR_TOO_LARGE: more than a row holds; -ENOMEM. */
_must_check_ int attr_set_copy(struct attr_set *set, const struct attr *attrs, unsigned count);
/* Of a row, those whose names do not begin with `without` (empty: all). */
_must_check_ int attr_set_of_row(struct attr_set *set, const struct row *row, const char *without);
/* Adds one that stays the caller's: ERR_TOO_LARGE where there is no place. */
_must_check_ int attr_set_add(struct attr_set *set, const char *name, struct slice value);
/* Takes one out, where it is there. */
void attr_set_drop(struct attr_set *set, struct slice name);
/* It is empty then, to be used again. */
void attr_set_free(struct attr_set *set);

#endif
