/* machine.h: finds which of the hosts this machine is, so that all can have the same file. */
#ifndef KOFN_CONFIG_MACHINE_H
#define KOFN_CONFIG_MACHINE_H

#include "config/base/config_types.h"

/* Returns the one host whose address is an IP address of this machine other than loopback, else
 * the one whose address has the machine's hostname, else the one with that id; or NULL. It asks no
 * name server. The host that has run in `state_dir`, which may be NULL, yields only to an address
 * or a whole name, because a machine may boot before it has its address. */
const struct config_host *config_host_of_machine(const struct config *s, const char *state_dir);

#endif
