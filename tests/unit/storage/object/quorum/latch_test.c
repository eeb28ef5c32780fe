/* latch_test.c: who gets a key's latch when, and that a writer alone pays no round trip for it. */
#include "storage/object/quorum/latch.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "tests/unit/storage/object/put_bed.h"

#define KEY "a/key"
#define SOON_MS 150 /* two polls */

static struct fake_bed bed;
static struct fake_cluster *c;

static void open_cluster(void) {
  fake_bed_open(&bed, 3);
  c = fake_cluster_open(&bed, 6, 1, 4, 2, "reed_sol_van", 4096);
  c->objects.latches = true;
}

static void close_cluster(void) {
  fake_cluster_close(c);
  fake_bed_close(&bed);
}

struct writer {
  struct latch *latch;
  bool writes;
};

static void writer_ask(void *arg) {
  struct writer *w = arg;
  w->writes = latch_take(w->latch, writer_ask, w);
}

static void writer_start(struct writer *w, const char *key, enum latch_mode mode) {
  const struct key_place place = fake_place(c, slice_str(key));
  w->latch = latch_new(&c->objects, &place, slice_str(key), mode);
  latch_try(w->latch);
  writer_ask(w);
  fake_run_for(&bed, SOON_MS);
}

static void writer_end(struct writer *w) {
  cr_assert(w->writes);
  latch_free(w->latch);
  fake_run_for(&bed, SOON_MS);
}

Test(latch, writers_keep_their_order_beside_silent_drives) {
  open_cluster();
  struct writer first, second, exclusive, late, elsewhere;
  bed_slot(c, KEY, 0)->silent = bed_slot(c, KEY, 1)->silent = true;
  writer_start(&first, KEY, LATCH_SHARED);
  writer_start(&second, KEY, LATCH_SHARED);
  writer_start(&exclusive, KEY, LATCH_EXCLUSIVE);
  writer_start(&late, KEY, LATCH_SHARED);
  writer_start(&elsewhere, "another", LATCH_EXCLUSIVE);
  writer_end(&elsewhere);
  writer_end(&second);
  fake_run_for(&bed, 3ull * LATCH_LEASE_MS);
  cr_assert(!exclusive.writes && !late.writes);
  writer_end(&first);
  cr_assert_not(late.writes);
  writer_end(&exclusive);
  writer_end(&late);
  for (unsigned i = 0; i < c->drive_count; i++) cr_assert_eq(c->drives[i].latches.count, 0);
  close_cluster();
}

Test(latch, the_next_writer_goes_above_the_last_promise) {
  open_cluster();
  struct writer first, next;
  writer_start(&first, KEY, LATCH_EXCLUSIVE);
  struct version promise = object_layer_mint(&c->objects, nullptr);
  promise.hlc += 10000ull << VERSION_HLC_SHIFT;
  c->objects.hlc_last = promise;
  writer_end(&first);
  c->objects.hlc_last = (struct version){0}; /* as at another gateway */
  cr_assert_lt(object_layer_mint(&c->objects, nullptr).hlc, promise.hlc);
  writer_start(&next, KEY, LATCH_SHARED);
  cr_assert_gt(object_layer_mint(&c->objects, nullptr).hlc, promise.hlc);
  writer_end(&next);
  close_cluster();
}

Test(latch, a_lost_release_costs_one_lease) {
  open_cluster();
  struct writer dead, next;
  writer_start(&dead, KEY, LATCH_EXCLUSIVE);
  for (unsigned i = 0; i < c->drive_count; i++) c->drives[i].silent = true;
  writer_end(&dead);
  for (unsigned i = 0; i < c->drive_count; i++) c->drives[i].silent = false;
  writer_start(&next, KEY, LATCH_SHARED);
  cr_assert_not(next.writes);
  fake_run_for(&bed, LATCH_LEASE_MS);
  writer_end(&next);
  close_cluster();
}

Test(latch, a_useless_wait_ends) {
  open_cluster();
  struct writer stuck, next;
  writer_start(&stuck, KEY, LATCH_EXCLUSIVE);
  writer_start(&next, KEY, LATCH_EXCLUSIVE);
  fake_run_for(&bed, LATCH_WAIT_MS_MAX);
  writer_end(&next);
  writer_start(&next, KEY, LATCH_EXCLUSIVE);
  cr_assert_not(next.writes);
  for (unsigned i = 0; i < 3; i++) fake_peer_down(&c->drives[i]);
  fake_run_for(&bed, SOON_MS);
  writer_end(&next);
  writer_end(&stuck);
  close_cluster();
}

Test(latch, a_slow_client_holds_up_no_other) {
  open_cluster();
  struct put_run slow;
  struct writer other;
  put_run_open(&slow, c, KEY, "abcd", 4);
  slow.args.conditions.if_none_match_any = true;
  slow.body.delay_ms = 2000;
  put_run_start(&slow);
  fake_run_for(&bed, LATCH_TENTATIVE_MS);
  writer_start(&other, KEY, LATCH_EXCLUSIVE);
  fake_run_for(&bed, LATCH_TENTATIVE_MS);
  cr_assert(other.writes);
  fake_run_for(&bed, 20000);
  cr_assert_not(slow.done);
  writer_end(&other);
  cr_assert_eq(put_run_wait(&slow), 0);
  close_cluster();
}

struct cost {
  uint64_t ms;
  unsigned durable, latches;
};

static struct cost put_cost(bool latches, bool conditional, size_t len) {
  open_cluster();
  c->objects.latches = latches;
  for (unsigned i = 0; i < c->drive_count; i++) c->drives[i].delay_ms = 16;
  uint8_t *data = bed_bytes(len, 1);
  struct put_run r;
  put_run_open(&r, c, KEY, data, len);
  r.args.conditions.if_none_match_any = conditional;
  if (len == 100) r.body.delay_ms = 2ull * LATCH_LEASE_MS;
  const uint64_t began_ms = bed.now_ms;
  cr_assert_eq(put_run_all(&r), 0);
  struct cost cost = {.ms = bed.now_ms - began_ms};
  fake_run(&bed);
  cost.durable = fake_calls(c, PEER_PROMISE) + fake_calls(c, PEER_ACCEPT);
  cost.latches = fake_calls(c, PEER_LATCH);
  for (unsigned i = 0; i < c->drive_count; i++) cr_assert_eq(c->drives[i].latches.count, 0);
  free(data);
  close_cluster();
  return cost;
}

Test(latch, a_writer_alone_keeps_its_round_trips) {
  static const size_t sizes[] = {0, 10, 100, 200000, 6 << 20};
  for (unsigned i = 0; i < 2 * ARRAY_LEN(sizes); i++) {
    const bool conditional = i % 2;
    const size_t len = sizes[i / 2];
    const struct cost with = put_cost(true, conditional, len);
    const struct cost without = put_cost(false, conditional, len);
    cr_assert_eq(with.ms, without.ms, "case %u", i);
    cr_assert_eq(with.durable, without.durable);
    if (!conditional && with.ms < LATCH_TENTATIVE_MS) cr_assert_eq(with.latches, 0);
  }
}
