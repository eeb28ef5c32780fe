/* query_test.c: splitting, searching and decoding a URL query. */
#include "server/http/query.h"

#include <criterion/criterion.h>

#include "config/base/err.h"

Test(query, pairs_keep_their_order_and_their_encoding) {
  static const char *const pairs[][2] = {
      {"a", "1"}, {"bare", nullptr}, {"empty", ""}, {"", "x"}, {"%62", "c=d%26"}};
  struct slice left = SLICE_LIT("&a=1&&bare&empty=&=x&%62=c=d%26&"), name, value;
  for (size_t i = 0; i < ARRAY_LEN(pairs); i++) {
    cr_assert(http_query_next(&left, &name, &value));
    cr_assert(slice_eq(name, slice_str(pairs[i][0])));
    cr_assert(slice_eq(value, slice_str(pairs[i][1])));
    cr_assert_eq(value.data == nullptr, pairs[i][1] == nullptr);
  }
  cr_assert_not(http_query_next(&left, &name, &value));
  left = (struct slice){nullptr, 0};
  cr_assert_not(http_query_next(&left, &name, &value));
}

Test(query, find_counts_every_spelling_of_a_name) {
  struct slice query = SLICE_LIT("%zz=0&ab=1&%61=%32&a=3&bare");
  unsigned count;
  cr_assert(slice_eq(http_query_find(query, "a", &count), SLICE_LIT("%32")));
  cr_assert_eq(count, 2);
  cr_assert_null(http_query_find(query, "bare", &count).data);
  cr_assert_eq(count, 1);
  cr_assert_null(http_query_find(query, "A", &count).data);
  cr_assert_eq(count, 0);
}

Test(query, only_a_bare_plus_is_a_space) {
  uint8_t out[5];
  cr_assert_eq(http_query_decode(SLICE_LIT("+%2B+%20a"), out, sizeof out), 5);
  cr_assert_arr_eq(out, " +  a", 5);
  cr_assert_eq(http_query_decode((struct slice){nullptr, 0}, out, 0), 0);
  cr_assert_eq(http_query_decode(SLICE_LIT("+%2"), out, sizeof out), ERR_INVALID);
  cr_assert_eq(http_query_decode(SLICE_LIT("++++++"), out, sizeof out), ERR_TOO_LARGE);
}
