/* sentence_test.c: lines stay within the width, and commands and characters stay whole. */
#include "server/client/sentence.h"

#include <criterion/criterion.h>
#include <criterion/redirect.h>
#include <stdio.h>

#define TEN "123456789 "
#define EIGHTY TEN TEN TEN TEN TEN TEN TEN TEN
#define WORD "abcdefghijklmnopqrstuvwxyzabcdefghijklmnopqrstuvwx" /* 50 */

static void print(const char *text) {
  struct sentence s = {""};
  sentence_add(&s, "%s", text);
  sentence_print("so: ", &s);
}

Test(sentence, lines_break_between_words_and_not_in_commands, .init = cr_redirect_stdout) {
  print(EIGHTY "sixteen-columns! next");
  print(EIGHTY "run `kofn drive check d1` now");
  print("run `" WORD " " WORD "` now");
  print(WORD WORD " x");
  print("a stray ` and a\nline");
  fflush(stdout);
  cr_assert_stdout_eq_str("so: " EIGHTY
                          "sixteen-columns!\n    next\n"
                          "so: " EIGHTY
                          "run\n    `kofn drive check d1` now\n"
                          "so: run\n    `" WORD " " WORD
                          "`\n    now\n"
                          "so: " WORD
                          "abcdefghijklmnopqrstuvwxyzabcdefghijklmnopqrst\n    uvwx x\n"
                          "so: a stray ` and a\\x0aline\n");
}

Test(sentence, a_cut_counts_characters) {
  struct sentence s = {"äöüäöüä"};
  sentence_cut(&s, 7);
  cr_assert_str_eq(s.text, "äöüäöüä");
  sentence_cut(&s, 6);
  cr_assert_str_eq(s.text, "äöü...");
}

Test(sentence, what_does_not_fit_is_left_out) {
  struct sentence s = {""};
  for (unsigned i = 0; i < sizeof s.text; i++) sentence_add(&s, "\t");
  cr_assert_lt(strlen(s.text), sizeof s.text);
}

Test(sentence, an_estimate_has_one_unit) {
  static const struct {
    long long seconds;
    const char *words;
  } rows[] = {{89, "about 89 s"},
              {90, "about 2 min"},
              {5400, "about 2 h"},
              {47LL * 3600, "about 47 h"},
              {60LL * 3600, "about 3 days"}};
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    struct sentence s = {""};
    sentence_add_estimate(&s, rows[i].seconds);
    cr_assert_str_eq(s.text, rows[i].words);
  }
}
