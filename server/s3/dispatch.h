/* dispatch.h: the entry to the S3 API: takes an HTTP request to the handler of its operation.
 *
 *   authenticate -> parse path and query -> route -> look the bucket up -> authorize -> handler
 *
 * Source: Amazon S3 API reference, path style and virtual-host style. */
#ifndef KOFN_SERVER_S3_DISPATCH_H
#define KOFN_SERVER_S3_DISPATCH_H

#include "server/identity/identity.h"
#include "server/s3/request/front.h"
#include "server/s3/request/route.h"

/* Returns the handler for http_server_start. `s3` must outlive the server. */
struct http_handler s3_handler(struct s3 *s3);
/* The `handle` of that handler; `arg` is the struct s3. */
void s3_handle(void *arg, struct http_request *req);
/* Serves a request in path style whose sender has proven `key` to the caller. Policies and logs
 * see it as HTTP Basic. */
void s3_handle_as(struct s3 *s3, struct http_request *req, struct s3_identity *key);
/* Serves a request whose path names no bucket and no key, by a route of the caller's that asks
 * for rights itself. The limits, the authentication and the logs are those of S3. */
void s3_handle_route(struct s3 *s3, struct http_request *req, const struct s3_route *route);
/* Frees what `s3` has cached. */
void s3_close(struct s3 *s3);
/* Answers 503, because the host cannot serve yet. */
void s3_handle_unready(struct s3 *s3, struct http_request *req, const char *words);

#endif
