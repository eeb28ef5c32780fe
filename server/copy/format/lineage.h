/* lineage.h: says in a replica which clusters its writer has replaced. It does no I/O.
 *
 * The objects that stop a replaced cluster can be deleted or rolled back. This evidence cannot go
 * without the replica that it protects. Its text is "WRITER/TIME/ID,ID": the writer's id, when it
 * took over by the target's clock, and the first digits of its predecessors' ids. If the metadata
 * cannot take it, it is a last directive of Cache-Control, which caches ignore. */
#ifndef KOFN_SERVER_COPY_FORMAT_LINEAGE_H
#define KOFN_SERVER_COPY_FORMAT_LINEAGE_H

#include "config/base/base.h"

#define LINEAGE_DIGITS 8
#define LINEAGE_CLUSTERS_MAX 16
#define LINEAGE_DIRECTIVE "kofn-replaces=\""

struct lineage {
  char own[ID128_HEX_LEN + 1];
  char replaced[LINEAGE_CLUSTERS_MAX * (LINEAGE_DIGITS + 1)];
  uint64_t chosen_ms; /* when it last took over, or 0 */
  bool is_replaceable;
};

/* Beyond LINEAGE_CLUSTERS_MAX, it drops the earliest. */
void lineage_add(struct lineage *l, const char *predecessor);

/* One moment by both clocks. */
struct lineage_clocks {
  uint64_t own_ms, target_ms;
};

struct lineage_text {
  char text[sizeof(struct lineage) + 16];
};
struct lineage_text lineage_format(const struct lineage *l, struct lineage_clocks now);
/* Returns whether `text` has the form above. Anything else is the user's own. */
bool lineage_is_text(struct slice text);
/* Returns the text in a value of Cache-Control, and cuts it off. If that leaves no header at all,
 * `data` is NULL. Without such a text, the result is empty. */
struct slice lineage_take(struct slice *cache_control);
/* Returns whether `text` is of a cluster that has replaced this one, and then sets its id. */
bool lineage_yields(const struct lineage *l, struct lineage_clocks now, struct slice text,
                    char ret_writer[ID128_HEX_LEN + 1]);

#endif
