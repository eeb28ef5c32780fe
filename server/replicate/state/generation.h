/* generation.h: the numbered writers of a backup, as its catalog's bucket stores them
 * (docs/internals/points.md).
 *
 * `kofn replicate add --all` writes the first generation, and `kofn site resume` each further one.
 * A generation tells a restore whose points to take. It is no fence: the store keeps an earlier
 * writer out, because that cluster's access key is dead. */
#ifndef KOFN_SERVER_REPLICATE_GENERATION_H
#define KOFN_SERVER_REPLICATE_GENERATION_H

#include "server/replicate/state/point.h"

#define GENERATIONS_FOLDER POINTS_FOLDER "generations/"

struct generation {
  uint64_t number; /* 0: none */
  char cluster[ID128_HEX_LEN + 1];
  /* The recovery point with which the cluster began to write. The first generation has none. */
  char origin[ID128_HEX_LEN + 1];
  uint64_t origin_point; /* 0 if the cluster was restored without a point */
};

/* Returns the number in the key of a generation, or 0 for any other key. */
uint64_t generation_number(struct slice key);

/* These return false after a failure, which `call` then describes. They ignore place->cluster. */

/* Finds the highest number, or 0. *ret_has says whether the number `wanted` exists. */
_waits_ bool generation_list(const struct point_place *place, uint64_t wanted,
                             struct remote_call *call, uint64_t *ret_last, bool *ret_has);
/* `version` may be empty. An object that cannot be understood names no cluster. */
_waits_ bool generation_read(const struct point_place *place, uint64_t number, struct slice version,
                             struct remote_call *call, struct generation *ret);
/* Writes the generation unless its number is taken, and reads back what that number holds. */
_waits_ bool generation_create(const struct point_place *place, struct remote_writable *remote,
                               const struct generation *g, struct remote_call *call,
                               struct generation *ret);

#endif
