/* sim_scripts_outages.c: hosts that fail under writes and stay down, during a rebalance or on an
 * overloaded cluster. The seed chooses the hosts and the moment. See sim_play.h. */
#include "storage/await/layout.h"
#include "storage/protocol/slots.h"
#include "tests/sim/sim_play.h"
#include "tests/sim/sim_pull.h"

#define WRITES_MAX 90
#define OUTAGE_PAUSE_MS 15000 /* A silent host costs a poll and an INSTALL their timeouts. */

static unsigned key_partition(unsigned key) {
  return placement_partition(&play.s->bucket.uuid, slice_str(play.s->keys[key]));
}

static struct sim_host *any_host(void) {
  struct sim_host *h;
  do h = &play.s->hosts[sim_below(play.s, play.s->host_count)];
  while (h->pulled);
  return h;
}

/* Chunks go into the index, into segments or into files. */
static void choose_chunk_kind(void) {
  struct sim *s = play.s;
  s->inline_max = sim_chance(s, 0.3) ? PEER_INLINE_BYTES_MAX : 0;
  s->append_max = sim_chance(s, 0.3) ? 65536 : 0;
}

/* Restarts the hosts with the script's settings, and writes both keys. */
static void begin(void) {
  struct sim *s = play.s;
  for (unsigned i = 0; i < s->host_count; i++) host_crash(&s->hosts[i], false, SIM_MS);
  pass(4000);
  ask(OP_PUT, A);
  put_other_key();
}

/* Lets a millisecond pass, in which a write of a key that has none running may begin. */
static void write_a_moment(double chance) {
  struct sim *s = play.s;
  const unsigned key = (unsigned)sim_below(s, s->key_count);
  bool writes = s->op_count < WRITES_MAX && sim_chance(s, chance);
  for (unsigned i = 0; writes && i < s->op_count; i++)
    writes = s->ops[i]->ended || s->ops[i]->key != key;
  if (writes) {
    struct sim_op *op = prepare(OP_PUT, key, "");
    if (sim_chance(s, 0.2)) op->body_delay_us = sim_below(s, 200 * SIM_MS);
    client_start(op, any_host());
  }
  pass(1);
}

/* ---- during a rebalance ---- */

enum phase { PLANNED, BEGUN, RETIRED, ARRIVED, RECORDED, ENDED, PHASES };

/* Plans to give a slot to a drive on a host with the fewest others, and returns that drive. */
static unsigned aim(struct placement *next, unsigned pool, unsigned partition) {
  struct sim *s = play.s;
  const unsigned slot = (unsigned)sim_below(s, next->n[pool]);
  unsigned held[SIM_HOSTS_MAX] = {0}, least = UINT32_MAX, to = 0;
  for (unsigned i = 0; i < next->n[pool]; i++)
    held[s->drives[placement_slots(next, pool, partition)[i]].host->index] += i != slot;
  for (unsigned d = 0; d < s->drive_count; d++) {
    const unsigned others = held[s->drives[d].host->index];
    if (placement_slot_of(next, pool, partition, d) >= 0 || others >= least) continue;
    least = others;
    to = d;
  }
  moves_aim(next, pool, partition, slot, to);
  return to;
}

static enum phase phase_of(unsigned pool, unsigned to) {
  const struct sim *s = play.s;
  const struct placement *p = s->placement;
  if (!p->moves[pool]) return p->tranche ? ENDED : PLANNED;
  if (!p->drives[to].arriving) return RECORDED;
  const struct drive_tranches *t = &s->drives[to].drive->incarnation.tranches;
  return t->arrived == p->tranche ? ARRIVED : t->low == p->tranche ? RETIRED : BEGUN;
}

static void expect_service_without(struct sim_host *h) {
  pull_host(h);
  pass(OUTAGE_PAUSE_MS);
  final_op(play.s, OP_LIST, 0, any_host(), "after a host has failed in a rebalance");
  pull_check(play.s);
}

/* Any 48 seeds in a row have each host fail in each phase. */
static void host_fails_in_move(void) {
  struct sim *s = play.s;
  const enum phase phase = s->seed % PHASES;
  s->moves = true;
  s->maintenance.tranche_grace_ms = 500;
  choose_chunk_kind();
  begin();
  struct placement *next = layout_next(s->placement);
  unsigned pool = s->bucket.pool, to = aim(next, pool, key_partition(0));
  if (sim_chance(s, 0.25)) { /* The layout's own register moves first. */
    pool = MAP_POOL_SYSTEM;
    to = aim(next, pool, layout_place(layer(A)).partition);
  }
  moves_propose(any_host(), next);
  for (unsigned ms = 0; !s->failed && phase_of(pool, to) < phase; ms++) {
    expect(ms < 60000, "the rebalance does not advance");
    write_a_moment(0.05);
  }
  for (uint64_t ms = sim_below(s, 1u << sim_below(s, 10)); ms && phase_of(pool, to) == phase; ms--)
    write_a_moment(0.2);
  expect_service_without(&s->hosts[s->seed / PHASES % s->host_count]);
}

static void move_slot_to_d(unsigned slot) {
  struct placement *next = layout_next(play.s->placement);
  moves_aim(next, play.s->bucket.pool, key_partition(0), slot, drive(D)->index);
  moves_propose(host(C), next);
}

/* 2+1: D takes longer over the rows than chunks stay in the trash, and loses power meanwhile. */
static void write_before_arrival(void) {
  play.s->trash_delay_ms = 2000;
  choose_chunk_kind();
  begin();
  gate(GATE_FAIL, PEER_INSTALL, D, ALL);
  move_slot_to_d(0);
  pass(2000);
  expect(ask(OP_PUT, C)->err == 0, "a write waits for the new drive");
  host_crash(host(D), true, SIM_MS);
  pass(20 * play.s->trash_delay_ms);
  ungate(1);
  expect_service_without(host(B));
}

/* Returns a PUT that has just ended. A whole tranche has passed while its body came. */
static const struct sim_op *put_across_tranche(void) {
  struct sim_op *op = prepare(OP_PUT, 0, "");
  play.s->values[op->value].size = (uint32_t)sim_between(play.s, 1, 20000 >> play.s->seed % 11);
  op->body_delay_us = 8000 * SIM_MS;
  run(op, C);
  move_slot_to_d(play.s->seed % 2 * 2);
  op->body_delay_us = 100;
  while (!op->ended && sim_next(play.s)) continue;
  return op;
}

/* 2+1: B fails at the acknowledgement. */
static void write_across_tranche(void) {
  choose_chunk_kind();
  begin();
  expect(put_across_tranche()->err == 0, "a write fails because its slot has moved");
  expect_service_without(host(B));
}

/* The same, but the gateway cannot copy the chunk, although all drives answer. */
static void copy_fails_in_move(void) {
  choose_chunk_kind();
  begin();
  gate(GATE_FAIL, PEER_STAGE, C, D);
  play.gates[0].spares_system = true;
  (void)put_across_tranche();
  ungate(1);
  expect_service_without(host(B));
}

/* 2+1: a tranche passes between a conditional PUT's body and its row. */
static void promise_across_tranche(void) {
  struct sim *s = play.s;
  choose_chunk_kind();
  begin();
  struct sim_op *op = prepare(OP_PUT, 0, ask(OP_PUT, A)->etag);
  gate(GATE_HOLD_REPLY, PEER_PROMISE, C, ALL);
  play.gates[0].spares_system = true;
  client_start(op, host(C));
  pass(100);
  move_slot_to_d(0);
  while (phase_of(s->bucket.pool, drive(D)->index) != ENDED && sim_next(s)) continue;
  ungate(1);
  play.hold_ms = 1;
  while (!op->ended && sim_next(s)) continue;
  expect(op->err == 0, "a write fails because its slot has moved");
  expect_service_without(host(B));
}

/* 2+1: D arrives just before an ACCEPT, with a floor that a later write has raised above it. */
static void write_below_new_floor(void) {
  struct sim *s = play.s;
  s->maintenance.tranche_grace_ms = 300;
  choose_chunk_kind();
  begin();
  move_slot_to_d(0);
  while (!layer(C)->placement->tranche && sim_next(s)) continue;
  gate(GATE_HOLD, PEER_ACCEPT, C, D);
  play.gates[0].spares_system = true;
  struct sim_op *op = prepare(OP_PUT, 0, "");
  client_start(op, host(C));
  pass(100);
  client_start(prepare(OP_PUT, 1, ""), host(B));
  while (phase_of(s->bucket.pool, drive(D)->index) < ARRIVED && sim_next(s)) continue;
  ungate(1);
  play.hold_ms = 1;
  while (!op->ended && sim_next(s)) continue;
  expect_service_without(host(B));
}

/* Starts a plain, conditional or multipart write. */
static struct sim_op *start_any_write(unsigned gateway) {
  struct sim_op *op = prepare(OP_PUT, 0, play.s->seed % 2 ? "*" : "");
  play.s->uploads = op->in_parts = play.s->seed / 2 % 2;
  client_start(op, host(gateway));
  return op;
}

/* 2+1: a gateway stands still from a random moment of a write until a tranche has ended, and may
 * hear of that tranche later still. */
static void gateway_stalls_in_move(void) {
  struct sim *s = play.s;
  s->maintenance.tranche_grace_ms = 500;
  choose_chunk_kind();
  begin();
  struct sim_host *h = host(E);
  SIM_CHECK(h != s->hosts); /* That is the mover. */
  const uint64_t began_us = s->now_us;
  const struct sim_op *op = start_any_write(E);
  while (!op->ended && sim_next(s)) continue;
  const uint64_t write_us = s->now_us - began_us;
  h->deaf = true;
  move_slot_to_d(0);
  while (phase_of(s->bucket.pool, drive(D)->index) < BEGUN && sim_next(s)) continue;
  gate(GATE_FAIL, PEER_INSTALL, D, sim_chance(s, 0.5) ? B | C | E : E);
  op = start_any_write(E);
  sim_run_until(s, s->now_us + sim_below(s, write_us));
  h->paused_us = s->now_us + sim_between(s, 500, 6000) * SIM_MS;
  sim_run_until(s, h->paused_us);
  for (unsigned ms = sim_chance(s, 0.5) ? 300 : 0; ms && !op->ended; ms--) pass(1);
  h->deaf = false;
  moves_hear(h, s->placement);
  /* A completion whose gateway cannot deliver the chunk is repeated, perhaps at another. */
  const bool stuck = op->completes && sim_chance(s, 0.5);
  fail(PEER_REPAIR, D);
  gate(GATE_FAIL, PEER_FETCH, stuck ? E : 0, ALL);
  while (!op->ended && !op->unsure && sim_next(s)) continue;
  ungate(1);
  /* If B fails before the repetition has copied the chunk, that must not report success. */
  const bool early = !op->ended && sim_chance(s, 0.5);
  fail(PEER_VERIFY, early ? B : 0);
  fail(PEER_FETCH, early ? B : 0);
  while (!op->ended && sim_next(s)) continue;
  ungate(4);
  if (!early || op->err == 0) expect_service_without(host(B));
}

/* ---- two hosts of 4+2 ---- */

static unsigned drives_that_stored(const struct row *row) {
  for (const struct sim_blob *b = play.s->blobs; b < play.s->blobs + play.s->blob_count; b++)
    if (id128_eq(&b->data_id, &row->data_id)) return slots_count(b->slots);
  return 0;
}

/* Returns whether a survivor has a write of the key that went on without a slow drive. */
static bool has_degraded_write(unsigned key) {
  struct sim *s = play.s;
  struct object_layer *o = &any_host()->gateway->o;
  const struct slice name = slice_str(s->keys[key]);
  const struct key_place place = object_layer_place(o, s->bucket.pool, &s->bucket.uuid, name);
  bool found = false;
  for (unsigned slot = 0; slot < place.n; slot++) {
    struct sim_drive *d = &s->drives[place.peers[slot]->drive];
    struct peer_call call = {0};
    struct peer_rows rows;
    if (d->host->pulled) continue;
    object_layer_request(o, &place, slot, name, PEER_READ, &call);
    sim_at = d->host;
    drive_read(d->drive, &call.req, &call.reply);
    const struct slice body = slice_of(call.reply.body, call.reply.body_len);
    SIM_CHECK(call.reply.err == 0 && peer_rows_decode(body, &place.bucket, name, &rows) == 0);
    for (const struct peer_row *r = rows.rows; r < rows.rows + rows.count; r++) {
      const unsigned stored = drives_that_stored(&r->row);
      const bool omits =
          r->row.rule == RULE_HOLDERS ? slots_count(r->row.holders) < place.n : stored >= place.w;
      found = found || (omits && stored < place.n);
    }
    free(call.reply.body);
  }
  return found;
}

static void crash_for_good(struct sim_host *h) {
  h->pulled = true;
  host_crash(h, false, UINT64_MAX);
}

/* Hosts stall at random until two fail. Only a degraded write may leave its key unreadable. */
static void two_fail_under_load(void) {
  struct sim *s = play.s;
  choose_chunk_kind();
  begin();
  for (uint64_t ms = sim_below(s, 5000); ms > 0; ms--) {
    struct sim_host *h = any_host();
    if (h->paused_us < s->now_us && sim_chance(s, 0.003))
      h->paused_us = s->now_us + sim_below(s, SIM_MS << sim_between(s, 6, 12));
    write_a_moment(ms < 50 ? 0.5 : 0.02);
  }
  crash_for_good(any_host());
  crash_for_good(any_host());
  pass(OUTAGE_PAUSE_MS);
  for (unsigned key = 0; key < s->key_count; key++)
    if (!has_degraded_write(key)) final_op(s, OP_GET, key, any_host(), "without a degraded write");
}

/* A write leaves out D, and E and F fail. The survivors have the same rows whether or not those two
 * stored it, so they must not return the older value even if it was never acknowledged. */
static void degraded_write_in_doubt(void) {
  const bool acknowledged = play.s->seed % 2;
  ask(OP_PUT, A);
  fail(PEER_STAGE, D);
  fail(PEER_COMMIT, ALL);
  fail(PEER_ACCEPT, acknowledged ? 0 : E | F);
  expect((ask(OP_PUT, F)->err == 0) == acknowledged, "the write has the wrong outcome");
  crash_for_good(host(E));
  crash_for_good(host(F));
  ungate(3);
  pass(OUTAGE_PAUSE_MS);
  const struct sim_op *get = ask(OP_GET, A);
  pass(OUTAGE_PAUSE_MS);
  expect(get->err == ERR_UNAVAILABLE, "a read passes over a write that may be acknowledged");
}

const struct sim_script scripts_of_outages[] = {
    SCRIPT(host_fails_in_move, "2+1 of 5", 60000),
    {"host_fails_in_wide_move", host_fails_in_move, "4+2 on 4 hosts", 60000},
    {"host_fails_in_mirror_move", host_fails_in_move, "1+2 of 4", 60000},
    SCRIPT(write_before_arrival, "2+1 of 5", 60000),
    SCRIPT(write_across_tranche, "2+1 of 5", 60000),
    SCRIPT(copy_fails_in_move, "2+1 of 5", 60000),
    SCRIPT(promise_across_tranche, "2+1 of 5", 60000),
    SCRIPT(write_below_new_floor, "2+1 of 5", 60000),
    SCRIPT(gateway_stalls_in_move, "2+1 of 5", 60000),
    SCRIPT(two_fail_under_load, "4+2", 60000),
    SCRIPT(degraded_write_in_doubt, "4+2", 60000),
    {0},
};
