/* handover.h: keeps a stopping host's drives in service while the others cannot do without them.
 *
 * In a rolling restart, the host before this one has just missed some writes. If this one left
 * before they are healed, those objects could not be read until it is back. It therefore waits as
 * long as their number falls. It does not wait for a drive that is away, but it can wait up to 5 s
 * for a connected drive that hangs. */
#ifndef KOFN_SERVER_HOST_HANDOVER_H
#define KOFN_SERVER_HOST_HANDOVER_H

#include "server/host/worker.h"

_waits_ void handover_wait(struct worker *w, uint64_t deadline_ms);

#endif
