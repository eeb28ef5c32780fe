/* main.c: the kofn program runs the command of table.c that its first argument names. */
#include <fcntl.h>
#include <unistd.h>

#include "server/cmd/line/table.h"
#include "server/minio/mc/mc.h"

/* libuv aborts if it gets the number of a closed standard stream. I/O on a stand-in fails too. */
static void reserve_standard_streams(void) {
  int fd = 0;
  while (fd >= 0 && fd <= STDERR_FILENO) fd = open("/", O_PATH | O_CLOEXEC);
  if (fd >= 0) close(fd);
}

int main(int argc, char **argv) {
  reserve_standard_streams();
  if (argc < 2) {
    cmd_help(&(struct cmd_args){0});
    return CMD_REFUSED;
  }
  const char *name = argv[1];
  /* docker/minio/mc calls this. It has MinIO's syntax, so it is not in the table. */
  if (strcmp(name, "mc") == 0) return mc_main(argc - 2, argv + 2);
  if (strcmp(name, "--help") == 0 || strcmp(name, "-h") == 0) name = "help";
  if (strcmp(name, "--version") == 0) name = "version";
  const struct cmd *c = cmd_find(name);
  return c ? cmd_run(c, argc - 2, argv + 2) : cmd_refuse_unknown(argv + 1);
}
