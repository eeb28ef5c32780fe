/* match.h: decides whether a store has what a manifest lists for one key. It does no I/O.
 *
 *   match_add_line ... -> match_begin -> match_add_copy ... (newest first) -> match_end
 *
 * Each version of the manifest needs a copy of its own, and the right one must be current. Further
 * copies beneath do no harm. A key with many versions is matched in several batches of lines, each
 * against all of its copies. */
#ifndef KOFN_SERVER_REPLICATE_MANIFEST_MATCH_H
#define KOFN_SERVER_REPLICATE_MANIFEST_MATCH_H

#include "server/replicate/manifest/line.h"

struct match_rules {
  bool exact;        /* The store keeps dates and delete markers. */
  bool only_current; /* Noncurrent versions need no copy. */
  bool has_order;    /* The copies are those of the manifest's moment, so the first is current. */
  bool whole;        /* No replica that the manifest lacks may be current. */
  uint64_t slack_ms; /* by how much a copy may seem older than its original */
};

struct match_copy {
  uint64_t time_ms, size, etag_hash; /* as in a line */
  uint64_t original_hash;            /* of the ETag in its stamp, or 0 */
  bool marker, by_client;
  bool by_size; /* Its ETag may have changed, and no stamp names the original. */
};

enum match_verdict {
  MATCH_GOOD,
  MATCH_SURPLUS, /* A replica of an earlier writer is current. That is no fault. */
  MATCH_MISSING, /* Some of the lines are `missing`. */
  MATCH_COVERED, /* The current object has a copy, but another replica is current. */
  MATCH_DELETED, /* The same beneath a delete marker. */
  MATCH_REVIVED, /* The key has no current object, but one of its replicas is current. */
};

/* The caller sets the rules, and zeroes the rest. */
struct match {
  struct match_rules rules;
  struct match_line {
    struct manifest_line *line;
    bool missing, by_size;
    size_t taken; /* in the first of equal lines: how many of them have a copy of their ETag */
  } *lines;
  size_t count, capacity, missing;
  struct manifest_line *current; /* the newest line so far, or NULL */
  bool unsure, is_last;
  bool has_top, top_is_listed;
  struct match_copy top; /* the first copy */
};

void match_add_line(struct match *m, const struct manifest_line *line);
/* `is_last` says that the key has no further batch. It may be called again, to start over. */
void match_begin(struct match *m, bool is_last);
void match_add_copy(struct match *m, const struct match_copy *copy);
enum match_verdict match_end(struct match *m);
/* Makes room for the key's next batch. */
void match_drop_lines(struct match *m);
void match_free(struct match *m);

/* Returns whether older copies can make no difference. */
static inline bool match_is_settled(const struct match *m) {
  return m->has_top && !m->missing;
}

#endif
