/* client.h: a small blocking HTTP/1.1 client for kofn's own commands.
 *
 * A client keeps one connection and sends one request at a time. Every wait ends after
 * HTTP_CLIENT_TIMEOUT_S. Never call it on an event loop. */
#ifndef KOFN_SERVER_HTTP_CLIENT_H
#define KOFN_SERVER_HTTP_CLIENT_H

#include <sys/socket.h>

#include "config/base/bytes.h"

#define HTTP_CLIENT_TIMEOUT_S 30
#define HTTP_ADDRESS_TEXT_BYTES 300
#define HTTP_ADDRESS_CHOICES_MAX 16

struct http_address {
  char text[HTTP_ADDRESS_TEXT_BYTES]; /* hostname:port */
  struct {
    struct sockaddr_storage at;
    socklen_t len;
  } choices[HTTP_ADDRESS_CHOICES_MAX]; /* tried in order, each 250 ms after the last */
  unsigned choice_count;
  unsigned first; /* the choice to begin with, modulo their count */
};

/* Resolves "http://hostname:port" or "hostname:port". Returns ERR_INVALID for any other text and
 * -EHOSTUNREACH for an unknown hostname. */
_must_check_ int http_address_parse(const char *text, struct http_address *ret_address);
/* Returns a connected socket that does not block, or an error: -EINTR once *stop is set, which
 * another thread may do. `stop` may be NULL. */
_must_check_ int http_address_connect(const struct http_address *to, const volatile int *stop);

struct http_call {
  const char *method, *path;
  const char *host;    /* the Host header; NULL: the address */
  const char *headers; /* whole lines with CRLF, or "" */
  struct slice body;   /* repeated or cut to fill `length` */
  uint64_t length;
  struct byte_writer *answer; /* receives the answer's body; NULL drops it */
  uint64_t answer_length;     /* set by the call */
};

struct http_client;

/* `to` and `stop` must outlive the client. Once *stop is set, a signal ends a wait with -EINTR;
 * `stop` may be NULL. Returns NULL when memory is short. */
struct http_client *http_client_new(const struct http_address *to, const volatile int *stop);
/* Also wipes the client's buffer, because an answer may hold a secret key. Accepts NULL. */
void http_client_free(struct http_client *c);
/* Makes the client speak TLS. It checks the server's name, and trusts the certificates in `ca_file`
 * or, with NULL, those of the system. Returns ERR_INVALID if it cannot read them. The caller must
 * ignore SIGPIPE while it uses the client. */
_must_check_ int http_client_use_tls(struct http_client *c, const char *ca_file);
/* Says why a call failed with -EKEYREJECTED (the certificate) or -EPROTO (the rest of TLS), or
 * why http_client_use_tls failed. */
const char *http_client_tls_fault(const struct http_client *c);
/* Connects unless the client is connected. */
_must_check_ int http_client_connect(struct http_client *c);
/* Connects if needed and returns the answer's status, or an error: ERR_INVALID for an answer that
 * is not HTTP, ERR_TOO_LARGE for a body that exceeds answer->max. It never repeats a request. */
_must_check_ int http_client_call(struct http_client *c, struct http_call *call);

#endif
