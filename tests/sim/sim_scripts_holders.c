/* sim_scripts_holders.c: scripts about holders and confirmations. See sim_play.h. */
#include "tests/sim/sim_play.h"

/* Leaves a PUT's row on all drives but `lacking`, neither confirmed nor flagged. */
static struct sim_op *put_dies(unsigned lacking) {
  gate(GATE_HOLD_REPLY, PEER_ACCEPT, A, ALL & ~lacking);
  fail(PEER_ACCEPT, lacking);
  struct sim_op *op = prepare(OP_PUT, 0, "");
  client_start(op, host(A));
  pass(200);
  gateway_die(TAKE(host(A)->gateway));
  ungate(2);
  fail(PEER_UNDECIDED, ALL); /* No sweep decides it. */
  host(A)->gateway = gateway_new(host(A));
  pass(1500);
  return op;
}

static void expect_value(const struct sim_op *get, const struct sim_op *put) {
  expect(get->ended && get->err == 0 && get->get_value == put->value,
         "a read does not find the value that it must");
}

/* 4+2 */
static void write_reaches_q(void) {
  gate(GATE_HOLD, PEER_ACCEPT, ALL, E | F);
  expect(!ask(OP_DELETE, A)->ended, "a DELETE is acknowledged on fewer than W drives");
  expect(!ask(OP_PUT, A)->ended, "a PUT is acknowledged on fewer than W drives");
}

/* 2+1: C takes 300 ms to say that it lacks the row. A goes afterwards. */
static void slow_holder_lacks_row(void) {
  struct sim_op *old = ask(OP_PUT, A);
  put_dies(C);
  drive(C)->stall_us = play.s->now_us + 300 * SIM_MS;
  fail(PEER_ACCEPT, C);
  ask(OP_GET, B);
  ungate(1);
  host_crash(host(A), false, UINT64_MAX);
  expect_value(ask(OP_GET, B), old);
}

/* 4+2: a reader hears only the three drives that have the row. Then one of the others goes. */
static void too_few_answer_for_a_while(void) {
  struct sim_op *old = ask(OP_PUT, A);
  put_dies(D | E | F);
  fail(ANY_VERB, D | E | F);
  ask(OP_GET, B);
  ungate(1);
  host_crash(host(F), false, UINT64_MAX);
  expect_value(ask(OP_GET, B), old);
}

/* Returns a PUT whose row C lacks, and whose confirmations are held. */
static struct sim_op *put_confirms_late(void) {
  fail(PEER_ACCEPT, C);
  gate(GATE_HOLD, PEER_ACCEPT, A, A);
  play.gates[play.gate_count - 1].lets_pass = 1;
  gate(GATE_HOLD, PEER_ACCEPT, A, B);
  play.gates[play.gate_count - 1].lets_pass = 1;
  struct sim_op *op = ask(OP_PUT, A);
  ungate(3);
  return op;
}

/* 2+1: a conditional PUT has found the row dead, and has been acknowledged too. */
static void confirmation_after_promise(void) {
  put_confirms_late();
  fail(PEER_READ, A);
  fail(PEER_COMMIT, ALL);
  put_if("!", C);
  release(A);
}

/* 2+1: the same with a reader that rolls forward, and the conditional PUT's ACCEPTs come last. */
static void reader_after_promise(void) {
  put_dies(C);
  gate(GATE_FAIL, ANY_VERB, B, C);
  gate(GATE_FAIL, ANY_VERB, C, A);
  gate(GATE_HOLD, PEER_ACCEPT, B | C, ALL);
  ask(OP_GET, B);
  put_if("!", C);
  release(B);
}

/* 2+1: C alone has a promise above the PUT. Whatever follows its ACCEPTs fails at B, and B goes. */
static void holder_has_promised(void) {
  struct sim_op *old = ask(OP_PUT, A), *put = prepare(OP_PUT, 0, "");
  fail(PEER_UNDECIDED, ALL);
  gate(GATE_HOLD, PEER_ACCEPT, A, C);
  fail(PEER_ACCEPT, B);
  play.gates[play.gate_count - 1].lets_pass = 1;
  client_start(put, host(A));
  pass(100);
  fail(PEER_PROMISE, A | B);
  client_start(prepare(OP_PUT, 0, "*"), host(C));
  pass(100);
  release(A);
  ungate(3);
  host_crash(host(B), false, UINT64_MAX);
  expect_value(ask(OP_GET, C), old);
}

/* 2+1: C lacks the row, and has promised more than B's RESOLVE asks. A goes afterwards. */
static void holder_refuses_promise(void) {
  struct sim *s = play.s;
  struct sim_op *old = ask(OP_PUT, A);
  put_dies(C);
  gate(GATE_HOLD, PEER_PROMISE, B, ALL);
  const struct slice key = slice_str(s->keys[0]);
  SIM_CHECK(object_resolve_start(layer(B), s->bucket.pool, &s->bucket.uuid, key, nullptr, told,
                                 nullptr) == 0);
  pass(100);
  ungate(1);
  gate(GATE_FAIL, PEER_PROMISE, C, A | B);
  (void)outcome(
      object_resolve_start(layer(C), s->bucket.pool, &s->bucket.uuid, key, nullptr, told, nullptr));
  ungate(1);
  fail(PEER_ACCEPT, C);
  release(B);
  host_crash(host(A), false, UINT64_MAX);
  expect_value(ask(OP_GET, B), old);
}

static void bucket_deleted(void *arg, int err, const struct bucket_info *info) {
  if (err == 0) play.s->bucket_touched = true;
  told(arg, err);
}

/* 2+1: the list of the bucket has found the row dead. */
static void confirmation_after_delete(void) {
  make_bucket();
  name_hosts();
  struct sim_op *put = put_confirms_late();
  fail(PEER_SURVEY, ALL);
  fail(PEER_WORK, ALL);
  bucket_delete(layer(C), SLICE_LIT("bucket"), bucket_deleted, nullptr);
  int err = outcome(0);
  release(A);
  expect(err < 0 || put->err < 0, "a PUT is acknowledged in a bucket that was deleted as empty");
}

/* 4+2: all holders have had the row, and no flag says so. */
static void holder_rejoins(void) {
  fail(PEER_UNDECIDED, ALL);
  fail(PEER_COMMIT, ALL);
  struct sim_op *put = ask(OP_PUT, A);
  rejoin(F);
  fail(ANY_VERB, A);
  expect_value(ask(OP_GET, C), put);
}

/* 4+2: leaves an acknowledged row without flags. A lacks it, and only C to F have confirmed it. */
static void put_passes_a_over(void) {
  fail(PEER_UNDECIDED, ALL);
  fail(PEER_COMMIT, ALL);
  fail(PEER_ACCEPT, A);
  fail(PEER_ACCEPT, B);
  play.gates[play.gate_count - 1].lets_pass = 1;
  expect(ask(OP_PUT, A)->err == 0, "a PUT fails on five drives");
  ungate(2);
}

static void holder_was_passed_over(void) {
  put_passes_a_over();
  fail(PEER_READ, C | D | E);
  ask(OP_HEAD, B);
}

/* 2+1: a reader has settled the row without C, and only A has the flag. */
static void reader_passes_holder_over(void) {
  put_dies(C);
  fail(ANY_VERB, C);
  fail(PEER_COMMIT, B);
  ask(OP_GET, B);
  ungate(2);
  fail(ANY_VERB, A);
  ask(OP_HEAD, C);
}

/* 4+2: a reader has settled the row on four drives, and the next one hears only the other two. */
static void row_is_chosen_on_q(void) {
  put_dies(E | F);
  fail(ANY_VERB, E | F);
  ask(OP_GET, B);
  ungate(1);
  fail(ANY_VERB, A | B | C | D);
  ask(OP_HEAD, E);
}

/* F copies the row from B, which has not confirmed it. */
static void confirmer_rejoins(void) {
  put_passes_a_over();
  gate(GATE_FAIL, ANY_VERB, F, C | D);
  gate(GATE_HOLD, PEER_WORK, F, E);
  drive(F)->loses_index = true;
  host_crash(host(F), false, 100 * SIM_MS);
  pass(3000);
  ungate(1);
  release(F);
  ungate(1);
  pass(8000);
  fail(PEER_READ, C | D | E);
  ask(OP_HEAD, B);
}

static struct sim_op *old_put_dies(unsigned lacking) {
  play.plants_old_rows = true;
  struct sim_op *op = put_dies(lacking);
  play.plants_old_rows = false;
  return op;
}

/* 4+2: a gateway of 0.2.0 has left its row on four drives, where it needed five. */
static void old_row_on_q(void) {
  struct sim_op *old = ask(OP_PUT, A);
  old_put_dies(E | F);
  expect_value(ask(OP_GET, B), old);
}

/* The same row decides nothing while the two others are away, so four survivors settle it. */
static void old_row_on_survivors(void) {
  ask(OP_PUT, A);
  struct sim_op *put = old_put_dies(E | F);
  fail(ANY_VERB, E | F);
  expect_value(ask(OP_GET, B), put);
}

static void resolve_at(unsigned name) {
  const struct sim *s = play.s;
  SIM_CHECK(object_resolve_start(layer(name), s->bucket.pool, &s->bucket.uuid,
                                 slice_str(s->keys[0]), nullptr, told, nullptr) == 0);
  pass(200);
}

/* 2+1: C is away. A promises more while B's list confirms a version below the newest. */
static void lower_version_is_outbid(void) {
  play.s->versioned = true;
  play.s->bucket.versioning = VERSIONING_ENABLED;
  put_dies(C);
  fail(ANY_VERB, C);
  ask(OP_PUT, A);
  resolve_at(A);
  for (unsigned to = A; to <= B; to <<= 1) {
    gate(GATE_HOLD, PEER_ACCEPT, B, to);
    play.gates[play.gate_count - 1].lets_pass = 1;
  }
  struct sim_op *list = prepare(OP_LISTV, 0, "");
  client_start(list, host(B));
  pass(300);
  ungate(2);
  resolve_at(A);
  release(B);
  expect(list->ended && list->err == 0, "a list fails because another host resolves its key");
}

/* 1+2: A and B have an acknowledged row without its flag. B's reply to a list comes only after a
 * newer row is chosen without B, and after a RESOLVE. */
static void slow_list_counts_older_row(void) {
  ask(OP_PUT, A);
  fail(PEER_UNDECIDED, ALL);
  fail(PEER_WORK, ALL);
  fail(PEER_COMMIT, ALL);
  fail(PEER_ACCEPT, C);
  ask(OP_PUT, A);
  ungate(1);
  gate(GATE_HOLD, PEER_LIST, C, B);
  client_start(prepare(OP_LIST, 0, ""), host(C));
  pass(10);
  fail(PEER_ACCEPT, B);
  client_start(prepare(OP_PUT, 0, ""), host(A));
  pass(100);
  resolve_at(A);
  release(C);
}

/* 4+2: A has the chunk of a row that was proposed again without it, and F has none. Then B goes. */
static void older_row_holds_chunk(void) {
  struct sim_op *put = put_dies(F);
  fail(PEER_WORK, ALL);
  fail(PEER_PROMISE, F);
  fail(PEER_ACCEPT, A | F);
  resolve_at(C);
  ungate(1);
  resolve_at(C);
  host_crash(host(B), false, 20000 * SIM_MS);
  expect_value(ask(OP_GET, C), put);
}

/* 4+2: F refuses a chunk under a rival's promise, and misses the PUT's own promise round. Two other
 * hosts go before the heal. */
static void outbid_put_keeps_chunks(void) {
  play.s->inline_max = PEER_INLINE_BYTES_MAX;
  for (unsigned name = A; name <= F; name <<= 1) layer(name)->inline_max_bytes = play.s->inline_max;
  struct sim_op *put = prepare(OP_PUT, 0, "");
  fail(PEER_WORK, ALL);
  gate(GATE_HOLD, PEER_ACCEPT, A, F);
  client_start(put, host(A));
  pass(100);
  ungate(1);
  gate(GATE_FAIL, PEER_PROMISE, F, ALL & ~F);
  gate(GATE_FAIL, PEER_PROMISE, A, F);
  resolve_at(F);
  release(A);
  expect(put->ended && put->err == 0, "a PUT fails that one drive has refused once");
  host_crash(host(B), false, 20000 * SIM_MS);
  host_crash(host(C), false, 20000 * SIM_MS);
  expect_value(ask(OP_GET, D), put);
}

/* 4+2: a PUT is acknowledged without F, where the next promise arrives before its ACCEPT. Two
 * other drives go before the heal. */
static void promise_overtakes_chunk(void) {
  fail(PEER_WORK, ALL);
  gate(GATE_HOLD, PEER_ACCEPT, A, F);
  struct sim_op *put = ask(OP_PUT, A);
  expect(put->ended && put->err == 0, "a PUT fails on five drives");
  ungate(1);
  resolve_at(B);
  release(A);
  fail(ANY_VERB, A | C);
  expect_value(ask(OP_GET, D), put);
  ungate(2);
  fail(ANY_VERB, A | C);
  pass(5000);
  expect_value(ask(OP_GET, D), put);
}

/* 2+4: E and F go in the middle of a PUT. No flag arrives, so a list needs the replies of all four
 * survivors, and D is slow in every round. */
static void slow_survivors(void) {
  put_dies(E | F);
  host_crash(host(E), false, UINT64_MAX);
  host_crash(host(F), false, UINT64_MAX);
  pass(5000);
  fail(PEER_COMMIT, ALL);
  gate(GATE_HOLD, PEER_READ, ALL, D);
  play.hold_ms = OBJECT_SUSPECT_MS / 2;
  final_op(play.s, OP_LIST, 0, host(B), "although the survivors are only slow");
}

const struct sim_script scripts_of_holders[] = {
    SCRIPT(write_reaches_q, "4+2", 60000),
    SCRIPT(slow_holder_lacks_row, "2+1", 60000),
    SCRIPT(too_few_answer_for_a_while, "4+2", 60000),
    SCRIPT(confirmation_after_promise, "2+1", 60000),
    SCRIPT(reader_after_promise, "2+1", 60000),
    SCRIPT(holder_has_promised, "2+1", 60000),
    SCRIPT(holder_refuses_promise, "2+1", 60000),
    SCRIPT(confirmation_after_delete, "2+1", 60000),
    SCRIPT(holder_rejoins, "4+2", 60000),
    SCRIPT(holder_was_passed_over, "4+2", 60000),
    SCRIPT(reader_passes_holder_over, "2+1", 60000),
    SCRIPT(row_is_chosen_on_q, "4+2", 60000),
    SCRIPT(confirmer_rejoins, "4+2", 60000),
    SCRIPT(old_row_on_q, "4+2, W lowered to 4", 60000),
    SCRIPT(old_row_on_survivors, "4+2", 60000),
    SCRIPT(lower_version_is_outbid, "2+1", 60000),
    SCRIPT(slow_list_counts_older_row, "1+2", 60000),
    SCRIPT(older_row_holds_chunk, "4+2", 60000),
    SCRIPT(outbid_put_keeps_chunks, "4+2, W lowered to 4", 60000),
    SCRIPT(promise_overtakes_chunk, "4+2", 60000),
    SCRIPT(slow_survivors, "2+4", 60000),
    {0},
};
