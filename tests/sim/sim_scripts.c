/* sim_scripts.c: scripts about the heal and the purge of a key. See sim_play.h. */
#include "codec/sum/crc32c.h"
#include "storage/drive/chunk/chunk_file.h"
#include "storage/object/doc/doc.h"
#include "storage/object/quorum/settle.h"
#include "tests/sim/sim_play.h"
#include "tests/sim/sim_quota.h"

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

static void poll_before_commit(void) {
  fail(PEER_ACCEPT, C);
  fail(PEER_COMMIT, ALL);
  ask(OP_PUT, A);
  expect(!repair_says_whole(play.s), "the poll says whole while a drive lacks a chunk");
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

/* ---- heal ---- */

static void keep_chunks_inline(void) {
  play.s->inline_max = 65536;
  for (unsigned name = A; name <= C; name <<= 1) layer(name)->inline_max_bytes = play.s->inline_max;
}

/* Flips a bit of the drive's only chunk, and makes the unit's CRC fit. */
static void forge_chunk(unsigned name) {
  const struct disk_table *chunks = &drive(name)->disk->tables[STORE_INLINE];
  struct id128 data_id;
  SIM_CHECK(chunks->count == 1);
  const struct disk_entry *e = chunks->entries;
  uint8_t *unit = e->value + 1 + 8 * (size_t)e->value[0];
  memcpy(data_id.bytes, e->key, sizeof data_id);
  unit[0] ^= 1;
  store_be32(e->value + 5,
             unit_crc(&data_id, e->key[sizeof data_id], 0, unit, load_be32(e->value + 1)));
}

static void source_is_forged(void) {
  keep_chunks_inline();
  fail(ANY_VERB, C);
  ask(OP_PUT, A);
  forge_chunk(A);
  ungate(1);
  pass(10000);
  expect(drive(C)->disk->tables[STORE_INLINE].count == 1, "the sound source is not found");
  forge_chunk(A);
}

static void overwrite_is_missed(void) {
  keep_chunks_inline();
  ask(OP_PUT, A);
  fail(PEER_ACCEPT, C);
  ask(OP_PUT, A);
}

/* 2+1: a reader reports B's sound chunk while nothing could be rebuilt. */
static void false_report_of_damage(void) {
  struct sim *s = play.s;
  struct slice key = slice_str(s->keys[0]);
  ask(OP_PUT, A);
  host_crash(host(C), false, UINT64_MAX);
  const struct disk_table *tables = drive(B)->disk->tables;
  const struct disk_entry *row = tables[STORE_ROWS].entries;
  struct version ver = keys_get_version(row->key + row->key_len - KEYS_VERSION_BYTES);
  struct key_place place = object_layer_place(layer(A), s->bucket.pool, &s->bucket.uuid, key);
  commit_send_damage(layer(A), &place, key, &ver, B);
  pass(10000);
  expect(tables[STORE_HEAL].count == 0, "a sound chunk counts as lost");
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

/* C misses the tombstone, and no queue says so, as on the drives of 0.1.0. */
static void delete_behind_c(void) {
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
}

static void repair_after_survey(void) {
  hold_repair_of_put();
  fail(PEER_PURGE, C);
  delete_behind_c();
  release(C);
  get_without(A);
}

static void tombstone_is_unqueued(void) {
  ask(OP_PUT, A);
  fail(PEER_REPAIR, C);
  delete_behind_c();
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

/* B lacks the older version, and C's reply ends above it because C has missed the kill. */
static void version_below_a_kill(void) {
  struct sim *s = play.s;
  s->versioned = s->kills = true;
  s->bucket.versioning = VERSIONING_ENABLED;
  fail(PEER_REPAIR, ALL);
  fail(PEER_ACCEPT, B);
  ask(OP_PUT, A);
  ungate(1);
  ask(OP_PUT, A);
  fail(PEER_ACCEPT, C);
  struct sim_op *kill = prepare(OP_KILL, 0, "");
  kill->marker = s->versions[1].id;
  (void)run(kill, A);
  ungate(1);
  expect(get_without(A)->err == 0, "the version below a killed one is not found");
}

/* Writes so many versions of a key whose replies will have room for one mark. */
static void versions_with_thin_replies(unsigned count) {
  struct sim *s = play.s;
  s->versioned = s->kills = true;
  s->bucket.versioning = VERSIONING_ENABLED;
  for (unsigned i = 0; i < s->drive_count; i++) s->drives[i].drive->marks_max = 1;
  while (count--) ask(OP_PUT, A);
}

static void kill_version(unsigned index) {
  struct sim_op *kill = prepare(OP_KILL, 0, "");
  kill->marker = play.s->versions[index].id;
  expect(run(kill, A)->err == 0, "a version cannot be killed");
}

/* C has missed a kill, and B's reply leaves that mark out. */
static void mark_is_left_out(void) {
  versions_with_thin_replies(3);
  fail(PEER_REPAIR, ALL);
  fail(PEER_ACCEPT, C);
  kill_version(1);
  ungate(1);
  kill_version(2);
  (void)get_without(A);
}

/* Only C has the newest row. RESOLVE must not bury it under a proposal above the marks. */
static void dead_row_above_marks(void) {
  versions_with_thin_replies(2);
  fail(PEER_ACCEPT, A | B);
  ask(OP_PUT, A);
  ungate(1);
  kill_version(1);
  const struct bucket_info *bucket = &play.s->bucket;
  const struct slice key = slice_str(play.s->keys[0]);
  outcome(object_resolve_start(layer(A), bucket->pool, &bucket->uuid, key, nullptr, told, nullptr));
  pass(500);
  expect(!drive(C)->disk->tables[STORE_UNDECIDED].count, "a dead row has outlived RESOLVE");
}

/* Only C has the first attempt, on top. A second one beneath the older version would not tell a
 * list without B that the first is dead. */
static void twin_on_a_silent_drive(void) {
  play.s->versioned = true;
  play.s->bucket.versioning = VERSIONING_ENABLED;
  ask(OP_PUT, A);
  struct sim_op *first = prepare(OP_DELETE, 0, ""), *second = prepare(OP_DELETE, 0, "");
  first->foreign = second->foreign = first->id + 1;
  first->twinned = second->twinned = second->sinks = true;
  fail(PEER_ACCEPT, A | B);
  (void)run(first, A);
  ungate(1);
  fail(ANY_VERB, C);
  (void)run(second, A);
  ungate(1);
  fail(ANY_VERB, B);
  expect(ask(OP_LISTV, A)->err == 0, "the versions cannot be listed");
}

/* Only A has this version, and its ACCEPT to B is on its way. */
static void version_hangs(void) {
  play.s->versioned = true;
  play.s->bucket.versioning = VERSIONING_ENABLED;
  gate(GATE_HOLD, PEER_ACCEPT, ALL, B);
  fail(PEER_ACCEPT, C);
  ask(OP_PUT, A);
  ungate(2);
}

/* A conditional write proves the version dead. The sweep sees less, and stores it below that
 * write. */
static void accept_of_revived_row(void) {
  version_hangs();
  fail(PEER_PROMISE, A);
  put_if("!", C);
  ungate(1);
  fail(PEER_READ, C);
  pass(20000);
}

static void accept_without_promise(void) {
  version_hangs();
  ask(OP_PUT, C);
  fail(PEER_PROMISE, B);
  fail(PEER_REPAIR, ALL);
  pass(20000);
  release(A);
  fail(PEER_LIST, B);
  ask(OP_LISTV, C);
}

static bool object_is_proposed(void) {
  list_foreach(it, &host(A)->gateway->flights) {
    const struct peer_request *req = &container_of(it, struct sim_flight, link)->req;
    if (req->verb == PEER_ACCEPT && id128_eq(&req->bucket, &play.s->bucket.uuid)) return true;
  }
  return false;
}

static void completed_again(void *arg, const struct upload_complete_result *result) {
  told(nullptr, result->err);
}

/* The register stays, and no drive drops the parts. The client asks again after a later write. */
static void complete_after_overwrite(void) {
  struct sim_op *op = prepare(OP_PUT, 0, "");
  play.s->uploads = op->in_parts = true;
  fail(PEER_COMMIT, ALL);
  client_start(op, host(A));
  while (!op->ended && !object_is_proposed() && sim_next(play.s)) continue;
  pass(1);
  gate(GATE_FAIL, PEER_ACCEPT, A, ALL);
  pass(1000);
  ask(OP_GET, B);
  ask(OP_PUT, B);
  ungate(1);
  (void)outcome(upload_complete_by(op, op, completed_again));
}

/* 2+1: B has the only chunk in reach, and A, which may have another, is silent. */
static void undecodable_row_waits(void) {
  play.s->versioned = true;
  play.s->bucket.versioning = VERSIONING_ENABLED;
  fail(PEER_STAGE, C);
  fail(PEER_ACCEPT, A);
  ask(OP_PUT, B);
  fail(ANY_VERB, A);
  pass(30000);
  expect(drive(B)->disk->tables[STORE_UNDECIDED].count == 1, "every sweep adds a row");
}

/* Only A accepts the object, and the sweep discards it. */
static void dead_object_keeps_parts(void) {
  struct sim_op *op = prepare(OP_PUT, 0, "");
  play.s->uploads = op->in_parts = true;
  op->tries = 3; /* The client does not ask again. */
  client_start(op, host(A));
  while (!op->ended && !object_is_proposed() && sim_next(play.s)) continue;
  fail(PEER_ACCEPT, B | C);
  pass(PURGE_MS);
  expect(drive(A)->disk->tables[STORE_ROWS].count == drive(B)->disk->tables[STORE_ROWS].count,
         "a drive has dropped the parts of an upload that can still be completed");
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

static void register_found(void *arg, int err, struct slice text, const char *etag) {
  told(arg, err);
}

static void kill_first_version(void) {
  struct sim_op *kill = prepare(OP_KILL, 0, "");
  kill->marker = play.s->versions[0].id;
  (void)run(kill, A);
}

/* The first kill fails, because no drive gets the mark. */
static void kill_of_locked_version(void) {
  struct sim *s = play.s;
  struct id128 set = version_registers_of(&s->bucket.uuid);
  uint8_t bytes[KEY_BYTES_MAX];
  s->versioned = s->kills = true;
  s->bucket.versioning = VERSIONING_ENABLED;
  ask(OP_PUT, A);
  struct slice key = slice_of(bytes, upload_key(slice_str(s->keys[0]), &s->versions[0].id, bytes));
  (void)outcome(doc_write_start(layer(A), &set, key, SLICE_LIT("lock"), nullptr, told, nullptr));
  fail(PEER_ACCEPT, ALL);
  play.gates[0].spares_system = true;
  kill_first_version();
  ungate(1);
  pass(PURGE_MS);
  expect(outcome(doc_read_start(layer(A), &set, key, register_found, nullptr)) == 0,
         "a version that lives has lost its lock");
  kill_first_version();
  pass(PURGE_MS);
  expect(outcome(doc_read_start(layer(A), &set, key, register_found, nullptr)) == ERR_NO_SUCH_KEY,
         "the register of a killed version stays");
}

/* ---- uploads and buckets ---- */

static void part_put(void *arg, const struct object_put_result *result) {
  told(arg, result->err);
}

static void part_after_purge(void) {
  struct object_put *put;
  struct upload_part_args part = {
      .bucket = &play.s->bucket, .key = begin_upload(), .upload = &play.upload, .number = 1};
  (void)outcome(upload_abort_start(layer(A), part.bucket, part.key, part.upload, told, nullptr));
  pass(PURGE_MS);
  expect(outcome(upload_part_start(layer(A), &part, part_put, nullptr, &put)) < 0,
         "a part of an aborted upload is acknowledged");
}

static void trace_after_rejoin(void) {
  (void)begin_upload();
  rejoin(C);
  expect(upload_may_have_trace(), "a drive that has lost its traces says that there was none");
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

static void move_bucket(void) {
  play.s->migrates = play.s->calm = true; /* Clients know the newest instance. */
  migrate_open(play.s);
  migrate_order(host(A));
}

/* The copy begins while A has a row that the sweep will discard. */
static void dead_row_in_move(void) {
  fail(PEER_ACCEPT, B | C);
  ask(OP_PUT, A);
  ungate(1);
  move_bucket();
  migrate_settle(play.s);
  pass(PURGE_MS);
  expect(ask(OP_GET, A)->err == ERR_NO_SUCH_KEY, "a write that was discarded is back");
}

static void read_of_old_instance(void) {
  struct sim *s = play.s;
  ask(OP_PUT, A);
  move_bucket();
  pass(PURGE_MS);
  ask(OP_PUT, A);
  struct bucket_info present = s->bucket;
  s->bucket = s->last_instance;
  expect(ask(OP_GET, A)->err == ERR_UNAVAILABLE, "a read of the old instance misses a later write");
  s->bucket = present;
}

const struct sim_script scripts_of_keys[] = {
    SCRIPT(gateway_dies_before_straggler, "1+2", 1000),
    SCRIPT(only_flag_is_lost, "1+2", 1000),
    SCRIPT(poll_before_commit, "1+2", 1000),
    SCRIPT(two_damaged_chunks, "2+1", 1000),
    SCRIPT(repair_after_purge, "1+2", 1000),
    SCRIPT(repair_after_survey, "1+2", 1000),
    SCRIPT(accepts_after_tidy, "1+2", 60000),
    SCRIPT(clock_runs_ahead, "1+2", 8000),
    SCRIPT(version_below_a_kill, "1+2", 60000),
    SCRIPT(mark_is_left_out, "1+2", 60000),
    SCRIPT(dead_row_above_marks, "1+2", 60000),
    SCRIPT(twin_on_a_silent_drive, "1+2", 60000),
    SCRIPT(accept_of_revived_row, "1+2", 60000),
    SCRIPT(accept_without_promise, "1+2", 60000),
    SCRIPT(complete_after_overwrite, "1+2", 60000),
    SCRIPT(null_killed_behind_a_drive, "1+2", 1000),
    SCRIPT(read_across_purge, "1+2", 1000),
    SCRIPT(promise_across_purge, "1+2", 1000),
    SCRIPT(part_after_purge, "1+2", 1000),
    SCRIPT(trace_after_rejoin, "1+2", 1000),
    SCRIPT(deleting_is_forgotten, "2+2", 60000),
    SCRIPT(source_is_forged, "1+2", 1000),
    SCRIPT(overwrite_is_missed, "1+2", 1000),
    SCRIPT(false_report_of_damage, "2+1", 1000),
    SCRIPT(tombstone_is_unqueued, "1+2", 1000),
    SCRIPT(kill_of_locked_version, "1+2", 1000),
    SCRIPT(undecodable_row_waits, "2+1", 60000),
    SCRIPT(dead_object_keeps_parts, "1+2", 60000),
    SCRIPT(dead_row_in_move, "1+2 to 2+2", 1000),
    SCRIPT(read_of_old_instance, "1+2 to 2+2", 1000),
    SCRIPT(quota_race, "2+1", 60000),
    {0},
};
