/* show.c: `kofn cluster show` prints the running hosts and pools as a file for plan and apply. */
#include <stdio.h>

#include "server/client/answer.h"
#include "server/cmd/setup/commands.h"

int cmd_cluster_show(const struct cmd_args *a) {
  json_auto_t *doc = cmd_ask_ok(a->address, "GET", "/admin/v1/cluster");
  if (!doc) return CMD_FAILED;
  const char *topology = text_of(doc, "topology");
  if (!topology[0]) return cmd_answer_fail(200, doc, "");
  printf(
      "# The current hosts and pools, for `kofn cluster plan` and `kofn cluster apply`.\n"
      "# The file that a host starts with also needs its secrets, users and `server`.\n%s",
      topology);
  return fflush(stdout) == 0 ? CMD_OK : CMD_FAILED;
}
