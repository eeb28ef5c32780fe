/* bandwidth.c: keeps the limit of `kofn heal bandwidth` across restarts.
 *
 * The later of the command and a change of repair.bandwidth wins. A configured 0 always wins at a
 * start, so that there is a sure way to start a host without repair. */
#include "config/config.h"
#include "storage/cluster/impl.h"

/* The status reports a state that cannot be saved, and the limit applies meanwhile. */
void bandwidth_save(_Atomic uint64_t *bandwidth) {
  struct cluster *c = container_of(bandwidth, struct cluster, bandwidth);
  struct state *s = state_lock(c->dir);
  const uint64_t ordered = *bandwidth, configured = c->config->repair.bandwidth_bytes;
  const bool changed = s->bandwidth.ordered != ordered || s->bandwidth.configured != configured;
  s->bandwidth = (struct state_bandwidth){ordered, configured};
  state_unlock(c->dir);
  if (changed) (void)!state_save(c->dir);
}

void bandwidth_restore(struct cluster *c, struct state *s) {
  if (!s->bandwidth.configured) return;
  if (s->bandwidth.configured == c->config->repair.bandwidth_bytes) {
    c->bandwidth = s->bandwidth.ordered;
    return;
  }
  s->bandwidth = (struct state_bandwidth){0};
  state_touch(c->dir);
}
