/* next_step_test.c: every step has its row, and a path is one word of its command. */
#include "config/base/next_step.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

Test(next_step, every_step_has_its_row) {
  const struct next_text none = next_step_words(NEXT_NONE, nullptr);
  cr_assert_str_empty(none.text);
  for (enum next_step step = NEXT_NONE + 1; step < NEXT_STEPS; step++) {
    const struct next_text t = next_step_words(step, nullptr);
    cr_assert(strncmp(t.text, NEXT_STEP_MARK, strlen(NEXT_STEP_MARK)) == 0, "step %d", step);
  }
}

Test(next_step, an_ordinary_user_needs_no_path_either) {
  const bool dropped = geteuid() == 0 && seteuid(65534) == 0;
  const struct next_text t = next_step_words(NEXT_MAKE_DIRECTORY, nullptr);
  if (dropped) cr_assert_eq(seteuid(0), 0);
  cr_assert(strstr(t.text, "creates it"), "%s", t.text);
}

Test(next_step, a_file_that_root_has_copied_needs_a_chown) {
  char path[] = "/tmp/kofn-next-step-XXXXXX";
  cr_assert_eq(close(mkstemp(path)), 0);
  const bool dropped = geteuid() == 0 && seteuid(65534) == 0;
  const struct next_text t = next_file_error(-EACCES, path);
  if (dropped) cr_assert_eq(seteuid(0), 0);
  unlink(path);
  cr_assert(strstr(t.text, dropped ? "; `chown 65534:" : "; `namei -l "), "%s", t.text);
}

Test(next_step, a_path_is_one_word) {
  static const char *const rows[][2] = {
      {"/srv/d1", "/srv/d1"}, {"", "''"}, {"a b$", "'a b$'"}, {"it's", "'it'\"'\"'s'"}};
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    const struct next_text t = shell_word(rows[i][0]);
    cr_assert_str_eq(t.text, rows[i][1]);
  }
  const struct next_text t = next_file_error(-ENOENT, "a b");
  cr_assert(strstr(t.text, "; `namei -l 'a b'` "), "%s", t.text);
}

Test(next_step, a_long_word_keeps_its_closing_quote) {
  char word[2000] = "";
  memset(word, '\'', sizeof word - 1);
  const struct next_text t = shell_word(word);
  cr_assert_lt(strlen(t.text), sizeof t.text);
  cr_assert_str_eq(t.text + strlen(t.text) - 3, "\"''");
}
