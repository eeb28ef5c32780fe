/* exposure.c: see exposure.h. */
#include "server/access/exposure.h"

#include "config/config.h"

static bool is_private(const struct http_origin *origin) {
  static const char *const nets[] = {"10.0.0.0/8",     "172.16.0.0/12", "192.168.0.0/16",
                                     "169.254.0.0/16", "100.64.0.0/10", "fc00::/7",
                                     "fe80::/10"};
  struct ip_net net;
  for (size_t i = 0; i < ARRAY_LEN(nets); i++)
    if (ip_net_parse(slice_str(nets[i]), &net) == 0 && ip_net_contains(&net, &origin->ip))
      return true;
  return origin->local || ip_is_loopback(&origin->ip);
}

bool exposure_secret_is_public(const char *secret) {
  return strcmp(secret, "minioadmin") == 0 || strcmp(secret, "miniosecret") == 0;
}

const char *exposure_refuse_key(const struct http_origin *origin, const char *secret) {
  if (!exposure_secret_is_public(secret) || is_private(origin)) return nullptr;
  return "This access key has a publicly known default password, so it is accepted only from "
         "loopback and private addresses. Give it another secret.";
}

const char *exposure_refuse_plain(const struct http_origin *origin, const struct config *config) {
  if (origin->secure || origin->local) return nullptr;
  if (!is_private(origin))
    return "From a public address, a password is accepted only over HTTPS, because others could "
           "read it on the way.";
  if (config->server.allow_plain_basic) return nullptr;
  return "From another machine, a password is accepted only over HTTPS, unless "
         "server.allow_plain_basic is set.";
}
