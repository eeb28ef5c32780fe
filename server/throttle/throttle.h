/* throttle.h: the limits per user and address. All loops of a host share one throttle.
 *
 * Each limit that is set has a table of fixed size, so clients cannot make the host allocate. A
 * limit that is not set costs no memory and takes no lock. An IPv6 client counts as its /64,
 * because it can choose the other bits. Any thread may call these functions, and a NULL throttle
 * admits everything. */
#ifndef KOFN_SERVER_THROTTLE_THROTTLE_H
#define KOFN_SERVER_THROTTLE_THROTTLE_H

#include <pthread.h>

#include "config/base/ip.h"

enum throttle_limit {
  THROTTLE_USER_REQUESTS,    /* under way */
  THROTTLE_ADDRESS_REQUESTS, /* under way */
  THROTTLE_CONNECTIONS,      /* a rate */
  THROTTLE_SIGN_INS,         /* a rate */
  THROTTLE_LIMITS
};

struct config;
struct throttle;

/* What is counted: an address, a name, or the pair of both. */
struct throttle_client {
  const struct ip *ip; /* or NULL */
  const char *name;    /* or NULL */
};

/* The place of one request under way. A zeroed ticket holds none. */
struct throttle_ticket {
  pthread_mutex_t *lock;
  uint64_t *count;
};

struct throttle *throttle_new(const struct config *config, unsigned connections_max);
void throttle_free(struct throttle *t);
/* Takes the limits of a reload. Calls must not overlap. */
void throttle_configure(struct throttle *t, const struct config *config);

/* Gives the ticket a place in exchange for the one it holds, or returns false at the limit. */
_must_check_ bool throttle_enter(struct throttle *t, enum throttle_limit limit,
                                 struct throttle_client client, struct throttle_ticket *ticket);
void throttle_leave(struct throttle_ticket *ticket);

/* A rate of N in a period allows N events at once, and then one more after each N-th of the period.
 * Both functions return whether an event is allowed now; throttle_spend also counts it if so. */
_must_check_ bool throttle_allows(struct throttle *t, enum throttle_limit limit,
                                  struct throttle_client client, uint64_t now_ms);
bool throttle_spend(struct throttle *t, enum throttle_limit limit, struct throttle_client client,
                    uint64_t now_ms);
/* While this holds, a wrong secret must get the same answer, or it would tell which keys exist. */
bool throttle_refuses_unknown_keys(struct throttle *t, const struct ip *from, uint64_t now_ms);

/* Returns the name of the limit's field in the section `server`. */
const char *throttle_field(enum throttle_limit limit);
/* Returns the message for a client that the limit refuses. */
const char *throttle_message(enum throttle_limit limit);
uint64_t throttle_refusals(const struct throttle *t, enum throttle_limit limit);

#endif
