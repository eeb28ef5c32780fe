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

static void handover_end(struct handover *h) {
  __atomic_store_n(&h->worker->host->handed_over, true, __ATOMIC_RELAXED);
}

static void handover_counted(void *arg, struct state_poll *c) {
  struct handover *h = arg;
  struct env *env = h->worker->objects.env;
  const uint64_t now = env_now_ms(env);
  const unsigned long long count = objects_needing_us(c);
  state_poll_close(c);
  if (count && h->least == UINT64_MAX)
    log_info("server", "waiting for the heal of %llu objects and parts that need this host", count);
  if (count < h->least) {
    h->least = count;
    h->least_ms = now;
  }
  if (count && now < MIN(h->deadline_ms, h->least_ms + HANDOVER_STALL_MS)) {
    env_timer_start(env, &h->timer, HANDOVER_PAUSE_MS);
    return;
  }
  if (count)
    log_warn("server",
             "%llu objects and parts cannot be read until this host is back; next time, wait for "
             "`kofn heal watch` first",
             count);
  handover_end(h);
}

static void handover_count(struct env_timer *t) {
  struct handover *h = container_of(t, struct handover, timer);
  struct object_layer *o = &h->worker->objects;
  if (state_poll_start(o, POLL_PATIENT, handover_counted, h) < 0) handover_end(h);
}

void handover_start(struct handover *h, struct worker *w, uint64_t deadline_ms) {
  *h = (struct handover){
      .worker = w, .timer.fire = handover_count, .deadline_ms = deadline_ms, .least = UINT64_MAX};
  const struct hello_policy *policy = cluster_policy(w->host->cluster);
  uint64_t settled = __atomic_load_n(&policy->greeted_ms, __ATOMIC_RELAXED) + HANDOVER_SETTLE_MS;
  if (!w->chunk_server || env_now_ms(w->objects.env) >= deadline_ms)
    handover_end(h);
  else
    env_timer_start(w->objects.env, &h->timer, settled - MIN(settled, uv_now(&w->loop)));
}
