/* await_test.c: a GET fetches only what its sink takes at once, unless buffers are plentiful. */
#include <criterion/criterion.h>

#include "config/base/err.h"
#include "tests/unit/storage/object/get_bed.h"

#define LEN (40 * STRIPE + 123)

static struct get_bed b;
static struct sink_ops ops;
static size_t taken; /* The client has room for so many bytes of the answer. */
static sink_cb awaited;
static void *awaited_arg;

static size_t sink_await(struct sink *, size_t least, sink_cb cb, void *arg) {
  cr_assert(!awaited && !b.r.sink.writing);
  if (b.r.sink.len + least <= taken) return taken - b.r.sink.len;
  awaited = cb;
  awaited_arg = arg;
  return 0;
}

static void start(void) {
  get_bed_start(&b, true);
  ops = *b.r.sink.sink.ops;
  ops.await = sink_await;
  b.r.sink.sink.ops = &ops;
  taken = 0;
  fake_run_for(&b.bed, 100);
}

static void open_bed(void) {
  get_bed_open(&b, 4, 2, "reed_sol_van", LEN);
  get_bed_store(&b);
  b.bed.env.buf_margin_bytes = b.bed.buffer_limit;
}

static void close_bed(void) {
  get_bed_close(&b);
}

TestSuite(get_await, .init = open_bed, .fini = close_bed);

Test(get_await, a_client_that_pauses_holds_no_buffer) {
  static const size_t steps[] = {STRIPE / 3, STRIPE, 7 * STRIPE / 2, 20 * STRIPE};
  static const size_t ranges[][2] = {{0, LEN}, {UNIT + 1, 9 * STRIPE}, {STRIPE - 1, 2}, {5, 1}};
  for (unsigned round = 0; round < 32; round++) {
    b.r.offset = ranges[round % 4][0];
    b.r.len = ranges[round % 4][1];
    for (unsigned i = 0; i < 6; i++) get_bed_slot(&b, i)->delay_ms = round & 16 ? 10 : 0;
    for (start(); !b.r.ended; fake_run_for(&b.bed, 1000)) {
      cr_assert(awaited, "round %u", round);
      cr_assert_eq(b.bed.buffer_used, 0, "round %u", round);
      cr_assert_leq(b.r.sink.len, taken, "round %u", round);
      taken += steps[round / 4 % 4];
      TAKE(awaited)(awaited_arg, 0);
    }
    get_bed_finish(&b);
    get_bed_check(&b, b.data);
    fake_sink_close(&b.r.sink);
  }
}

Test(get_await, nothing_is_awaited_while_buffers_are_plentiful) {
  b.bed.env.buf_margin_bytes = 0;
  start();
  get_bed_finish(&b);
  get_bed_check(&b, b.data);
  fake_sink_close(&b.r.sink);
}

Test(get_await, a_cancelled_get_ends_after_its_wait) {
  start();
  object_get_cancel(b.r.get);
  fake_run_for(&b.bed, 100);
  cr_assert(!b.r.ended);
  TAKE(awaited)(awaited_arg, ERR_CLIENT_GONE);
  get_bed_finish(&b);
  cr_assert(b.r.done_err == ERR_CANCELLED && !b.r.sent_any);
  fake_sink_close(&b.r.sink);
}
