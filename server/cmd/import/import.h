/* import.h: `kofn import`. */
#ifndef KOFN_SERVER_CMD_IMPORT_IMPORT_H
#define KOFN_SERVER_CMD_IMPORT_IMPORT_H

#include "server/cmd/cmd.h"

cmd_fn cmd_import;

#endif
