/* origin.h: who asks, and whether securely.
 *
 *   socket's address, transport's tls_version -> what a trusted proxy says -> http_request.origin
 *
 * Policies, the rules for secrets in the clear, limits, URLs and logs read `req->origin`. None of
 * them asks the socket, the transport or a header itself. */
#ifndef KOFN_SERVER_HTTP_ORIGIN_H
#define KOFN_SERVER_HTTP_ORIGIN_H

#include "config/base/ip.h"

struct http_origin {
  struct ip ip;        /* the client's address; ip_format prints it */
  bool secure;         /* the client's connection is encrypted */
  uint8_t tls_version; /* 12 for TLS 1.2, 13 for TLS 1.3; 0 if plain, or if a proxy does not say */
  bool local;          /* the request has never left this machine */
};

#endif
