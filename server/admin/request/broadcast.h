/* broadcast.h: sends one request of server/host/observe.h to all hosts, including this one. */
#ifndef KOFN_SERVER_ADMIN_REQUEST_BROADCAST_H
#define KOFN_SERVER_ADMIN_REQUEST_BROADCAST_H

#include "server/admin/request/request.h"
#include "server/host/observe.h"

struct broadcast {
  unsigned count;
  struct host_answer {
    char id[CONFIG_NAME_BYTES_MAX + 1];
    int err;
    struct slice bytes; /* empty after an error */

    /* The rest is private. */
    struct fiber_wait wait;
    struct byte_writer reply;
  } hosts[];
};

/* Returns an empty request, to which the caller adds the topic's parameters. */
struct byte_writer broadcast_request(enum observe_topic topic);
/* Waits until every host has answered or timed out. */
_waits_ struct broadcast *broadcast_send(struct worker *w, const struct byte_writer *request);
void broadcast_freep(struct broadcast **b);
/* Returns the `state` that the admin API shows for a host's error. */
const char *broadcast_failure(int err);

#endif
