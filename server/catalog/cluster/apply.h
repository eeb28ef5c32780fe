/* apply.h: applies a plan to a running cluster.
 *
 *   policies -> groups -> users -> keys -> buckets -> tombstones -> quotas -> deletions, in reverse
 *
 * The changes of one stage run concurrently, and a stage begins only when all before it have
 * succeeded. So no bucket gets an owner for which another host has generated a different id. */
#ifndef KOFN_SERVER_CATALOG_CLUSTER_APPLY_H
#define KOFN_SERVER_CATALOG_CLUSTER_APPLY_H

#include "server/catalog/plan.h"
#include "server/s3/request/front.h"
#include "storage/fiber/fiber.h"

struct catalog_apply {
  struct s3 *s3;
  const struct catalog_stored *stored;
  const struct catalog_plan *plan; /* has no problems */
  /* Reports a change that has been made. One with a quota may be reported twice. */
  void (*made)(void *arg, const json_t *change);
  void *arg;
  char *failure; /* CATALOG_WORDS_BYTES, empty at first; gets the change behind an error */
  /* These two are as in struct directory_request. */
  bool at_start;
  const json_t *declared_buckets;
  json_t *warnings; /* an array; gets those that the plan could not foresee */
};

/* ERR_CONFLICT means that the cluster is no longer as the plan saw it, and asks for a new plan. */
_waits_ int catalog_apply(const struct catalog_apply *a);

#endif
