/* prometheus_test.c: no text ends a label, a line or the page. */
#include "server/admin/metrics/prometheus.h"

#include <criterion/criterion.h>
#include <stdio.h>

static void writes(const char *text, const char *want) {
  struct byte_writer out = {.max = 4096};
  char line[4096];
  snprintf(line, sizeof line, "m{l=\"%s\"} 7\n", want);
  metric_sample(&out, "m", "l", text, 7);
  cr_assert(!out.failed);
  cr_assert(slice_eq(slice_of(out.data, out.len), slice_str(line)), "%.*s instead of %s",
            (int)out.len, out.data, line);
  byte_writer_free(&out);
}

Test(metrics, labels) {
  writes("n1/d1", "n1/d1");
  writes("", "");
  writes("a \"quoted\" one", "a \\\"quoted\\\" one");
  writes("C:\\new", "C:\\\\new");
  writes("two\nlines", "two\\nlines");
  writes("tab\t, bell\a and return\r", "tab\t, bell\a and return\r");
  writes("\xc3\xa9\xe2\x98\x83\xf0\x9f\x98\x80", "\xc3\xa9\xe2\x98\x83\xf0\x9f\x98\x80");
  writes("\xff, \xc3(, \xed\xa0\x80 and \xe2\x98",
         "\\\\xff, \\\\xc3(, \\\\xed\\\\xa0\\\\x80 and \\\\xe2\\\\x98");
}

Test(metrics, long_labels_are_whole) {
  char text[3000];
  struct byte_writer out = {.max = 65536};
  memset(text, '"', sizeof text - 1);
  text[sizeof text - 1] = 0;
  metric_sample(&out, "m", "l", text, 0);
  cr_assert_eq(out.len, 2 * (sizeof text - 1) + strlen("m{l=\"\"} 0\n"));
  cr_assert_eq(memcmp(out.data + out.len - 5, "\"} 0\n", 5), 0);
  byte_writer_free(&out);
}

Test(metrics, beyond_the_limit_is_told) {
  struct byte_writer out = {.max = 16};
  metric_sample(&out, "m", "l", "a text that does not fit", 1);
  cr_assert(out.failed);
  byte_writer_free(&out);
}

Test(metrics, head) {
  struct byte_writer out = {.max = 4096};
  metric_head(&out, "m_total", "counter", "What \\ and\nthat");
  metric_sample(&out, "m_total", nullptr, nullptr, UINT64_MAX);
  cr_assert(slice_eq(slice_of(out.data, out.len),
                     SLICE_LIT("# HELP m_total What \\\\ and\\nthat\n# TYPE m_total counter\n"
                               "m_total 18446744073709551615\n")));
  byte_writer_free(&out);
}
