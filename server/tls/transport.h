/* transport.h: TLS as a transport of the HTTP server (server/http/transport.h).
 *
 * A connection whose first byte begins no handshake becomes a plain TCP transport. Unless the port
 * allows that, it is marked `tls_missing`, and HTTP answers 400. The process ignores SIGPIPE. */
#ifndef KOFN_SERVER_TLS_TRANSPORT_H
#define KOFN_SERVER_TLS_TRANSPORT_H

#include <openssl/ssl.h>
#include <stdatomic.h>

#include "server/http/transport.h"

struct tls_stats {
  _Atomic uint64_t full, resumed, failed; /* handshakes */
  _Atomic uint64_t kernel;                /* connections whose answers the kernel encrypts */
};

/* The caller passes `&ops` to any number of HTTP servers, which this struct must outlive. */
struct tls_transport {
  struct transport_ops ops;
  SSL_CTX *ctx;
  struct tls_stats *stats;
  bool plain_allowed;
};

struct tls_transport tls_transport_of(SSL_CTX *ctx, struct tls_stats *stats, bool plain_allowed);

#endif
