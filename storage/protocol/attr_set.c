/* attr_set.c: see attr_set.h. */
#include "storage/protocol/attr_set.h"

#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"

static struct slice keep(struct attr_set *set, struct slice s) {
  uint8_t *at = set->bytes + set->len;
  if (s.len) memcpy(at, s.data, s.len);
  set->len += s.len;
  return slice_of(at, s.len);
}

int attr_set_copy(struct attr_set *set, const struct attr *attrs, unsigned count) {
  size_t len = 0;
  if (count > ATTR_COUNT_MAX) return ERR_TOO_LARGE;
  for (unsigned i = 0; i < count; i++) len += attrs[i].name.len + attrs[i].value.len;
  if (len > ROW_BYTES_MAX) return ERR_TOO_LARGE;
  set->bytes = malloc(len + 1);
  if (!set->bytes) return -ENOMEM;
  for (unsigned i = 0; i < count; i++) {
    set->attrs[i].name = keep(set, attrs[i].name);
    set->attrs[i].value = keep(set, attrs[i].value);
  }
  set->count = count;
  return 0;
}

int attr_set_of_row(struct attr_set *set, const struct row *row, const char *without) {
  struct attr found[ATTR_COUNT_MAX], attr;
  unsigned count = 0;
  size_t at = 0;
  while (count < ATTR_COUNT_MAX && row_attr(row, &at, &attr)) {
    if (*without && slice_starts_with(attr.name, slice_str(without))) continue;
    found[count++] = attr;
  }
  return attr_set_copy(set, found, count);
}

int attr_set_add(struct attr_set *set, const char *name, struct slice value) {
  if (set->count == ATTR_COUNT_MAX) return ERR_TOO_LARGE;
  set->attrs[set->count++] = (struct attr){slice_str(name), value};
  return 0;
}

void attr_set_drop(struct attr_set *set, struct slice name) {
  unsigned left = 0;
  for (unsigned i = 0; i < set->count; i++)
    if (!slice_eq(set->attrs[i].name, name)) set->attrs[left++] = set->attrs[i];
  set->count = left;
}

void attr_set_free(struct attr_set *set) {
  free(TAKE(set->bytes));
  set->len = 0;
  set->count = 0;
}
