/* url.h: splits a URL, or the address of a server as people type it. Source: RFC 3986, 3. */
#ifndef KOFN_CONFIG_URL_H
#define KOFN_CONFIG_URL_H

#include "config/base/base.h"

#define URL_BYTES_MAX 2000
#define URL_AUTHORITY_BYTES_MAX 262

struct url {
  bool has_scheme, https;
  char authority[URL_AUTHORITY_BYTES_MAX + 1];               /* as written, for the Host header */
  char address[URL_AUTHORITY_BYTES_MAX + sizeof "[]:65535"]; /* always with a port */
  char hostname[256];                                        /* without brackets */
  uint16_t port;
  char target[URL_BYTES_MAX + 1]; /* path and query */
};

/* Returns NULL, or static words that say what is wrong. They never quote the URL, because it may
 * hold a token. */
const char *url_parse(const char *text, struct url *ret_url);
/* Parses [SCHEME://][HOST][:PORT][/]. The port is required if `usual_port` is NULL. An IPv6 address
 * without a port needs no brackets. */
_must_check_ bool url_parse_address(const char *text, const char *usual_port, struct url *ret_url);

#endif
