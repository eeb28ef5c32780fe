/* plan.h: the difference between a catalog and a cluster, and whether the cluster can take it.
 *
 * An entry says all about its subject, so a field that it leaves out goes back to its default. The
 * exceptions keep what the cluster has, because they cannot go back: a canonical id, a secret, and
 * a bucket's owner, pool, location, versioning and object lock. So does a dialect, whose loss could
 * widen rights. What the catalog does not name stays, unless the plan prunes. A user that may not
 * make buckets gets that right only by name.
 *
 * The plan of a host's start resets nothing: it changes only the fields that the file names. */
#ifndef KOFN_SERVER_CATALOG_PLAN_H
#define KOFN_SERVER_CATALOG_PLAN_H

#include "server/catalog/stored.h"

/* What a plan knows of the cluster. */
struct catalog_ground {
  const struct catalog_stored *stored;
  const struct config *config;
  const json_t *pools; /* the names of those in use, each with whether it takes buckets yet */
  struct id128 seed;   /* random; new users get their canonical ids from it */
  const json_t *named; /* For a start, that of struct catalog_parsed; else NULL. */
};

struct catalog_plan {
  /* Each is {"action": "create", "change" or "delete", "kind": "user", "name", "fields"}, and each
   * field {"field", "from", "to"} with lines of YAML or null. They stand in an order that works. */
  json_t *changes;
  json_t *target;   /* a catalog of what is created or changed, with the fields that it keeps */
  json_t *ids;      /* of all users, the new ones too */
  json_t *notes;    /* sentences */
  json_t *warnings; /* sentences about the policies of the catalog, changed or not */
  json_t *problems; /* see catalog_problem_add; with any, nothing may be done */
  bool only_early;  /* All problems may pass by themselves, as with a pool that is new. */
  json_t *removed;  /* the {"prefix", "name", "text"} of each tombstone that the cluster lacks */
  size_t removed_early; /* how many of them, at the front, precede the changes */
  size_t removed_late;  /* Those from this index on follow all others. */
};

/* Fills `ret`, which the caller frees also after -ENOMEM. */
_must_check_ int catalog_plan_make(const json_t *wanted, const struct catalog_ground *ground,
                                   bool prune, struct catalog_plan *ret);
void catalog_plan_free(struct catalog_plan *plan);

enum catalog_section catalog_change_section(const json_t *change);
bool catalog_change_is(const json_t *change, const char *action);
bool catalog_change_has(const json_t *change, const char *field);

#endif
