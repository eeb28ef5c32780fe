/* register_test.c: how a bucket's register is corrected from what the drives know. */
#include "storage/maintain/lost/register.h"

#include <criterion/criterion.h>

/* Instance i is in pool i + 1. */
static struct bucket_info bucket_of(unsigned own, enum move_phase phase, uint8_t other) {
  const struct id128 uuid = {{1, 2, 3}};
  return (struct bucket_info){.uuid = instance_uuid(&uuid, own),
                              .pool = own + 1,
                              .move = {phase, other, (uint8_t)(other + 1)}};
}

static bool corrects(struct instances known, struct bucket_info b) {
  return instances_correct(known, &b);
}

static void expect_becomes(struct instances known, struct bucket_info b, struct bucket_info want) {
  cr_assert(instances_correct(known, &b));
  cr_expect(id128_eq(&b.uuid, &want.uuid));
  cr_expect_eq(b.pool, want.pool);
  cr_expect_arr_eq(&b.move, &want.move, sizeof b.move);
  cr_expect_not(corrects(known, b), "a corrected register is up to date");
}

#define DRIVES(...) ((struct instances){.pools = {1, 2, 3}, __VA_ARGS__})

Test(instances, a_register_that_is_not_behind_stays) {
  cr_expect_not(corrects(DRIVES(.serving = 0), bucket_of(0, MOVE_NONE, 0)));
  cr_expect_not(corrects(DRIVES(.filling = 2), bucket_of(0, MOVE_COPYING, 1)));
  cr_expect_not(corrects(DRIVES(.serving = 1, .filling = 2), bucket_of(1, MOVE_SWITCHED, 0)));
}

Test(instances, a_lost_switch_is_repeated) {
  const struct bucket_info switched = bucket_of(1, MOVE_SWITCHED, 0);
  expect_becomes(DRIVES(.serving = 2, .moved = 1), bucket_of(0, MOVE_NONE, 0), switched);
  expect_becomes(DRIVES(.filling = 2, .moved = 1), bucket_of(0, MOVE_PAUSED, 1), switched);
}

Test(instances, an_unknown_or_cancelled_copy_is_cleared) {
  const struct bucket_info clearing = bucket_of(0, MOVE_CLEARING, 1);
  expect_becomes(DRIVES(.filling = 2), bucket_of(0, MOVE_NONE, 0), clearing);
  expect_becomes(DRIVES(.moved = 2), bucket_of(0, MOVE_COPYING, 1), clearing);
}

Test(instances, nothing_is_guessed) {
  const struct bucket_info b = bucket_of(0, MOVE_NONE, 0);
  cr_expect_not(corrects(DRIVES(.serving = 2, .moved = 1, .deleted = true), b));
  cr_expect_not(corrects(DRIVES(.moved = 3), b), "no instance is left");
  cr_expect_not(corrects(DRIVES(.serving = 8, .moved = 1), b), "its pool is unknown");
}
