/* target.h: the directory that a rescue fills.
 *
 * A file is written under a scratch name and gets its own name only when it is whole. No key can
 * lead out of the directory, and no file replaces another. Every error is -errno. */
#ifndef KOFN_SERVER_RESCUE_TARGET_H
#define KOFN_SERVER_RESCUE_TARGET_H

#include <stdio.h>

#include "config/base/bytes.h"

#define TARGET_REPORT "_report.jsonl"

struct target {
  int dir_fd;
  int scratch_fd; /* an empty file without a name, for the caller */
  int file_fd;    /* between target_begin and target_end */
  FILE *report;
  struct byte_writer path; /* what target_keep made, relative to the directory */
  bool renamed;            /* that path is not the wanted one */
};

/* Makes the directory, or takes an empty one. The caller closes `t` even after an error. */
_must_check_ int target_open(struct target *t, const char *path);
/* Makes the files and the report durable. */
_must_check_ int target_sync(struct target *t);
void target_close(struct target *t);

_must_check_ int target_begin(struct target *t);
/* Appends to the file. `target` is a struct target. */
_must_check_ int target_write(void *target, struct slice bytes);
/* Gives the file the path `wanted`. Each name on it that is unsafe or taken gets a substitute. An
 * empty file whose path ends with a slash becomes a directory. A time of 0 is not set. */
_must_check_ int target_keep(struct target *t, const char *wanted, uint64_t mtime_ms);
/* Removes the file unless it was kept. */
void target_end(struct target *t);

#endif
