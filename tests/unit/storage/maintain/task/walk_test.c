/* walk_test.c: a walk keeps to its width and its share of the permits, and ends when cancelled. */
#include "storage/maintain/task/walk.h"

#include <criterion/criterion.h>

#include "storage/maintain/task/activity.h"
#include "tests/unit/storage/object/fake_env.h"

#define PAGE_ENTRIES 200
#define PAGES 3
#define PERMITS_IDLE 128
#define WORK_MS 100

/* A drive that has only a list, and what the walk over that list has done. */
struct lister {
  struct peer peer;
  struct peer_call *call;
  struct fake_event reply;
  struct walk walk;
  unsigned running, peak;
};

static struct fake_bed bed;
static struct object_layer layer = {&bed.env};
static struct runner runner = {&layer, {.bandwidth = BANDWIDTH_AUTO}};
static struct lister listers[2];

static void lister_reply(struct fake_event *event) {
  struct peer_call *call = container_of(event, struct lister, reply)->call;
  const struct slice cursor = call->req.work.cursor;
  const uint8_t next = cursor.len ? cursor.data[0] + 1 : 1;
  struct byte_writer page = {.max = PEER_BODY_BYTES_MAX};
  for (unsigned i = 0; i < PAGE_ENTRIES; i++)
    peer_work_put(&page, &(struct peer_work){.key = SLICE_LIT("key")});
  peer_keys_put_end(&page, slice_of(&next, next < PAGES));
  call->reply = (struct peer_reply){.body = page.data, .body_len = page.len};
  call->done(call);
}

static void lister_send(struct peer *peer, struct peer_call *call) {
  struct lister *l = container_of(peer, struct lister, peer);
  cr_assert_eq(l->running, 0, "entries of the previous page are still running");
  l->call = call;
  fake_event_start(&bed, &l->reply, 1, lister_reply);
}

static _waits_ int work(void *job) {
  struct lister *l = *(struct lister **)job;
  l->running++;
  l->peak = MAX(l->peak, l->running);
  const int err = fiber_sleep(WORK_MS);
  l->running--;
  return err < 0 ? err : 1;
}

static _waits_ void walk_all(void *arg) {
  struct lister *l = arg;
  do {
    for (struct peer_work e; walk_next(&l->walk, &e);)
      walk_spawn(&l->walk, work, xmemdup(&arg, sizeof arg));
  } while (l->walk.cursor_len);
}

static void start(struct lister *l, unsigned width) {
  static const struct peer_ops ops = {lister_send};
  static struct drive_activity locals[2];
  l->peer = (struct peer){&ops, .local = true};
  locals[l - listers].local = (struct local_drive){&runner, &l->peer};
  l->walk = walk_of(&locals[l - listers].local, WORK_ALL, width);
  cr_assert_eq(fiber_start(&bed.env, &runner.runs, "walk", walk_all, l), 0);
}

static void open_bed(void) {
  fake_bed_open(&bed, 1);
  pace_open(&runner);
}

static void finish(void) {
  fake_run(&bed);
  cr_assert_eq(bed.env.fibers.count, 0);
  cr_assert_eq(runner.pace.held[PERMIT_ROW], 0);
  fake_bed_close(&bed);
}

TestSuite(walk, .init = open_bed);

Test(walk, keeps_its_width) {
  start(&listers[0], 7);
  finish();
  cr_assert_eq(listers[0].peak, 7);
  cr_assert_eq(listers[0].walk.result.changed, PAGES * PAGE_ENTRIES);
}

Test(walk, drives_wait_for_bandwidth_and_share_it_evenly) {
  pace_set(&runner, 0);
  for (unsigned i = 0; i < 2; i++) start(&listers[i], WALK_PACED);
  fake_run(&bed);
  cr_assert_eq(listers[0].peak + listers[1].peak, 0);
  pace_set(&runner, BANDWIDTH_AUTO);
  fake_run_for(&bed, WORK_MS * 5 / 2);
  for (unsigned i = 0; i < 2; i++) cr_assert_eq(listers[i].peak, PERMITS_IDLE / 2);
  finish();
  for (unsigned i = 0; i < 2; i++)
    cr_assert_eq(listers[i].walk.result.changed, PAGES * PAGE_ENTRIES);
}

/* A caller must never take a cancelled page for the end of the list. */
Test(walk, a_cancel_reaches_the_entries_and_fails_the_page) {
  start(&listers[0], WALK_PACED);
  start(&listers[1], 7);
  fake_run_for(&bed, WORK_MS / 2);
  fiber_group_cancel(&runner.runs);
  finish();
  cr_assert_eq(listers[0].walk.result.failed, PERMITS_IDLE);
  cr_assert_eq(listers[1].walk.result.failed, 7);
  for (unsigned i = 0; i < 2; i++) cr_assert_eq(listers[i].walk.err, ERR_SHUTDOWN);
}
