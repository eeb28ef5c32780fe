/* local_user.h: which user of this machine a request comes from. */
#ifndef KOFN_SERVER_HTTP_LOCAL_USER_H
#define KOFN_SERVER_HTTP_LOCAL_USER_H

#include "server/http/http.h"

/* The user id that owns the other end of a connection over loopback, as the kernel lists it
 * (/proc/net/tcp, tcp6); negative where it comes from elsewhere or is not listed. Asks the
 * kernel once for each connection. */
int http_peer_uid(const struct http_request *req);
/* Returns the socket of the request's connection, or -1. */
int http_socket(const struct http_request *req);

#endif
