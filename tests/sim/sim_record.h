/* sim_record.h: the seed that has caught each mutant, so that a run need not search for it again.
 * Both simulators keep such a record, as a file with one line "MUTANT SEED" for each mutant. */
#ifndef KOFN_TESTS_SIM_SIM_RECORD_H
#define KOFN_TESTS_SIM_SIM_RECORD_H

#include <stddef.h>
#include <stdint.h>

struct catching_seed {
  const char *mutant;
  uint64_t seed; /* 0: none is known */
};

struct catching_seed catching_seed_load(const char *path, const char *mutant);
/* Prints that the seed does not catch its mutant any more. */
void catching_seed_warn_stale(const struct catching_seed *c);
/* Replaces the file. Exits the program if that fails. */
void catching_seeds_store(const char *path, const struct catching_seed *all, size_t count);

#endif
