/* main.c: the kofn program runs the command of table.c that its first argument names. */
#include "server/cmd/line/table.h"

int main(int argc, char **argv) {
  if (argc < 2) {
    cmd_help(&(struct cmd_args){0});
    return CMD_REFUSED;
  }
  const char *name = argv[1];
  if (strcmp(name, "--help") == 0 || strcmp(name, "-h") == 0) name = "help";
  if (strcmp(name, "--version") == 0) name = "version";
  const struct cmd *c = cmd_find(name);
  if (c) return cmd_run(c, argc - 2, argv + 2);
  fprintf(stderr, "kofn: there is no command `%s`\n`kofn help` lists them.\n", name);
  return CMD_REFUSED;
}
