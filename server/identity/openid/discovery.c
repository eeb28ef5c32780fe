/* discovery.c: see discovery.h. */
#include "server/identity/openid/discovery.h"

#include <jansson.h>
#include <stdio.h>

#include "config/config.h"

void discovery_url(const struct config_provider *provider, char out[DISCOVERY_URL_BYTES]) {
  int len = (int)strlen(provider->issuer);
  if (provider->issuer[len - 1] == '/') len--;
  if (provider->discovery_url)
    snprintf(out, DISCOVERY_URL_BYTES, "%s", provider->discovery_url);
  else
    snprintf(out, DISCOVERY_URL_BYTES, "%.*s" DISCOVERY_PATH, len, provider->issuer);
}

/* A document that came over TLS must not lead kofn away from it. */
static void take_url(const json_t *document, const char *name, bool needs_tls,
                     char out[URL_BYTES_MAX + 1]) {
  const char *text = json_string_value(json_object_get(document, name));
  struct url url;
  const bool good = text && !url_parse(text, &url) && (url.https || !needs_tls);
  snprintf(out, URL_BYTES_MAX + 1, "%s", good ? text : "");
}

static bool lists(const json_t *list, const char *wanted) {
  for (size_t i = 0; i < json_array_size(list); i++) {
    const char *item = json_string_value(json_array_get(list, i));
    if (item && strcmp(item, wanted) == 0) return true;
  }
  return false;
}

const char *discovery_parse(const struct config_provider *provider, struct slice text,
                            struct discovery *ret_discovery) {
  const char *source = provider->discovery_url ? provider->discovery_url : provider->issuer;
  const bool tls = strncasecmp(source, "https:", 6) == 0;
  json_auto_t *document = json_loadb((const char *)text.data, text.len, 0, nullptr);
  const char *issuer = json_string_value(json_object_get(document, "issuer"));
  const json_t *methods = json_object_get(document, "token_endpoint_auth_methods_supported");
  struct discovery d;
  take_url(document, "jwks_uri", tls, d.jwks_url);
  take_url(document, "authorization_endpoint", tls, d.authorization_url);
  take_url(document, "token_endpoint", tls, d.token_url);
  d.secret_in_body = lists(methods, "client_secret_post") && !lists(methods, "client_secret_basic");
  const char *fault = nullptr;
  if (!issuer)
    fault = "its answer is not a discovery document";
  else if (strcmp(issuer, provider->issuer) != 0)
    fault =
        "its document names a different issuer than the configuration; even a trailing / matters";
  else if (!d.jwks_url[0] && !provider->jwks_url)
    fault = tls ? "its document has no jwks_uri with https" : "its document has no jwks_uri";
  else
    *ret_discovery = d;
  return fault;
}
