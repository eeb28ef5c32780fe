/* sim_copies.c: seeds and scripts in which the system pool gains and drops copies. See sim.h.
 *
 * In most of them the clients' keys lie in that pool, so every check of a key applies to it. */
#include "storage/await/layout.h"
#include "storage/protocol/copies.h"
#include "storage/protocol/layout.h"
#include "tests/sim/sim_play.h"

const struct cluster_map *copies_map(struct sim *s, const struct placement *p) {
  const unsigned n = p->n[MAP_POOL_SYSTEM];
  struct cluster_map **map = &s->layout->maps[n];
  if (*map) return *map;
  SIM_CHECK((*map = malloc(sizeof **map)) != nullptr);
  **map = *s->layout->map;
  pool_set_copies(&(*map)->pools[MAP_POOL_SYSTEM], n);
  return *map;
}

void copies_take_keys(struct sim *s) {
  s->bucket.pool = MAP_POOL_SYSTEM;
  s->bucket.uuid.bytes[sizeof s->bucket.uuid - 1] = 'x';
  SIM_CHECK(!space_is_of_bucket(&s->bucket.uuid));
}

/* Fewer than three copies are not meant to outlast a drive that forgets. */
void copies_plan_seed(struct sim *s) {
  s->copies_min = s->placement->n[MAP_POOL_SYSTEM] < 3 || sim_chance(s, 0.3) ? 1 : 3;
  for (unsigned d = 0; d < s->drive_count && s->copies_min == 1; d++)
    s->drives[d].may_break = s->drives[d].may_forget = false;
}

/* The first codec is the layout's. */
void copies_close(struct sim_gateway *gw) {
  gw->o.earlier_codecs[0] = gw->o.codecs[MAP_POOL_SYSTEM];
  for (unsigned n = 0; n <= MAP_SLOTS_MAX; n++)
    if (gw->o.earlier_codecs[n] != gw->sim->layout->codecs[MAP_POOL_SYSTEM])
      codec_free(gw->o.earlier_codecs[n]);
}

/* ---- the steps of scripts ---- */

static const uint16_t *key_slots(const struct placement *p) {
  return placement_slots(p, MAP_POOL_SYSTEM,
                         placement_partition(&play.s->bucket.uuid, slice_str(play.s->keys[0])));
}

static void name_hosts_by(const struct placement *p) {
  struct sim *s = play.s;
  unsigned n = p->n[MAP_POOL_SYSTEM], named = 0;
  for (unsigned i = 0; i < n; i++) {
    play.hosts[i] = &s->hosts[key_slots(p)[i]];
    named |= 1u << key_slots(p)[i];
  }
  for (unsigned i = 0; i < s->host_count; i++)
    if (!(named >> i & 1)) play.hosts[n++] = &s->hosts[i];
}

/* Takes the pool to so many copies, and names the hosts anew. */
static void resize(unsigned copies) {
  struct sim *s = play.s;
  struct placement *next = layout_next(s->placement);
  SIM_CHECK(next);
  copies_aim(next, copies);
  moves_propose(&s->hosts[0], next);
  pass(20000);
  expect(!layout_slots_left(s->placement) && s->placement->n[MAP_POOL_SYSTEM] == copies,
         "the pool does not reach its copies");
  name_hosts_by(s->placement);
}

static void begin_with(unsigned copies) {
  play.s->resizes = true;
  copies_take_keys(play.s);
  resize(copies);
}

/* Returns the next tranche, by whose slots the hosts are named now. In a drop, the first key loses
 * a drive that keeps no slot at all. It is not that of the mover, so that its host can be deaf. */
static struct placement *tranche_towards(unsigned copies) {
  static struct cluster_map map;
  struct sim *s = play.s;
  enum drive_part parts[MAP_DRIVES_MAX] = {PART_NONE};
  const uint16_t *slots = key_slots(s->placement);
  struct placement *next = layout_next(s->placement);
  SIM_CHECK(next);
  map = *copies_map(s, next);
  map.drives[slots[0] ? slots[0] : slots[1]].removed = copies < next->n[MAP_POOL_SYSTEM];
  for (unsigned d = 0; d < s->drive_count; d++) parts[d] = PART_TAKES;
  copies_aim(next, copies);
  SIM_CHECK(copies_begin(&map, next, parts));
  next->tranche++;
  name_hosts_by(next);
  return next;
}

static void start(struct placement *tranche) {
  moves_propose(&play.s->hosts[0], tranche);
  pass(4000);
}

/* B leaves, and one host never hears that the tranche has ended. A goes on serving that tranche. */
static void drop_without_telling(unsigned deaf) {
  struct sim *s = play.s;
  begin_with(2);
  ask(OP_PUT, A);
  moves_propose(&s->hosts[0], tranche_towards(1));
  while (s->placement->n[MAP_POOL_SYSTEM] == 2 && sim_next(s)) continue;
  host(deaf == C && host(C) == s->hosts ? D : deaf)->deaf = true;
  fail(PEER_INSTALL, A);
  pass(4000);
}

/* ---- the scripts ---- */

/* Either of two copies answers a read alone, so a third must fence both. */
static void gain_behind_a_reader(void) {
  begin_with(2);
  ask(OP_PUT, A);
  struct placement *tranche = tranche_towards(3);
  const unsigned stale = host(A) == play.s->hosts ? B : A;
  host(stale)->deaf = true;
  fail(PEER_INSTALL, stale);
  start(tranche);
  fail(PEER_ACCEPT, stale);
  fail(PEER_REPAIR, stale);
  ask(OP_PUT, C);
  fail(PEER_READ, ALL & ~stale);
  ask(OP_GET, stale);
}

static void drop_behind_a_reader(void) {
  begin_with(2);
  ask(OP_PUT, A);
  struct placement *tranche = tranche_towards(1);
  host(B)->deaf = true;
  fail(PEER_INSTALL, B);
  start(tranche);
  ask(OP_PUT, A);
  fail(PEER_READ, A);
  ask(OP_GET, B);
}

/* B has copied all rows when a write misses it, and it answers alone once C has left. */
static void ack_of_leaving_slot(void) {
  begin_with(3);
  ask(OP_PUT, A);
  struct placement *tranche = tranche_towards(2);
  gate(GATE_FAIL, PEER_WORK, A, ALL);
  start(tranche);
  fail(PEER_ACCEPT, B);
  fail(PEER_REPAIR, B);
  ask(OP_PUT, A);
  play.gates[0].does = GATE_OPEN;
  pass(6000);
  fail(PEER_READ, A);
  ask(OP_GET, B);
}

static void witness_is_read(void) {
  drop_without_telling(B);
  ask(OP_PUT, A);
  fail(PEER_READ, A);
  ask(OP_GET, B);
}

/* A alone has chosen the second write, and has no flag of it. */
static void witness_promises(void) {
  drop_without_telling(B);
  fail(PEER_UNDECIDED, ALL);
  fail(PEER_COMMIT, ALL);
  ask(OP_PUT, A);
  put_if("v1", B);
}

static void write_after_eviction(void) {
  drop_without_telling(C);
  ask(OP_PUT, host(C)->deaf ? C : D);
}

/* The PUT has taken one drive for a quorum. */
static void put_sleeps_through_gains(void) {
  begin_with(1);
  ask(OP_PUT, A);
  struct sim_host *first = host(A);
  gate(GATE_HOLD_REPLY, PEER_READ, A, A);
  ask(OP_PUT, A);
  ungate(1);
  resize(3);
  release(ALL);
  for (unsigned name = A; name <= C; name *= 2)
    if (host(name) == first) get_without(name);
}

/* A witness keeps the writes going, although the second copy has not arrived. */
static void one_copy_gains_a_second(void) {
  begin_with(1);
  ask(OP_PUT, A);
  struct placement *tranche = tranche_towards(2);
  fail(PEER_WORK, ALL);
  start(tranche);
  SIM_CHECK(play.s->failed || play.s->placement->drives[drive(B)->index].arriving);
  fail(PEER_COMMIT, ALL);
  expect(run(prepare(OP_PUT, 0, "v1"), C)->err == 0, "writes wait for the second copy");
  expect(ask(OP_GET, B)->err == 0 && ask(OP_LIST, B)->err == 0, "reads wait for the second copy");
  expect(layer(B)->stats.roll_forwards == 0, "a read does not count the vote of the witness");
}

/* B has read A's rows, and stores them after the key has been deleted. */
static void purge_behind_a_copy(void) {
  begin_with(1);
  ask(OP_PUT, A);
  struct placement *tranche = tranche_towards(2);
  gate(GATE_HOLD_REPLY, PEER_WORK, B, A);
  start(tranche);
  ungate(1);
  ask(OP_DELETE, A);
  put_other_key();
  pass(PURGE_MS);
  release(B);
  ask(OP_GET, C);
}

/* Only the leaving drive has the chunk, and one that has changed its slot for that drive's. */
static void chunks_under_old_numbers(void) {
  begin_with(3);
  struct placement *tranche = tranche_towards(2);
  const struct slot_move *move =
      placement_move(tranche, MAP_POOL_SYSTEM,
                     placement_partition(&play.s->bucket.uuid, slice_str(play.s->keys[0])));
  const unsigned changed = 1u << move->slot, other = (A | B) & ~changed;
  fail(PEER_FETCH, ALL);
  fail(PEER_STAGE, other);
  ask(OP_PUT, A);
  ungate(1);
  start(tranche);
  pass(2 * play.s->trash_delay_ms);
  ungate(1);
  fail(PEER_FETCH, C);
  expect(ask(OP_GET, D)->err == 0, "the chunk is not read under its old number");
}

static void rot_first_key(unsigned name) {
  const struct disk_table *t = &drive(name)->disk->tables[STORE_ROWS];
  for (struct disk_entry *e = t->entries; e < t->entries + t->count; e++)
    if (e->value_len > 50 && memcmp(e->key + KEYS_CTX_BYTES, "k0", 2) == 0) e->value[50] ^= 1;
  drive(name)->rotten = true;
}

/* The others propose the row again. A cannot copy that until it has dropped the unreadable one. */
static void rot_in_drop(void) {
  begin_with(3);
  struct placement *tranche = tranche_towards(2);
  fail(PEER_COMMIT, ALL);
  fail(PEER_ACCEPT, C);
  ask(OP_PUT, A);
  rot_first_key(A);
  ungate(2);
  pass(PURGE_MS);
  start(tranche);
  pass(PURGE_MS);
  expect(!layout_slots_left(play.s->placement), "an unreadable row holds up the drop");
}

/* A cannot read the row, and B lacks it. The leaving drive is only silent. */
static void rot_beside_silent_leaver(void) {
  begin_with(3);
  struct placement *tranche = tranche_towards(2);
  fail(PEER_REPAIR, B);
  fail(PEER_ACCEPT, B);
  ask(OP_PUT, A);
  rot_first_key(A);
  ungate(2);
  fail(PEER_LOOK, ALL);
  fail(PEER_INSTALL, C);
  start(tranche);
  pass(PURGE_MS);
}

/* One of two copies accepts a new layout. The other loses its index, and needs that layout. */
static void index_lost_in_layout_change(void) {
  begin_with(2);
  ask(OP_PUT, A);
  const struct sim_host *holder = &play.s->hosts[layout_place(layer(A)).peers[0]->drive];
  unsigned lost = A;
  while (host(lost) != holder) lost <<= 1;
  struct placement *next = layout_next(play.s->placement);
  SIM_CHECK(next);
  fail(PEER_ACCEPT, lost);
  play.s->resizes = false; /* Otherwise the gates spare the layout. */
  moves_propose(host(lost), next);
  pass(100);
  rejoin(lost);
  ungate(1);
  play.s->resizes = true;
  expect(ask(OP_GET, lost)->err == 0, "the key cannot be read");
}

const struct sim_script scripts_of_copies[] = {
    SCRIPT(index_lost_in_layout_change, "1+2 of 4", 60000),
    SCRIPT(gain_behind_a_reader, "1+2 of 4", 60000),
    SCRIPT(drop_behind_a_reader, "1+2 of 4", 60000),
    SCRIPT(ack_of_leaving_slot, "1+2 of 4", 60000),
    SCRIPT(witness_is_read, "1+2 of 4", 60000),
    SCRIPT(witness_promises, "1+2 of 4", 60000),
    SCRIPT(write_after_eviction, "1+2 of 4", 60000),
    SCRIPT(put_sleeps_through_gains, "1+0 of 4", 60000),
    SCRIPT(one_copy_gains_a_second, "1+0 of 4", 60000),
    SCRIPT(purge_behind_a_copy, "1+0 of 4", 1000),
    SCRIPT(rot_in_drop, "1+2 of 4", 1000),
    SCRIPT(rot_beside_silent_leaver, "1+2 of 4", 60000),
    SCRIPT(chunks_under_old_numbers, "1+2 of 4", 60000),
    {0},
};
