/* member_test.c: members that are there, missing, or of another type. */
#include "server/json/member.h"

#include <criterion/criterion.h>

Test(member, reads_its_own_type_and_nothing_else) {
  json_auto_t *o = json_loads("{\"t\":\"7\",\"n\":-5000000000,\"r\":1.5,\"f\":true}", 0, nullptr);
  cr_assert_str_eq(text_of(o, "t"), "7");
  cr_assert(number_of(o, "n") == -5000000000 && real_of(o, "n") == -5e9);
  cr_assert(real_of(o, "r") == 1.5 && flag_of(o, "f"));
  cr_assert(!text_of(o, "n")[0] && !text_or_null(o, "n") && !flag_of(o, "n"));
  cr_assert(number_of(o, "t") == 0 && number_of(o, "r") == 0);
  cr_assert(!text_of(o, "none")[0] && !text_of(nullptr, "t")[0] && !number_of(nullptr, "n"));
}
