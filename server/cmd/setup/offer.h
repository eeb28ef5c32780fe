/* offer.h: the pools that a sketch can have, what each gives, and which one to recommend. */
#ifndef KOFN_SERVER_CMD_SETUP_OFFER_H
#define KOFN_SERVER_CMD_SETUP_OFFER_H

#include "config/cluster_spread.h"
#include "server/cmd/setup/sketch.h"

#define OFFERS_MAX 4

struct offer {
  struct shape shape;
  unsigned host_count;
  struct survival survives;
  double usable_share;   /* of the space of all drives */
  uint64_t usable_bytes; /* that fit into their free space */
  bool measured;         /* This machine has drives to measure; usable_bytes needs that. */
  bool shares_disk;      /* Some of those are on one file system. */
};

/* Judges one pool, or returns ERR_CONFIG with s->error. */
_must_check_ int offer_make(struct sketch *s, struct shape shape, struct offer *ret_offer);
/* Finds the usual pools that fit, the recommended one first. Returns their number, or 0 with
 * s->error. */
unsigned offers_find(struct sketch *s, struct offer ret_offers[OFFERS_MAX]);
/* Prints a table, in which the first gets `remark`. */
void offers_print(const struct offer *offers, unsigned count, const char *remark);

#endif
