/* dial.h: opens the connections of client.h, each on a short-lived thread.
 *
 * libcurl only gets sockets that are connected already. By itself it would race only IPv6 against
 * IPv4, and would return again and again to an address that accepts connections and then hangs. */
#ifndef KOFN_SERVER_FETCH_DIAL_H
#define KOFN_SERVER_FETCH_DIAL_H

#include "server/fetch/connect.h"
#include "storage/loop/env_uv.h"

#define DIAL_UNKNOWN_NAME (-ENXIO)

/* The addresses of a server. All zero is valid. */
struct dial_route {
  struct http_address address; /* the result of the last lookup */
  uint64_t expires_ms;
  unsigned turn; /* Connections begin with this address, modulo their count. */
};

/* The caller embeds it, and sets the first three members. */
struct dial {
  struct dial_route *route;
  /* Gets the socket, or an error. It runs once, later, unless the dial is abandoned. */
  void (*done)(struct dial *dial, int fd);
  /* It may be NULL. It runs first, on the thread, and returns 0 or an error. */
  int (*prepare)(struct dial *dial);
  unsigned turn;        /* of the route, when the dial began */
  struct dial_job *job; /* NULL unless it is running */
};

/* `address` is "hostname:port". */
_must_check_ int dial_start(struct dial *dial, struct env *env, const char *address);
/* Makes a running dial end as soon as `prepare` and the name lookup have returned. */
void dial_interrupt(struct dial *dial);
/* Ends a dial without `prepare` at once. It is safe on one that is not running. */
void dial_abandon(struct dial *dial);
const char *dial_words(int err);

#endif
