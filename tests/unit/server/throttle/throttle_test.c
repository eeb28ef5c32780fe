/* throttle_test.c: the pace of a rate, and tables with more clients than entries. */
#include "server/throttle/throttle.h"

#include <criterion/criterion.h>

#include "config/config.h"

static struct throttle *t;

static void set_up(void) {
  static const struct config config = {
      .server = {.failed_sign_ins_per_minute = 3, .address_requests_max = 1}};
  t = throttle_new(&config, 0);
}

static void tear_down(void) {
  throttle_free(t);
}

static unsigned spend(uint32_t address, unsigned tries, uint64_t now_ms) {
  struct ip ip = ip_of_v4(&address);
  unsigned allowed = 0;
  for (unsigned i = 0; i < tries; i++)
    allowed += throttle_spend(t, THROTTLE_SIGN_INS, (struct throttle_client){.ip = &ip}, now_ms);
  return allowed;
}

static bool enter(uint32_t address, struct throttle_ticket *ticket) {
  struct ip ip = ip_of_v4(&address);
  return throttle_enter(t, THROTTLE_ADDRESS_REQUESTS, (struct throttle_client){.ip = &ip}, ticket);
}

TestSuite(throttle, .init = set_up, .fini = tear_down);

Test(throttle, a_rate_refills_evenly_and_saves_up_one_period) {
  cr_assert_eq(spend(1, 10, 0), 3);
  cr_assert_eq(spend(1, 10, 19999), 0);
  cr_assert_eq(spend(1, 10, 20000), 1);
  cr_assert_eq(spend(1, 10, 9000000), 3);
  cr_assert_eq(throttle_refusals(t, THROTTLE_SIGN_INS), 33);
}

Test(throttle, a_crowd_neither_frees_a_client_nor_suffers_for_it) {
  struct throttle_ticket kept = {0}, passing = {0};
  cr_assert_eq(spend(0, 3, 0), 3);
  cr_assert(enter(0, &kept));
  bool all = true;
  for (uint32_t address = 1; address < 200000; address++)
    all = all && spend(address, 1, 1) == 1 && enter(address, &passing);
  cr_assert(all);
  cr_assert_eq(spend(0, 1, 2), 0);
  cr_assert(!enter(0, &passing));
  throttle_leave(&kept);
  cr_assert(enter(0, &passing));
}
