/* commands.h: the verbs of `kofn replicate`. */
#ifndef KOFN_SERVER_CMD_REPLICATE_COMMANDS_H
#define KOFN_SERVER_CMD_REPLICATE_COMMANDS_H

#include "server/cmd/cmd.h"

cmd_fn cmd_replicate_add, cmd_replicate_remove, cmd_replicate_status, cmd_replicate_wait;
cmd_fn cmd_replicate_verify, cmd_replicate_failed, cmd_replicate_resync;
cmd_fn cmd_replicate_add_all, cmd_replicate_remove_all;

#endif
