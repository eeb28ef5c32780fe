/* encryption.h: `kofn encryption` counts what needs each key, and moves keys. */
#ifndef KOFN_SERVER_CMD_ENCRYPTION_H
#define KOFN_SERVER_CMD_ENCRYPTION_H

#include "server/cmd/cmd.h"

cmd_fn cmd_encryption_list, cmd_encryption_move;

#endif
