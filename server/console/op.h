/* op.h: what the files of this folder share. */
#ifndef KOFN_SERVER_CONSOLE_OP_H
#define KOFN_SERVER_CONSOLE_OP_H

#include "server/admin/request/request.h"
#include "server/console/console.h"
#include "server/console/sessions.h"
#include "server/identity/users.h"

struct console {
  struct host_console port;
  const struct config *config;
  struct worker *worker;
  char cookie_name[32]; /* It differs by host and port, because browsers ignore a cookie's port. */
  struct sessions sessions;
  size_t zip_bytes; /* what all running zips hold of ZIP_LIST_BYTES_MAX */
};

/* Answers a request of a signed-in caller. `key` is borrowed for the call, and req->user points
 * to the session's pass. */
typedef void (*console_route_fn)(struct console *c, struct http_request *req,
                                 struct s3_identity *key);

/* ---- sign_in.c ---- */
/* Serves /api/session. */
void console_session(struct console *c, struct http_request *req);
/* Calls `run`, now or later, if cookie and pass belong to a session whose key still works. */
void console_admit(struct console *c, struct http_request *req, struct slice pass,
                   console_route_fn run);

void console_file(struct http_request *req);
void console_relay(struct console *c, struct http_request *req, struct s3_identity *key);
void console_share(struct console *c, struct http_request *req, struct s3_identity *key);
void console_zip(struct console *c, struct http_request *req, struct s3_identity *key);

#endif
