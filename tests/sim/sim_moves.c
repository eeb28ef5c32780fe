/* sim_moves.c: plans that move slots while everything else goes on, and how hosts hear of layouts.
 * See sim.h. A plan changes only the partitions that the seed uses. */
#include "storage/await/layout.h"
#include "storage/protocol/assign.h"
#include "storage/protocol/copies.h"
#include "tests/sim/sim.h"

static void adopt_fire(struct sim_event *e) {
  struct sim_host *h = container_of(e, struct sim_host, adopt);
  struct sim *s = h->sim;
  struct sim_gateway *gw = h->gateway;
  if (!gw || gw->dead || gw->o.placement == h->placement) return;
  SIM_TRACE(s, "n%u adopts number %u, tranche %u", h->index, h->placement->number,
            h->placement->tranche);
  SIM_CHECK(object_layer_adopt(&gw->o, copies_map(s, h->placement), h->placement) == 0);
  runner_wake(gw->maintenance);
  for (unsigned i = 0; i < s->host_count; i++)
    if (!s->cut[h->index][i] && (s->calm || sim_chance(s, 0.8)))
      moves_hear(&s->hosts[i], h->placement);
}

void moves_hear(struct sim_host *h, const struct placement *p) {
  struct sim *s = h->sim;
  if (!h->up || (h->deaf && !s->calm) || p->number <= h->placement->number) return;
  h->placement = p;
  if (!h->adopt.heap_at) sim_after(s, &h->adopt, h, sim_below(s, 10 * s->delay_us), adopt_fire);
}

static void layout_record(struct sim *s, struct placement *p, struct slice bytes) {
  struct byte_writer known = {.max = PLACEMENT_BYTES_MAX};
  if (!s->placements[p->number]) {
    s->placements[p->number] = p;
    if (p->number > s->placement->number) s->placement = p;
    if (s->resizes)
      SIM_TRACE(s, "number %u: tranche %u, %u copies, resize %u towards %u", p->number, p->tranche,
                p->n[MAP_POOL_SYSTEM], p->resize, p->copies);
    const uint16_t *slots = placement_slots(
        p, s->bucket.pool, placement_partition(&s->bucket.uuid, slice_str(s->keys[0])));
    for (unsigned i = 0; i < p->n[s->bucket.pool]; i++)
      SIM_TRACE(s, "number %u: slot %u of the first key is on d%u", p->number, i, slots[i]);
    return;
  }
  layout_put(&known, s->placements[p->number]);
  if (!slice_eq(slice_of(known.data, known.len), bytes))
    sim_fail(s, "two layouts have number %u", p->number);
  byte_writer_free(&known);
  placement_free(p);
}

void moves_chosen(struct object_layer *o, struct slice bytes) {
  struct sim_gateway *gw = container_of(o, struct sim_gateway, o);
  struct placement *p = nullptr;
  SIM_CHECK(layout_get(bytes, &p) == 0 && layout_fits(p, copies_map(gw->sim, p)) &&
            p->number < SIM_LAYOUTS_MAX);
  uint32_t number = p->number;
  layout_record(gw->sim, p, bytes);
  if (!gw->dead) moves_hear(gw->host, gw->sim->placements[number]);
}

void moves_aim(struct placement *next, unsigned pool, unsigned partition, unsigned slot,
               unsigned drive) {
  size_t n = next->n[pool], bytes = partition_count * n * sizeof(uint16_t);
  if (!next->target[pool]) {
    next->target[pool] = malloc(bytes);
    SIM_CHECK(next->target[pool]);
    memcpy(next->target[pool], next->slots[pool], bytes);
  }
  uint16_t *target = next->target[pool] + partition * n;
  for (unsigned i = 0; i < n; i++)
    if (i != slot && (target[i] == drive || placement_slots(next, pool, partition)[i] == drive))
      return;
  target[slot] = (uint16_t)drive;
}

struct proposal {
  struct sim_host *host;
  const struct placement *next;
};

static _waits_ void propose_main(void *arg) {
  const struct proposal p = *(struct proposal *)arg;
  const int err = await_layout_change(&p.host->gateway->o, p.next);
  SIM_TRACE(p.host->sim, "a plan ends with %s", err_name(err));
}

void moves_propose(struct sim_host *h, struct placement *next) {
  struct proposal proposal = {h, next};
  SIM_CHECK(layout_change_check(&h->gateway->o, next) == 0);
  SIM_CHECK(fiber_start(h->gateway->o.env, nullptr, "plan", propose_main, &proposal) == 0);
  placement_free(next);
}

static void aim_anywhere(struct sim *s, struct placement *next, unsigned pool,
                         const struct id128 *bucket, const char *key) {
  for (uint64_t tries = sim_between(s, 1, 6); tries > 0; tries--) {
    unsigned slot = (unsigned)sim_below(s, next->n[pool]);
    moves_aim(next, pool, placement_partition(bucket, slice_str(key)), slot,
              (unsigned)sim_below(s, s->drive_count));
  }
}

void moves_plan(struct sim_host *h) {
  struct sim *s = h->sim;
  if (!h->gateway) return;
  struct placement *next = layout_next(h->gateway->o.placement);
  SIM_CHECK(next);
  if (s->resizes) copies_aim(next, (unsigned)sim_between(s, s->copies_min, s->drive_count));
  for (unsigned k = 0; k < s->key_count && (!s->resizes || sim_chance(s, 0.3)); k++)
    aim_anywhere(s, next, s->bucket.pool, &s->bucket.uuid, s->keys[k]);
  if (sim_chance(s, 0.25)) {
    aim_anywhere(s, next, MAP_POOL_SYSTEM, &doc_layout_set, "layout");
    aim_anywhere(s, next, MAP_POOL_SYSTEM, &bucket_system_uuid, "bucket");
  }
  for (unsigned d = 0; d < s->drive_count; d++) {
    if (!s->drives[d].out || s->drives[d].failed || next->drives[d].status == PLACED_DESTROYED)
      continue;
    next->drives[d].status = PLACED_DESTROYED;
    SIM_CHECK(assign_without(copies_map(s, next), next, d) >= 0);
  }
  moves_propose(h, next);
}

void moves_settle(struct sim *s) {
  const struct placement *seen = s->layout->placement;
  while (!s->failed && seen != s->placement) {
    seen = s->placement;
    sim_run_until(s, s->now_us + (s->maintenance.replace_after_ms + 8000) * SIM_MS);
    /* A new drive may be waiting out a request that was lost before the faults stopped. */
    bool arriving = false;
    for (unsigned d = 0; d < s->drive_count; d++) arriving = arriving || seen->drives[d].arriving;
    if (arriving && seen == s->placement) sim_run_until(s, s->now_us + 30000 * SIM_MS);
  }
}
