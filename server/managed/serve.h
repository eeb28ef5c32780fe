/* serve.h: answers the calls (call.h) that arrive at a host, each on a thread of its own.
 *
 *   {"version": ID or null}     {"version": that one or the one in force, "file": the host's own
 *                               part, "cluster_id": empty before the cluster's first start}
 *   {"method", "path", "body"}  {"status", "body"} of that request to the host's own admin port
 *
 * An invitation is good for one request of the first kind. A host whose configuration comes from
 * its file answers the first with {}, and refuses the second. */
#ifndef KOFN_SERVER_MANAGED_SERVE_H
#define KOFN_SERVER_MANAGED_SERVE_H

#include "server/managed/call.h"
#include "storage/cluster/cluster.h"

#define CALL_ADMIN_MS 60000

struct call_server {
  const struct config *config;
  struct cluster *cluster;
  _Atomic unsigned running;
};

/* Call this before the peer port opens. */
void call_server_start(struct call_server *s, const struct config *config, struct cluster *cluster);
/* Waits for the calls that still run. The peer port and the admin port must be closed. */
void call_server_stop(struct call_server *s);

/* Fetches a version from a host, or with a NULL id the one in force there. */
_must_check_ int call_fetch(const char *address, struct hello_secrets secrets, const char *id,
                            unsigned timeout_ms, json_t **ret_answer, struct config_error *e);
/* Sends a request to a host's admin port. Returns its status, with the body in *ret_body. */
_must_check_ int call_admin(const char *address, struct hello_secrets secrets, const char *method,
                            const char *path, const char *body, unsigned timeout_ms,
                            json_t **ret_body, struct config_error *e);

static inline struct hello_secrets secrets_of(const struct config *s) {
  return (struct hello_secrets){slice_of(s->cluster.secret, s->cluster.secret_len),
                                slice_str(s->cluster.second_secret ?: "")};
}

#endif
