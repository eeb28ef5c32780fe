/* handover.c: see handover.h. */
#include "server/host/handover.h"

#include "server/host/host.h"
#include "storage/protocol/slots.h"

/* A host that has just come back gets this long to reach the others, and the writes that began
 * without it get as long to end. */
#define HANDOVER_SETTLE_MS 250
#define HANDOVER_PAUSE_MS 50
#define HANDOVER_STALL_MS 5000

/* A connected drive that has missed one poll may only be busy, and can still be healed. */
static bool drive_serves(const struct state_poll *c, unsigned drive) {
  return state_poll_votes(c, drive) || (!c->drives[drive].heard && c->o->peers[drive]->up);
}

/* Returns true if these objects need this host now, and will not once they are healed. Of this
 * host's drives, only the first holder counts them. */
static bool tally_needs_us(const struct state_poll *c, unsigned drive, const struct heal_tally *t) {
  if (!t->has_data || t->pool >= c->map->pool_count) return false;
  const struct map_pool *pool = &c->map->pools[t->pool];
  const uint16_t *drives = placement_slots(c->placement, t->pool, t->partition);
  uint32_t ours = 0, theirs = 0, heard = 0; /* Only `heard` can be relied on for a read. */
  for (unsigned s = 0; s < pool->n; s++) {
    const uint32_t vote = (uint32_t)state_poll_votes(c, drives[s]) << s;
    if (c->o->peers[drives[s]]->local) {
      ours |= vote;
    } else {
      heard |= vote;
      theirs |= (uint32_t)drive_serves(c, drives[s]) << s;
    }
  }
  ours &= ~t->missing;
  return ours && drives[__builtin_ctz(ours)] == drive && slots_count(theirs) >= pool->d &&
         slots_count(heard & ~t->missing) < pool->d &&
         slots_count((ours | theirs) & ~t->missing) >= pool->d;
}

static uint64_t objects_needing_us(const struct state_poll *c) {
  uint64_t count = 0;
  struct heal_tally t;
  for (unsigned d = 0; d < c->map->drive_count; d++) {
    if (!c->o->peers[d]->local || !state_poll_votes(c, d)) continue;
    struct byte_reader r = byte_reader_of(c->drives[d].state.tallies);
    while (heal_tally_next(&r, &t))
      if (tally_needs_us(c, d, &t)) count += t.count;
  }
  return count;
}

_waits_ void handover_wait(struct worker *w, uint64_t deadline_ms) {
  if (!w->chunk_server || env_now_ms(fiber_env()) >= deadline_ms) return;
  const struct hello_policy *policy = cluster_policy(w->host->cluster);
  uint64_t settled = __atomic_load_n(&policy->greeted_ms, __ATOMIC_RELAXED) + HANDOVER_SETTLE_MS;
  fiber_sleep(settled - MIN(settled, uv_now(&w->loop)));
  unsigned long long count, least = UINT64_MAX;
  uint64_t give_up_ms = 0;
  do {
    _cleanup_(state_poll_closep) struct state_poll *c = state_poll_take(&w->objects, POLL_PATIENT);
    count = objects_needing_us(c);
    if (count == 0) return;
    if (least == UINT64_MAX)
      log_info("server", "waiting for the heal of %llu objects and parts that need this host",
               count);
    if (count < least) give_up_ms = MIN(deadline_ms, env_now_ms(fiber_env()) + HANDOVER_STALL_MS);
    least = MIN(least, count);
  } while (env_now_ms(fiber_env()) < give_up_ms && fiber_sleep(HANDOVER_PAUSE_MS) == 0);
  log_warn("server",
           "%llu objects and parts cannot be read until this host is back; next time, wait for "
           "`kofn heal watch` first",
           count);
}
