/* commands.h: the forms of `kofn site`. */
#ifndef KOFN_SERVER_CMD_SITE_COMMANDS_H
#define KOFN_SERVER_CMD_SITE_COMMANDS_H

#include "server/cmd/cmd.h"

cmd_fn cmd_site_prepare, cmd_site_connect, cmd_site_restore, cmd_site_resume;

#endif
