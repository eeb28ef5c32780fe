/* gate.h: decides who may use a route of the admin port, by the permission in its row.
 *
 *   permission      open without a key to                  otherwise, over TLS
 *   ADMIN_MANAGE    root and kofn's user on this machine   a readwrite key of root
 *   ADMIN_INSPECT   this machine; without server.tls: all  that, or for a GET a readonly one
 *   ADMIN_MONITOR   all                                    any access key
 *
 * With server.metrics_auth, "all" is only this machine. A key comes as HTTP Basic, or as a
 * signature of version 4 that covers the body. */
#ifndef KOFN_SERVER_ADMIN_REQUEST_GATE_H
#define KOFN_SERVER_ADMIN_REQUEST_GATE_H

#include "server/admin/request/request.h"
#include "server/identity/identity.h"

/* The strictest is zero, so that a row which says nothing opens nothing. */
enum admin_permission { ADMIN_MANAGE, ADMIN_INSPECT, ADMIN_MONITOR };

/* Answers the request, now or later. */
typedef void admin_route_fn(struct worker *w, struct http_request *req);

struct admin_route {
  enum http_method method; /* A GET also serves HEAD. */
  const char *path;
  admin_route_fn *run;
  enum admin_permission permission;
  size_t body_bytes_max; /* that the gate reads to check a key; 0 is ADMIN_BODY_BYTES_MAX */
  bool audits_itself;    /* once it knows the outcome; the gate audits all other changes */
};

/* Runs the route, now or later, or answers with a refusal. */
void admin_gate(struct worker *w, struct http_request *req, const struct admin_route *route);
/* Judges by a key that is already proven, wherever the request comes from. */
void admin_gate_as(struct worker *w, struct http_request *req, const struct s3_identity *key,
                   const struct admin_route *route);

bool admin_route_is_open(const struct admin_route *route, const struct config *config,
                         const struct http_request *req);
bool admin_route_takes_key(const struct admin_route *route, const struct s3_identity *key);

#endif
