/* sim_record.c: the file of catching seeds. See sim_record.h. */
#include "tests/sim/sim_record.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct catching_seed catching_seed_load(const char *path, const char *mutant) {
  struct catching_seed c = {.mutant = mutant};
  const size_t len = strlen(mutant);
  FILE *file = fopen(path, "re");
  if (!file) return c;
  for (char line[128]; fgets(line, sizeof line, file);)
    if (strncmp(line, mutant, len) == 0 && line[len] == ' ')
      c.seed = strtoull(line + len, nullptr, 10);
  fclose(file);
  return c;
}

void catching_seed_warn_stale(const struct catching_seed *c) {
  fprintf(stderr, "%s: the recorded seed is %s; `--mutants --record` stores a new one\n", c->mutant,
          c->seed ? "stale" : "missing");
}

void catching_seeds_store(const char *path, const struct catching_seed *all, size_t count) {
  FILE *file = fopen(path, "we");
  if (file) {
    fputs("# The seed that catches each mutant. `--mutants --record` writes this file.\n", file);
    for (size_t i = 0; i < count; i++)
      if (all[i].seed) fprintf(file, "%s %llu\n", all[i].mutant, (unsigned long long)all[i].seed);
    if (fclose(file) == 0) return;
  }
  perror(path);
  exit(2);
}
