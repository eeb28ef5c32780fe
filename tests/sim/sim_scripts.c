/* sim_scripts.c: histories that random seeds hardly ever find, played step by step. See sim.h.
 *
 * A script runs the same hosts as any seed, on a network without faults. Its gates fail or hold the
 * requests of one verb. The usual checks of a run follow, so most scripts only set the scene. The
 * first of the hosts A to F hold the slots of the first key, in this order. The pool is 1+2 unless
 * the table names another, so two drives are both R and W. */
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/drive/chunk_file.h"
#include "storage/object/upload/trace.h"
#include "storage/protocol/layout.h"
#include "storage/protocol/slots.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_quota.h"

enum { A = 1, B = 2, C = 4, D = 8, E = 16, F = 32, ALL = 63 };
#define ANY_VERB 0
#define GATES_MAX 8
#define PURGE_MS 20000 /* enough for a purge where the age is a second */

static struct play {
  struct sim *s;
  struct sim_host *hosts[6];
  struct gate {
    enum sim_gate does;
    unsigned verb, from, to;
  } gates[GATES_MAX];
  unsigned gate_count;
  uint64_t released_us[6];
  bool answered, maybe;
  int err;
  struct id128 upload;
} play;

/* ---- gates ---- */

static unsigned name_of(const struct sim_host *h) {
  for (unsigned i = 0; i < ARRAY_LEN(play.hosts); i++)
    if (play.hosts[i] == h) return 1u << i;
  return 0;
}

enum sim_gate script_gate(struct sim_flight *f) {
  if (!f->gw->sim->script) return GATE_OPEN;
  unsigned from = name_of(f->gw->host), to = name_of(f->drive->host);
  for (struct gate *g = play.gates; !f->gated && g < play.gates + play.gate_count; g++)
    if ((g->verb == ANY_VERB || g->verb == f->req.verb) && (g->from & from) && (g->to & to))
      f->gate = g->does;
  f->gated = true;
  bool released = f->started_us < play.released_us[slots_first(from) % ARRAY_LEN(play.hosts)];
  return f->gate != GATE_FAIL && released ? GATE_OPEN : f->gate;
}

static void gate(enum sim_gate does, unsigned verb, unsigned from, unsigned to) {
  SIM_CHECK(play.gate_count < GATES_MAX);
  play.gates[play.gate_count++] = (struct gate){does, verb, from, to};
}

static void fail(unsigned verb, unsigned to) {
  gate(GATE_FAIL, verb, ALL, to);
}

/* Removes the newest gates. What they hold stays held. */
static void ungate(unsigned count) {
  play.gate_count -= count;
}

static void pass(uint64_t ms) {
  sim_run_until(play.s, play.s->now_us + ms * SIM_MS);
}

/* Lets go what these hosts have sent so far. */
static void release(unsigned from) {
  slots_foreach(i, from) play.released_us[i] = play.s->now_us;
  pass(3000);
}

/* ---- steps ---- */

static struct sim_host *host(unsigned name) {
  return play.hosts[slots_first(name)];
}

static struct sim_drive *drive(unsigned name) {
  return &play.s->drives[host(name)->index];
}

static struct object_layer *layer(unsigned name) {
  return &host(name)->gateway->o;
}

static struct sim_op *prepare(enum op_kind kind, unsigned key, const char *condition) {
  struct sim *s = play.s;
  struct sim_op *op = client_op(s, kind, key);
  op->final = true; /* It is not cancelled. */
  op->null = s->suspends;
  snprintf(op->cond_etag, sizeof op->cond_etag, "%s", condition);
  if (kind != OP_PUT) return op;
  op->value = ++s->value_count;
  s->values[op->value] = (struct sim_value){20000, key};
  snprintf(op->etag, sizeof op->etag, "v%u", op->value);
  return op;
}

/* An operation that no gate holds has ended when these return. */
static struct sim_op *run(struct sim_op *op, unsigned at) {
  client_start(op, host(at));
  pass(1500);
  return op;
}

static struct sim_op *ask(enum op_kind kind, unsigned at) {
  return run(prepare(kind, 0, ""), at);
}

static void put_if(const char *condition, unsigned at) {
  (void)run(prepare(OP_PUT, 0, condition), at);
}

/* A floor cannot pass the highest version that its drive has seen. */
static void put_other_key(void) {
  (void)run(prepare(OP_PUT, 1, ""), A);
}

static struct sim_op *get_without(unsigned silent) {
  fail(PEER_READ, silent);
  struct sim_op *op = ask(OP_GET, C);
  ungate(1);
  return op;
}

static void expect(bool holds, const char *otherwise) {
  if (!holds) sim_fail(play.s, "%s", otherwise);
}

static void rejoin(unsigned name) {
  drive(name)->loses_index = true;
  host_crash(host(name), false, 100 * SIM_MS);
  pass(8000);
  expect(drive(name)->drive && drive_votes(drive(name)->drive), "the drive does not rejoin");
}

/* ---- the queue ---- */

static void gateway_dies_before_straggler(void) {
  gate(GATE_HOLD, PEER_ACCEPT, ALL, C);
  ask(OP_PUT, A);
  host_crash(host(A), false, 100 * SIM_MS);
  host_crash(host(C), false, 100 * SIM_MS);
}

static void only_flag_is_lost(void) {
  fail(ANY_VERB, C);
  fail(PEER_COMMIT, B);
  ask(OP_PUT, A);
  ungate(1);
  pass(25000); /* The sweep flags B's row. */
  host_crash(host(A), false, UINT64_MAX);
  ungate(1);
  pass(10000);
  expect(disk_file_count(drive(C)->disk) == 1,
         "no queue in reach names the drive that lacks a chunk");
}

static void census_before_commit(void) {
  fail(PEER_ACCEPT, C);
  fail(PEER_COMMIT, ALL);
  ask(OP_PUT, A);
  expect(!repair_says_whole(play.s), "the census says whole while a drive lacks a chunk");
}

/* 2+1: two chunks are damaged in different stripes, so each needs the other's intact units. */
static void two_damaged_chunks(void) {
  ask(OP_PUT, A);
  for (unsigned unit = 0; unit < 2; unit++) {
    struct sim_drive *d = drive(1u << unit);
    container_of(d->disk->files.next, struct disk_file, link)
        ->data[chunk_unit_offset(unit, 4096)] ^= 1;
    d->rotten = true;
  }
}

/* ---- purge ---- */

static void hold_repair_of_put(void) {
  fail(PEER_ACCEPT, C);
  gate(GATE_HOLD, PEER_REPAIR, C, C);
  ask(OP_PUT, A);
  pass(3000);
  ungate(2);
}

static void repair_after_purge(void) {
  hold_repair_of_put();
  ask(OP_DELETE, A);
  pass(PURGE_MS);
  release(C);
  get_without(A);
}

/* C misses the tombstone too, and no queue says so, as after a gateway of the first level. */
static void repair_after_survey(void) {
  hold_repair_of_put();
  fail(PEER_PURGE, C);
  fail(PEER_SURVEY, ALL);
  fail(PEER_ACCEPT, C);
  ask(OP_DELETE, A);
  ungate(1);
  put_other_key();
  for (unsigned name = A; name <= B; name++) {
    host_crash(host(name), false, 100 * SIM_MS);
    disk_lose_table(drive(name)->disk, STORE_HEAL);
  }
  ungate(1);
  pass(PURGE_MS);
  release(C);
  get_without(A);
}

static void accepts_after_tidy(void) {
  gate(GATE_HOLD, PEER_ACCEPT, ALL, ALL);
  put_if("!", A);
  put_if("!", B);
  pass(PURGE_MS);
  release(A);
  release(B);
}

static void clock_runs_ahead(void) {
  put_if("!", A);
  host(C)->skew_ms = 3600000;
  pass(PURGE_MS);
  host(C)->skew_ms = 0;
  fail(ANY_VERB, A);
  struct sim_op *op = ask(OP_PUT, B);
  expect(op->ended && op->err == 0, "a clock that was wrong for a moment blocks writes");
}

static void null_killed_behind_a_drive(void) {
  struct sim *s = play.s;
  s->versioned = s->kills = s->suspends = true;
  s->bucket.versioning = VERSIONING_ENABLED;
  ask(OP_PUT, A);
  fail(PEER_REPAIR, C);
  fail(PEER_ACCEPT, C);
  ask(OP_PUT, A);
  struct sim_op *kill = prepare(OP_KILL, 0, "");
  kill->marker = s->versions[1].id;
  (void)run(kill, A);
  ungate(1);
  put_other_key();
  pass(PURGE_MS);
  expect(get_without(A)->err != 0, "an overwritten null version is back");
}

/* C answers with the deleted row at once, and B only after the purge. */
static void round_across_purge(enum peer_verb verb) {
  fail(PEER_REPAIR, C);
  fail(PEER_ACCEPT, C);
  ask(OP_DELETE, A);
  fail(verb, A);
  gate(GATE_HOLD, verb, C, B);
  if (verb == PEER_READ)
    ask(OP_GET, C);
  else
    release(C);
  ungate(4);
  pass(PURGE_MS);
  ask(OP_GET, A);
}

static void read_across_purge(void) {
  ask(OP_PUT, A);
  round_across_purge(PEER_READ);
}

/* The floors must stop a writer by themselves, also one that waits for any time. */
static void promise_across_purge(void) {
  layer(C)->purge_after_ms = 0;
  ask(OP_PUT, A);
  gate(GATE_HOLD_REPLY, PEER_READ, C, ALL);
  put_if("v1", C); /* Its first look finds the object. */
  ungate(1);
  round_across_purge(PEER_PROMISE);
}

/* ---- uploads and buckets ---- */

static void told(void *arg, int err) {
  play.answered = true;
  play.err = err;
}

static void upload_made(void *arg, int err, const struct id128 *upload) {
  play.upload = *upload;
  told(arg, err);
}

static void part_put(void *arg, const struct object_put_result *result) {
  told(arg, result->err);
}

static void traced(void *arg, int err, bool maybe) {
  play.maybe = maybe;
  told(arg, err);
}

static void bucket_made(void *arg, int err, const struct bucket_info *info) {
  if (err == 0) play.s->bucket = *info;
  told(arg, err);
}

static int outcome(int started) {
  play.answered = false;
  pass(1500);
  SIM_CHECK(started == 0 && (play.answered || play.s->failed));
  return play.err;
}

static struct slice begin_upload(void) {
  struct slice key = slice_str(play.s->keys[0]);
  play.s->uploads = true;
  expect(
      outcome(upload_create_start(layer(A), &play.s->bucket, key, NULL, 0, upload_made, NULL)) == 0,
      "no upload begins");
  return key;
}

static void part_after_purge(void) {
  struct object_put *put;
  struct upload_part_args part = {
      .bucket = &play.s->bucket, .key = begin_upload(), .upload = &play.upload, .number = 1};
  (void)outcome(upload_abort_start(layer(A), part.bucket, part.key, part.upload, told, NULL));
  pass(PURGE_MS);
  expect(outcome(upload_part_start(layer(A), &part, part_put, NULL, &put)) < 0,
         "a part of an aborted upload is acknowledged");
}

static void trace_after_rejoin(void) {
  struct slice key = begin_upload();
  rejoin(C);
  (void)outcome(
      upload_trace_start(layer(A), &play.s->bucket, key, &play.upload, &play.upload, traced, NULL));
  expect(play.maybe, "a drive that has lost its traces says that there was none");
}

/* 2+2: only C and D hear DELETING, and C then copies from the other two. */
static void deleting_is_forgotten(void) {
  bucket_create(layer(A), SLICE_LIT("bucket"), play.s->bucket.pool, SLICE_LIT("me"),
                (struct slice){0}, bucket_made, NULL);
  play.s->bucket_real = outcome(0) == 0;
  fail(PEER_BUCKET, A | B);
  ask(OP_RMBUCKET, A);
  fail(PEER_BUCKET, ALL);
  fail(PEER_WORK, D);
  rejoin(C);
  ask(OP_PUT, A);
}

/* ---- a drive that has lost its votes ---- */

static void ack_of_former_life(void) {
  ask(OP_PUT, A);
  fail(PEER_ACCEPT, A);
  gate(GATE_HOLD, PEER_ACCEPT, A, B);
  ask(OP_PUT, A);
  ungate(2);
  rejoin(C);
  fail(PEER_REPAIR, ALL);
  release(A);
  get_without(B);
}

static void chosen_without_flag(void) {
  ask(OP_PUT, A);
  fail(PEER_UNDECIDED, ALL);
  fail(PEER_COMMIT, ALL);
  fail(PEER_ACCEPT, A);
  ask(OP_PUT, A);
  ungate(2);
  rejoin(C);
  get_without(B);
}

/* The writer at `at` has promises of its own drive and of C, and sleeps before its ACCEPT. */
static void sleep_with_promises(const char *condition, unsigned at) {
  gate(GATE_HOLD_REPLY, PEER_PROMISE, at, at);
  fail(PEER_PROMISE, (A | B) & ~at);
  put_if(condition, at);
  ungate(2);
}

static void dead_row_is_copied(void) {
  ask(OP_PUT, A);
  fail(PEER_UNDECIDED, ALL);
  fail(PEER_ACCEPT, A | C);
  ask(OP_PUT, B);
  ungate(1);
  sleep_with_promises("v1", A);
  rejoin(C);
  get_without(A);
}

static void promise_of_former_life(void) {
  play.s->inline_max = 65536; /* A staged chunk would not outlast the crash. */
  layer(A)->inline_max_bytes = layer(B)->inline_max_bytes = play.s->inline_max;
  sleep_with_promises("!", B);
  sleep_with_promises("!", A);
  rejoin(C);
  release(B);
}

/* ---- the table ---- */

/* ---- moves ---- */

/* Gives A's slot to another host. */
static void move_to(unsigned name) {
  struct sim *s = play.s;
  struct placement *next = layout_next(layer(C)->placement);
  SIM_CHECK(next);
  moves_aim(next, s->bucket.pool, placement_partition(&s->bucket.uuid, slice_str(s->keys[0])), 0,
            drive(name)->index);
  moves_propose(host(C), next);
  pass(4000);
}

/* B has the old layout, and reads from itself and A. */
static void write_behind_b(void) {
  fail(PEER_ACCEPT, B);
  fail(PEER_REPAIR, B);
  ask(OP_PUT, C);
  fail(PEER_READ, C | D);
  ask(OP_GET, B);
}

static void old_layout_reads(void) {
  ask(OP_PUT, A);
  host(B)->deaf = true;
  fail(PEER_REPAIR, A);
  move_to(D);
  write_behind_b();
}

/* 2+2: W is three, and R is two. */
static void former_drive_is_cut_off(void) {
  ask(OP_PUT, A);
  host(B)->deaf = true;
  fail(PEER_INSTALL, A | B);
  move_to(E);
  write_behind_b();
}

static void list_before_arrival(void) {
  fail(PEER_ACCEPT, B);
  fail(PEER_REPAIR, B | D);
  ask(OP_PUT, A);
  move_to(D);
  fail(PEER_LIST, C);
  ask(OP_LIST, B);
}

/* 2+1: only A and C have a chunk. */
static void chunk_stays_behind(void) {
  fail(PEER_FETCH, A);
  fail(PEER_STAGE, B);
  ask(OP_PUT, A);
  ungate(1);
  move_to(D);
  pass(2 * play.s->trash_delay_ms);
  ungate(1);
  expect(ask(OP_GET, C)->err == 0, "the former drive's chunk is not read");
}

static void former_drive_forgets(void) {
  ask(OP_PUT, A);
  gate(GATE_FAIL, PEER_INSTALL, D, ALL);
  move_to(D);
  rejoin(A);
}

struct sim_script {
  const char *name;
  void (*play)(void);
  const char *layout;
  uint64_t purge_after_ms;
};

#define SCRIPT(name, layout, purge_after_ms) \
  { #name, name, layout, purge_after_ms }
static const struct sim_script scripts[] = {
    SCRIPT(gateway_dies_before_straggler, "1+2", 1000),
    SCRIPT(only_flag_is_lost, "1+2", 1000),
    SCRIPT(quota_race, "2+1", 60000),
    SCRIPT(census_before_commit, "1+2", 1000),
    SCRIPT(two_damaged_chunks, "2+1", 1000),
    SCRIPT(repair_after_purge, "1+2", 1000),
    SCRIPT(repair_after_survey, "1+2", 1000),
    SCRIPT(accepts_after_tidy, "1+2", 60000),
    SCRIPT(clock_runs_ahead, "1+2", 8000),
    SCRIPT(null_killed_behind_a_drive, "1+2", 1000),
    SCRIPT(read_across_purge, "1+2", 1000),
    SCRIPT(promise_across_purge, "1+2", 1000),
    SCRIPT(part_after_purge, "1+2", 1000),
    SCRIPT(trace_after_rejoin, "1+2", 1000),
    SCRIPT(deleting_is_forgotten, "2+2", 60000),
    SCRIPT(ack_of_former_life, "1+2", 60000),
    SCRIPT(chosen_without_flag, "1+2", 60000),
    SCRIPT(dead_row_is_copied, "1+2", 60000),
    SCRIPT(promise_of_former_life, "1+2", 60000),
    SCRIPT(old_layout_reads, "1+2 of 4", 60000),
    SCRIPT(former_drive_is_cut_off, "2+2 of 6", 60000),
    SCRIPT(list_before_arrival, "1+2 of 4", 60000),
    SCRIPT(chunk_stays_behind, "2+1 of 5", 60000),
    SCRIPT(former_drive_forgets, "1+2 of 4", 60000),
};

bool script_choose(struct sim *s) {
  if (strcmp(sim_bias, "scripts") == 0) s->script = &scripts[s->seed % ARRAY_LEN(scripts)];
  for (size_t i = 0; i < ARRAY_LEN(scripts); i++)
    if (strcmp(sim_bias, scripts[i].name) == 0) s->script = &scripts[i];
  if (!s->script) return false;
  for (unsigned i = 0; (s->layout = sim_layout_at(i)); i++)
    if (strcmp(s->layout->name, s->script->layout) == 0) break;
  play = (struct play){.s = s};
  s->moves = s->layout->hosts > s->layout->k + s->layout->m;
  s->purge_after_ms = s->script->purge_after_ms;
  s->repair.bandwidth = BANDWIDTH_AUTO;
  s->trash_delay_ms = 60000;
  s->delay_us = 200;
  s->key_count = 2;
  for (unsigned i = 0; i < s->key_count; i++) snprintf(s->keys[i], sizeof s->keys[i], "k%u", i);
  return true;
}

void script_play(struct sim *s) {
  unsigned partition = placement_partition(&s->bucket.uuid, slice_str(s->keys[0]));
  const uint16_t *drives = placement_slots(s->layout->placement, s->bucket.pool, partition);
  unsigned n = s->placement->n[s->bucket.pool];
  for (unsigned i = 0; i < n; i++) play.hosts[i] = &s->hosts[drives[i]];
  for (unsigned i = 0; i < s->host_count; i++)
    if (!name_of(&s->hosts[i])) play.hosts[n++] = &s->hosts[i];
  pass(2000);
  s->script->play();
  ungate(play.gate_count);
  release(ALL);
}
