/* url.c: see url.h. */
#include "config/url.h"

#include <stdio.h>
#include <strings.h>

#include "config/config.h"

/* Returns the text behind the scheme. */
static const char *take_scheme(const char *text, struct url *url) {
  url->https = strncasecmp(text, "https://", 8) == 0;
  url->has_scheme = url->https || strncasecmp(text, "http://", 7) == 0;
  return url->has_scheme ? strchr(text, '/') + 2 : text;
}

static bool take_rest(const char *text, const char *usual_port, struct url *url) {
  const size_t len = strcspn(text, "/?");
  if (len == 0 || len > URL_AUTHORITY_BYTES_MAX) return false;
  const char *host = memcpy(url->authority, text, len), *colon = strrchr(host, ':');
  const bool bare_v6 = host[0] != '[' && colon != strchr(host, ':');
  const bool has_port = colon && !bare_v6 && !strchr(colon, ']');
  if (!has_port && !usual_port) return false;
  snprintf(url->address, sizeof url->address, bare_v6 ? "[%.*s]%s%.5s" : "%.*s%s%.5s", (int)len,
           text, has_port ? "" : ":", has_port ? "" : usual_port);
  snprintf(url->target, sizeof url->target, "%s%s", text[len] == '/' ? "" : "/", text + len);
  return config_parse_address(url->address, url->hostname, &url->port) == 0 && url->port != 0;
}

const char *url_parse(const char *text, struct url *ret_url) {
  struct url url = {};
  const char *rest = take_scheme(text, &url);
  if (!url.has_scheme) return "must begin with http:// or https://";
  if (strlen(text) > URL_BYTES_MAX) return "is too long";
  for (const unsigned char *c = (const unsigned char *)text; *c; c++)
    if (*c <= ' ' || *c > '~' || *c == '#')
      return "has a space, a # or a character beyond ASCII; write it as %XX";
  if (rest[strcspn(rest, "@/?")] == '@')
    return "must not hold a user or a password; use the field secret";
  /* The addresses differ at the start if take_rest has had to add brackets. */
  if (!take_rest(rest, url.https ? "443" : "80", &url) || !url.hostname[0] ||
      url.address[0] != rest[0])
    return "has no valid hostname and port";
  *ret_url = url;
  return nullptr;
}

bool url_parse_address(const char *text, const char *usual_port, struct url *ret_url) {
  struct url url = {};
  if (!take_rest(take_scheme(text, &url), usual_port, &url) || strcmp(url.target, "/") != 0)
    return false;
  *ret_url = url;
  return true;
}
