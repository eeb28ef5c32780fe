/* listener.h: accepts TCP connections on one loop, also across a shortage of descriptors or memory.
 *
 * The listeners of one address share a socket (listen.h). At most LISTENER_POLLERS of them poll it,
 * and they distribute the connections evenly over all that have no shortage:
 *
 *   backlog -> accept on a polling loop -> inbox of the next listener -> `accepted` on its loop
 *
 * During a shortage the listener stops polling and tries again every LISTENER_PAUSE_MS, on a timer
 * of its own. Clients wait in the kernel's backlog meanwhile.
 *
 * uv_listen does not serve here. Without a descriptor it closes the waiting connections and does
 * not tell its caller; and it stops polling when the caller has no memory for a connection. */
#ifndef KOFN_STORAGE_LOOP_LISTENER_H
#define KOFN_STORAGE_LOOP_LISTENER_H

#include "storage/loop/env_uv.h"

#define LISTENER_PAUSE_MS 100
#define LISTENER_ACCEPTS_PER_TURN 32 /* then the loop serves its other sockets */
#define LISTENER_POLLERS 2      /* A connection wakes each of them. A single one might be busy. */
#define LISTENER_INBOX_MAX 2048 /* half of the backlog that Linux allows by default */
#define LISTENER_ACTION_BYTES 320

/* The owner embeds this struct and sets the two callbacks. */
struct listener {
  /* Returns 0 after taking ownership of the socket `fd`. After an error the listener keeps the
   * socket and offers it again later. */
  int (*accepted)(struct listener *l, int fd);
  /* Runs once, after listener_close has returned. The owner may then free the listener. */
  void (*closed)(struct listener *l);
  bool for_clients; /* Its connections leave a reserve of descriptors (fd_limit.h). */

  struct env *env;
  uv_poll_t poll;
  uv_async_t wake;
  unsigned handles_open;
  struct env_timer pause;
  bool open;
  bool active; /* open and without a shortage */
  int fd;
  int offered_fd;                     /* accepted but not yet taken by the owner, or -1 */
  char action[LISTENER_ACTION_BYTES]; /* for the log */

  /* Other loops use these too, under the lock in listener.c. */
  struct listener_group *group;
  struct list link; /* in the group, while the listener is active */
  bool held;        /* by listener_pause: its inbox fills, but it accepts nothing */
  unsigned inbox_first, inbox_count;
  int *inbox;
};

/* Listens on "hostname:port", once for each loop. After an error there is nothing to close. */
_must_check_ int listener_start(struct listener *l, struct env_uv *env, const char *address);
/* Takes no connection for so long, but keeps its share of those that other loops accept. This
 * replaces an earlier pause. */
void listener_pause(struct listener *l, uint64_t ms);
/* Distributes what waits in the backlog, which a close would reset. Only the close may follow. */
void listener_flush(struct listener *l);
/* Stops accepting at once. Further calls do nothing. */
void listener_close(struct listener *l);
/* Returns the port that the listener is bound to, or -errno. */
int listener_port(const struct listener *l);

#endif
