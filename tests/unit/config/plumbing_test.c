/* plumbing_test.c: reading and replacing files, the ends of texts, and URLs. */
#include <criterion/criterion.h>
#include <errno.h>
#include <signal.h>
#include <sys/resource.h>

#include "config/base/alloc.h"
#include "config/base/text.h"
#include "config/schema.h"
#include "config/url.h"
#include "config/util/file.h"
#include "config/util/percent.h"

#define BOM "\xef\xbb\xbf"

static char dir[] = "/tmp/kofn-plumbing-XXXXXX";

static void dir_enter(void) {
  cr_assert(mkdtemp(dir) && chdir(dir) == 0);
}

/* The removal fails if a scratch file is left. */
static void dir_leave(void) {
  cr_assert(unlink("file") == 0 && rmdir(dir) == 0);
}

static bool reads_as(struct slice expected) {
  _cleanup_free_ char *text = nullptr;
  size_t len = 0;
  return value_read_text("file", 100, &text, &len) == 0 && !text[len] &&
         slice_eq(slice_of(text, len), expected);
}

static mode_t file_mode(void) {
  struct stat st;
  cr_assert_eq(stat("file", &st), 0);
  return st.st_mode & 0777;
}

Test(file, the_reader_skips_one_utf8_mark_and_nothing_else) {
  const struct slice cases[][2] = {
      {SLICE_LIT(BOM " a\r\n"), SLICE_LIT(" a\r\n")},
      {SLICE_LIT(BOM), SLICE_LIT("")},
      {SLICE_LIT(BOM BOM "x"), SLICE_LIT(BOM "x")},
      {SLICE_LIT("\xef\xbb"), SLICE_LIT("\xef\xbb")},
      {SLICE_LIT("\xff\xfex\0"), SLICE_LIT("\xff\xfex\0")},
  };
  dir_enter();
  for (size_t i = 0; i < ARRAY_LEN(cases); i++)
    cr_assert(file_replace("file", cases[i][0], 0600) == 0 && reads_as(cases[i][1]), "%zu", i);
  dir_leave();
}

Test(file, a_replacement_gets_its_mode) {
  dir_enter();
  umask(027);
  cr_assert(file_replace("file", SLICE_LIT("one"), 0666) == 0 && file_mode() == 0640);
  cr_assert(file_replace("./file", SLICE_LIT("two"), 0600) == 0 && file_mode() == 0600);
  const struct stat like = {.st_uid = geteuid(), .st_gid = getegid(), .st_mode = S_IFREG | 0664};
  cr_assert(file_replace_like("file", SLICE_LIT("3"), &like) == 0 && file_mode() == 0664);
  cr_assert(reads_as(SLICE_LIT("3")));
  dir_leave();
}

Test(file, a_failure_leaves_the_old_file_and_no_other) {
  struct rlimit usual;
  dir_enter();
  cr_assert_eq(file_replace("file", SLICE_LIT("old"), 0600), 0);
  cr_assert_eq(file_replace("none/file", SLICE_LIT("new"), 0600), -ENOENT);
  signal(SIGXFSZ, SIG_IGN);
  cr_assert(!getrlimit(RLIMIT_FSIZE, &usual));
  cr_assert(!setrlimit(RLIMIT_FSIZE, &(struct rlimit){2, usual.rlim_max}));
  const int err = file_replace("file", SLICE_LIT("new"), 0600);
  cr_assert(!setrlimit(RLIMIT_FSIZE, &usual));
  cr_assert(err == -EFBIG && reads_as(SLICE_LIT("old")));
  dir_leave();
}

Test(text, ends) {
  cr_assert(ends_with("a.json", ".json") && ends_with("a", "a") && ends_with("", ""));
  cr_assert(!ends_with("json", ".json") && !ends_with("a.json~", ".json"));
  cr_assert(slice_ends_with((struct slice){}, (struct slice){}));
}

Test(url, percent_encoding) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = 100};
  put_url(&w, SLICE_LIT("aZ9-._~/ +%\0\xff"), true);
  put_url(&w, SLICE_LIT("/"), false);
  cr_assert(slice_eq(slice_of(w.data, w.len), SLICE_LIT("aZ9-._~/%20%2B%25%00%FF%2F")));
}

Test(url, whole_urls) {
  struct url u;
  cr_assert(!url_parse("HTTPS://[::1]?to=a@b", &u) && u.https && u.port == 443);
  cr_assert_str_eq(u.authority, "[::1]");
  cr_assert_str_eq(u.address, "[::1]:443");
  cr_assert_str_eq(u.hostname, "::1");
  cr_assert_str_eq(u.target, "/?to=a@b");
  const char *const bad[] = {"a:80",       "http://",    "http://:80", "http://::1",
                             "http://u@a", "http://a:0", "http://a:",  "http://a/b c"};
  for (size_t i = 0; i < ARRAY_LEN(bad); i++) cr_assert(url_parse(bad[i], &u), "%s", bad[i]);
}

Test(url, addresses) {
  static const struct {
    const char *text, *usual_port, *address;
  } cases[] = {
      {"a:1", nullptr, "a:1"},
      {":1", nullptr, ":1"},
      {"http://a:1/", "9", "a:1"},
      {"https://a", "9", "a:9"},
      {"fd00::1", "9", "[fd00::1]:9"},
      {"[::1]", "9", "[::1]:9"},
      {"a"},
      {"", "9"},
      {"a:1/b", "9"},
      {"ftp://a:1", "9"},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    struct url u = {};
    cr_assert_eq(url_parse_address(cases[i].text, cases[i].usual_port, &u), !!cases[i].address);
    cr_assert_str_eq(u.address, cases[i].address ?: "");
  }
}
