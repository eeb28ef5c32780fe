/* service_link.h: recognises the variables that Kubernetes sets for each Service of a namespace.
 *
 * A Service named kofn-server brings KOFN_SERVER_PORT, KOFN_SERVER_SERVICE_HOST and more, which
 * would otherwise look like mistyped settings. */
#ifndef KOFN_CONFIG_BASE_SERVICE_LINK_H
#define KOFN_CONFIG_BASE_SERVICE_LINK_H

/* `entry` is NAME=VALUE, as in environ. */
bool env_is_service_link(const char *entry);

#endif
