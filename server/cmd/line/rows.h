/* rows.h: the parts of the table of commands, and the macros with which their rows are written. */
#ifndef KOFN_SERVER_CMD_LINE_ROWS_H
#define KOFN_SERVER_CMD_LINE_ROWS_H

#include "server/cmd/line/table.h"

#define AT CMD_AT
#define FORMS(...) ((const struct cmd_form[]){__VA_ARGS__, {0}})
#define OPTIONS(...) ((const struct cmd_option[]){__VA_ARGS__, {0}})
#define NEEDS(...) .either = {__VA_ARGS__}, .needed = true
#define JSON {AT(json), "--json", nullptr, "prints JSON"}
#define AS_TEXT .text_member = "text"
#define AS_YAML .text_member = "yaml"
#define LOCAL .is_local = true
#define OWN_STATUS .own_status = true
#define ANY_HOST "any host"
#define OWN_HOST "a host on this machine; run the command as kofn's user or as root"

extern const struct cmd cmd_rows_cluster[], cmd_rows_access[], cmd_rows_data[], cmd_rows_tools[];

#endif
