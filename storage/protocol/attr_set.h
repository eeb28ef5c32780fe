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

/* Copies attributes into an empty set. Returns ERR_TOO_LARGE for more than a row holds, or
 * -ENOMEM. */
_must_check_ int attr_set_copy(struct attr_set *set, const struct attr *attrs, unsigned count);
/* Copies a row's attributes, except those whose names begin with a `without` that is not empty. */
_must_check_ int attr_set_of_row(struct attr_set *set, const struct row *row, const char *without);
/* Adds an attribute whose memory stays the caller's. Returns ERR_TOO_LARGE if the set is full. */
_must_check_ int attr_set_add(struct attr_set *set, const char *name, struct slice value);
/* Removes an attribute if the set has it. */
void attr_set_drop(struct attr_set *set, struct slice name);
/* Empties the set, which may be used again. */
void attr_set_free(struct attr_set *set);

#endif
