/* sim_notice.c: carries the notices of storage/object/caches.h between the hosts. */
#include "tests/sim/sim.h"

struct notice {
  struct sim_gateway *from;
  struct sim_host *to;
  struct cache_notice says;
  struct fiber_wait *wait;
  struct sim_event arrive;
  struct env_timer answer;
  int err;
};

static bool is_lost(const struct notice *n, const struct sim_host *from,
                    const struct sim_host *to) {
  struct sim *s = n->from->sim;
  return from != to && (s->cut[from->index][to->index] || sim_chance(s, s->loss));
}

static void answer_fire(struct env_timer *t) {
  struct notice *n = container_of(t, struct notice, answer);
  sim_stop(n->from->sim, &n->arrive);
  fiber_done(n->wait, n->err);
  free(n);
}

static void arrive_fire(struct sim_event *e) {
  struct notice *n = container_of(e, struct notice, arrive);
  struct sim *s = n->from->sim;
  struct sim_gateway *gw = n->to->gateway;
  if (!gw || n->from->dead || is_lost(n, n->from->host, n->to)) return;
  const int err =
      n->to->refuses_notices
          ? ERR_PROTOCOL
          : caches_hear(&gw->o.own_trust, n->says, gw->o.map->host_count, env_now_ms(gw->o.env));
  if (is_lost(n, n->to, n->from->host)) return;
  n->err = err;
  env_timer_start(&n->from->env.env, &n->answer, sim_below(s, 2 * s->delay_us) / SIM_MS);
}

void notice_send(struct object_layer *o, unsigned host, struct cache_notice notice,
                 struct fiber_wait *wait) {
  struct sim_gateway *gw = container_of(o->env, struct sim_env, env)->gw;
  struct sim *s = gw->sim;
  struct notice *n = xcalloc(1, sizeof *n);
  *n = (struct notice){gw, &s->hosts[host], notice, wait, .answer.fire = answer_fire, ERR_TIMEOUT};
  env_timer_start(o->env, &n->answer, CACHES_FRESH_MS);
  sim_after(s, &n->arrive, n->to, 50 + sim_below(s, 2 * s->delay_us), arrive_fire);
}
