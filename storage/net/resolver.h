/* resolver.h: resolves hostnames without blocking a loop, its shutdown or other lookups.
 *
 * getaddrinfo cannot be cancelled and takes up to 20 s if no name server answers. On libuv's pool
 * of four threads, a few dead names would delay all others and keep a loop from closing. Each name
 * therefore gets its own thread during a lookup, shared by all loops. Callers poll for the result
 * and may stop polling at any time.
 *
 * Nothing is cached. The answer comes from the lookup that was running, or was started, when the
 * caller first asked. */
#ifndef KOFN_STORAGE_NET_RESOLVER_H
#define KOFN_STORAGE_NET_RESOLVER_H

#include <netdb.h>
#include <sys/socket.h>

#include "config/base/base.h"

#define RESOLVER_ADDRESSES_MAX 16 /* of one name; more are not looked at */
#define RESOLVER_POLL_MS_MIN 2
#define RESOLVER_POLL_MS_MAX 250

/* The caller owns this struct and zeroes it before its first use. */
struct resolver_question {
  uint64_t lookup;  /* which lookup answers it; 0: not asked yet */
  uint32_t poll_ms; /* when to ask again after -EAGAIN */
  uint32_t answers; /* answers so far; rotates through a name's addresses */
};

/* Returns 0 with an address for the hostname and port, or -EAGAIN if the caller should ask again
 * after q->poll_ms. Any other error comes with a message and, like success, ends the question. Any
 * thread may call this. */
_must_check_ int resolver_ask(struct resolver_question *q, const char *hostname, uint16_t port,
                              struct sockaddr_storage *ret_address, const char **ret_why);

/* Tests may replace getaddrinfo before the first question. The resolver frees the replacement's
 * result with freeaddrinfo. */
typedef int resolver_lookup_fn(const char *hostname, const char *service,
                               const struct addrinfo *hints, struct addrinfo **ret_all);
void resolver_use(resolver_lookup_fn *lookup);

#endif
