/* lister.h: reads the list of one side page by page, however oddly the store cuts its pages. */
#ifndef KOFN_SERVER_COPY_LISTER_H
#define KOFN_SERVER_COPY_LISTER_H

#include "server/copy/state.h"

/* The owner embeds and zeroes it. */
struct lister {
  struct ask ask;
  struct copy *copy;
  enum side side;
  struct slice prefix;
  struct place place;   /* of the next page; the owner may set it */
  struct place last;    /* the last version that has been listed */
  struct list versions; /* Pages are appended here, and the owner takes them. */
  unsigned page_size, tries;
  bool busy, ended, failed; /* After a failure, ask_words says why. */
  void (*next)(struct lister *l);
};

/* Starts at the beginning, and frees what an earlier use has left. `prefix` stays the caller's. */
void lister_begin(struct lister *l, struct copy *copy, enum side side, struct slice prefix);
/* Asks for one page, which may be empty. `next` runs exactly once, later. */
void lister_fetch(struct lister *l, unsigned page_size, void (*next)(struct lister *l));
void lister_free(struct lister *l);
/* Prepares the request for the first page in any form. */
void list_prepare(struct ask *ask, struct copy *copy, enum side side, enum list_form form,
                  unsigned page_size);

#endif
