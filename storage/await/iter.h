/* iter.h: iterators that page through the lists of the object layer in a fiber.
 *
 *   _cleanup_(iter_free) struct iter it = {o, bucket};
 *   for (const struct object_list_item *item; (item = iter_next_object(&it));) ...
 *   return it.err;
 *
 * An item is valid until the next call. NULL means the end of the list only if `err` is 0. In a
 * cancelled fiber the next call fails with ERR_CANCELLED. An iterator serves one kind of list, and
 * one fiber. */
#ifndef KOFN_STORAGE_AWAIT_ITER_H
#define KOFN_STORAGE_AWAIT_ITER_H

#include "storage/await/await.h"
#include "storage/object/upload/upload.h"

#define ITER_PAGE_ITEMS 128

struct iter {
  struct object_layer *o;
  const struct bucket_info *bucket; /* for objects, versions and uploads */
  const struct id128 *set;          /* for documents */
  struct slice prefix, after;       /* The list begins strictly after that key. */
  unsigned page_items;              /* up to 1000; 0 is ITER_PAGE_ITEMS */
  bool with_deleting;               /* as bucket_list_any, which takes no prefix */
  bool shows_undecided;             /* as in object_versions_args */
  const struct id128 *after_op_id;  /* It begins after this version or upload of `after`. */

  int err;                /* The caller may clear it to try the same page again. */
  struct slice undecided; /* as in object_list_result */

  /* The rest is private. */
  void *items;
  void **strings;
  unsigned count, next, string_count;
  bool last_page;
};

void iter_free(struct iter *it);
/* Returns false if no item is left. It does not list the next page to make sure. */
static inline bool iter_may_have_more(const struct iter *it) {
  return it->next < it->count || !it->last_page;
}

_waits_ const struct bucket_info *iter_next_bucket(struct iter *it);
/* Lists the documents of `set` if that is given. */
_waits_ const struct object_list_item *iter_next_object(struct iter *it);
_waits_ const struct object_version_item *iter_next_version(struct iter *it);
_waits_ const struct upload_item *iter_next_upload(struct iter *it);

#endif
