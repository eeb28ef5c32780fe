/* sim_scripts_guard.c: scripts about the guard against erasing. See sim_play.h.
 *
 * A real loss would fail the checks of the history. These scripts purge a deleted version instead,
 * which looks the same to the drive. */
#include "storage/maintain/task/guard.h"
#include "storage/protocol/layout.h"
#include "tests/sim/sim_play.h"

static struct scene {
  struct erase_guard guard;
  enum overruled overruled;
  bool consent, reported;
} scene;

static _waits_ enum overruled overruled(struct erase_guard *g) {
  return scene.overruled;
}

static bool has_consent(struct erase_guard *g, unsigned index) {
  return scene.consent;
}

static void report(struct erase_guard *g, unsigned index, bool keeps) {
  if (index == drive(A)->index) scene.reported = keeps;
}

static void begin(enum overruled history) {
  scene = (struct scene){{overruled, has_consent, report}, history};
  play.s->maintenance.guard = host(A)->gateway->maintenance->options.guard = &scene.guard;
  ask(OP_PUT, A);
}

static const struct peer_state *state_of_a(void) {
  return &host(A)->gateway->maintenance->poll->drives[drive(A)->index].state;
}

static void consent(void) {
  expect(scene.reported, "the operator is not told");
  scene.consent = true;
  pass(PURGE_MS);
  expect(!scene.reported, "the drive waits in spite of the consent");
}

static void delete_and_purge(void) {
  ask(OP_DELETE, C);
  pass(PURGE_MS);
}

static void move_without_a(void) {
  struct sim *s = play.s;
  drive(A)->may_break = true;
  drive_shut(drive(A));
  struct placement *next = layout_next(layer(C)->placement);
  SIM_CHECK(next);
  next->drives[drive(A)->index].status = PLACED_OUT;
  moves_aim(next, s->bucket.pool, placement_partition(&s->bucket.uuid, slice_str(s->keys[0])), 0,
            drive(D)->index);
  moves_propose(host(C), next);
  pass(PURGE_MS);
  expect(s->placement->drives[drive(A)->index].left, "the slot does not move");
}

static void start_a(void) {
  drive_start(drive(A));
  pass(PURGE_MS);
}

static void offline_drive_is_guarded(void) {
  begin(OVERRULED_ONCE);
  move_without_a();
  delete_and_purge();
  start_a();
  expect(!state_of_a()->evicted, "the only copy is evicted");
  consent();
  expect(state_of_a()->evicted, "the drive does not evict");
}

static void offline_drive_needs_no_operator(void) {
  begin(OVERRULED_NEVER);
  move_without_a();
  delete_and_purge();
  start_a();
  expect(state_of_a()->evicted && !scene.reported, "a purged version keeps the drive waiting");
}

/* Of the three holders, A reaches only C. Its own chunk would make the object readable. */
static void last_chunk_is_guarded(void) {
  begin(OVERRULED_NEVER);
  move_without_a();
  fail(PEER_LOOK, B | D);
  start_a();
  expect(!state_of_a()->evicted, "a chunk that is needed is evicted");
  ungate(1);
  fail(PEER_LOOK, B | C);
  pass(PURGE_MS);
  expect(state_of_a()->evicted, "the drive keeps a chunk that its successor has");
}

static void restore_a_from_before_purge(void) {
  struct disk *copy = disk_copy(drive(A)->disk);
  delete_and_purge();
  drive_shut(drive(A));
  disk_free(drive(A)->disk);
  drive(A)->disk = copy;
}

static void restored_drive_is_guarded(void) {
  begin(OVERRULED_ONCE);
  restore_a_from_before_purge();
  start_a();
  expect(state_of_a()->vote_state == VOTE_STATE_LOST, "the only copy is wiped");
  consent();
  expect(state_of_a()->vote_state == VOTE_STATE_VOTING, "the drive does not rejoin");
}

static void unclaimed_chunk_is_guarded(void) {
  begin(OVERRULED_ONCE);
  restore_a_from_before_purge();
  drive_start(drive(A));
  rejoin(A);
  pass(PURGE_MS);
  expect(state_of_a()->has_garbage, "the only chunk is erased");
  consent();
  expect(!state_of_a()->has_garbage, "the chunk stays");
}

const struct sim_script scripts_of_guard[] = {
    SCRIPT(offline_drive_is_guarded, "1+2 of 4", 1000),
    SCRIPT(offline_drive_needs_no_operator, "1+2 of 4", 1000),
    SCRIPT(last_chunk_is_guarded, "2+1 of 5", 1000),
    SCRIPT(restored_drive_is_guarded, "1+2", 1000),
    SCRIPT(unclaimed_chunk_is_guarded, "1+2", 1000),
    {0},
};
