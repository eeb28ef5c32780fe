/* report.h: what a rescue says: a line of JSON for each object, and a summary for people. */
#ifndef KOFN_SERVER_RESCUE_REPORT_H
#define KOFN_SERVER_RESCUE_REPORT_H

#include <stdio.h>

#include "storage/object/layer.h"
#include "storage/rescue/versions.h"

#define REPORT_LOSSES_SHOWN 20 /* on the terminal */

struct report_line {
  const char *bucket;
  const struct rescue_version *version;
  char id[VERSION_ID_BYTES_MAX + 1]; /* S3's VersionId, or the id of a leftover */
  bool current, leftover, padded, renamed;
  struct slice path;
  const char *why; /* it is lost; NULL if it is not */
};

struct report {
  FILE *file;
  uint64_t rescued, bytes, lost, renamed, undecided, leftovers, lost_leftovers;
  uint64_t former; /* the leftovers, rebuilt or not, that an index.damaged lists */
  struct digest_keys digest_keys;
};

_must_check_ int report_add(struct report *r, const struct report_line *line);
void report_summary(const struct report *r, const struct rescue_drives *drives);

#endif
