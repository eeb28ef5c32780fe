/* remove.h: frees the space of MinIO's files after a move, while the host serves.
 *
 *   the files are those that were moved -> judge every key (removable.c) -> the host is healthy
 *     -> retire every volume -> remove the files -> tell the host
 *
 * No file is removed before all volumes are retired, and MinIO cannot run after that. A run that
 * finds a retired volume compares again all that is still readable, because kofn may have lost data
 * since the interrupted run. */
#ifndef KOFN_SERVER_MINIO_MOVE_REMOVE_H
#define KOFN_SERVER_MINIO_MOVE_REMOVE_H

#include "server/import/import.h"
#include "server/minio/move/decide.h"

/* It is valid during the callback. */
struct removal_finding {
  enum removal_finding_kind {
    REMOVAL_KEPT_KEY,
    REMOVAL_FORCED_KEY, /* Only `force` lets it go. */
    REMOVAL_KEPT_DIR,
    REMOVAL_FAILED,  /* The next run resumes at `path`. */
    REMOVAL_REFUSED, /* Nothing is removed. It has no path. */
  } kind;
  const char *why, *path;
  const char *version_id; /* may be NULL */
};

struct removal_options {
  const char *address;           /* of the host's admin port */
  const char *endpoint, *cacert; /* of its S3 port; may be NULL */
  bool force;                    /* Also remove leftovers, and settings that were not migrated. */
  bool trusts_record;            /* as in struct move_options */
  /* There may be millions of findings, so each is passed on at once. */
  void (*found)(const struct removal_finding *finding);
  void (*differs)(const struct import_finding *finding); /* from the comparison with kofn */
};

struct removal_result {
  enum { REMOVAL_UNFINISHED, REMOVAL_NO_FILES, REMOVAL_SWEPT } end;
  struct removal_tally tally;
  json_int_t bytes_before, bytes_left;
  uint64_t foreign; /* links and files that are not MinIO's, which stay */
};

/* Always fills *ret, and returns the exit status. That is CMD_OK only if nothing stays. */
_must_check_ int removal_run(const struct removal_options *options, struct removal_result *ret);

#endif
