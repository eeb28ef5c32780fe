/* walk.h: a run of a task that works through a list of a drive, such as its heal queue.
 *
 * It reads a page at a time, so memory does not grow with the list, and it works on the entries of
 * a page side by side. */
#ifndef KOFN_STORAGE_MAINTAIN_TASK_WALK_H
#define KOFN_STORAGE_MAINTAIN_TASK_WALK_H

#include "storage/maintain/task/round.h"
#include "storage/protocol/slots.h"

/* The struct of a run begins with this. */
struct walk {
  struct local_drive *local;
  struct task *task;
  struct round round; /* has a call for each drive; free for the task between pages */

  /* The task sets these before walk_page. */
  struct peer *source;
  struct peer_request req;
  unsigned width; /* entries at a time; 0: as the pace permits */
  /* Returns true if it has started work, which ends with walk_entry_done. The entry's slices live
   * until then. */
  bool (*entry)(struct walk *w, struct peer_work *e);
  void (*page_done)(struct walk *w);

  uint8_t cursor[WATCH_CURSOR_BYTES_MAX];
  size_t cursor_len;        /* 0 before the first page and after the last */
  int err;                  /* of the last page itself */
  unsigned entries;         /* in the last page */
  uint64_t changed, failed; /* entries, since the run began */
  const char *error;        /* the last one of the run, or NULL */

  /* The rest is private to walk.c. */
  struct byte_reader page;
  struct permit_wait permit;
  unsigned running;
  bool read_out, waits;
};

/* Begins a run. Returns `size` zeroed bytes that begin with the walk, or NULL. */
void *walk_new(struct task *task, size_t size);
/* Ends the run as task_end does, and frees it. */
void walk_end(struct walk *w, uint64_t rest_ms);
/* Works through the page at the cursor. */
void walk_page(struct walk *w);
/* `result` is an error, 1 if the work has changed something, or 0. */
void walk_entry_done(struct walk *w, int result);
/* Sends REPAIR for an entry to the local drive. It works as walk.entry does. */
bool walk_repair(struct walk *w, const struct peer_work *e, struct peer_request req);
/* Sends MAINTAIN to the local drive, as call 0, and waits. `epoch` names the tranche. */
void walk_maintain_tranche(struct walk *w, uint64_t epoch, struct maintain_request maintain,
                           void (*done)(void *walk));
static inline void walk_maintain(struct walk *w, struct maintain_request maintain,
                                 void (*done)(void *walk)) {
  walk_maintain_tranche(w, 0, maintain, done);
}
/* Finds the entry's drives. Returns the slot of the local drive, or ERR_NOT_FOUND. */
int walk_key_place(const struct walk *w, const struct peer_work *e, struct key_place *ret_place);

#endif
