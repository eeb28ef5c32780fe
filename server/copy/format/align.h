/* align.h: finds out how many of a key's versions a target has, from the two lists. It does no I/O.
 *
 * A kofn keeps the ids. At any other target, an object counts as a copy only if it has the
 * original's ETag, or its stamp: user metadata that names the original's time, id and ETag. Size
 * and time can rule a copy out, but never prove it.
 *
 * Either side may have lost versions since, and versions may be alike. So we look for the longest
 * common subsequence, and for the oldest version of the source that ends one. In doubt that copies
 * twice.
 *
 * Some stores list markers apart from objects, and so do not say which of the two came first within
 * one tick of their clock. If the source's order then accounts for all copies, it is taken. */
#ifndef KOFN_SERVER_COPY_ALIGN_H
#define KOFN_SERVER_COPY_ALIGN_H

#include "server/copy/format/page.h"

#define ALIGN_VERSIONS_MAX 256
/* Object lock lets no "null" version replace another. A later one gets this id, with its time. */
#define ALIGN_NULL_PREFIX COPY_ID_NULL

struct align_rules {
  bool exact;       /* The target keeps times and ETags. */
  bool by_id;       /* and ids */
  bool newest_only; /* Only the current bytes matter, and not which write they came from. */
  uint64_t slack_ms, ahead_ms; /* as in struct store_traits */
};

struct align {
  struct align_rules rules;
  const struct copy_version *target[ALIGN_VERSIONS_MAX]; /* its newest, oldest first */
  unsigned common[ALIGN_VERSIONS_MAX + 1]; /* [j]: the weight of the best sequence in the first j */
  unsigned count, weight;                  /* of `target` */
  uint64_t target_count, seen;
  const struct copy_version *reordered[ALIGN_VERSIONS_MAX]; /* of `target`, in the source's order */
  unsigned reordered_count;
  unsigned next[2]; /* where to look in `target` for the next object, and for the next marker */

  uint64_t reached;  /* The result: so many of the source's oldest versions need not be copied. */
  unsigned last;     /* the index in `target` of the last of them */
  bool out_of_order; /* by id: two versions are the other way round at the target */
};

struct stamp {
  char text[512];
};
struct stamp align_stamp(const struct copy_version *original);
uint64_t align_stamp_time_ms(const char *stamp);

/* Returns true if `copy` counts as a copy of `original`. */
bool align_fits(const struct align_rules *rules, const struct copy_version *original,
                const struct copy_version *copy);
/* `newest` are the newest of the target's `target_count` versions, and must outlive `a`. */
void align_begin(struct align *a, const struct align_rules *rules, const struct list *newest,
                 uint64_t target_count);
/* Takes the source's versions, oldest first. */
void align_add(struct align *a, const struct copy_version *original);
/* Takes the place of align_add for a version that can have no copy. */
static inline void align_skip(struct align *a) {
  a->seen++;
}
/* Sets copies[i] for each of the source's `newest` versions that has a copy, newest first. */
void align_pair(const struct align *a, const struct list *newest,
                const struct copy_version **copies);

#endif
