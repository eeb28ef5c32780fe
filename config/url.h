/* url.h: splits the URL of a webhook or an OpenID provider. Source: RFC 3986, 3. */
#ifndef KOFN_CONFIG_URL_H
#define KOFN_CONFIG_URL_H

#include "config/base/base.h"

#define URL_BYTES_MAX 2000
#define URL_AUTHORITY_BYTES_MAX 262

struct url {
  bool https;
  char authority[URL_AUTHORITY_BYTES_MAX + 1];           /* as written, for the Host header */
  char address[URL_AUTHORITY_BYTES_MAX + sizeof ":443"]; /* always with a port */
  char target[URL_BYTES_MAX + 1];                        /* path and query */
};

/* Returns NULL, or static words that say what is wrong. They never quote the URL, because it may
 * hold a token. */
const char *url_parse(const char *text, struct url *ret_url);

#endif
