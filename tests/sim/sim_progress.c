/* sim_progress.c: see sim_progress.h. */
#include "tests/sim/sim_progress.h"

bool sim_prefers_races;

void progress_choose(struct sim *s) {
  const bool usual = !sim_prefers_races && !s->script;
  s->progress = sim_bias[0] ? strstr(sim_bias, "progress") != nullptr : usual && s->seed % 11 == 10;
  /* Consistency must not need latches, so some hosts neither take nor keep them. */
  static const uint32_t upgraded[] = {0, 0x55, 0xff, 0xff};
  s->latching = usual ? upgraded[s->seed / 13 % ARRAY_LEN(upgraded)] : 0;
  if (s->progress || strstr(sim_bias, "latch")) s->latching = 0xff;
}

bool progress_latches(const struct sim_host *h) {
  return h->sim->latching >> h->index & 1;
}

void progress_plan(struct sim *s) {
  s->loss = s->dup = s->late = 0;
  s->trash_delay_ms = 60000;
  s->purge_after_ms = 20000;
  if (s->slow == 0 && sim_chance(s, 0.1)) s->delay_us = 200 * SIM_MS;
}

static void resolved(void *arg, int err) {}

/* The sweep, or a reader, may resolve a key at any time. */
void progress_disturb(const struct sim_op *op) {
  struct sim *s = op->sim;
  if (!s->progress || op->final || !sim_chance(s, 0.05)) return;
  SIM_CHECK(object_resolve_start(&op->gw->o, s->bucket.pool, &s->bucket.uuid,
                                 slice_str(s->keys[op->key]), nullptr, resolved, nullptr) == 0);
}

void progress_check(const struct sim_op *op, int err) {
  const bool rivalled = op->of || op->contested; /* Another client may have ended its upload. */
  if (!op->sim->progress || op->final || op->cancelled || err == 0 || err == op->body_err) return;
  if (err == ERR_PRECONDITION || err == ERR_NO_SUCH_KEY || err == ERR_NO_SUCH_VERSION) return;
  if (rivalled && (err == ERR_CONFLICT || err == ERR_INVALID || err == ERR_UPLOAD_OVER)) return;
  sim_fail(op->sim, "op%u %s: %s, although nothing has failed", op->id, op_name(op->kind),
           err_name(err));
}
