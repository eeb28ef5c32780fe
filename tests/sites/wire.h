/* wire.h: simulated TCP connections to the product's HTTP server. Each carries one request. */
#ifndef KOFN_TESTS_SITES_WIRE_H
#define KOFN_TESTS_SITES_WIRE_H

#include "tests/sites/world.h"

struct connection;

/* What has arrived of an answer. The slices are valid until the caller returns or waits. */
struct arrival {
  int status; /* 0 until the head is whole */
  struct slice head, body;
  bool whole, broken;
};

/* `address` is "SITE-HOST.invalid:PORT", or "SITE.invalid:PORT" for any host that is up. `wake` is
 * called when something arrives, and may only record that. Returns NULL if nothing listens. */
struct connection *wire_connect(struct process *from, const char *address, void (*wake)(void *arg),
                                void *arg);
void wire_send(struct connection *c, struct slice bytes);
struct arrival wire_arrival(const struct connection *c);
/* What was sent may still reach the server. NULL is allowed. */
void wire_close(struct connection *c);
/* Resets the connections of a process, and allows it no new ones. */
void wire_kill(struct process *p);

/* Holds back the next request of a host of kofn that begins with these bytes, as a proxy may. It
 * survives its sender. The slice must live until wire_release. */
void wire_hold(struct slice beginning);
/* Returns the sender of the request that is held back, or NULL. */
struct process *wire_held_sender(void);
/* Lets that request go on. */
void wire_release(void);

/* A request, when its server begins to answer. */
struct exchange {
  const struct process *client, *server;
  struct text line; /* the method and the target */
  int status;
  uint64_t sent_ms, read_ms; /* when the client began, and when the server did */
};
/* It may be NULL, and does not wait. */
extern void (*wire_observer)(const struct exchange *e);

/* Returns the value of a header, or "". */
struct text head_find(struct slice head, const char *name);
extern const struct transport_ops wire_transport;

#endif
