/* replace.c: `kofn drive replace` and `kofn host replace`. */
#include <stdio.h>
#include <unistd.h>

#include "server/cmd/answer.h"

const char cmd_host_help[] =
    "usage: kofn host replace HOST [--wait] [--address NAME:PORT] [--force|--cancel] [ADMIN]\n\n"
    "Lets a new machine take the place of HOST, which must be out of service. Start it before\n"
    "this command or within a day, with HOST's configuration, empty drives and an empty state\n"
    "directory. The other hosts fill its drives, and the old machine's never serve again.\n\n"
    "--wait     returns when every drive has all its rows and chunks.\n"
    "--address  tells the running hosts the new machine's peer address, if it has another.\n"
    "--force    takes its directories even if no disks are mounted where the old ones were.\n"
    "--cancel   takes the order back.\n\n"
    "ADMIN is the admin address of a host that runs (127.0.0.1:9002 unless given).\n";

/* Prints the drives that differ from `before`. Returns how many wait, or -1 if an order is gone. */
static int replace_print(const json_t *now, const json_t *before) {
  size_t i;
  json_t *drive;
  int waiting = 0;
  bool gone = false;
  json_array_foreach(json_object_get(now, "drives"), i, drive) {
    const char *name = text_of(drive, "name"), *obstacle = text_of(drive, "waits_for");
    const bool replaced = flag_of(drive, "replaced");
    waiting += !replaced;
    gone = gone || (!replaced && !obstacle[0]);
    if (json_equal(drive, json_array_get(json_object_get(before, "drives"), i))) continue;
    if (obstacle[0])
      printf("%s is to be replaced, and waits for %s\n", name, obstacle);
    else
      printf("%s %s\n", name, replaced ? "has its new disk" : "is not to be replaced");
  }
  fflush(stdout);
  return gone ? -1 : waiting;
}

static int replace_run(const char *command, const char *address, const char *path, bool waits) {
  json_t *doc = cmd_ask_ok(address, "POST", path);
  int waiting = replace_print(doc, NULL);
  while (waits && waiting > 0) {
    json_t *before = doc;
    usleep(ANSWER_POLL_US);
    doc = cmd_ask_ok(address, "GET", path);
    waiting = replace_print(doc, before);
    json_decref(before);
  }
  if (!doc) return CMD_FAILED;
  json_decref(doc);
  if (waiting > 0) printf("`kofn heal watch` waits until the cluster is whole\n");
  if (!waits) return CMD_OK;
  if (waiting == 0) return heal_watch(address, UINT64_MAX);
  fprintf(stderr, "kofn %s: the order was cancelled or has expired; `kofn %s replace` renews it\n",
          command, command);
  return CMD_FAILED;
}

int cmd_replace(int argc, char **argv) {
  const char *command = argv[0], *moved = NULL;
  const bool waits = cmd_take_flag(&argc, argv, "--wait"),
             force = cmd_take_flag(&argc, argv, "--force"),
             cancel = cmd_take_flag(&argc, argv, "--cancel");
  if (strcmp(command, "host") == 0 && !cmd_take_option(&argc, argv, "--address", &moved))
    return CMD_REFUSED;
  if (argc < 3 || strcmp(argv[1], "replace") != 0 || argv[2][0] == '-')
    return cmd_misused(command, "wants `replace` and a %s", command);
  if (cancel && (waits || force || moved))
    return cmd_misused(command, "--cancel takes no other option");
  const char *address = cmd_last_address(argc, argv, 2);
  if (!address) return CMD_REFUSED;
  char path[ADMIN_PATH_BYTES_MAX], move[ADMIN_PATH_BYTES_MAX / 2] = "&address=";
  if (moved && !cmd_path_append(move, sizeof move, moved))
    return cmd_misused(command, "the address is too long");
  const char *action = force ? "force" : "replace";
  snprintf(path, sizeof path, "/admin/v1/replace?action=%s%s&%s=", cancel ? "cancel" : action,
           moved ? move : "", command);
  if (!cmd_path_append(path, sizeof path, argv[2]))
    return cmd_misused(command, "the name is too long");
  return replace_run(command, address, path, waits);
}
