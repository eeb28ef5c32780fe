/* stripe_load.h: loads one window of stripes into a buffer, for stripe_reader.c.
 *
 * A load owns its buffer, the FETCH calls that write into it, and the work that verifies and
 * decodes it. If its reader gives it up, it waits for its calls and its work and then returns the
 * buffer. This file has the parts that need no peer: geometry, readiness, CRCs and decoding. */
#ifndef KOFN_STORAGE_OBJECT_QUORUM_STRIPE_LOAD_H
#define KOFN_STORAGE_OBJECT_QUORUM_STRIPE_LOAD_H

#include "storage/object/quorum/stripe_reader.h"

struct stripe_fetch {
  struct peer_call call; /* req.units of inline chunks are filled without a call */
  struct stripe_load *load;
  struct peer *peer; /* A slot that moves has two. */
  uint64_t sent_ms;
  size_t bytes;
};

struct stripe_load {
  struct stripe_reader *reader;
  struct list link; /* in the reader's `ahead`, until it is the load that the caller waits for */
  struct stripe_geometry geometry;
  struct id128 data_id;
  uint64_t asked_ms;   /* of its first calls */
  uint64_t started_ms; /* since when the caller waits for this window */
  struct codec *codec;
  struct seal *seal;    /* the reader's */
  uint64_t sealed_size; /* the blob's plain bytes; 0: the units are not opened */
  struct stripe_window window;
  uint32_t want;
  uint32_t asked;                /* slots asked in this window: at most once each */
  uint32_t pending;              /* asked and not answered */
  uint32_t overdue;              /* pending for too long: an alternative was started */
  uint32_t got;                  /* units are in the buffer */
  uint32_t good[PEER_UNITS_MAX]; /* by stripe: slots whose unit passed its CRC */
  uint32_t bad[PEER_UNITS_MAX];  /* by stripe: slots whose unit failed */
  struct env_work work;
  struct env_timer hedge; /* the first pending call becomes overdue, or all is given up */
  struct env_timer stuck; /* cancelled calls did not come back */
  bool working, orphan;
  bool settled; /* enough was in: what was pending then is cancelled */
  /* results of the work */
  int work_err;
  bool complete;
  unsigned decoded, crc_failures;
  uint32_t failed;  /* slots with a bad unit */
  uint32_t doubted; /* `got`, if those slots seemed enough and a stripe did not open; else 0 */
  struct stripe_fetch fetch[];
};

static inline uint8_t *stripe_load_unit(const struct stripe_load *l, unsigned s, unsigned slot) {
  return stripe_window_unit(&l->window, s, slot);
}

/* How many stripes fit a window, and the bytes of a buffer for `count` of them from `first`. */
unsigned stripe_load_stripes_max(const struct profile *p);
size_t stripe_load_bytes(const struct stripe_geometry *g, uint64_t first, unsigned count);

/* Counts the chunk's units in this window that are not empty. Only the object's last unit can be
 * empty. */
unsigned stripe_load_unit_count(const struct stripe_load *l, unsigned slot);

/* Returns whether the good units of the slots in `have` give the wanted ones in every stripe. */
bool stripe_load_ready(const struct stripe_load *l, uint32_t have);

/* Chooses among `have` the slots to read for the first stripe that `got` does not complete: the
 * fewest, then the cheapest. Returns 0 if `have` is not enough. */
uint32_t stripe_load_sources(const struct stripe_load *l, uint32_t got, uint32_t have,
                             const uint32_t cost[MAP_SLOTS_MAX]);

/* Returns the wanted slots, with as many of `dear` as possible replaced by slots of `cheap`.
 * Returns 0 if none is. */
uint32_t stripe_load_swap(const struct stripe_load *l, uint32_t dear, uint32_t cheap);

/* Takes a slot's units from its whole chunk, with a CRC for each stripe, in place of a FETCH. */
void stripe_load_copy(struct stripe_load *l, unsigned slot, const uint8_t *chunk,
                      const uint32_t *crcs);

/* Notes which units of a wanted chunk are good, while the CPU's cache still holds them. It leaves
 * bad units for stripe_load_run to find. */
void stripe_load_arrived(struct stripe_load *l, unsigned slot);

/* Checks the needed CRCs, decodes the wanted units and pads them. It sets `complete`, or marks the
 * bad units. It may run on any thread and touches only the load. */
void stripe_load_run(struct env_work *w);
size_t stripe_load_cost(const struct stripe_load *l);

#endif
