/* relay.h: passes a request that one process has accepted to the server of another.
 *
 *   client <-> transport (TLS ends here) <-> socket pair <-> the other server
 *
 * A TLS session cannot leave its process, so the first process copies the bytes in both directions.
 * The other one receives its end of the pair and the request's origin through `channel`, a Unix
 * socket of type SOCK_SEQPACKET, and closes the connection after one answer. */
#ifndef KOFN_SERVER_HTTP_RELAY_H
#define KOFN_SERVER_HTTP_RELAY_H

#include "server/http/http.h"

/* Takes over the duty to answer a request whose body is unread, unless it fails. After a failure it
 * may be tried again. It must not be called inside `handle`, nor http_server_abort after it. */
_must_check_ int http_relay_send(struct http_request *req, int channel);
/* Serves the next request that waits in the channel. Returns -EAGAIN if there is none. */
_must_check_ int http_relay_accept(struct http_server *s, int channel);

#endif
