/* layout.h: the routes that show and change the layout (docs/run/grow.md). */
#ifndef KOFN_SERVER_ADMIN_LAYOUT_H
#define KOFN_SERVER_ADMIN_LAYOUT_H

#include "server/admin/op.h"
#include "storage/object/quota/weight.h"
#include "storage/protocol/layout.h"

#define FILL_MAX 0.95 /* The slots of a pool differ a little. */

void admin_cluster(struct worker *w, struct http_request *req);
void admin_cluster_plan(struct worker *w, struct http_request *req);
void admin_drive_destroyed(struct worker *w, struct http_request *req);
/* Says where buckets are, and with POST orders one into another pool. */
void admin_buckets(struct worker *w, struct http_request *req);
/* Lists what is lost, and with DELETE gives it up. POST mends the records of buckets. */
void admin_lost(struct worker *w, struct http_request *req);
void admin_lost_accept(struct worker *w, struct http_request *req);
/* Adds the keys that cannot be decided to a status, and answers with it, perhaps later. */
void admin_answer_with_undecided(struct worker *w, struct http_request *req, const struct census *c,
                                 json_t *status);
/* Returns the next step for partitions with fewer than R drives, or "". */
json_t *admin_stranded(const struct census *c);

/* These make parts of the status and of the metrics. */
json_t *admin_moves_status(const struct worker *w, const struct census *c);
void admin_moves_metrics(const struct worker *w, const struct census *c, struct byte_writer *out);

/* Makes a JSON string as admin_text does. */
json_t *admin_words(const char *fmt, ...) _printf_(1, 2);
/* Returns what a drive has told the census, or NULL. The drive may be one of a later map. */
static inline const struct peer_state *state_of(const struct census *c, unsigned drive) {
  return drive < c->map->drive_count && c->drives[drive].heard ? &c->drives[drive].state : NULL;
}

/* A layout that may follow the census' own. */
struct draft {
  const struct census *census;
  const struct config *own; /* of this host */
  uint64_t bandwidth;
  const struct cluster_map *map;
  struct placement *next;
  const struct weight *weight;
  /* The census does not know the drives that are being added. */
  bool surveyed[MAP_DRIVES_MAX];
  uint64_t free_bytes[MAP_DRIVES_MAX];
};

/* Says what a draft moves, survives and needs. It has "refusal" if the data would not fit. This
 * reads nothing but the draft, and may run on any thread. */
json_t *draft_forecast(const struct draft *d);

#endif
