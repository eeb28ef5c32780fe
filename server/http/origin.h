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
  bool proxied;        /* a trusted proxy has spoken for the client */
};

#define HTTP_PREFACE_BYTES_MAX 4096u

struct http_request;

/* Changes req->origin to what the headers say. The caller has found the sender among `trusted`.
 * Returns ERR_INVALID if Forwarded and X-Forwarded-* contradict each other: the proxy then wrote
 * one kind and passed the other on from its client, and kofn cannot tell which. */
_must_check_ int http_origin_read_headers(struct http_request *req, const struct ip_nets *trusted);
/* Parses the PROXY protocol at the start of a connection. Returns the length of its preface, 0 if
 * more bytes are needed, ERR_NOT_FOUND if there is none, ERR_INVALID or ERR_TOO_LARGE. */
_must_check_ int http_origin_parse_preface(struct slice in, struct http_origin *ret_said);

#endif
