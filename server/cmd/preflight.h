/* preflight.h: finds what would keep a host from starting, and changes nothing.
 *
 * The functions that return int fail with ERR_CONFIG and the line to print. */
#ifndef KOFN_SERVER_CMD_PREFLIGHT_H
#define KOFN_SERVER_CMD_PREFLIGHT_H

#include "config/base/config_types.h"

typedef void (*preflight_warn_fn)(const char *words);

/* Checks that the listeners have different ports, and reads the webhooks' certificates. */
_must_check_ int preflight_config(const struct config *s, struct config_error *ret_error);
/* Does the same without the listeners. */
_must_check_ int preflight_lists(const struct config *s, struct config_error *ret_error);

/* Returns whether `address` and another listener are a wildcard and an address that it covers. */
bool preflight_port_overlaps(const struct config *s, const char *address);

/* Warns of secrets that begin or end with something invisible. They keep it, because other hosts
 * and clients may know them so. With `strict`, such a secret of a user is an error. */
_must_check_ int preflight_secrets(const struct config *s, bool strict, preflight_warn_fn warn,
                                   struct config_error *ret_error);

/* Checks this machine's state directory, drives, logs and addresses. `started` says that the host
 * has run before, so that it would start without some of its drives. It only warns if this does not
 * look like the host's machine. */
_must_check_ int preflight_machine(const struct config *s, bool started, preflight_warn_fn warn,
                                   struct config_error *ret_error);
/* Checks the logs and listeners of `next`, with which the host that runs with `running` would
 * restart. It touches no drive. */
_must_check_ int preflight_restart(const struct config *next, const struct config *running,
                                   struct config_error *ret_error);
/* Returns true if this machine seems to be the one that the host runs on. */
bool preflight_is_its_machine(const struct config *s);

#endif
