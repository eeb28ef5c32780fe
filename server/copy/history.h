/* history.h: lists a bucket page by page, and the versions of one key in bounded memory.
 *
 * Stores list the newest version first, but a copy needs the oldest first. A history keeps the
 * newest window. Of each older window it keeps only the place, and lists it again when asked. */
#ifndef KOFN_SERVER_COPY_HISTORY_H
#define KOFN_SERVER_COPY_HISTORY_H

#include "server/copy/store/store.h"

constexpr unsigned LIST_PAGE_MAX = 1000; /* versions; S3 gives no more in one answer */

/* The caller sets the first three members, and zeroes the rest. */
struct lister {
  struct copy_store *store;
  struct slice prefix;
  bool one_key;       /* The list ends at the first key other than `prefix`. */
  struct place place; /* of the next page */
  struct place last;  /* the last version that has been listed */
  uint64_t count;     /* of the versions listed so far */
  bool ended;
  enum outcome outcome; /* of lister_next, whose page and position follow */
  struct list page, *at;
};

/* Appends one page, which may be empty, to `versions`. */
_waits_ enum outcome lister_fetch(struct lister *l, unsigned count_max, struct list *versions,
                                  char *why);
/* Returns the next version, which is valid until the next call, or NULL at the end and after a
 * failure. The caller then reads `outcome`. */
_waits_ struct copy_version *lister_next(struct lister *l, unsigned page_max, char *why);
void lister_free(struct lister *l);

/* Appends all versions of the object's key. */
_waits_ enum outcome key_list_all(const struct copy_object *o, struct list *versions, char *why);

struct key_history {
  struct key_versions versions;
  struct lister lister;
  struct history_window *older; /* newest first */
  size_t older_count;
  struct list loaded; /* one of the older windows */
};

/* `key` is borrowed. */
void history_init(struct key_history *h, struct copy_store *store, struct slice key);
/* Frees all that has been listed. The history can then be read again. */
void history_clear(struct key_history *h);
/* Takes over the newest window from a list of the caller. */
void history_adopt(struct key_history *h, struct list *versions);
_waits_ enum outcome history_read_newest(struct key_history *h, char *why);
/* Forgets all but the newest `keep` versions of the newest window. */
void history_cut(struct key_history *h, uint64_t keep);
/* Counts the older windows, and notes their places. */
_waits_ enum outcome history_count_older(struct key_history *h, char *why);
/* Gives a window, from 0 for the oldest to older_count. It is valid until the next call. */
_waits_ enum outcome history_load(struct key_history *h, size_t index,
                                  const struct list **ret_window, char *why);

#endif
