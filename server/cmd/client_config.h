/* client_config.h: prints a new key as a client's configuration, for `kofn key create --for`. */
#ifndef KOFN_SERVER_CMD_CLIENT_CONFIG_H
#define KOFN_SERVER_CMD_CLIENT_CONFIG_H

#include "server/cmd/cmd.h"

/* Checks --for and --endpoint before a key is made. Returns CMD_OK, also without them, or
 * CMD_REFUSED after a printed usage error. */
_must_check_ int client_config_check(const struct cmd_args *a);
/* Prints the configuration alone on standard output, and where it belongs on standard error. */
void client_config_print(const struct cmd_args *a, const char *access_key, const char *secret_key);

#endif
