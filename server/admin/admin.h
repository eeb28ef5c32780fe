/* admin.h: health, metrics and the JSON admin API, on their own port.
 *
 *   GET /health/live                    200 while the loop turns
 *   GET /health/ready?for=read|write    200 if every partition has that quorum in sight, else 503
 *   GET /metrics                        counters and gauges for Prometheus
 *   GET /admin/v1/status                hosts, drives, pools, survivable losses, XOR kernel
 *   GET /admin/v1/heal                  the heal queues of all reachable drives
 *   GET /admin/v1/where?bucket=B&key=K  the slots, drives and chunk states of a key
 *   PUT /admin/v1/xor-kernel            selects the kernel that the body names
 *
 * users.c lists the routes for users and access keys, and gate.h says who may ask. */
#ifndef KOFN_SERVER_ADMIN_ADMIN_H
#define KOFN_SERVER_ADMIN_ADMIN_H

#include "server/access/identity.h"
#include "server/host/host.h"
#include "server/http/http.h"

/* `worker` outlives the server. */
struct http_handler admin_handler(struct worker *worker);
/* Serves a request whose sender has proven `key` to the caller. With NULL the gate asks for one. */
void admin_handle_as(struct worker *w, struct http_request *req, const struct s3_identity *key);

#endif
