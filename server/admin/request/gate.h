/* gate.h: decides who may use a route of the admin port, by the permission in its row.
 *
 *   permission      who passes
 *   ADMIN_MANAGE    the token of local_token.h, or a readwrite key of root
 *   ADMIN_INSPECT   those, or a readonly key of root
 *   ADMIN_HEALTH    everyone
 *
 * A key also passes where its user's policies allow the row's `action`, within the key's limit. It
 * comes as HTTP Basic, or as a signature of version 4 that covers the body. Only another machine
 * needs TLS for it. server.public_metrics opens the metrics to everyone. */
#ifndef KOFN_SERVER_ADMIN_REQUEST_GATE_H
#define KOFN_SERVER_ADMIN_REQUEST_GATE_H

#include "server/admin/request/queue.h"
#include "server/identity/operator.h"

/* The strictest is zero, so that a row which says nothing opens nothing. A health check without
 * parameters never waits, and so gets no fiber. */
enum admin_permission { ADMIN_MANAGE, ADMIN_INSPECT, ADMIN_HEALTH };

/* A route's handler runs in a fiber of its own, and may wait. */
typedef _waits_ struct admin_reply admin_handler_fn(struct worker *w, struct http_request *req);
/* The same, for a route that judges the caller itself. `key` is NULL for the token. */
typedef _waits_ struct admin_reply admin_keyed_handler_fn(struct worker *w,
                                                          struct http_request *req,
                                                          const struct s3_identity *key);

struct admin_route {
  enum http_method method; /* A GET also serves HEAD. */
  const char *path;
  admin_handler_fn *run;
  enum admin_permission permission;
  size_t body_bytes_max; /* that the gate reads first; 0 is ADMIN_BODY_BYTES_MAX */
  bool audits_itself;    /* once it knows the outcome; the gate audits all other changes */
  const char *action;    /* such as "admin:ServerInfo"; NULL: only root */
  /* In place of `run`. Without an `action`, every key passes, and it audits itself. */
  admin_keyed_handler_fn *run_keyed;
  bool is_metrics;
};

/* Queues the request for its route, or refuses it. With a `key`, which the caller has proven, it
 * does not matter where the request comes from. */
void admin_gate(struct worker *w, struct http_request *req, struct s3_identity *key,
                const struct admin_route *route);

/* Counts and logs a failed attempt to sign in at `port`. `key` is NULL if `access_key` is unknown.
 * Returns 0 if the secret is proven, ERR_REFUSED, or ERR_SLOW_DOWN after too many failures. */
_must_check_ int admin_sign_in_check(struct worker *w, const struct http_request *req,
                                     const char *port, struct slice access_key,
                                     const struct s3_identity *key, bool proven);

bool admin_route_is_public(const struct admin_route *route, const struct config *config);
/* `why` may be NULL. It is set only by a row with an action. */
bool admin_route_takes_key(const struct admin_route *route, const struct operator_asks *asks,
                           struct reason *why);

#endif
