/* sim_scripts_reads.c: reads of a key that has many writers or many marks. See sim_play.h. */
#include "tests/sim/sim_play.h"

static struct sim_op *begin(enum op_kind kind, unsigned at, uint64_t ms) {
  struct sim_op *op = prepare(kind, 0, "");
  client_start(op, host(at));
  pass(ms);
  return op;
}

static void expect_answer(const struct sim_op *op, unsigned at) {
  expect(op->ended && (op->err == 0 || op->err == ERR_NO_SUCH_KEY), "a read gets no answer");
  expect(layer(at)->stats.resolves == 0, "a read has taken promises");
}

/* More PUTs have reached A than a short reply holds. */
static void many_writes_in_flight(void) {
  ask(OP_PUT, A);
  gate(GATE_HOLD, PEER_ACCEPT, A, B | C);
  for (unsigned i = 0; i < PEER_ROWS_MAX + 2; i++) begin(OP_PUT, A, 10);
  pass(100);
  fail(PEER_READ, C);
  expect_answer(begin(OP_GET, C, 400), C);
  expect_answer(begin(OP_LIST, C, 400), C);
}

/* C is silent, and in every round a new tombstone has reached A but not B. */
static void stream_of_deletes(void) {
  ask(OP_PUT, A);
  fail(ANY_VERB, C);
  gate(GATE_HOLD, PEER_ACCEPT, ALL, B);
  play.hold_ms = 200;
  begin(OP_DELETE, A, 50);
  const struct sim_op *get = begin(OP_GET, B, 0), *list = begin(OP_LIST, B, 0);
  for (unsigned i = 0; i < 16; i++) begin(OP_DELETE, A, 50);
  expect_answer(get, B);
  expect_answer(list, B);
}

/* Only A has the tombstone, and the first reader cannot bring it to B. */
static void forward_fails(void) {
  ask(OP_PUT, A);
  fail(PEER_ACCEPT, B | C);
  fail(PEER_PROMISE, ALL);
  ask(OP_DELETE, A);
  (void)get_without(C);
  (void)get_without(A);
}

/* A replies so late that it always shows a version which B's reply does not have yet. */
static void replaced_between_replies(void) {
  ask(OP_PUT, A);
  gate(GATE_FAIL, PEER_READ, C, C);
  gate(GATE_HOLD, PEER_READ, C, A);
  play.hold_ms = 300;
  const struct sim_op *get = begin(OP_GET, C, 0);
  for (unsigned i = 0; i < 25; i++) begin(OP_PUT, B, 60);
  expect_answer(get, C);
}

/* Replies have room for one mark. Nothing heals, and nothing is proposed above the marks. */
static void thin_replies(void) {
  struct sim *s = play.s;
  s->versioned = s->kills = true;
  s->bucket.versioning = VERSIONING_ENABLED;
  for (unsigned i = 0; i < s->drive_count; i++) s->drives[i].drive->marks_max = 1;
  fail(PEER_REPAIR, ALL);
  fail(PEER_PROMISE, ALL);
}

static void kill_versions(unsigned first, unsigned end) {
  for (unsigned i = first; i < end; i++) {
    struct sim_op *kill = prepare(OP_KILL, 0, "");
    kill->marker = play.s->versions[i].id;
    expect(run(kill, A)->err == 0, "a version cannot be killed");
  }
}

/* B's thinned reply lacks the current version, because B has missed its PUT. */
static void thinned_reply_lacks_row(void) {
  thin_replies();
  ask(OP_PUT, A);
  fail(PEER_ACCEPT, B);
  ask(OP_PUT, A);
  ungate(1);
  ask(OP_PUT, A);
  kill_versions(2, 3);
  expect_answer(get_without(A), C);
}

/* Runs one operation at C, which must get past the marks to the first version. */
static void expect_past_marks(void) {
  const struct bucket_info *bucket = &play.s->bucket;
  if (play.s->seed % 4 == 3) {
    expect(run(prepare(OP_PUT, 0, "v1"), C)->err == 0, "a conditional PUT fails");
    return;
  }
  if (play.s->seed % 4 == 0) {
    const struct slice key = slice_str(play.s->keys[0]);
    expect(outcome(object_resolve_start(layer(C), bucket->pool, &bucket->uuid, key, nullptr, told,
                                        nullptr)) == 0,
           "RESOLVE fails");
    return;
  }
  gate(GATE_HOLD, PEER_ACCEPT, C, C);
  play.hold_ms = 50;
  fail(PEER_PROMISE, ALL); /* Neither the read nor the sweep can run RESOLVE. */
  const struct sim_op *read = begin(play.s->seed % 4 == 1 ? OP_GET : OP_LIST, C, 4000);
  expect(read->ended && read->err == 0, "a read gets no answer");
}

/* C has missed more kills than an operation has tries, and then A falls silent. */
static void many_missed_kills(void) {
  thin_replies();
  for (unsigned i = 0; i < 20; i++) ask(OP_PUT, A);
  fail(PEER_ACCEPT, C);
  kill_versions(1, 20);
  ungate(2);
  fail(ANY_VERB, A);
  expect_past_marks();
}

/* One drive, or each, has lost the COMMITs of more marks than a thinned reply holds. */
static void many_unflagged_marks(void) {
  thin_replies();
  for (unsigned i = 0; i < 20; i++) ask(OP_PUT, A);
  fail(PEER_COMMIT, play.s->seed / 4 % 2 ? C : ALL);
  kill_versions(1, 20);
  ungate(2);
  if (play.s->seed / 8 % 2) fail(ANY_VERB, A);
  expect_past_marks();
}

const struct sim_script scripts_of_reads[] = {
    SCRIPT(many_writes_in_flight, "2+1", 60000),   SCRIPT(stream_of_deletes, "2+1", 60000),
    SCRIPT(forward_fails, "1+2", 60000),           SCRIPT(replaced_between_replies, "2+1", 60000),
    SCRIPT(thinned_reply_lacks_row, "1+2", 60000), SCRIPT(many_missed_kills, "1+2", 60000),
    SCRIPT(many_unflagged_marks, "1+2", 60000),    {0},
};
