/* table.c: joins the parts of the table, and has the options that they share. See table.h. */
#include "server/cmd/line/table.h"

#include "server/cmd/line/rows.h"

const struct cmd_option cmd_admin_options[] = {
    {AT(host), "--host", "H",
     "instead of ADMIN, connects to a host on another machine over TLS: NAME or NAME:PORT of its "
     "admin port (" CMD_ADMIN_PORT " unless given). The default is KOFN_ADMIN_HOST."},
    {AT(cacert), "--cacert", "FILE",
     "the CA certificates to trust (default: AWS_CA_BUNDLE, or the system's)"},
    {0},
};
const char cmd_admin_note[] =
    "Over TLS, the credentials of root or of an operator are read from KOFN_ROOT_ACCESS_KEY and "
    "KOFN_ROOT_SECRET_KEY, or else from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.";

const struct cmd *cmd_next(const struct cmd *after) {
  static const struct cmd *const parts[] = {cmd_rows_cluster, cmd_rows_access, cmd_rows_data,
                                            cmd_rows_tools};
  const struct cmd *previous = nullptr;
  for (size_t i = 0; i < ARRAY_LEN(parts); i++)
    for (const struct cmd *c = parts[i]; c->name; previous = c++)
      if (previous == after) return c;
  return nullptr;
}
