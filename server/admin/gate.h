/* gate.h: decides who may use the admin port. Every route passes here, and its method and path
 * alone select the rule, so a new route is guarded without a word about it.
 *
 *   route                   open without a key to                  otherwise, over TLS
 *   health, metrics         all; with metrics_auth: this machine   any access key
 *   other GETs, xor-kernel  this machine; without server.tls: all  a key of root
 *   users, keys, support,   root and kofn's user on this machine   a key of root
 *   and the rest
 *
 * A key comes as HTTP Basic, or as a signature of version 4 that covers the body. */
#ifndef KOFN_SERVER_ADMIN_GATE_H
#define KOFN_SERVER_ADMIN_GATE_H

#include "server/access/identity.h"
#include "server/host/worker.h"

typedef void (*admin_route_fn)(struct worker *w, struct http_request *req);

/* Calls `run`, now or later, or answers with a refusal. */
void admin_gate(struct worker *w, struct http_request *req, admin_route_fn run);
/* Judges by a key that is already proven, wherever the request comes from. */
void admin_gate_as(struct worker *w, struct http_request *req, const struct s3_identity *key,
                   admin_route_fn run);

#endif
