/* zip_list.h: the objects of one zip. It does no I/O.
 *
 * A zip ends with a directory of all its entries, so their names stay in memory until then. All
 * lists of a host share ZIP_LIST_BYTES_MAX. */
#ifndef KOFN_SERVER_CONSOLE_ZIP_LIST_H
#define KOFN_SERVER_CONSOLE_ZIP_LIST_H

#include "server/console/zip_format.h"

#define ZIP_LIST_BYTES_MAX (64u << 20)

struct zip_item {
  struct zip_entry entry;
  bool included; /* Its header has been written. */
  uint16_t path_len;
  uint8_t path[] _counted_by_(path_len); /* the key without the zip's folder */
};

/* The caller zeroes it and sets `shared_bytes`. */
struct zip_list {
  size_t *shared_bytes, own_bytes;
  struct zip_item **items;
  size_t count, cap;
};

/* Counts `bytes` against the shared limit until the list is freed, or returns ERR_TOO_LARGE. */
_must_check_ int zip_list_charge(struct zip_list *list, size_t bytes);
/* Returns ERR_TOO_LARGE at the limit, or -ENOMEM. */
_must_check_ int zip_list_add(struct zip_list *list, struct slice path);
/* Sorts by path and drops repeats. */
void zip_list_sort(struct zip_list *list);
/* Appends the name of an item of the sorted list. The item's size must be known. */
void zip_list_put_name(const struct zip_list *list, size_t index, struct byte_writer *w);
void zip_list_free(struct zip_list *list);

#endif
