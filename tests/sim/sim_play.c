/* sim_play.c: the gates and steps of which scripts are made. See sim_play.h. */
#include "tests/sim/sim_play.h"

#include "config/base/alloc.h"
#include "storage/await/layout.h"
#include "storage/object/upload/ops.h"
#include "storage/protocol/slots.h"

struct play play;

/* ---- gates ---- */

static unsigned name_of(const struct sim_host *h) {
  for (unsigned i = 0; i < ARRAY_LEN(play.hosts); i++)
    if (play.hosts[i] == h) return 1u << i;
  return 0;
}

/* The shorter row takes the place of the flight's own copy. */
static void row_make_old(struct peer_request *req) {
  _cleanup_free_ uint8_t *bytes = nullptr;
  struct row row;
  size_t len;
  SIM_CHECK(row_decode(req->row, &req->bucket, req->key, &row) == 0);
  row.rule = RULE_FIRST_W;
  row.holders = 0;
  SIM_CHECK(row_encode(&row, nullptr, 0, &req->bucket, req->key, &bytes, &len) == 0);
  SIM_CHECK(len <= req->row.len);
  req->row = slice_of(memcpy((void *)req->row.data, bytes, len), len);
}

enum sim_gate script_gate(struct sim_flight *f) {
  if (!f->gw->sim->script) return GATE_OPEN;
  if (f->gw->sim->resizes && id128_eq(&f->req.bucket, &doc_layout_set)) return GATE_OPEN;
  unsigned from = name_of(f->gw->host), to = name_of(f->drive->host);
  for (struct gate *g = play.gates; !f->gated && g < play.gates + play.gate_count; g++)
    if ((g->verb == ANY_VERB || g->verb == f->req.verb) && (g->from & from) && (g->to & to) &&
        !(g->spares_system && f->req.pool == MAP_POOL_SYSTEM) &&
        ++g->seen % (g->lets_pass + 1) == 0)
      f->gate = g->does;
  if (!f->gated && play.plants_old_rows && f->req.verb == PEER_ACCEPT) row_make_old(&f->req);
  f->gated = true;
  bool released = f->started_us < play.released_us[slots_first(from) % ARRAY_LEN(play.hosts)];
  released |= play.hold_ms && play.s->now_us >= f->started_us + play.hold_ms * SIM_MS;
  return f->gate != GATE_FAIL && released ? GATE_OPEN : f->gate;
}

void gate(enum sim_gate does, unsigned verb, unsigned from, unsigned to) {
  SIM_CHECK(play.gate_count < GATES_MAX);
  play.gates[play.gate_count++] = (struct gate){.does = does, .verb = verb, .from = from, .to = to};
}

void fail(unsigned verb, unsigned to) {
  gate(GATE_FAIL, verb, ALL, to);
}

void ungate(unsigned count) {
  play.gate_count -= count;
}

void pass(uint64_t ms) {
  sim_run_until(play.s, play.s->now_us + ms * SIM_MS);
}

void release(unsigned from) {
  slots_foreach(i, from) play.released_us[i] = play.s->now_us;
  pass(3000);
}

/* ---- steps ---- */

struct sim_host *host(unsigned name) {
  return play.hosts[slots_first(name)];
}

struct sim_drive *drive(unsigned name) {
  return &play.s->drives[host(name)->index];
}

struct object_layer *layer(unsigned name) {
  return &host(name)->gateway->o;
}

struct sim_op *prepare(enum op_kind kind, unsigned key, const char *condition) {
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

struct sim_op *run(struct sim_op *op, unsigned at) {
  client_start(op, host(at));
  pass(1500);
  return op;
}

struct sim_op *ask(enum op_kind kind, unsigned at) {
  return run(prepare(kind, 0, ""), at);
}

void put_if(const char *condition, unsigned at) {
  (void)run(prepare(OP_PUT, 0, condition), at);
}

void put_other_key(void) {
  (void)run(prepare(OP_PUT, 1, ""), A);
}

struct sim_op *get_without(unsigned silent) {
  fail(PEER_READ, silent);
  struct sim_op *op = ask(OP_GET, C);
  ungate(1);
  return op;
}

void expect(bool holds, const char *otherwise) {
  if (!holds) sim_fail(play.s, "%s", otherwise);
}

void rejoin(unsigned name) {
  drive(name)->loses_index = true;
  host_crash(host(name), false, 100 * SIM_MS);
  pass(8000);
  expect(drive(name)->drive && drive_votes(drive(name)->drive), "the drive does not rejoin");
}

void told(void *arg, int err) {
  play.answered = true;
  play.err = err;
}

static void bucket_made(void *arg, int err, const struct bucket_info *info) {
  if (err == 0) play.s->bucket = *info;
  told(arg, err);
}

int outcome(int started) {
  play.answered = false;
  pass(1500);
  SIM_CHECK(started == 0 && (play.answered || play.s->failed));
  return play.err;
}

void make_bucket(void) {
  bucket_create(layer(A), SLICE_LIT("bucket"), play.s->bucket.pool, SLICE_LIT("me"),
                (struct slice){0}, DIALECT_UNSET, (struct slice){}, bucket_made, nullptr);
  play.s->bucket_real = outcome(0) == 0;
}

static void upload_made(void *arg, int err, const struct id128 *upload) {
  play.upload = *upload;
  told(arg, err);
}

static void traced(void *arg, int err, bool maybe) {
  play.maybe = maybe;
  told(arg, err);
}

struct slice begin_upload(void) {
  struct slice key = slice_str(play.s->keys[0]);
  play.s->uploads = true;
  expect(outcome(upload_create_start(layer(A), &play.s->bucket, key, nullptr, 0, upload_made,
                                     nullptr)) == 0,
         "no upload begins");
  return key;
}

bool upload_may_have_trace(void) {
  (void)outcome(upload_trace_start(layer(A), &play.s->bucket, slice_str(play.s->keys[0]),
                                   &play.upload, &play.upload, traced, nullptr));
  return play.maybe;
}

/* ---- a run ---- */

static const struct sim_script *script_at(size_t i) {
  static const struct sim_script *const tables[] = {
      scripts_of_keys,  scripts_of_drives, scripts_of_holders, scripts_of_copies,
      scripts_of_scrub, scripts_of_clocks, scripts_of_outages, scripts_of_reads,
      scripts_of_guard, scripts_of_caches};
  const struct sim_script *at = nullptr;
  for (size_t t = 0; t < ARRAY_LEN(tables); t++)
    for (at = tables[t]; at->name; at++)
      if (i-- == 0) return at;
  return at;
}

bool script_choose(struct sim *s) {
  size_t count = 0;
  for (; script_at(count)->name; count++)
    if (strcmp(sim_bias, script_at(count)->name) == 0) s->script = script_at(count);
  if (count && strcmp(sim_bias, "scripts") == 0) s->script = script_at(s->seed % count);
  if (!s->script) return false;
  for (unsigned i = 0; (s->layout = sim_layout_at(i)); i++)
    if (strcmp(s->layout->name, s->script->layout) == 0) break;
  assert(s->layout);
  play = (struct play){.s = s};
  s->moves = s->layout->hosts > s->layout->k + s->layout->m;
  s->purge_after_ms = s->script->purge_after_ms;
  s->maintenance.bandwidth = BANDWIDTH_AUTO;
  s->trash_delay_ms = 60000;
  s->delay_us = 200;
  s->key_count = 2;
  for (unsigned i = 0; i < s->key_count; i++) snprintf(s->keys[i], sizeof s->keys[i], "k%u", i);
  return true;
}

void name_hosts(void) {
  struct sim *s = play.s;
  memset(play.hosts, 0, sizeof play.hosts);
  unsigned partition = placement_partition(&s->bucket.uuid, slice_str(s->keys[0]));
  const uint16_t *drives = placement_slots(s->layout->placement, s->bucket.pool, partition);
  unsigned n = s->placement->n[s->bucket.pool];
  for (unsigned i = 0; i < n; i++) play.hosts[i] = s->drives[drives[i]].host;
  for (unsigned i = 0; i < s->host_count; i++)
    if (!name_of(&s->hosts[i])) play.hosts[n++] = &s->hosts[i];
}

void script_play(struct sim *s) {
  name_hosts();
  pass(2000);
  s->script->play();
  ungate(play.gate_count);
  release(ALL);
}
