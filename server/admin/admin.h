/* admin.h: health checks, metrics and the JSON admin API, on their own port.
 *
 *   request -> its row of admin_routes -> request/gate.h -> a handler of handlers.h
 *
 * The handlers and metrics/ take their figures from health/. */
#ifndef KOFN_SERVER_ADMIN_ADMIN_H
#define KOFN_SERVER_ADMIN_ADMIN_H

#include "server/admin/request/gate.h"

/* The last row has no path. */
extern const struct admin_route admin_routes[];

/* `worker` outlives the server. */
struct http_handler admin_handler(struct worker *worker);
/* Serves a request whose sender has proven `key` to the caller. With NULL the gate asks for one. */
void admin_handle_as(struct worker *w, struct http_request *req, struct s3_identity *key);

#endif
