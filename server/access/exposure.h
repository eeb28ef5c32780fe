/* exposure.h: which passwords a request may use, judged by the network that it comes from.
 *
 * A network is private if the Internet does not route its addresses. The address is the client's,
 * also behind a trusted proxy (server/http/origin.h). The refusals are static messages, or NULL. */
#ifndef KOFN_SERVER_ACCESS_EXPOSURE_H
#define KOFN_SERVER_ACCESS_EXPOSURE_H

#include "server/http/origin.h"

struct config;

/* Returns whether this is the default password of MinIO's or Bitnami's image. */
bool exposure_secret_is_public(const char *secret);
/* Refuses a key with such a password outside private networks. */
const char *exposure_refuse_key(const struct http_origin *origin, const char *secret);
/* Refuses a request that carries the secret itself, if the way is not safe enough for that. */
const char *exposure_refuse_plain(const struct http_origin *origin, const struct config *config);

#endif
