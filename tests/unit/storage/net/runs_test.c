/* runs_test.c: a restart is told from a clone, and two hosts agree on one copy. */
#include "storage/net/runs.h"

#include <criterion/criterion.h>

enum { HOST = 2, OLD = 100, NEW = 200 };

static struct runs a, b;
static uint64_t now = 100000;

static void set_up(void) {
  runs_init(&a, 1);
  runs_init(&b, 2);
}
TestSuite(runs, .init = set_up);

static struct run_claim claim(uint64_t run, bool outgoing) {
  return (struct run_claim){
      .host = HOST, .run = run, .outgoing = outgoing, .address = "192.0.2.1", .opened_ms = ++now};
}

static struct run_claim admitted(struct runs *t, uint64_t run, bool outgoing) {
  struct run_claim c = claim(run, outgoing);
  cr_assert_eq(runs_admit(t, &c, now), RUN_ADMITTED);
  return c;
}

static enum run_verdict outcome(struct runs *t, struct run_claim c) {
  enum run_verdict verdict;
  while ((verdict = runs_admit(t, &c, now)) == RUN_WAITS) now += RUN_RETRY_MS;
  return verdict;
}

static void pong(const struct run_claim *c) {
  now += 10;
  runs_pong(c, now);
}

static void refuse_clone(const struct run_claim *original) {
  struct run_claim c = claim(NEW, false);
  cr_assert_eq(runs_admit(&a, &c, now), RUN_WAITS);
  cr_assert(runs_wants_ping(original, now));
  pong(original);
  cr_assert_eq(outcome(&a, c), RUN_REFUSED);
}

static void tell(struct runs *from, struct runs *to, uint64_t transit_ms) {
  struct byte_writer w = {.max = 4096};
  const uint64_t asked_ms = now;
  runs_put_list(from, now, &w);
  now += transit_ms;
  runs_take_list(to, slice_of(w.data, w.len), asked_ms, now);
  byte_writer_free(&w);
}

static bool has_clone(struct runs *t) {
  return runs_find_clone(t, HOST, now, &(struct clone_sighting){0});
}

Test(runs, a_restart_does_not_wait_for_incoming_connections) {
  struct run_claim in = admitted(&a, OLD, false), out = admitted(&a, OLD, true);
  runs_release(&out, now);
  const uint64_t began = now;
  cr_assert_eq(outcome(&a, claim(NEW, false)), RUN_ADMITTED);
  cr_assert(now - began < 100 && runs_superseded(&in) && !a.compare_pending);
}

/* A stalled loop reads the PROOF of a dead process after its successor was admitted. The first
 * retry is then overdue, and precedes the read that finds the connection closed. */
Test(runs, the_last_handshake_of_a_killed_process_changes_nothing) {
  struct run_claim out = admitted(&a, OLD, true);
  struct run_claim late[] = {claim(OLD, false), claim(OLD, true), claim(OLD + 1, false)};
  runs_release(&out, now);
  struct run_claim successor = admitted(&a, NEW, false);
  for (size_t i = 0; i < ARRAY_LEN(late); i++) {
    cr_expect_eq(runs_admit(&a, &late[i], now), RUN_WAITS);
    cr_expect_eq(runs_admit(&a, &late[i], now += 3000), RUN_WAITS);
  }
  cr_assert(!runs_superseded(&successor) && !has_clone(&a) && !a.compare_pending);
}

Test(runs, a_power_cut_costs_a_second_and_a_late_pong_proves_nothing) {
  struct run_claim out = admitted(&a, OLD, true), c = claim(NEW, false);
  const uint64_t began = now;
  cr_assert_eq(runs_admit(&a, &c, now), RUN_WAITS);
  now++;
  runs_pong(&out, began - 1);
  cr_assert_eq(outcome(&a, c), RUN_ADMITTED);
  cr_assert(now - began <= 1000 && runs_superseded(&out) && !a.compare_pending);
}

Test(runs, a_clone_stays_out_until_it_answers_at_the_address) {
  struct run_claim out = admitted(&a, OLD, true);
  refuse_clone(&out);
  cr_assert_eq(outcome(&a, claim(NEW, true)), RUN_REFUSED);
  runs_release(&out, now);
  cr_assert_eq(outcome(&a, claim(NEW, false)), RUN_REFUSED);
  cr_assert_eq(outcome(&a, claim(NEW, true)), RUN_ADMITTED);
}

Test(runs, only_a_compare_after_the_clone_counts) {
  struct run_claim out = admitted(&a, OLD, true);
  refuse_clone(&out);
  const uint32_t early = runs_compare_number(&a, now);
  runs_compare_begun(&a, early);
  cr_assert(a.compare_pending);
  const uint32_t late = runs_compare_number(&a, now + RUN_LINGER_MS);
  runs_compare_begun(&a, early);
  cr_assert(a.compare_pending);
  runs_compare_begun(&a, late);
  cr_assert(!a.compare_pending);
}

Test(runs, a_replacement_is_no_clone) {
  struct run_claim out = admitted(&a, OLD, true);
  out.run = 0;
  pong(&out);
  admitted(&a, NEW + 1, false);
  cr_assert(!a.compare_pending);
}

Test(runs, a_host_that_has_missed_a_restart_raises_no_alarm) {
  struct run_claim before = admitted(&a, OLD, true);
  pong(&before);
  struct run_claim after = admitted(&b, NEW, true);
  pong(&after);
  tell(&a, &b, 5000);
  tell(&b, &a, 5000);
  cr_assert(!a.compare_pending && !b.compare_pending);
}

Test(runs, hosts_with_different_copies_choose_the_same) {
  struct run_claim original = admitted(&a, OLD, true), copy = admitted(&b, NEW, true);
  pong(&original);
  pong(&copy);
  tell(&b, &a, 1);
  tell(&a, &b, 1);
  cr_assert(has_clone(&a) && has_clone(&b));
  cr_assert(!runs_superseded(&original) && runs_superseded(&copy));
  now += RUN_LINGER_MS;
  tell(&a, &b, 1);
  cr_assert_eq(outcome(&b, claim(NEW, true)), RUN_REFUSED);
  runs_release(&original, now);
  now += RUN_LINGER_MS;
  tell(&a, &b, 1);
  cr_assert_eq(outcome(&b, claim(NEW, true)), RUN_ADMITTED);
}

Test(runs, a_report_spreads_and_expires) {
  struct run_claim out = admitted(&a, OLD, true);
  admitted(&b, OLD, true);
  refuse_clone(&out);
  tell(&a, &b, 1);
  cr_assert(has_clone(&b) && b.compare_pending);
  for (unsigned i = 0; i < 5; i++) {
    tell(&b, &a, 1000);
    tell(&a, &b, 1000);
  }
  cr_assert(!has_clone(&a) && !has_clone(&b));
}
