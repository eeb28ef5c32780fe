/* drive.c: `kofn drive check` and `kofn drive compact`. */
#include <stdio.h>
#include <unistd.h>

#include "server/cmd/answer.h"

const char cmd_drive_help[] =
    "usage: kofn drive check DRIVE [--rebuild|--trust] [ADMIN]\n"
    "       kofn drive compact DRIVE [ADMIN]\n"
    "       kofn drive replace DRIVE [--wait] [--force|--cancel] [ADMIN]\n"
    "       kofn drive destroyed DRIVE [--wait] [--yes] [ADMIN]\n\n"
    "DRIVE is a name that `kofn status` shows, such as n3/data/d1. The drive is out of service\n"
    "during check and compact, and heals what it has missed afterwards.\n\n"
    "check      reads the drive's index from its disk, takes the drive back into service and "
    "scrubs it.\n"
    "           A drive that has lost anything first copies its rows from its peers.\n"
    "--rebuild  also replaces an index that cannot be read for bad sectors, and makes the\n"
    "           missing directories of chunks.\n"
    "--trust    lets a drive that has lost writes vote with what it has. Use it only if too many "
    "drives\n"
    "           were restored from copies to copy from the rest: deleted objects can come back.\n"
    "compact    gives the free pages of the drive's index back to the file system. It needs room "
    "for a\n"
    "           copy of the pages that are in use.\n"
    "replace    lets the drive's host format the empty directory that it finds in the drive's\n"
    "           place within a day, and fill it from the other drives. The host may be down\n"
    "           now. The old disk serves until then, and never afterwards.\n"
    "--wait     returns when it is replaced and every drive has all its rows and chunks.\n"
    "--force    takes the directory even if no disk is mounted where the old one was.\n"
    "--cancel   takes the order back.\n"
    "destroyed  declares that the drive will never answer again, so that its slots move to other\n"
    "           drives even where too few answer for that to be safe by itself. It names the\n"
    "           risks and asks first, unless --yes is given.\n\n"
    "ADMIN is any host's admin address (127.0.0.1:9002 unless given).\n";

static int drive_job(const char *address, const char *drive, const char *action) {
  char path[ADMIN_PATH_BYTES_MAX];
  snprintf(path, sizeof path, "/admin/v1/drive?action=%s&drive=", action);
  if (!cmd_path_append(path, sizeof path, drive))
    return cmd_misused("drive", "the drive's name is too long");
  json_t *job = cmd_ask_ok(address, "POST", path);
  while (flag_of(job, "runs")) {
    json_decref(job);
    usleep(ANSWER_POLL_US);
    job = cmd_ask_ok(address, "GET", path);
  }
  if (!job) return CMD_FAILED;
  bool failed = text_of(job, "failure")[0];
  if (failed)
    fprintf(stderr, "kofn drive: %s\n`kofn help drive` says what else can be done.\n",
            text_of(job, "failure"));
  else
    printf("%s %s; `kofn heal watch` waits until it is whole\n", drive,
           flag_of(job, "votes") ? "is in service" : "is copying its rows from its peers");
  json_decref(job);
  return failed ? CMD_FAILED : CMD_OK;
}

int cmd_drive(int argc, char **argv) {
  if (argc > 1 && strcmp(argv[1], "replace") == 0) return cmd_replace(argc, argv);
  if (argc > 1 && strcmp(argv[1], "destroyed") == 0) return cmd_destroyed(argc, argv);
  bool rebuild = cmd_take_flag(&argc, argv, "--rebuild"),
       trust = cmd_take_flag(&argc, argv, "--trust");
  bool check = argc > 2 && strcmp(argv[1], "check") == 0;
  if (!check && (argc < 3 || strcmp(argv[1], "compact") != 0))
    return cmd_misused("drive", "wants `check`, `compact`, `replace` or `destroyed`, and a drive");
  if (rebuild + trust > check)
    return cmd_misused("drive", "only `check` takes --rebuild or --trust, and not both");
  const char *address = cmd_last_address(argc, argv, 2);
  if (!address) return CMD_REFUSED;
  return drive_job(address, argv[2], rebuild ? "rebuild" : trust ? "trust" : argv[1]);
}
