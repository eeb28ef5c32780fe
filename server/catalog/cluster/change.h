/* change.h: carries a plan out on a running cluster.
 *
 *   policies -> groups -> users -> keys -> buckets -> quotas -> the deletions, in reverse
 *
 * The changes of one stage run side by side, and a stage begins only when all before it have
 * succeeded. No bucket therefore gets an owner whose id another host has drawn differently.
 * ERR_CONFLICT means that the cluster is no longer as the plan saw it, and asks for a new plan. */
#ifndef KOFN_SERVER_CATALOG_CLUSTER_CHANGE_H
#define KOFN_SERVER_CATALOG_CLUSTER_CHANGE_H

#include "server/catalog/cluster/batch.h"
#include "server/catalog/plan.h"

struct users;

/* The caller fills the first members and zeroes the others. All must live until `done`. */
struct catalog_changing {
  struct object_layer *o;
  struct users *users;
  const struct catalog_stored *stored;
  const struct catalog_plan *plan;
  const bool *stop;
  /* Reports a change that has been made. One with a quota may be reported twice. */
  void (*made)(struct catalog_changing *c, const json_t *change);
  void (*done)(struct catalog_changing *c, int err); /* runs once, now or later */

  char failure[CATALOG_WORDS_BYTES]; /* names the change behind the error; may be empty */

  /* The rest is private to this room. */
  struct batch batch;
  size_t stage_first, stage_end; /* in plan->changes */
  bool quotas_set;
  struct quotas *quotas;
};

void catalog_change_start(struct catalog_changing *c);

/* ---- for the files that make the changes ---- */

/* Returns the entry that a change aims at, or NULL for a deletion. */
const json_t *catalog_change_target(const struct catalog_changing *c, const json_t *change);
/* Returns whether the change has more to do than to set a quota. */
bool catalog_change_touches_record(const json_t *change);
/* Ends a step of c->batch. `words` may be NULL, and so may `change` if nothing is to report. */
void catalog_change_ended(struct catalog_changing *c, const json_t *change, int err,
                          const char *words);

/* Each of these two calls catalog_change_ended once, now or later. */
void catalog_account_change(struct catalog_changing *c, const json_t *change);
void catalog_bucket_change(struct catalog_changing *c, const json_t *change);
/* Sets all quotas of the plan with c->batch, and then calls `next` once, now or later. */
void catalog_quotas_change(struct catalog_changing *c, void (*next)(struct batch *b, int err));

#endif
