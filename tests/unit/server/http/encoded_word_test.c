/* encoded_word_test.c: how much text a header's encoded words stand for. */
#include "server/http/encoded_word.h"

#include <criterion/criterion.h>

static const struct {
  const char *text;
  size_t len;
} cases[] = {
    {"", 0},
    {"plain text", 10},
    {"=?UTF-8?B?w6TDtsO8?=", 6},
    {"=?UTF-8?b?w6TDtsO8IA==?=", 7},
    {"=?utf-8?Q?=C3=A4_x?=", 4},
    {"=?UTF-8?B?w6TDtsO8?= =?UTF-8?B?w6TDtsO8?=", 12}, /* RFC 2047, 6.2 */
    {"a =?UTF-8?B?w6TDtsO8?= b", 10},
    {"  =?UTF-8?Q?a?=  ", 5},
    {"=?UTF-8?Q?"
     "?= x",
     2},
    /* no encoded words */
    {"=?UTF-8?X?abc?=", 15},
    {"=?UTF-8?B?abc", 13},
    {"=?UTF-8?B?a c?=", 15},
    {"=?"
     "?B?abc?=",
     10},
    {"=?", 2},
    {"=?UTF-8?Q?a=?=", 2},
};

Test(encoded_word, lengths) {
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    size_t len = encoded_text_len(slice_str(cases[i].text));
    cr_assert_eq(len, cases[i].len, "%s: %zu, expected %zu", cases[i].text, len, cases[i].len);
  }
}
