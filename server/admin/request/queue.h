/* queue.h: gives each request of the admin port and the console a fiber, within fixed limits.
 *
 *   read the body -> wait in a queue -> `serve` runs in a fiber -> send its reply
 *
 * The first two steps have no fiber, so a slow client holds none. Each kind of client has its own
 * queue, so a flood of one kind holds up neither the others nor the background work. */
#ifndef KOFN_SERVER_ADMIN_REQUEST_QUEUE_H
#define KOFN_SERVER_ADMIN_REQUEST_QUEUE_H

#include "server/admin/request/request.h"

#define ADMIN_QUEUE_FIBERS_MAX 256
static_assert(ADMIN_QUEUE_FIBERS_MAX <= FIBERS_MAX / 4 / ADMIN_QUEUES, "most fibers stay free");

struct admin_call {
  struct worker *worker;
  struct http_request *req;
  enum admin_queue_kind queue;
  const char *name; /* of the fiber */
  struct admin_reply (*serve)(struct admin_call *call);
  const void *route;
  struct s3_identity *key; /* a reference that the call owns, or NULL */
  size_t body_bytes_max;   /* If it is 0, the body stays unread. */

  /* These are set for `serve`, as by admin_body_read. */
  struct slice body;
  int body_err;

  struct list link; /* private */
};

/* Copies `call`, and takes over the duty to answer its request. */
void admin_enqueue(const struct admin_call *call);
/* Marks a reply as the last one of its connection, and adds the headers that its status needs. */
struct admin_reply admin_turn_away(struct http_request *req, int status, const char *words);

#endif
