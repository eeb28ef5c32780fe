/* await_test.c: a PUT takes buffers only for bytes that have arrived, unless there are plenty. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "tests/unit/storage/object/put_bed.h"

#define KEY "a/key"
#define UNIT 4096u
#define STRIPE ((size_t)4 * UNIT)
#define LEN (40 * STRIPE + 123)

static struct fake_bed bed;
static struct fake_cluster *cluster;
static struct put_run run;
static uint8_t *data;
static struct body_ops ops;
static size_t sent; /* by the client */
static body_cb awaited;
static void *awaited_arg;

static size_t arrived(void) {
  cr_assert_leq(run.body.at, sent, "a read had to wait for the client");
  if (sent == run.body.len) return BODY_ALL_ARRIVED;
  return sent - run.body.at >= STRIPE ? sent - run.body.at : 0;
}

static size_t body_await(struct body *, struct body_want want, body_cb cb, void *arg) {
  cr_assert(!awaited && !run.body.reading && want.least == STRIPE);
  if (arrived()) return arrived();
  awaited = cb;
  awaited_arg = arg;
  return 0;
}

static void client_sends(size_t bytes) {
  sent = MIN(sent + bytes, run.body.len);
  if (awaited && arrived()) TAKE(awaited)(awaited_arg, 0, arrived());
}

static void open_run(size_t len) {
  put_run_open(&run, cluster, KEY, data, len);
  ops = *run.body.body.ops;
  ops.await = body_await;
  run.body.body.ops = &ops;
  sent = 0;
}

static void open_bed(void) {
  fake_bed_open(&bed, 7);
  bed.env.buf_margin_bytes = bed.buffer_limit;
  cluster = fake_cluster_open(&bed, 6, 1, 4, 2, "reed_sol_van", UNIT);
  data = bed_bytes(LEN, 5);
  open_run(LEN);
}

static void close_bed(void) {
  free(data);
  fake_cluster_close(cluster);
  fake_bed_close(&bed);
}

TestSuite(put_await, .init = open_bed, .fini = close_bed);

static void finish(void) {
  client_sends(LEN);
  cr_assert_eq(put_run_wait(&run), 0);
  fake_run(&bed);
  cr_assert(bed_reads_as(cluster, KEY, data, run.body.len));
}

Test(put_await, a_client_that_pauses_holds_no_buffer) {
  static const size_t lens[] = {LEN, 12 * STRIPE + 1, 5 * STRIPE, 100};
  static const size_t steps[] = {STRIPE / 3, STRIPE, 7 * STRIPE / 2, 20 * STRIPE};
  for (unsigned round = 0; round < 64; round++) {
    open_run(lens[round % 4]);
    if (round & 16) run.body.body.length = BODY_LENGTH_UNKNOWN;
    cluster->objects.append_max_bytes = round & 32 ? 1u << 20 : 0;
    put_run_start(&run);
    while (sent < run.body.len) {
      fake_run_for(&bed, 100);
      cr_assert(awaited, "round %u", round);
      cr_assert_eq(bed.buffer_used, 0, "round %u", round);
      client_sends(steps[round / 4 % 4]);
    }
    finish();
  }
}

Test(put_await, nothing_is_awaited_while_buffers_are_plentiful) {
  bed.env.buf_margin_bytes = 0;
  put_run_start(&run);
  fake_run_for(&bed, 100);
  cr_assert(!awaited && run.body.at == LEN);
  finish();
}

Test(put_await, a_body_that_has_begun_outlasts_a_shortage) {
  struct env_buf all;
  put_run_start(&run);
  client_sends(STRIPE);
  fake_run_for(&bed, 100);
  cr_assert(env_buf_try(&bed.env, bed.buffer_limit, &all));
  client_sends(3 * STRIPE);
  fake_run_for(&bed, 2 * cluster->objects.buffer_wait_ms);
  env_buf_put(&bed.env, &all);
  finish();
}

Test(put_await, an_error_of_the_wait_leaves_nothing_behind) {
  put_run_start(&run);
  client_sends(STRIPE);
  fake_run_for(&bed, 100);
  TAKE(awaited)(awaited_arg, ERR_TIMEOUT, 0);
  cr_assert_eq(put_run_wait(&run), ERR_TIMEOUT);
  fake_run(&bed);
  cr_assert(bed_is_empty(cluster));
}
