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
  expect(outcome(object_amend_start(layer(A), &args, told, NULL)) == 0, "the amendment fails");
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

static uint64_t scrubs_begun(unsigned name) {
  struct store_txn *txn;
  SIM_CHECK(store_begin(drive(name)->drive->store, false, &txn) == 0);
  const uint64_t number = scrub_get(txn).number;
  store_abort(txn);
  return number;
}

static void scrub_dated_ahead(void) {
  const int64_t day_ms = 86400000;
  ask(OP_PUT, A);
  host(C)->skew_ms += 20 * day_ms;
  rot_and_scrub(C);
  host(C)->gateway->maintenance->options.scrub_every_ms = 30 * (uint64_t)day_ms;
  const uint64_t before = scrubs_begun(C);
  host(C)->skew_ms -= 20 * day_ms;
  pass(20000);
  expect(scrubs_begun(C) == before + 1, "the scrub waits for a date of the wrong clock");
}

const struct sim_script scripts_of_scrub[] = {
    SCRIPT(scrub_before_flag, "1+2", 60000),     SCRIPT(proposal_before_heal, "1+2", 60000),
    SCRIPT(proposal_during_scrub, "1+2", 60000), SCRIPT(proposal_after_sort, "1+2", 60000),
    SCRIPT(scrub_dated_ahead, "1+2", 60000),     {0},
};
