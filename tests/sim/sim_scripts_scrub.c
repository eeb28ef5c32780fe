/* sim_scripts_scrub.c: scripts about what a scrub must find, and when it runs. See sim_play.h. */
#include "storage/drive/chunk/chunk_file.h"
#include "tests/sim/sim_play.h"

/* Damages the drive's only chunk and starts one scrub. The final checks start no other. */
static void rot_and_scrub(unsigned name) {
  struct sim_drive *d = drive(name);
  SIM_CHECK(disk_file_count(d->disk) == 1);
  container_of(d->disk->files.next, struct disk_file, link)->data[chunk_unit_offset(0, 4096)] ^= 1;
  d->rotten = true;
  repair_scrub_rotten(play.s, true);
  d->rotten = false;
}

/* Proposes the key's version again, as a change of its tags does. */
static void propose_again(void) {
  const struct disk_entry *stored = drive(A)->disk->tables[STORE_ROWS].entries;
  struct row_peek peek;
  SIM_CHECK(row_peek(slice_of(stored->value, stored->value_len), &peek) == 0);
  const struct object_amend_args args = {
      .bucket = &play.s->bucket, .key = slice_str(play.s->keys[0]), .op_id = peek.op_id};
  expect(outcome(object_amend_start(layer(A), &args, told, nullptr)) == 0, "the amendment fails");
}

/* The check precedes the run's last reads, which could find the damage themselves. */
static void expect_mended(void) {
  ungate(play.gate_count);
  release(ALL);
  repair_check_whole(play.s);
}

static void scrub_before_flag(void) {
  fail(PEER_UNDECIDED, ALL);
  fail(PEER_COMMIT, ALL);
  ask(OP_PUT, A);
  rot_and_scrub(C);
  expect(drive(C)->disk->tables[STORE_UNDECIDED].count, "the scrub has flagged an undecided row");
  expect_mended();
}

static void proposal_before_heal(void) {
  ask(OP_PUT, A);
  fail(PEER_FETCH, ALL);
  rot_and_scrub(C);
  propose_again();
  expect_mended();
}

/* Replaces the row while the scrub's request of this verb and number is held. */
static void propose_before(unsigned verb, unsigned number) {
  ask(OP_PUT, A);
  layer(C)->peer_timeout_ms = 60000;
  gate(GATE_HOLD, verb, C, C);
  play.gates[0].lets_pass = number - 1;
  rot_and_scrub(C);
  propose_again();
  layer(C)->peer_timeout_ms = layer(A)->peer_timeout_ms;
  expect_mended();
}

/* The scrub's page of chunks names the old row. */
static void proposal_during_scrub(void) {
  propose_before(PEER_LOOK, 2);
}

/* The first two pages have listed and sorted the old row. */
static void proposal_after_sort(void) {
  propose_before(PEER_WORK, 3);
}

/* The cursor is not valid. */
static struct scrub_state scrub_of(unsigned name) {
  struct store_txn *txn;
  SIM_CHECK(store_begin(drive(name)->drive->store, false, &txn) == 0);
  const struct scrub_state state = scrub_get(txn);
  store_abort(txn);
  return state;
}

static void scrub_dated_ahead(void) {
  const int64_t day_ms = 86400000;
  ask(OP_PUT, A);
  host(C)->skew_ms += 20 * day_ms;
  rot_and_scrub(C);
  host(C)->gateway->maintenance->options.scrub_every_ms = 30 * (uint64_t)day_ms;
  const uint64_t before = scrub_of(C).number;
  host(C)->skew_ms -= 20 * day_ms;
  pass(20000);
  expect(scrub_of(C).number == before + 1, "the scrub waits for a date of the wrong clock");
}

/* A throttled scrub finds its own drive suspect after each pause, as it does on a slow disk. */
static void scrub_of_suspect_drive(void) {
  ask(OP_PUT, A);
  put_other_key();
  host(C)->gateway->maintenance->options.bandwidth = 1000;
  gate(GATE_OPEN, PEER_VERIFY, C, C);
  gate(GATE_HOLD, PEER_WORK, C, C);
  layer(C)->peer_timeout_ms = 60000;
  drive(C)->rotten = true;
  repair_scrub_rotten(play.s, true);
  drive(C)->rotten = false;
  ungate(1);
  gate(GATE_HOLD, PEER_LOOK, C, A | B); /* A reply of its own would clear the suspicion. */
  play.hold_ms = 50;
  for (unsigned i = 0; i < 10000 && scrub_of(C).flags & SCRUB_RUNS; i++) {
    layer(C)->peers[host(C)->index]->suspect = true;
    pass(10);
  }
  expect(!(scrub_of(C).flags & SCRUB_RUNS), "the scrub of a suspect drive does not end");
  expect(play.gates[0].seen == scrub_of(C).rows, "the scrub does not read each chunk once");
  layer(C)->peers[host(C)->index]->suspect = false;
  layer(C)->peer_timeout_ms = layer(A)->peer_timeout_ms;
  host(C)->gateway->maintenance->options.bandwidth = BANDWIDTH_AUTO;
}

/* The scrub after a rejoin meets a chunk that is yet to be rebuilt. */
static void rebuild_spares_sources(void) {
  fail(PEER_FETCH, ALL);
  fail(PEER_STAGE, C);
  fail(PEER_ACCEPT, C);
  ask(OP_PUT, A);
  ungate(2);
  gate(GATE_OPEN, PEER_COMMIT, C, A | B);
  rejoin(C);
  pass(10000);
  expect(scrub_of(C).rows && !disk_file_count(drive(C)->disk), "the scrub has not met the row");
  expect(!play.gates[1].seen, "a rebuild queues its chunks at the sources");
  expect_mended();
}

/* The drive fails to list the same page in each run. */
static void scrub_without_list(void) {
  ask(OP_PUT, A);
  gate(GATE_FAIL, PEER_WORK, C, C);
  rot_and_scrub(C);
  pass(20000);
  const struct runner *r = host(C)->gateway->maintenance;
  expect(progress_report(r).stalls[KIND_SCRUB].ms > 10000, "a failing scrub looks healthy");
  expect_mended();
  expect(!progress_report(r).stalls[KIND_SCRUB].ms, "the stall outlasts the failure");
}

const struct sim_script scripts_of_scrub[] = {
    SCRIPT(scrub_before_flag, "1+2", 60000),
    SCRIPT(proposal_before_heal, "1+2", 60000),
    SCRIPT(proposal_during_scrub, "1+2", 60000),
    SCRIPT(proposal_after_sort, "1+2", 60000),
    SCRIPT(scrub_dated_ahead, "1+2", 60000),
    SCRIPT(scrub_of_suspect_drive, "1+2", 60000),
    SCRIPT(rebuild_spares_sources, "1+2", 60000),
    SCRIPT(scrub_without_list, "1+2", 60000),
    {0},
};
