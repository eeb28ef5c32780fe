/* call_test.c: which calls are retried, and when. The transport answers from a script. */
#include <criterion/criterion.h>

#include "server/copy/remote/transport.h"
#include "tests/unit/storage/object/fiber_test_case.h"

#define ERROR(code) "<Error><Code>" code "</Code></Error>"
#define PATIENCE_MS 60000

struct answer {
  int status, err; /* With neither, the store hangs. */
  const char *body, *header, *value;
};

static struct fake_bed bed;
static struct remote_writable store;
static struct remote_call call;
static struct answer first, later;
static unsigned attempts;

static void store_start(struct remote *remote, struct remote_call *c) {
  const struct answer *a = attempts++ ? &later : &first;
  if (!a->status && !a->err) return;
  remote_got_status(c, a->status);
  if (a->header) remote_got_header(c, slice_str(a->header), slice_str(a->value));
  if (remote_got_bytes(c, slice_str(a->body)) == slice_str(a->body).len)
    remote_got_end(c, a->err, nullptr);
}

static void store_cancel(struct remote *remote, struct remote_call *c) {
  remote_got_end(c, ERR_CANCELLED, nullptr);
}

static void set_up(void) {
  static const struct remote_ops ops = {.start = store_start, .cancel = store_cancel};
  fake_bed_open(&bed, 1);
  store.remote = (struct remote){&ops, &bed.env, PATIENCE_MS};
  later.status = 200;
}

static void tear_down(void) {
  remote_call_reset(&call);
  fake_bed_close(&bed);
}

TestSuite(remote, .init = set_up, .fini = tear_down);

FIBER_TEST(remote, a_call_that_must_not_happen_twice_is_retried_only_if_it_was_not_done) {
  static const struct {
    struct answer answer;
    bool retried[2]; /* without and with `once` */
  } cases[] = {{{0, -ECONNREFUSED}, {true, true}},
               {{429}, {true, true}},
               {{503, 0, ERROR("SlowDown")}, {true, true}},
               {{0, ERR_TIMEOUT}, {true, false}},
               {{500}, {true, false}},
               {{200, 0, ERROR("InternalError")}, {true, false}},
               {{0, ERR_REFUSED}},
               {{403, ERR_PEER_DOWN}},
               {{501}},
               {{507}}};
  for (size_t i = 0; i < 2 * ARRAY_LEN(cases); i++) {
    const bool retried = cases[i / 2].retried[i % 2];
    first = cases[i / 2].answer;
    call.once = i % 2;
    attempts = 0;
    cr_expect_eq(await_remote_write(&store, REMOTE_POST, &call), retried, "case %zu", i);
    cr_expect_eq(attempts, 1u + retried, "case %zu", i);
  }
}

FIBER_TEST(remote, an_unreachable_store_uses_up_the_patience_once) {
  first = later = (struct answer){0, -ECONNREFUSED};
  const uint64_t begun_ms = bed.now_ms;
  cr_expect(!await_remote_read(&store.remote, &call));
  cr_expect(bed.now_ms - begun_ms >= PATIENCE_MS && attempts > 12 && attempts < 40);
  attempts = 0;
  cr_expect(!await_remote_read(&store.remote, &call) && attempts == 1);
}

FIBER_TEST(remote, retry_after_counts_up_to_a_limit) {
  first = (struct answer){503, .header = "Retry-After", .value = "3600"};
  const uint64_t begun_ms = bed.now_ms;
  cr_expect(await_remote_read(&store.remote, &call));
  cr_expect_eq((bed.now_ms - begun_ms) / 1000, 30);
}

FIBER_TEST(remote, the_region_is_learned_once) {
  first = later = (struct answer){400, .header = "x-amz-bucket-region", .value = "eu-1"};
  cr_expect(!await_remote_read(&store.remote, &call) && attempts == 2);
  cr_expect_str_eq(store.remote.region, "eu-1");
}

static size_t take_all(struct remote_call *c, const uint8_t *bytes, size_t len) {
  return len;
}

FIBER_TEST(remote, a_stream_that_has_begun_is_not_retried) {
  first = (struct answer){200, ERR_PEER_DOWN, "half"};
  call.take = take_all;
  cr_expect(!await_remote_read(&store.remote, &call) && attempts == 1);
}

FIBER_TEST(remote, an_answer_has_a_limit) {
  first = (struct answer){200, 0, "long"};
  call.answer_bytes_max = 3;
  cr_expect(!await_remote_read(&store.remote, &call) && call.err == ERR_TOO_LARGE);
}

static _waits_ void read_main(void *unused) {
  await_remote_read(&store.remote, &call);
}

FIBER_TEST(remote, a_cancellation_ends_an_attempt_and_a_pause) {
  for (first.status = 0; first.status <= 500; first.status += 500) {
    struct fiber_group reader = {0};
    attempts = 0;
    fiber_spawn(&reader, 1, read_main, nullptr);
    fiber_sleep(1);
    fiber_group_cancel(&reader);
    fiber_join(&reader);
    cr_expect(call.err == ERR_CANCELLED && attempts == 1);
  }
}

FIBER_TEST(remote, a_timeout_covers_attempts_and_pauses) {
  call.timeout_ms = 20000;
  for (first.status = 0; first.status <= 500; first.status += 500) {
    const uint64_t begun_ms = bed.now_ms;
    later = first;
    cr_expect(!await_remote_read(&store.remote, &call) && call.err == ERR_CANCELLED);
    cr_expect_eq(bed.now_ms - begun_ms, call.timeout_ms);
  }
}
