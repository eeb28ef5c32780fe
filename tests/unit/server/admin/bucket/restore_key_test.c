/* restore_key_test.c: which keys a restore has to look at. */
#include "server/admin/bucket/restore_key.h"

#include <criterion/criterion.h>

Test(restore_key, differs_if_a_get_could_tell) {
  const struct restore_version none = {VERSION_NONE};
  const struct restore_version a = {VERSION_OBJECT, {.op_id = {{1}}}},
                               b = {VERSION_OBJECT, {.op_id = {{2}}}};
  const struct restore_version marker = {VERSION_MARKER, {.op_id = {{3}}}},
                               later_marker = {VERSION_MARKER, {.op_id = {{4}}}};
  const struct {
    struct restore_version then, newest;
    bool differs;
  } cases[] = {
      {a, a, false},   {a, b, true},      {a, marker, true},     {a, none, true},
      {none, a, true}, {marker, a, true}, {none, marker, false}, {marker, later_marker, false}};
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    const struct restore_key k = {.then = cases[i].then, .newest = cases[i].newest};
    cr_expect_eq(restore_key_differs(&k), cases[i].differs, "case %zu", i);
  }
}
