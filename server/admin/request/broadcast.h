/* broadcast.h: sends one request of server/host/observe.h to all hosts, including this one. */
#ifndef KOFN_SERVER_ADMIN_REQUEST_BROADCAST_H
#define KOFN_SERVER_ADMIN_REQUEST_BROADCAST_H

#include "server/host/observe.h"

struct broadcast {
  unsigned count;
  struct host_answer {
    char id[CONFIG_NAME_BYTES_MAX + 1];
    unsigned index; /* in the map */
    int err;
    struct slice bytes; /* empty after an error */

    /* The rest is private. */
    struct fiber_wait wait;
    struct byte_writer reply;
  } hosts[];
};

/* Returns an empty request, to which the caller adds the topic's parameters. */
struct byte_writer broadcast_request(enum observe_topic topic);
/* Waits until every host has answered or timed out. It asks those whose index in the map is set in
 * `wanted`, or with NULL all. */
_waits_ struct broadcast *broadcast_send(struct worker *w, const struct byte_writer *request,
                                         const bool wanted[MAP_HOSTS_MAX]);
void broadcast_freep(struct broadcast **b);
/* Returns the `state` that the admin API shows for a host's error. */
const char *broadcast_failure(int err);

/* Precedes an order that gives data up. Every host that answers then knows of the damage and tries
 * to record it, since its full scan may get a quorum first, and this host may die. */
_must_check_ _waits_ int admin_damage_announce(struct worker *w);

#endif
