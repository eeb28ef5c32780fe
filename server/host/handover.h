/* handover.h: keeps a stopping host's drives in service while the others cannot do without them.
 *
 * In a rolling restart, the host before this one has just missed some writes. If this one left
 * before they are healed, those objects could not be read until it is back. It therefore waits as
 * long as their number falls. It does not wait for a drive that is away, but it can wait up to 5 s
 * for a connected drive that hangs. */
#ifndef KOFN_SERVER_HOST_HANDOVER_H
#define KOFN_SERVER_HOST_HANDOVER_H

#include "server/host/worker.h"

struct handover {
  struct worker *worker;
  struct env_timer timer;
  uint64_t deadline_ms;
  uint64_t least, least_ms; /* the fewest objects that have needed this host, and since when */
};

/* Runs on worker 0, and sets host.handed_over at its end. Until then the caller keeps `h`. */
void handover_start(struct handover *h, struct worker *w, uint64_t deadline_ms);

#endif
