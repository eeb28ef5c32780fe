/* import.h: `kofn import`. */
#ifndef KOFN_SERVER_CMD_IMPORT_IMPORT_H
#define KOFN_SERVER_CMD_IMPORT_IMPORT_H

#include "server/cmd/cmd.h"
#include "server/import/import.h"

cmd_fn cmd_import;

/* Also serves `kofn site restore`. Returns CMD_OK, or CMD_REFUSED after a printed usage error. The
 * caller frees ret_options->buckets. */
_must_check_ int cmd_import_options_read(const struct cmd_args *a,
                                         struct import_options *ret_options);

#endif
