/* commands.h: the commands that write a configuration: of a new cluster, of a running one, and of a
 * client. */
#ifndef KOFN_SERVER_CMD_SETUP_COMMANDS_H
#define KOFN_SERVER_CMD_SETUP_COMMANDS_H

#include "server/cmd/cmd.h"

cmd_fn cmd_init;                                               /* init.c */
cmd_fn cmd_cluster_show;                                       /* show.c */
cmd_fn cmd_host_invite, cmd_join;                              /* join.c */
cmd_fn cmd_config_adopt, cmd_config_import, cmd_config_export; /* adopt.c */

#endif
