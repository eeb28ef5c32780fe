/* walk.h: an iterator over a list of a drive, such as its heal queue.
 *
 *   do {
 *     for (struct peer_work e; walk_next(&w, &e);) walk_spawn(&w, ...);
 *   } while (w.cursor_len);
 *
 * It reads a page at a time, so memory does not grow with the list, and the entries of a page are
 * processed concurrently. The caller must iterate to the end of each page that it has begun. */
#ifndef KOFN_STORAGE_MAINTAIN_TASK_WALK_H
#define KOFN_STORAGE_MAINTAIN_TASK_WALK_H

#include "storage/maintain/task/round.h"
#include "storage/protocol/slots.h"

#define WALK_PACED 0 /* as a width: each entry needs a PERMIT_ROW */
/* As the result of an entry: an error that an enum heal_reason explains. */
#define WALK_SET_ASIDE(reason) (INT32_MIN + (int)(reason))

struct walk {
  struct runner *runner;
  struct local_drive *local; /* NULL for a task of the host */

  /* The caller may change these between pages. */
  struct peer *source;
  struct peer_request req;
  unsigned width; /* entries at a time */
  uint8_t cursor[WATCH_CURSOR_BYTES_MAX];
  size_t cursor_len; /* 0 before the first page, after the last, and after an error */

  struct task_result result; /* of all entries so far */
  int err;                   /* of reading the last page */
  struct round_call read;    /* the call that has read it */

  /* The rest is private to walk.c. */
  struct byte_reader page;
  bool in_page;
  unsigned running, permits;
  struct fiber_group workers;
  struct fiber_cond entry_ended;
};

/* Returns a walk over a list of the local drive. */
struct walk walk_of(struct local_drive *local, unsigned list, unsigned width);
/* Waits until another entry may start, and returns it. Its slices are valid until the page ends.
 * At the end of a page it waits for all work, and returns false. The next call reads a new page. */
_waits_ bool walk_next(struct walk *w, struct peer_work *ret_entry);
/* Waits until the drives admit the current entry. Other walks get this one's permits meanwhile. */
_waits_ void walk_admit(struct walk *w, struct share_ticket *ticket);
/* Runs `work` for the current entry in a new fiber, and then frees `job`. It returns an error, 1 if
 * it has changed something, or 0. */
_waits_ void walk_spawn(struct walk *w, int (*work)(void *job), void *job);
/* Sends REPAIR for the current entry to the local drive. Hundreds of these are in flight, so they
 * get no fibers. The walk must have a fixed width. */
void walk_repair(struct walk *w, const struct peer_work *e, struct peer_request req);
/* Finds the entry's drives. Returns the slot of the local drive, or ERR_NOT_FOUND. */
int walk_key_place(const struct walk *w, const struct peer_work *e, struct key_place *ret_place);

#endif
