/* history.h: the versions of one key on one side, oldest first, in bounded memory.
 *
 * Stores list the newest first. A history keeps the newest window of versions. Of each older window
 * it keeps only the place, and lists it again when its turn comes. */
#ifndef KOFN_SERVER_COPY_HISTORY_H
#define KOFN_SERVER_COPY_HISTORY_H

#include "server/copy/lister.h"

#define HISTORY_WINDOW 200

struct window {
  struct place from;
  char *oldest_id;
  unsigned count;
};

/* The owner embeds and zeroes it. After a failure, lister.failed is set. */
struct history {
  struct lister lister;
  struct list newest; /* newest first */
  bool known;         /* `newest` has been read */
  bool counted;       /* The rest is known too. */
  uint64_t count, bytes, markers;
  uint64_t hash; /* of the ids, times, sizes and ETags, in their order */

  struct window *windows;
  size_t window_count;
  size_t window_at;  /* the one in `older`, or window_count */
  struct list older; /* newest first */
  struct list *at;   /* the version that history_next has returned */
  bool in_newest;
  void (*next)(struct history *h);
};

/* Frees what an earlier use has left. `key` stays the caller's. */
void history_begin(struct history *h, struct copy *copy, enum side side, struct slice key);
void history_free(struct history *h);
/* Takes over all versions of the key, which the caller has listed. */
void history_adopt(struct history *h, struct list *versions);
/* Forgets all but the newest `keep` of the versions that have been read, and reads no more. */
void history_cut(struct history *h, uint64_t keep);

/* Reads the newest window, or else counts one more, and then calls `next`. The calls below may be
 * used once the history is counted. */
void history_read(struct history *h, void (*next)(struct history *h));
void history_rewind(struct history *h);
/* Returns true with the next version, which is NULL at the end. Returns false if it has to list
 * first; call it again from `next`. A version lives until the next call. */
bool history_next(struct history *h, struct version **ret_version, void (*next)(struct history *h));

/* Returns the newest version, or NULL. */
static inline struct version *history_newest(const struct history *h) {
  return list_empty(&h->newest) ? NULL : version_of(h->newest.next);
}
/* Looks only in the newest window. */
struct version *history_find(const struct history *h, struct slice id);

#endif
