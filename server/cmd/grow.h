/* grow.h: `kofn cluster grow`, and what it and `kofn join` need of `kofn cluster apply`. */
#ifndef KOFN_SERVER_CMD_GROW_H
#define KOFN_SERVER_CMD_GROW_H

#include "server/cmd/cmd.h"

cmd_fn cmd_cluster_grow;
/* Prints the changes, and returns the exit status once all data has moved. */
int cmd_apply_and_wait(const char *address, const char *topology);
/* Shows the plan for a topology that only adds drives, asks unless a->yes, and applies it. */
int cmd_plan_and_add(const struct cmd_args *a, const char *topology);

#endif
