/* connect.h: resolves a server's name, and connects to the first of its addresses that responds.
 *
 * Both calls block, so never make them on an event loop. */
#ifndef KOFN_SERVER_FETCH_CONNECT_H
#define KOFN_SERVER_FETCH_CONNECT_H

#include <sys/socket.h>

#include "config/base/base.h"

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

#endif
