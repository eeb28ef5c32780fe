/* drive.c: `kofn drive check`, `compact` and `replace`, and `kofn host replace`. */
#include <stdio.h>
#include <unistd.h>

#include "server/cmd/answer.h"

int cmd_drive_job(const struct cmd_args *a) {
  const char *drive = a->words[0], *action = a->rebuild ? "rebuild" : a->trust ? "trust" : a->verb;
  char path[ADMIN_PATH_BYTES_MAX];
  snprintf(path, sizeof path, "/admin/v1/drive?action=%s&drive=", action);
  if (!cmd_path_append(path, sizeof path, drive))
    return cmd_misused("drive", "the drive's name is too long");
  json_t *job = cmd_ask_ok(a->address, "POST", path);
  while (flag_of(job, "runs")) {
    json_decref(job);
    usleep(ANSWER_POLL_US);
    job = cmd_ask_ok(a->address, "GET", path);
  }
  if (!job) return CMD_FAILED;
  bool failed = text_of(job, "failure")[0];
  if (failed)
    fprintf(stderr, "kofn drive: %s\n`kofn help drive` says what else can be done.\n",
            text_of(job, "failure"));
  else
    printf(
        "%s %s; `kofn heal watch` waits until it is whole\n", drive,
        flag_of(job, "votes") ? "is in service" : "is copying its metadata from the other drives");
  json_decref(job);
  return failed ? CMD_FAILED : CMD_OK;
}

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

int cmd_replace(const struct cmd_args *a) {
  const char *command = a->command, *moved = a->peer_address;
  char path[ADMIN_PATH_BYTES_MAX], move[ADMIN_PATH_BYTES_MAX / 2] = "&address=";
  if (moved && !cmd_path_append(move, sizeof move, moved))
    return cmd_misused(command, "the address is too long");
  const char *action = a->force ? "force" : "replace";
  snprintf(path, sizeof path, "/admin/v1/replace?action=%s%s&%s=", a->cancel ? "cancel" : action,
           moved ? move : "", command);
  if (!cmd_path_append(path, sizeof path, a->words[0]))
    return cmd_misused(command, "the name is too long");
  return replace_run(command, a->address, path, a->wait);
}
