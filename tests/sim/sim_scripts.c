/* sim_scripts.c: scripts about the heal and the purge of a key. See sim_play.h. */
#include "storage/drive/chunk_file.h"
#include "storage/object/upload/trace.h"
#include "tests/sim/sim_play.h"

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
  make_bucket();
  fail(PEER_BUCKET, A | B);
  ask(OP_RMBUCKET, A);
  fail(PEER_BUCKET, ALL);
  fail(PEER_WORK, D);
  rejoin(C);
  ask(OP_PUT, A);
}

const struct sim_script scripts_of_keys[] = {
    SCRIPT(gateway_dies_before_straggler, "1+2", 1000),
    SCRIPT(only_flag_is_lost, "1+2", 1000),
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
    {0},
};
