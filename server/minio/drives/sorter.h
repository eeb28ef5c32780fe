/* sorter.h: sorts the entries of a directory of any size in little memory.
 *
 * Beyond 1 MiB, sorted runs go to an unnamed file in TMPDIR and are merged from there. */
#ifndef KOFN_SERVER_MINIO_DRIVES_SORTER_H
#define KOFN_SERVER_MINIO_DRIVES_SORTER_H

#include <stdio.h>

#include "config/base/bytes.h"

#define SORTER_NAME_BYTES 1024

struct sorter_entry {
  uint8_t tag;
  char name[];
};

/* All zero is an empty sorter. */
struct sorter {
  struct byte_writer pending;
  size_t pending_count;
  FILE *file;
  uint64_t file_len;
  struct sorter_run *runs; /* after sorter_finish, a heap by their first entries */
  size_t run_count;
};

/* Adds the entry whose name is `stem` followed by `suffix`. */
_must_check_ int sorter_add(struct sorter *s, struct slice stem, const char *suffix, uint8_t tag);
void sorter_finish(struct sorter *s);
/* Returns the entry with the lowest name, or NULL. It is valid until sorter_pop. */
const struct sorter_entry *sorter_peek(const struct sorter *s);
_must_check_ int sorter_pop(struct sorter *s);
void sorter_free(struct sorter *s);

#endif
