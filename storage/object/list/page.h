/* page.h: the life of one page of a list, whether of keys (keys.c) or of versions (versions.c).
 *
 *   open -> start -> ops->step, until the page is full or the drives have no more -> ops->report
 *
 * The page owns the merge and the items found so far. It pauses while the owner reads a key
 * separately, and it fails with ERR_UNAVAILABLE as soon as a partition has fewer than R repliers.
 * The owner allocates a zeroed struct that has the page as its first member. The page frees that
 * struct after the report, once the last call to a drive has returned. */
#ifndef KOFN_STORAGE_OBJECT_LIST_PAGE_H
#define KOFN_STORAGE_OBJECT_LIST_PAGE_H

#include "storage/object/list/merge.h"
#include "storage/object/quorum/key_read.h"

enum list_step { LIST_STEP_AGAIN, LIST_STEP_WAIT, LIST_STEP_END };

struct list_page;
struct list_page_ops {
  /* Does the next piece of work. Returns an enum list_step, or an error that ends the page. */
  int (*step)(struct list_page *page);
  /* Adds to `rows` what a stream that is at the smallest key contributes to CLASSIFY. */
  void (*reply)(struct list_page *page, const struct list_stream *s, struct peer_rows *rows);
  /* Runs once. The items are valid until it returns. */
  void (*report)(struct list_page *page, const struct object_versions_result *result);
};

struct list_page {
  bool maybe_buried; /* the row that was classified last may stand below a buried tombstone */
  struct list_merge merge;
  struct object_layer *o;
  const struct list_page_ops *ops;
  struct key_read *read; /* the owner starts it, and clears it in its callback */
  unsigned limit, count;
  /* The text moves while it grows, so the items' slices have only lengths until the report. */
  struct object_version_item *items;
  struct byte_writer text; /* key, ETag, class and foreign id of each item in turn */
  struct env_timer soon;
  bool truncated, finished, cancelled;
};

/* Fails with ERR_INVALID or -ENOMEM. Either way the owner must then start or free the page. */
_must_check_ int list_page_open(struct list_page *page, struct object_layer *o,
                                const struct list_merge_args *args,
                                const struct list_page_ops *ops);
void list_page_start(struct list_page *page);
void list_page_free(struct list_page *page);
/* The report follows later, with ERR_CANCELLED. */
void list_page_cancel(struct list_page *page);

/* The callback of `read` ends with one of these two calls. Both may free the page. */
void list_page_advance(struct list_page *page);
void list_page_read_failed(struct list_page *page, struct slice key);

/* Runs CLASSIFY for the smallest key over what ops->reply takes from the streams of its drives. */
void list_page_classify(struct list_page *page, struct classification *ret);
/* The owner calls this when it has another item. If none fits, the page becomes truncated. */
bool list_page_overflows(struct list_page *page);
/* Appends a row of `key`, or with `row` NULL the common prefix `key`. */
struct object_version_item *list_page_add(struct list_page *page, struct slice key,
                                          const struct row *row);
/* Returns the last item if it belongs to `key`, else NULL. */
const struct object_version_item *list_page_last_of(const struct list_page *page, struct slice key);

#endif
