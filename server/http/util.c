/* util.c: the pure parts of HTTP: status words, percent-decoding, dates, header look-up.
 *
 * Nothing here does I/O or reads a clock. Sources: RFC 9110 (5.6.7 dates, 15 status codes), RFC
 * 3986 (2.1 percent-encoding). */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "config/base/err.h"
#include "config/base/hex.h"
#include "server/http/http.h"

static const char *const status_table[] = {
    [100] = "Continue",
    [200] = "OK",
    [201] = "Created",
    [202] = "Accepted",
    [204] = "No Content",
    [206] = "Partial Content",
    [301] = "Moved Permanently",
    [302] = "Found",
    [303] = "See Other",
    [304] = "Not Modified",
    [307] = "Temporary Redirect",
    [308] = "Permanent Redirect",
    [400] = "Bad Request",
    [401] = "Unauthorized",
    [403] = "Forbidden",
    [404] = "Not Found",
    [405] = "Method Not Allowed",
    [408] = "Request Timeout",
    [409] = "Conflict",
    [411] = "Length Required",
    [412] = "Precondition Failed",
    [413] = "Content Too Large",
    [414] = "URI Too Long",
    [415] = "Unsupported Media Type",
    [416] = "Range Not Satisfiable",
    [417] = "Expectation Failed",
    [422] = "Unprocessable Content",
    [429] = "Too Many Requests",
    [431] = "Request Header Fields Too Large",
    [500] = "Internal Server Error",
    [501] = "Not Implemented",
    [502] = "Bad Gateway",
    [503] = "Service Unavailable",
    [504] = "Gateway Timeout",
    [505] = "HTTP Version Not Supported",
    [507] = "Insufficient Storage",
};

const char *http_status_words(int status) {
  const char *words = (size_t)status < ARRAY_LEN(status_table) ? status_table[status] : nullptr;
  return words ? words : "Unknown";
}

int http_percent_decode(struct slice in, uint8_t *out, size_t cap) {
  size_t n = 0;
  for (size_t i = 0; i < in.len; i++) {
    uint8_t c = in.data[i];
    if (c == '%') {
      if (in.len - i < 3) return ERR_INVALID;
      int high = hex_value(in.data[i + 1]), low = hex_value(in.data[i + 2]);
      if (high < 0 || low < 0) return ERR_INVALID;
      c = (uint8_t)(high << 4 | low);
      i += 2;
    }
    if (n == cap || n == INT32_MAX) return ERR_TOO_LARGE;
    out[n++] = c;
  }
  return (int)n;
}

/* ---- dates ---- */

static void two_digits(char *out, unsigned value) {
  out[0] = (char)('0' + value / 10 % 10);
  out[1] = (char)('0' + value % 10);
}

static const char *const day_names[] = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
static const char *const month_names[] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                          "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};

#define DAYS_TO_1970 719468
#define LAST_SECOND 253402300799 /* 9999-12-31 23:59:59 */

void http_date_format(uint64_t wall_ms, char out[30]) {
  uint64_t seconds = wall_ms / 1000;
  uint64_t days = MIN(seconds / 86400, (uint64_t)2932896); /* 9999-12-31: four digits of year */
  unsigned rest = (unsigned)(seconds % 86400);
  unsigned weekday = (unsigned)((days + 4) % 7);
  int64_t z = (int64_t)days + DAYS_TO_1970;
  int64_t era = z / 146097;
  int64_t doe = z % 146097;
  int64_t yoe = (doe - doe / 1460 + doe / 36524 - doe / 146096) / 365;
  int64_t doy = doe - (365 * yoe + yoe / 4 - yoe / 100);
  int64_t mp = (5 * doy + 2) / 153;
  unsigned day = (unsigned)(doy - (153 * mp + 2) / 5 + 1);
  unsigned month = (unsigned)(mp < 10 ? mp + 3 : mp - 9);
  unsigned year = (unsigned)(yoe + era * 400 + (month <= 2));
  memcpy(out, "Www, DD Mmm YYYY hh:mm:ss GMT", 30); /* snprintf would cost a small GET 2 %. */
  memcpy(out, day_names[weekday], 3);
  two_digits(out + 5, day);
  memcpy(out + 8, month_names[(month - 1) % 12], 3);
  two_digits(out + 12, year / 100);
  two_digits(out + 14, year);
  two_digits(out + 17, rest / 3600);
  two_digits(out + 20, rest / 60 % 60);
  two_digits(out + 23, rest % 60);
}

/* The program stays in the C locale, so the names are English. */
static const char *const date_forms[] = {
    "%a, %d %b %Y %T GMT", /* HTTP's own */
    "%a, %d %b %Y %T %z",  /* mail's (RFC 5322, 3.3), which `date -R` and many libraries write */
    "%a, %d %b %Y %T UTC", "%a, %d %b %Y %T UT", "%a, %d-%b-%y %T GMT", /* RFC 850 */
    "%a %b %d %T %Y",                                                   /* asctime */
};

/* strptime takes the "94" of "06 Nov 94" for the year 94. Go and .NET do send the year 0001. */
static bool year_is_whole(const char *text, int year) {
  char digits[16];
  if (year >= 1000) return true;
  snprintf(digits, sizeof digits, " %04d", year);
  return strstr(text, digits) != nullptr;
}

int http_date_parse(struct slice text, uint64_t *ret_wall_ms) {
  char copy[64] = "";
  if (text.len == 0 || text.len >= sizeof copy) return ERR_INVALID;
  memcpy(copy, text.data, text.len);
  for (size_t i = 0; i < ARRAY_LEN(date_forms); i++) {
    struct tm tm = {};
    if (strptime(copy, date_forms[i], &tm) != copy + text.len) continue;
    const int day = tm.tm_mday;
    const long east_s = tm.tm_gmtoff;
    tm.tm_sec = MIN(tm.tm_sec, 59);               /* A leap second stays in its day. */
    const int64_t seconds = timegm(&tm) - east_s; /* This turns 31 November into 1 December. */
    if (tm.tm_mday != day || labs(east_s) >= 86400 || seconds > LAST_SECOND ||
        !year_is_whole(copy, tm.tm_year + 1900))
      return ERR_INVALID;
    /* A date before 1970 compares with every object as the epoch does. */
    *ret_wall_ms = seconds < 0 ? 0 : (uint64_t)seconds * 1000;
    return 0;
  }
  return ERR_INVALID;
}

/* ---- headers of a request ---- */

struct slice http_headers_find(const struct http_header *all, unsigned count, const char *name) {
  struct slice wanted = slice_str(name);
  for (unsigned i = 0; i < count; i++)
    if (slice_eq(all[i].name, wanted)) return all[i].value;
  return (struct slice){nullptr, 0};
}

struct slice http_header_find(const struct http_request *req, const char *name) {
  return http_headers_find(req->headers, req->header_count, name);
}

unsigned http_header_count(const struct http_request *req, const char *name) {
  struct slice wanted = slice_str(name);
  unsigned n = 0;
  for (unsigned i = 0; i < req->header_count; i++) n += slice_eq(req->headers[i].name, wanted);
  return n;
}
