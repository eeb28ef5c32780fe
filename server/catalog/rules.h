/* rules.h: what an entry needs of the cluster and of the other entries, for plan.c.
 *
 * A value that the cluster holds already passes, even if a request could not store it any more. */
#ifndef KOFN_SERVER_CATALOG_RULES_H
#define KOFN_SERVER_CATALOG_RULES_H

#include "server/catalog/plan.h"

struct catalog_case {
  const json_t *wanted;
  const struct catalog_ground *ground;
  bool prune;
  struct catalog_plan *plan;                     /* gets the problems */
  char usual_owner[CONFIG_CANONICAL_ID_LEN + 1]; /* of a new bucket that names none */
  const json_t *revoked;                         /* see catalog_revoked_missing */

  /* The entry that is being planned. */
  enum catalog_section section;
  const char *name;
  const json_t *from, *to; /* `from` is NULL for a new one */
};

/* Returns whether no plan may delete this user. */
bool catalog_user_stays(const struct catalog_ground *ground, const char *name);
/* Returns whether a field means something else in `to` than in `from`. */
bool catalog_case_changes(const struct catalog_case *c, const char *field);
void catalog_case_check(const struct catalog_case *c);

#endif
