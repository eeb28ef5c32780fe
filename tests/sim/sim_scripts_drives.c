/* sim_scripts_drives.c: scripts about drives that return and slots that move. See sim_play.h. */
#include "storage/drive/chunk/chunk_file.h"
#include "storage/protocol/layout.h"
#include "storage/protocol/slots.h"
#include "storage/protocol/upload_key.h"
#include "tests/sim/sim_play.h"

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

/* C goes back to a copy from before both promises, and votes again without a rejoin. */
static void promise_before_trust(void) {
  struct sim_drive *d = drive(C);
  layer(A)->inline_max_bytes = layer(B)->inline_max_bytes = play.s->inline_max = 65536;
  put_other_key(); /* A drive without rows is not trusted. */
  struct disk *copy = disk_copy(d->disk);
  sleep_with_promises("!", B);
  sleep_with_promises("!", A);
  drive_shut(d);
  disk_free(d->disk);
  d->disk = copy;
  d->trusted = true;
  drive_start(d);
  d->trusted = false;
  expect(d->drive && drive_votes(d->drive), "a trusted drive does not vote");
  for (unsigned at = A; at <= B; at <<= 1) run(prepare(OP_PUT, 1, ""), at); /* the new epoch */
  release(B);
}

/* Starts the drive on another disk, and returns the one that it had. */
static struct disk *swap_disk(struct sim_drive *d, struct disk *disk) {
  drive_shut(d);
  struct disk *before = d->disk;
  d->disk = disk;
  drive_start(d);
  return before;
}

/* 2+1: a copy of C votes for a row whose COMMIT is lost. The original has the higher serial, from
 * transactions that no host remembers. Returns the original. */
static struct disk *copy_votes(void) {
  struct sim_drive *d = drive(C);
  ask(OP_PUT, A);
  pass(1000);
  struct disk *copy = disk_copy(d->disk);
  const struct drive_serial heard = d->serial;
  for (unsigned boots = 0; boots < 10; boots++) (void)swap_disk(d, d->disk);
  const uint64_t original_serial = d->serial.number;
  d->serial = heard;
  struct disk *original = swap_disk(d, copy);
  fail(PEER_UNDECIDED, ALL);
  fail(PEER_COMMIT, ALL);
  expect(ask(OP_PUT, A)->err == 0, "the copy does not vote");
  expect(d->serial.number < original_serial, "the copy's serial has passed the original's");
  return original;
}

static void original_rejoins(void) {
  ask(OP_GET, C);
  ungate(2);
  pass(8000);
  expect(drive_votes(drive(C)->drive), "the original does not rejoin");
}

static void copy_dies_before_commit(void) {
  disk_free(swap_disk(drive(C), copy_votes()));
  original_rejoins();
}

/* The original tells the hosts its serial, and dies before it has recorded its loss. It sends a
 * HELLO before it knows what the hosts remember, and a PONG afterwards. */
static void original_dies(bool after_hello) {
  struct sim_drive *d = drive(C);
  struct disk *original = copy_votes();
  const struct drive_serial known = d->serial;
  if (after_hello) d->serial = (struct drive_serial){0};
  disk_free(swap_disk(d, original));
  const struct slice boots = after_hello ? drive_boots(d->drive) : SLICE_LIT("");
  d->serial = drive_serial_to_remember(known, drive_serial_to_tell(d->drive), boots);
  (void)swap_disk(d, d->disk);
  original_rejoins();
}

static void original_dies_after_hello(void) {
  original_dies(true);
}

static void original_dies_after_pong(void) {
  original_dies(false);
}

/* C needs both others, and A fails every third page. */
static void source_stumbles(void) {
  play.s->page_entries = 1;
  ask(OP_PUT, A);
  put_other_key();
  gate(GATE_FAIL, PEER_WORK, C, A);
  play.gates[0].lets_pass = 2;
  rejoin(C);
}

/* The host's repair goes on, as after `kofn drive check`. */
static void renew_index(unsigned name) {
  struct sim_drive *d = drive(name);
  drive_shut(d);
  for (enum store_table t = 0; t < STORE_TABLE_COUNT; t++) disk_lose_table(d->disk, t);
  drive_format_in(d, true);
  drive_start(d);
  pass(15000);
}

/* A new index numbers its scrubs anew. The owed one must still know the newest buckets. */
static void scrub_number_repeats(void) {
  struct sim *s = play.s;
  for (unsigned name = A; name <= D; name <<= 1) renew_index(name);
  make_bucket();
  name_hosts();
  ask(OP_PUT, A);
  SIM_CHECK(s->failed || disk_file_count(drive(C)->disk) == 1);
  container_of(drive(C)->disk->files.next, struct disk_file, link)
      ->data[chunk_unit_offset(0, 4096)] ^= 1;
  renew_index(C);
}

static void rot_row(unsigned name) {
  drive(name)->disk->tables[STORE_ROWS].entries[0].value[50] ^= 1;
  drive(name)->rotten = true;
}

static void rotten_source(void) {
  ask(OP_PUT, A);
  rot_row(A);
  drive(C)->loses_index = true;
  host_crash(host(C), false, 100 * SIM_MS);
}

/* 2+2: two drives cannot read a row that has been superseded. */
static void rotten_twice(void) {
  ask(OP_PUT, A);
  rot_row(A);
  rot_row(B);
  ask(OP_PUT, C);
}

/* 1+2: B copies such a row as unreadable, so W drives have one. */
static void rot_is_overwritten(void) {
  ask(OP_PUT, A);
  rot_row(A);
  ask(OP_PUT, C);
  rejoin(B);
}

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

/* A newer row of the key may be decided only after the tranche, and this one must wait for it. */
static void undecided_row_moves(void) {
  fail(PEER_COMMIT, ALL);
  play.gates[0].spares_system = true;
  ask(OP_PUT, A);
  move_to(D);
  pass(PURGE_MS);
  expect(!play.s->placement->moves[play.s->bucket.pool], "a tranche waits for a row to be decided");
  expect(drive(D)->disk->tables[STORE_UNDECIDED].count, "a heal has flagged an undecided row");
}

/* 2+1: only B has the row. D doubts it, and must assume that A has a chunk during the tranche. */
static void dead_row_in_tranche(void) {
  fail(PEER_STAGE, C);
  fail(PEER_ACCEPT, A);
  ask(OP_PUT, B);
  ungate(2);
  fail(PEER_VERIFY, A);
  fail(PEER_PROMISE, ALL);
  play.gates[1].spares_system = true;
  fail(PEER_WORK, A);
  move_to(D);
  renew_index(A);
  ungate(2);
  size_t rows = drive(B)->disk->tables[STORE_UNDECIDED].count;
  pass(60000);
  expect(drive(B)->disk->tables[STORE_UNDECIDED].count <= rows, "every sweep adds a row");
}

/* The register has been purged, so no row says that the upload is over. */
static void end_upload(void) {
  struct sim_op *op = prepare(OP_PUT, 0, "");
  play.s->uploads = op->in_parts = true;
  run(op, A);
  pass(PURGE_MS);
  fail(PEER_SURVEY, ALL);
  ask(OP_PUT, A);
}

static void upload_end_moves(void) {
  end_upload();
  move_to(D);
  const struct disk_table *t = &drive(D)->disk->tables[STORE_PROMISED];
  bool over = false;
  for (size_t i = 0; i < t->count; i++) over = over || load_be64(t->entries[i].value) == UINT64_MAX;
  expect(over, "a new drive would take stray parts of an upload that is over");
}

/* A has the end without a reminder, as after a DISCARD with OVER. */
static void told_end_is_evicted(void) {
  play.s->page_entries = 1;
  end_upload();
  disk_lose_table(drive(A)->disk, STORE_PURGE);
  move_to(D);
}

static int apply(unsigned name, const struct peer_request *req) {
  struct peer_reply reply;
  sim_at = host(name);
  SIM_CHECK(drive_batch_begin(drive(name)->drive) == 0);
  drive_batch_apply(drive(name)->drive, req, &reply);
  SIM_CHECK(drive_batch_commit(drive(name)->drive) == 0);
  pass(PURGE_MS);
  return reply.err;
}

static int tell_second_instance(unsigned name, enum bucket_state state, uint64_t hlc) {
  return apply(name, &(struct peer_request){.verb = PEER_BUCKET,
                                            .epoch = PLACEMENT_EPOCH_FIRST,
                                            .bucket = instance_uuid(&play.s->bucket.uuid, 1),
                                            .set_bucket.state = state,
                                            .ver = {hlc, 1}});
}

/* A register that has lost writes sends old states under new versions. */
static void register_goes_back(void) {
  SIM_CHECK(tell_second_instance(A, BUCKET_ACTIVE, 1) == 0);
  expect(tell_second_instance(A, BUCKET_FILLING, 2) < 0,
         "an instance that has served is filled again");
  SIM_CHECK(tell_second_instance(A, BUCKET_MOVED, 3) == 0);
  expect(tell_second_instance(A, BUCKET_ACTIVE, 4) < 0, "an emptied instance answers again");
}

/* D has emptied an instance when a tranche brings it the end of an upload there. */
static void end_comes_late(void) {
  uint8_t key[KEY_BYTES_MAX];
  const struct id128 upload = {{1}}, instance = instance_uuid(&play.s->bucket.uuid, 1);
  const struct peer_request end = {.verb = PEER_REPAIR,
                                   .repair = {.op = REPAIR_UPLOAD, .upload_is_over = true},
                                   .epoch = epoch_in_tranche(PLACEMENT_EPOCH_FIRST, 1),
                                   .bucket = space_uuid(&instance, SPACE_UPLOADS),
                                   .key = slice_of(key, upload_key(SLICE_LIT("k0"), &upload, key))};
  SIM_CHECK(tell_second_instance(D, BUCKET_MOVED, 1) == 0 && apply(D, &end) == 0);
}

static void keep_chunks_in_index(void) {
  play.s->inline_max = PEER_INLINE_BYTES_MAX;
  for (unsigned name = A; name <= D; name *= 2) layer(name)->inline_max_bytes = play.s->inline_max;
}

/* A's chunk rots in the trash. */
static void slot_returns_to_rot(void) {
  keep_chunks_in_index();
  ask(OP_PUT, A);
  move_to(D);
  const struct disk_table *t = &drive(A)->disk->tables[STORE_INLINE];
  for (struct disk_entry *e = t->entries; e < t->entries + t->count; e++)
    if (e->value_len > play.s->values[1].size) e->value[e->value_len / 2] ^= 1;
  move_to(A);
}

/* Only B has the row, and cannot read it. A could say that it was never acknowledged. */
static void rot_beside_silent_former(void) {
  fail(PEER_UNDECIDED, ALL);
  fail(PEER_ACCEPT, A | C);
  ask(OP_PUT, B);
  ungate(1);
  rot_row(B);
  fail(PEER_INSTALL, A);
  move_to(D);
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

/* Only the list of buckets tells the pool of these rows. The slot leaves A and comes back. */
static void moves_in_second_pool(void) {
  make_bucket();
  name_hosts();
  ask(OP_PUT, A);
  put_other_key();
  move_to(D);
  ask(OP_DELETE, B);
  pass(PURGE_MS);
  move_to(A);
  get_without(B);
  ask(OP_PUT, A);
  rejoin(C);
}

/* The last chunk of an acknowledged write is at the former drive, and no drive has its flag. */
static void vote_without_chunk(void) {
  keep_chunks_in_index(); /* B loses its chunk with its index. */
  fail(PEER_COMMIT, ALL);
  fail(PEER_ACCEPT, C);
  ask(OP_PUT, A);
  ungate(1);
  move_to(D);
  rejoin(B);
  ask(OP_GET, C);
}

/* 2+1: two chunks are damaged in one stripe. */
static void lost_in_tranche(void) {
  ask(OP_PUT, A);
  for (unsigned name = A; name <= B; name++)
    container_of(drive(name)->disk->files.next, struct disk_file, link)->data[CHUNK_HEADER_BYTES] ^=
        1;
  move_to(D);
  pass(20000);
  expect(!layout_slots_left(play.s->placement), "a lost object holds up the tranche");
  ask(OP_DELETE, C);
}

/* ---- fewer than R drives are left ---- */

static void lose(unsigned names) {
  slots_foreach(i, names) {
    drive(1u << i)->loses_index = true;
    host_crash(host(1u << i), false, 100 * SIM_MS);
  }
  pass(8000);
}

static void written_off(struct peer_call *call) {
  told(nullptr, call->reply.err);
  peer_call_release(call);
}

static void write_off(unsigned names) {
  static struct peer_call call;
  slots_foreach(i, names) {
    if (play.s->failed) return;
    call = (struct peer_call){
        .req = {.verb = PEER_MAINTAIN, .maintain.op = MAINTAIN_WRITE_OFF, .timeout_ms = 1000},
        .done = written_off};
    peer_send(layer(1u << i)->peers[drive(1u << i)->index], &call);
    expect(outcome(0) == 0, "the drive is not written off");
  }
  pass(15000);
}

static bool votes(unsigned name) {
  return drive(name)->drive && drive_votes(drive(name)->drive);
}

/* A alone has the acknowledged write, and no flag. */
static void two_of_three_lost(void) {
  ask(OP_PUT, A);
  fail(PEER_UNDECIDED, ALL);
  fail(PEER_COMMIT, ALL);
  ask(OP_PUT, A);
  lose(B | C);
  ungate(2);
  write_off(B);
  expect(!votes(B) && !votes(C), "a drive rejoins below R without a person's word");
  write_off(C);
  expect(get_without(A)->err == 0, "the survivor's object is not read");
}

/* Only A and C have the second write. */
static void survivor_is_away(void) {
  ask(OP_PUT, A);
  fail(PEER_REPAIR, B);
  fail(PEER_ACCEPT, B);
  ask(OP_PUT, A);
  ungate(1);
  fail(ANY_VERB, A);
  lose(C);
  write_off(C);
  ask(OP_GET, C);
}

/* Two holders are lost while the slot of the third moves, and the buckets cannot be listed. */
static void loss_in_tranche(void) {
  make_bucket();
  name_hosts();
  ask(OP_PUT, A);
  gate(GATE_FAIL, PEER_INSTALL, D, ALL);
  move_to(D);
  lose(B | C);
  ungate(1);
  write_off(B | C);
  pass(20000);
  expect(get_without(D)->err == 0, "the former drive's object is not read");
}

/* Only the former drive of a slot is left. */
static void former_drive_is_last(void) {
  ask(OP_PUT, A);
  gate(GATE_FAIL, PEER_INSTALL, D, ALL);
  move_to(D);
  lose(B | C | D);
  write_off(B | C | D);
  ask(OP_GET, C);
  ungate(1);
  pass(20000);
  expect(get_without(D)->err == 0, "the former drive's object is not read");
}

/* 2+4: F is out of service, and E begins its rejoin only after the faults have stopped. Every
 * gateway reads as soon as the new epoch is open, and again when the old one is retired. */
static void late_rejoin(void) {
  struct sim *s = play.s;
  ask(OP_PUT, A);
  drive(F)->out = drive(F)->may_break = true;
  drive_shut(drive(F));
  fail(PEER_INSTALL, ALL);
  drive(E)->loses_index = true;
  host_crash(host(E), false, 100 * SIM_MS);
  pass(8000);
  calm_down(s);
  ungate(1);
  const uint64_t epoch = drive_epoch(drive(A)->drive);
  for (unsigned ms = 0; ms < 60000 && drive_epoch(drive(A)->drive) == epoch; ms++) pass(1);
  pass(10);
  for (unsigned round = 0; round < 2; round++) {
    for (unsigned at = A; at <= F; at <<= 1) final_op(s, OP_GET, 0, host(at), "during a rejoin");
    pass(SIM_EPOCH_GRACE_MS);
  }
  expect(drive_votes(drive(E)->drive), "the drive does not rejoin");
}

const struct sim_script scripts_of_drives[] = {
    SCRIPT(ack_of_former_life, "1+2", 60000),
    SCRIPT(chosen_without_flag, "1+2", 60000),
    SCRIPT(dead_row_is_copied, "1+2", 60000),
    SCRIPT(promise_of_former_life, "1+2", 60000),
    SCRIPT(promise_before_trust, "1+2", 60000),
    SCRIPT(copy_dies_before_commit, "2+1", 60000),
    SCRIPT(original_dies_after_hello, "2+1", 60000),
    SCRIPT(original_dies_after_pong, "2+1", 60000),
    SCRIPT(old_layout_reads, "1+2 of 4", 60000),
    SCRIPT(former_drive_is_cut_off, "2+2 of 6", 60000),
    SCRIPT(list_before_arrival, "1+2 of 4", 60000),
    SCRIPT(undecided_row_moves, "2+1 of 5", 60000),
    SCRIPT(dead_row_in_tranche, "2+1 of 5", 60000),
    SCRIPT(rotten_twice, "2+2", 1000),
    SCRIPT(upload_end_moves, "1+2 of 4", 1000),
    SCRIPT(told_end_is_evicted, "1+2 of 4", 1000),
    SCRIPT(end_comes_late, "1+2 of 4", 1000),
    SCRIPT(slot_returns_to_rot, "1+2 of 4", 1000),
    SCRIPT(rot_beside_silent_former, "1+2 of 4", 1000),
    SCRIPT(rot_is_overwritten, "1+2 of 4", 1000),
    SCRIPT(register_goes_back, "1+2", 1000),
    SCRIPT(chunk_stays_behind, "2+1 of 5", 60000),
    SCRIPT(former_drive_forgets, "1+2 of 4", 60000),
    SCRIPT(moves_in_second_pool, "1+2 of 4, twice", 1000),
    SCRIPT(scrub_number_repeats, "1+2 of 4, twice", 60000),
    SCRIPT(source_stumbles, "1+2", 60000),
    SCRIPT(rotten_source, "1+2", 60000),
    SCRIPT(vote_without_chunk, "1+2 of 4", 60000),
    SCRIPT(lost_in_tranche, "2+1 of 5", 60000),
    SCRIPT(two_of_three_lost, "1+2", 60000),
    SCRIPT(survivor_is_away, "1+2", 60000),
    SCRIPT(loss_in_tranche, "1+2 of 4, twice", 60000),
    SCRIPT(former_drive_is_last, "1+2 of 4", 60000),
    SCRIPT(late_rejoin, "2+4", 60000),
    {0},
};
