/* sim_scripts_clocks.c: scripts about versions and floors under wrong clocks. See sim_play.h. */
#include "storage/object/feed/feed.h"
#include "tests/sim/sim_play.h"

#define YEAR_MS (365 * 86400000ll)
#define LAST_VERSION_MS (VERSION_HLC_MAX >> VERSION_HLC_SHIFT)
#define SWEEP_MS 25000 /* enough for any holder to resolve a row */

static void set_clocks(int64_t skew_ms) {
  for (unsigned i = 0; i < play.s->host_count; i++) play.s->hosts[i].skew_ms = skew_ms;
}

static bool succeeds(const struct sim_op *op) {
  return op->ended && op->err == 0;
}

static size_t entries(unsigned name, enum store_table table) {
  return drive(name)->disk->tables[table].count;
}

/* All clocks are a year ahead for one PUT of this key. */
static void put_in_leap(unsigned key, unsigned at) {
  set_clocks(YEAR_MS);
  (void)run(prepare(OP_PUT, key, ""), at);
  set_clocks(0);
}

/* ---- versions ---- */

/* Only A has the row, and the next version must go above it at the others. */
static void lone_row_of_leap(void) {
  fail(PEER_ACCEPT, B | C);
  put_in_leap(0, A);
  ungate(1);
  expect(succeeds(ask(OP_PUT, A)), "a row from the future blocks its key");
}

static void sweep_after_leap(void) {
  fail(PEER_ACCEPT, A | C);
  put_in_leap(0, B);
  ungate(1);
  pass(SWEEP_MS);
  expect(entries(B, STORE_UNDECIDED) == 0, "the sweep takes a row from the future for young");
}

static void leap_to_last_version(void) {
  set_clocks((int64_t)(LAST_VERSION_MS - 1000 - sim_wall_ms(play.s, host(A))));
  ask(OP_PUT, A);
  set_clocks(0);
  expect(succeeds(ask(OP_PUT, A)), "a wrong clock has used up the versions");
}

/* ---- floors ---- */

static void purge_after_leap(void) {
  put_in_leap(0, A);
  ask(OP_DELETE, A);
  pass(PURGE_MS);
  expect(entries(A, STORE_PURGE) == 0, "a deletion after a leap is not purged");
}

/* A much higher version of another key does not make this one old. */
static void slow_put_across_leap(void) {
  gate(GATE_HOLD, PEER_ACCEPT, A, B | C);
  fail(PEER_UNDECIDED, ALL);
  const struct sim_op *slow = ask(OP_PUT, A);
  put_in_leap(1, B);
  pass(play.s->purge_after_ms / 2);
  expect(entries(B, STORE_ROWS) > 0 && !slow->ended, "the second PUT has not overtaken the first");
  fail(PEER_PROMISE, ALL); /* No recovery hides a refusal. */
  release(A);
  expect(succeeds(slow), "a floor refuses a write that is younger than purge_after");
}

/* Only C's floor is in the future, and B's gateway does not read from C. */
static void floor_out_of_sight(void) {
  fail(PEER_UNDECIDED, ALL);
  fail(PEER_READ, C);
  fail(PEER_REPAIR, ALL);
  fail(PEER_ACCEPT, A | B);
  put_in_leap(1, C);
  ungate(1);
  pass(PURGE_MS);
  const size_t before = entries(C, STORE_ROWS);
  ask(OP_PUT, B);
  expect(entries(C, STORE_ROWS) > before, "a floor that the gateway has not read refuses a PUT");
}

/* A's vote must stay while the ACCEPT to B is on its way, however high the versions have become. */
static void young_row_rots(void) {
  fail(PEER_UNDECIDED, ALL);
  gate(GATE_HOLD, PEER_ACCEPT, A, B | C);
  ask(OP_PUT, A);
  drive(A)->disk->tables[STORE_ROWS].entries[0].value[50] ^= 1;
  drive(A)->rotten = true;
  put_in_leap(1, B);
  const size_t before = entries(A, STORE_ROWS);
  repair_scrub_rotten(play.s, true);
  pass(PURGE_MS);
  expect(entries(A, STORE_ROWS) == before, "the heal drops a row whose write is under way");
}

/* ---- uploads ---- */

static void upload_after_leap(void) {
  put_in_leap(1, A);
  rejoin(C);
  (void)begin_upload();
  expect(!upload_may_have_trace(), "a drive abstains on an upload that began after its return");
}

static void end_of_upload_is_read(void) {
  const struct slice key = begin_upload();
  (void)outcome(upload_abort_start(layer(A), &play.s->bucket, key, &play.upload, told, nullptr));
  expect(upload_may_have_trace(), "the gateway has not read the end of the upload");
  expect(succeeds(ask(OP_PUT, A)), "the end of an upload has used up the versions");
}

/* ---- the feed ---- */

static void killed(void *arg, const struct object_kill_result *result) {
  told(arg, result->err);
}

static void change_is_ready(void *arg) {}

/* A client deletes a version that never was. Its id reaches A's feed, and a consumer reads it. */
static void absent_version_far_ahead(void) {
  struct sim *s = play.s;
  const struct version far = {.hlc = VERSION_HLC_MAX - 1};
  const struct object_version version = {.op_id = version_as_id(&far)};
  struct byte_writer w = {.max = FEED_NOTE_BYTES_MAX};
  struct feed *feed;
  feed_note_put(&w, &(struct feed_note){.kind = FEED_CREATED,
                                        .bucket = bucket_identity(&s->bucket.uuid),
                                        .bucket_name = slice_str(s->bucket.name)});
  feed_note_put_want(&w, &(struct feed_want){SLICE_LIT("consumer"), false, 10});
  const struct object_kill_note note = {slice_of(w.data, w.len), .absent_counts = true};
  fail(PEER_ACCEPT, B | C);
  (void)outcome(object_kill_noted_start(layer(A), &s->bucket, slice_str(s->keys[0]), &version, note,
                                        killed, nullptr));
  ungate(1);
  byte_writer_free(&w);
  expect(entries(A, STORE_FEED) > 0, "the deletion has left no entry in the feed");
  const struct feed_args args = {"consumer", 0, change_is_ready, nullptr};
  SIM_CHECK(feed_open(layer(A), &args, &feed) == 0);
  pass(PURGE_MS);
  feed_close(feed);
  expect(succeeds(ask(OP_PUT, A)), "a client's id has used up the versions");
}

const struct sim_script scripts_of_clocks[] = {
    SCRIPT(lone_row_of_leap, "1+2", 60000),
    SCRIPT(sweep_after_leap, "1+2", 60000),
    SCRIPT(leap_to_last_version, "1+2", 1000),
    SCRIPT(purge_after_leap, "1+2", 1000),
    SCRIPT(slow_put_across_leap, "1+2", 60000),
    SCRIPT(floor_out_of_sight, "1+2", 1000),
    SCRIPT(young_row_rots, "1+2", 60000),
    SCRIPT(upload_after_leap, "1+2", 1000),
    SCRIPT(end_of_upload_is_read, "1+2", 60000),
    SCRIPT(absent_version_far_ahead, "1+2", 1000),
    {0},
};
