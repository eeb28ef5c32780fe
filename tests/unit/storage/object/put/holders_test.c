/* holders_test.c: whom a PUT names as holders, and what a silent one costs
 * (docs/internals/protocol.md 6). */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "storage/protocol/slots.h"
#include "tests/unit/storage/object/put_bed.h"

#define KEY "a/key"

static struct fake_bed bed;
static const uint8_t data[5000] = {7};

static struct fake_cluster *open_pool(unsigned hosts, unsigned drives, unsigned k, unsigned m) {
  fake_bed_open(&bed, 25);
  return fake_cluster_open(&bed, hosts, drives, k, m, "reed_sol_van", 4096);
}

static void close_pool(struct fake_cluster *c) {
  fake_cluster_close(c);
  fake_bed_close(&bed);
}

struct cost {
  unsigned accepts, promises;
  uint64_t ms;
  uint32_t holders; /* 0: the row is confirmed */
};

static struct cost put(struct fake_cluster *c) {
  struct cost cost = {.ms = bed.now_ms};
  struct put_run r;
  unsigned first = c->trace_count;
  put_run_open(&r, c, KEY, data, sizeof data);
  cr_assert_eq(put_run_all(&r), 0);
  cost.ms = bed.now_ms - cost.ms;
  for (unsigned i = first; i < c->trace_count; i++) {
    cost.accepts += c->trace[i].verb == PEER_ACCEPT;
    cost.promises += c->trace[i].verb == PEER_PROMISE;
  }
  struct bed_look *l = bed_look(c, KEY, slots_all(c->drive_count));
  cr_assert(l->c.verdict == VERDICT_CHOSEN && version_cmp(&l->c.row.ver, &r.result.ver) == 0);
  cost.holders = l->c.row.holders;
  bed_look_free(l);
  return cost;
}

Test(put_holders, one_round_is_enough_while_the_gateway_knows_who_is_there) {
  struct fake_cluster *c = open_pool(6, 1, 4, 2);
  struct fake_peer *p = bed_slot(c, KEY, 5);
  struct cost cost = put(c);
  cr_assert(cost.accepts == 6 && cost.promises == 0 && cost.holders == 0x3f);
  fake_peer_down(p);
  cost = put(c);
  cr_assert(cost.accepts == 5 && cost.promises == 0 && cost.holders == 0x1f);
  fake_peer_up(p);
  p->silent = p->peer.suspect = true;
  cost = put(c);
  cr_assert(cost.accepts == 6 && cost.promises == 0 && cost.holders == 0x1f);
  cr_assert_lt(cost.ms, OBJECT_PATIENCE_MS_MIN);
  close_pool(c);
}

Test(put_holders, a_holder_that_falls_silent_costs_a_confirmation_and_no_promise) {
  struct fake_cluster *c = open_pool(6, 1, 4, 2);
  bed_slot(c, KEY, 5)->silent = true;
  struct cost cost = put(c);
  cr_assert(cost.accepts == 6 + 5 && cost.promises == 0 && cost.holders == 0);
  cr_assert_eq(c->objects.stats.confirms, 1);
  close_pool(c);
}

static void promise_at_slot_1(struct fake_cluster *c, struct fake_peer *p,
                              const struct peer_request *req) {
  if (req->verb != PEER_ACCEPT || req->slot != 1) return;
  struct peer_request promise = *req;
  struct peer_reply reply = {0};
  promise.verb = PEER_PROMISE;
  promise.read = (struct read_request){0};
  promise.ver.hlc++;
  fake_drive_serve(&p->drive, &promise, &reply);
  free(reply.body);
  c->on_request = nullptr;
}

Test(put_holders, a_write_that_meets_a_promise_does_without_a_silent_drive) {
  struct fake_cluster *c = open_pool(3, 1, 2, 1);
  struct put_run r;
  bed_slot(c, KEY, 2)->silent = bed_slot(c, KEY, 2)->peer.suspect = true;
  c->on_request = promise_at_slot_1;
  uint64_t since = bed.now_ms;
  put_run_open(&r, c, KEY, data, sizeof data);
  cr_assert_eq(put_run_all(&r), 0);
  cr_assert_lt(bed.now_ms - since, OBJECT_SUSPECT_MS);
  cr_assert(bed_reads_as(c, KEY, data, sizeof data));
  close_pool(c);
}

Test(put_holders, a_full_drive_costs_one_confirmation) {
  struct fake_cluster *c = open_pool(6, 1, 4, 2);
  bed_slot(c, KEY, 5)->drive.full = true;
  cr_assert_eq(put(c).holders, 0);
  cr_assert_eq(put(c).holders, 0x1f);
  bed_slot(c, KEY, 5)->drive.full = false;
  put(c);
  cr_assert_eq(put(c).holders, 0x3f);
  close_pool(c);
}

/* A round takes 50 ms, and the slow drive 900. */
Test(put_holders, with_a_drive_that_is_behind_the_confirmation_runs_beside_the_wait) {
  struct fake_cluster *c = open_pool(6, 1, 4, 2);
  for (unsigned slot = 0; slot < 6; slot++) bed_slot(c, KEY, slot)->delay_ms = slot < 5 ? 50 : 900;
  put(c);
  cr_assert_eq(put(c).ms, 150, "one round and the wait, without a further round");
  close_pool(c);
}

/* Five chunks of 4+2 do not outlast a host that has two of them. */
Test(put_holders, a_chunk_is_spare_only_if_the_loss_of_a_host_leaves_enough) {
  struct fake_cluster *c = open_pool(3, 2, 4, 2);
  c->map->pools[c->pool].w = 5;
  bed_slot(c, KEY, 5)->delay_ms = 300;
  cr_assert_eq(put(c).holders, 0x3f);
  close_pool(c);
}

Test(put_holders, four_survivors_settle_a_write_but_do_not_admit_it) {
  struct fake_cluster *c = open_pool(6, 1, 4, 2);
  struct put_run r;
  for (unsigned slot = 4; slot < 6; slot++)
    fake_peer_fail(bed_slot(c, KEY, slot), PEER_ACCEPT, 1, ERR_PEER_DOWN);
  put_run_open(&r, c, KEY, data, sizeof data);
  cr_assert_eq(put_run_all(&r), ERR_UNKNOWN_OUTCOME);
  fake_run(&bed);
  for (unsigned slot = 4; slot < 6; slot++) fake_peer_down(bed_slot(c, KEY, slot));
  cr_assert(bed_reads_as(c, KEY, data, sizeof data));
  put_run_open_delete(&r, c, KEY);
  cr_assert_eq(put_run_all(&r), ERR_UNAVAILABLE);
  close_pool(c);
}
