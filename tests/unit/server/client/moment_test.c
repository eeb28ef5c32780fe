/* moment_test.c: times as people type them, on a machine in central Europe. */
#include "server/client/moment.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#define NOW_MS 1772371800000 /* 2026-03-01 14:30:00 CET */

static void begin(void) {
  setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
}

TestSuite(moment, .init = begin);

Test(moment, reads_what_people_type) {
  static const char *const cases[][2] = {
      {"2026-03-01T13:30:00Z", "2026-03-01T13:30:00Z"},
      {"2026-03-01t13:30:00.25z", "2026-03-01T13:30:00.250Z"},
      {"2026-03-01 14:30:00,123456789+01:00", "2026-03-01T13:30:00.123Z"},
      {"2026-03-01 08:00 -0530", "2026-03-01T13:30:00Z"},
      {"2026-03-01 14:30:00 +0100 CET", "2026-03-01T13:30:00Z"},
      {"2026-03-01 13:30:00 UTC", "2026-03-01T13:30:00Z"},
      {" 2026/3/1 2:30 pm\r\n", "2026-03-01T13:30:00Z"},
      {"2026-03-01", "2026-02-28T23:00:00Z"},
      {"2025-07-01 12:00", "2025-07-01T10:00:00Z"},
      {"2025-10-26 02:30 CEST", "2025-10-26T00:30:00Z"},
      {"2025-10-26 02:30 CET", "2025-10-26T01:30:00Z"},
      {"2025-10-26 03:00", "2025-10-26T02:00:00Z"},
      {"Sun, 01 Mar 2026 13:30:00 GMT", "2026-03-01T13:30:00Z"},
      {"Sun Mar  1 14:30:00 CET 2026", "2026-03-01T13:30:00Z"},
      {"9:05", "2026-03-01T08:05:00Z"},
      {"12am", "2026-02-28T23:00:00Z"},
      {"Yesterday at 18:00", "2026-02-28T17:00:00Z"},
      {"yesterday", "2026-02-27T23:00:00Z"},
      {"now", "2026-03-01T13:30:00Z"},
      {"2h ago", "2026-03-01T11:30:00Z"},
      {"1h30m", "2026-03-01T12:00:00Z"},
      {"1.5 hours ago", "2026-03-01T12:00:00Z"},
      {"an hour ago", "2026-03-01T12:30:00Z"},
      {"1 week, 1 day and 30 seconds ago", "2026-02-21T13:29:30Z"},
      {"@1772371800.5", "2026-03-01T13:30:00.500Z"}};
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    int64_t ms = 0;
    const char *fault = moment_parse(cases[i][0], NOW_MS, &ms);
    cr_expect_null(fault, "%s %s", cases[i][0], fault);
    const struct words utc = moment_utc(ms);
    cr_expect_str_eq(utc.text, cases[i][1], "%s is %s", cases[i][0], utc.text);
  }
}

Test(moment, guesses_nothing) {
  static const char *const cases[][2] = {{"", "not a time"},
                                         {"2", "not a time"},
                                         {"2 months ago", "not a time"},
                                         {"2h ago or so", "not a time"},
                                         {"03/01/2026", "not a time"},
                                         {"14:3", "not a time"},
                                         {"14:30 UTC+2", "not a time"},
                                         {"@1772371800000", "not a time"},
                                         {"2026-02-30", "valid date"},
                                         {"24:10", "valid date"},
                                         {"2026-03-01 14:30 PST", "time zone"},
                                         {"2025-10-26 02:30", "twice"},
                                         {"2025-03-30 02:30", "skipped"},
                                         {"9999999 weeks ago", "1970"}};
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    int64_t ms = -1;
    const char *fault = moment_parse(cases[i][0], NOW_MS, &ms);
    cr_expect(fault && strstr(fault, cases[i][1]) && ms == -1, "%s %s", cases[i][0], fault);
  }
}
