/* op.h: what the files of this folder share. */
#ifndef KOFN_SERVER_CONSOLE_OP_H
#define KOFN_SERVER_CONSOLE_OP_H

#include "server/admin/request/gate.h"
#include "server/console/console.h"
#include "server/console/sessions.h"

struct console {
  struct host_console port;
  const struct config *config;
  struct worker *worker;
  char cookie_name[32]; /* It differs by host and port, because browsers ignore a cookie's port. */
  struct sessions sessions;
  size_t zip_bytes; /* what all running zips hold of ZIP_LIST_BYTES_MAX */
};

static inline struct console *console_of(const struct worker *w) {
  return container_of(w->host->fronts.console, struct console, port);
}

/* Serves a signed-in caller, in a fiber. req->user points to the session's pass. */
typedef _waits_ struct admin_reply console_route_fn(struct console *c, struct http_request *req,
                                                    struct s3_identity *key);

/* ---- sign_in.c ---- */
/* Serves /api/session. */
void console_session(struct console *c, struct http_request *req);
/* Refuses the request unless its cookie and `pass` belong to a session whose key still works. The
 * caller sets *key to NULL first, and releases it in any case. */
_waits_ struct admin_reply console_admit(struct console *c, const struct http_request *req,
                                         const void *pass, struct s3_identity **key);
/* Opens a session for `key`, which takes over the token of `claimed`. */
struct admin_reply console_session_open(struct console *c, struct http_request *req,
                                        const struct session *claimed,
                                        const struct s3_identity *key);
/* Returns the session token of an admitted request, or NULL if its key is not temporary. */
const char *console_session_token(struct console *c, const struct http_request *req);

/* ---- sign_in_openid.c ---- */
/* Serves a PUT of /api/session that names a provider. */
_waits_ struct admin_reply console_sign_in_openid(struct console *c, struct http_request *req,
                                                  json_t *body);
/* Returns the names of the providers that the sign-in page offers. */
json_t *console_providers(const struct console *c);

void console_file(struct http_request *req);
console_route_fn console_relay, console_share, console_zip;
console_route_fn console_buckets, console_object, console_rights;

#endif
