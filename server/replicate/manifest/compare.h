/* compare.h: compares a manifest with a copy as of its cut, or with the restored bucket.
 *
 *   the manifest's lines --+
 *                          +-> one key -> match.h -> in doubt: list the key again, with its stamps
 *   the store's list ------+
 *
 * Only a kofn's list is conclusive. Other stores may list out of order or change ETags, and their
 * lists show neither tombstones nor which objects are replicas. */
#ifndef KOFN_SERVER_REPLICATE_MANIFEST_COMPARE_H
#define KOFN_SERVER_REPLICATE_MANIFEST_COMPARE_H

#include "server/replicate/manifest/manifest.h"
#include "server/replicate/manifest/match.h"

/* The caller sets the first two paragraphs, and zeroes the rest. */
struct comparison {
  const struct point_place *place;
  const json_t *manifest; /* With NULL, the store's versions are only counted. */
  struct remote *remote;
  struct slice bucket;
  uint64_t cut_ms;
  /* It saves requests, and looks only for what a full scan can repair. */
  bool is_rolling;
  /* If this is set, the bucket is a restored one. Unless the rules say that it is whole, its
   * versions may be those of the second site's clients. */
  const struct match_rules *restored;

  /* Gets each missing line, or else the key's current one, which may be NULL. */
  void (*found)(struct comparison *c, enum match_verdict verdict, struct slice key,
                const struct manifest_line *line);
  /* These may be NULL, and may wait. The first runs before each request. */
  void (*pace)(void *c);
  bool (*excuses)(struct comparison *c, struct slice key, const struct manifest_line *current);

  bool stops;            /* A hook may set it. */
  bool keeps_one_folder; /* For a restored bucket, the caller sets it as it was for the copy. */
  struct store_traits traits;
  uint64_t objects, versions;       /* of the store, without delete markers */
  uint64_t later, later_tombstones; /* than the cut, and left out */
  uint64_t later_folders;           /* later, but counted */
  bool needs_folders;               /* Some of those stand for folders of the manifest. */
  uint64_t surplus;                 /* keys with MATCH_SURPLUS */
  bool has_client_writes;
};

/* Returns OUTCOME_GONE if the remote has lost some of the manifest. `why` has WHY_BYTES. */
_waits_ enum outcome comparison_run(struct comparison *c, char *why);

#endif
