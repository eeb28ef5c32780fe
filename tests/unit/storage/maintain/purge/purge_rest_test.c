/* purge_rest_test.c: the purge does not keep reading a queue in which nothing can be done. */
#include <criterion/criterion.h>

#include "storage/maintain/purge/purge.h"
#include "tests/unit/storage/object/fake_peer.h"

static struct fake_bed bed;
static struct fake_cluster *cluster;
static struct runner runner = {.local_count = 1};
static struct task *task;
static struct peer_state state = {.purge_entries = 1};
static struct peer_call *pending;
static bool ripe;
static unsigned reads;

static void drive_answer(struct env_timer *timer) {
  pending->done(pending);
}

static void drive_send(struct peer *peer, struct peer_call *call) {
  static struct env_timer timer = {.fire = drive_answer};
  pending = call;
  env_timer_start(&bed.env, &timer, 1);
  if (call->req.verb != PEER_WORK) return;
  const struct peer_work e = {.key = SLICE_LIT("k"), .pool = (uint8_t)cluster->pool};
  struct byte_writer page = {.max = PEER_BODY_BYTES_MAX};
  if (ripe) peer_work_put(&page, &e);
  peer_keys_put_end(&page, (struct slice){0});
  call->reply = (struct peer_reply){.body = page.data, .body_len = (uint32_t)page.len};
  reads++;
}

static void open_bed(void) {
  static const struct peer_ops ops = {drive_send};
  static struct peer peer = {&ops, .local = true, .up = true};
  static struct local_drive local = {&runner, &peer};
  fake_bed_open(&bed, 1);
  cluster = fake_cluster_open(&bed, 3, 1, 2, 1, "reed_sol_van", 4096);
  runner.o = &cluster->objects;
  runner.o->purge_after_ms = 600000;
  task = xcalloc(1, task_purge.size);
  *task = (struct task){&task_purge, &runner, &local};
}

static void close_bed(void) {
  free(task);
  fake_cluster_close(cluster);
  fake_bed_close(&bed);
}

TestSuite(purge_rest, .init = open_bed, .fini = close_bed);

static _waits_ void run_once(void *unused) {
  task->began_ms = env_now_ms(&bed.env);
  cr_assert_null(task_purge.run(task, &state).error);
}

static unsigned reads_in(unsigned minutes) {
  reads = 0;
  for (unsigned i = 0; i < 2 * minutes; i++) {
    cr_assert_eq(fiber_start(&bed.env, nullptr, "purge", run_once, nullptr), 0);
    fake_run_for(&bed, 30000);
  }
  return reads;
}

Test(purge_rest, until_its_entries_are_ripe) {
  cr_assert_eq(reads_in(10), 2);
  cr_assert_eq(reads_in(1), 2);
}

Test(purge_rest, until_the_queue_changes_or_a_drive_returns) {
  ripe = true;
  cluster->drives[2].peer.up = false;
  cr_assert_eq(reads_in(60), 2);
  state.rows++;
  cr_assert_eq(reads_in(60), 2);
  cluster->drives[2].peer.up = true;
  cr_assert_eq(reads_in(2), 4);
}
