/* fiber_test_case.h: a Criterion test whose body runs in a fiber, in virtual time. */
#ifndef KOFN_TESTS_UNIT_STORAGE_OBJECT_FIBER_TEST_CASE_H
#define KOFN_TESTS_UNIT_STORAGE_OBJECT_FIBER_TEST_CASE_H

#include "storage/fiber/fiber.h"
#include "tests/unit/storage/object/fake_env.h"

/* The file has a `struct fake_bed bed`, which the suite's `init` opens. */
#define FIBER_TEST(suite, name)                                                       \
  static _waits_ void name(void *unused);                                             \
  Test(suite, name) {                                                                 \
    cr_assert_eq(fiber_start(&bed.env, nullptr, "test", name, nullptr), 0);           \
    while (bed.env.fibers.count) cr_assert(fake_step(&bed), "a fiber waits forever"); \
  }                                                                                   \
  static _waits_ void name(void *unused)

#endif
