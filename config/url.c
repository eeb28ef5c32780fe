/* url.c: see url.h. */
#include "config/url.h"

#include <stdio.h>
#include <strings.h>

#include "config/config.h"

const char *url_parse(const char *text, struct url *ret_url) {
  struct url url = {.https = strncasecmp(text, "https://", 8) == 0};
  if (!url.https && strncasecmp(text, "http://", 7) != 0)
    return "must begin with http:// or https://";
  if (strlen(text) > URL_BYTES_MAX) return "is too long";
  for (const unsigned char *c = (const unsigned char *)text; *c; c++)
    if (*c <= ' ' || *c > '~' || *c == '#')
      return "has a space, a # or a character beyond ASCII; write it as %XX";

  text += url.https ? 8 : 7;
  size_t len = strcspn(text, "/?");
  if (memchr(text, '@', len)) return "must not hold a user or a password; use the field secret";
  if (len == 0 || len > URL_AUTHORITY_BYTES_MAX) return "has no valid hostname";
  memcpy(url.authority, text, len);
  bool has_port = text[len - 1] != ']' && memchr(text, ':', len);
  const char *usual_port = url.https ? ":443" : ":80";
  snprintf(url.address, sizeof url.address, "%.*s%s", (int)len, text, has_port ? "" : usual_port);

  char hostname[256];
  uint16_t port;
  if (config_parse_address(url.address, hostname, &port) < 0 || !hostname[0] || port == 0)
    return "has no valid hostname and port";
  snprintf(url.target, sizeof url.target, "%s%s", text[len] == '/' ? "" : "/", text + len);
  *ret_url = url;
  return nullptr;
}
