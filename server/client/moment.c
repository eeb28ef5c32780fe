/* moment.c: see moment.h.
 *
 *   a span before now, or:  [day] [time of day] [zone] -> the instant
 *
 * A local time that the change of the clocks skips or repeats is refused, since a guess could be an
 * hour wrong. */
#include "server/client/moment.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>
#include <time.h>

#define UNREADABLE                                                                         \
  "is not a time; write it like \"2h ago\", \"yesterday 18:00\", \"2026-03-01 14:30\" or " \
  "2026-03-01T13:30:00Z"
#define TOO_EARLY "is before 1970"
#define HOUR_S 3600
#define DAY_S (24 * HOUR_S)
#define SECONDS_MAX 253402300799 /* the end of the year 9999 */

/* Each take_* moves *at behind what it has understood, or returns false and leaves it. */

static void skip(const char **at, const char *characters) {
  *at += strspn(*at, characters);
}

static size_t word_len(const char *at) {
  size_t len = 0;
  while (isalpha((unsigned char)at[len])) len++;
  return len;
}

/* `words` are separated by spaces, and match in any case. */
static bool take_word(const char **at, const char *words) {
  const size_t len = word_len(*at);
  for (; *words; words += strcspn(words, " "), skip(&words, " ")) {
    if (strcspn(words, " ") != len || strncasecmp(*at, words, len) != 0) continue;
    *at += len;
    skip(at, " \t");
    return true;
  }
  return false;
}

static bool take_char(const char **at, const char *characters) {
  const bool found = **at && strchr(characters, **at);
  *at += found;
  return found;
}

static bool take_digits(const char **at, size_t least, size_t most, int64_t *ret_number) {
  const size_t len = MIN(strspn(*at, "0123456789"), most);
  if (len < least) return false;
  *ret_number = 0;
  for (size_t i = 0; i < len; i++) *ret_number = *ret_number * 10 + *(*at)++ - '0';
  return true;
}

/* Returns the thousandths of a fraction such as ".25", or 0 if none follows. */
static int64_t take_fraction(const char **at) {
  int64_t thousandths = 0;
  if (!**at || !strchr(".,", **at) || !isdigit((unsigned char)(*at)[1])) return 0;
  ++*at;
  for (int64_t worth = 100; isdigit((unsigned char)**at); ++*at, worth /= 10)
    thousandths += worth * (**at - '0');
  return thousandths;
}

/* ---- a span: "1h30m ago", "2 days ago" ---- */

static bool span_parse(const char *at, int64_t *ret_ms) {
  static const struct {
    const char *words;
    int seconds;
  } units[] = {{"s sec secs second seconds", 1}, {"m min mins minute minutes", 60},
               {"h hr hrs hour hours", HOUR_S},  {"d day days", DAY_S},
               {"w week weeks", 7 * DAY_S},      {"y yr yrs year years", 365 * DAY_S}};
  int64_t sum = 0;
  take_char(&at, "-");
  do {
    int64_t whole = 1;
    size_t u = 0;
    if (!take_word(&at, "a an") && !take_digits(&at, 1, 7, &whole)) return false;
    const int64_t thousandths = whole * 1000 + take_fraction(&at);
    skip(&at, " \t");
    while (u < ARRAY_LEN(units) && !take_word(&at, units[u].words)) u++;
    if (u == ARRAY_LEN(units)) return false;
    sum = MIN(sum + thousandths * units[u].seconds, SECONDS_MAX * 1000);
    skip(&at, ", ");
    take_word(&at, "and");
  } while (*at && !take_word(&at, "ago"));
  *ret_ms = sum;
  return !*at;
}

/* ---- a day, a time of day and a zone ---- */

struct typed {
  bool utc; /* unless a zone is named */
  struct tm tm;
  int64_t ms;
  bool has_offset;
  int64_t offset_s;
  struct slice zone; /* a name such as CET, which must be the local one */
};

static bool take_date(const char **text, struct tm *tm) {
  const char *at = *text;
  int64_t year, month, day;
  if (!take_digits(&at, 4, 4, &year) || !take_char(&at, "-/") || !take_digits(&at, 1, 2, &month) ||
      !take_char(&at, "-/") || !take_digits(&at, 1, 2, &day))
    return false;
  *tm = (struct tm){.tm_year = (int)year - 1900, .tm_mon = (int)month - 1, .tm_mday = (int)day};
  if (!take_char(&at, "Tt_")) skip(&at, ", \t");
  *text = at;
  return true;
}

static bool take_clock(const char **text, struct typed *t) {
  const char *at = *text;
  int64_t hour, minute = 0, second = 0, ms = 0;
  if (!take_digits(&at, 1, 2, &hour)) return false;
  const bool has_minute = take_char(&at, ":");
  if (has_minute && !take_digits(&at, 2, 2, &minute)) return false;
  if (has_minute && take_char(&at, ":")) {
    if (!take_digits(&at, 2, 2, &second)) return false;
    ms = take_fraction(&at);
  }
  skip(&at, " \t");
  const bool pm = take_word(&at, "pm"), twelve = pm || take_word(&at, "am");
  if (twelve ? hour < 1 || hour > 12 : !has_minute) return false;
  t->tm.tm_hour = (int)(twelve ? hour % 12 + (pm ? 12 : 0) : hour);
  t->tm.tm_min = (int)minute;
  t->tm.tm_sec = (int)second;
  t->ms = ms;
  *text = at;
  return true;
}

/* "UTC+2" is left unread, because POSIX and people mean opposite things by it. */
static void take_zone(const char **text, struct typed *t) {
  const char *at = *text;
  const int sign = *at == '-' ? -1 : 1;
  int64_t hours, minutes = 0;
  if (take_word(text, "Z UTC GMT")) {
    t->has_offset = true;
  } else if (take_char(&at, "+-") && take_digits(&at, 1, 2, &hours)) {
    const bool colon = take_char(&at, ":");
    if ((!take_digits(&at, 2, 2, &minutes) && colon) || hours > 23 || minutes > 59) return;
    t->has_offset = true;
    t->offset_s = sign * (hours * HOUR_S + minutes * 60);
    skip(&at, " ");
    *text = at + word_len(at); /* A name behind the offset adds nothing. */
  } else {
    t->zone = slice_of(*text, word_len(*text));
    *text += t->zone.len;
  }
  skip(text, " \t");
}

static bool typed_parse(const char *text, time_t now_s, struct typed *t) {
  const char *at = text;
  bool has_day = true;
  int64_t year;
  if (!take_date(&at, &t->tm)) {
    const char *rest = strptime(text, "%a, %d %b %Y ", &t->tm);
    if (!rest) rest = strptime(text, "%a %b %d ", &t->tm); /* The year comes last. */
    if (rest) {
      at = rest;
    } else {
      const bool yesterday = take_word(&at, "yesterday");
      has_day = yesterday || take_word(&at, "today");
      (t->utc ? gmtime_r : localtime_r)(&now_s, &t->tm);
      t->tm.tm_mday -= yesterday;
      t->tm.tm_hour = t->tm.tm_min = t->tm.tm_sec = 0;
      timegm(&t->tm); /* It carries a day 0 into the month before. */
    }
  }
  take_word(&at, "at");
  const bool has_clock = take_clock(&at, t);
  if (has_clock || isalpha((unsigned char)*at)) take_zone(&at, t);
  if (t->tm.tm_year == 0 && take_digits(&at, 4, 4, &year)) t->tm.tm_year = (int)year - 1900;
  return (has_day || has_clock) && !*at;
}

static bool same_reading(const struct tm *a, const struct tm *b) {
  return a->tm_year == b->tm_year && a->tm_mon == b->tm_mon && a->tm_mday == b->tm_mday &&
         a->tm_hour == b->tm_hour && a->tm_min == b->tm_min && a->tm_sec == b->tm_sec;
}

/* Tries the offsets that hold a day before and a day after. `as_utc` is the reading taken for
 * UTC. */
static const char *local_instant(const struct typed *t, time_t as_utc, time_t *ret_s) {
  unsigned found = 0;
  for (int side = -1; side <= 1; side += 2) {
    struct tm tm;
    time_t s = as_utc + side * DAY_S;
    localtime_r(&s, &tm);
    s = as_utc - tm.tm_gmtoff;
    localtime_r(&s, &tm);
    const bool named =
        !t->zone.len || (strlen(tm.tm_zone) == t->zone.len &&
                         strncasecmp(tm.tm_zone, (const char *)t->zone.data, t->zone.len) == 0);
    if (!same_reading(&tm, &t->tm) || !named || (found && *ret_s == s)) continue;
    *ret_s = s;
    found++;
  }
  if (found == 2)
    return "occurred twice when the clocks were changed; add its offset, such as +02:00";
  if (found == 1) return nullptr;
  return t->zone.len
             ? "does not end with this machine's time zone; give UTC or an offset such as +02:00"
             : "was skipped when the clocks were changed; add its offset, such as +02:00";
}

static const char *instant_parse(const char *text, int64_t now_ms, bool is_end, int64_t *ret_ms) {
  struct typed t = {.utc = is_end};
  const char *at = text;
  int64_t number;
  if (take_word(&at, "now") && !*at) {
    *ret_ms = now_ms;
  } else if (span_parse(text, &number)) {
    const bool ahead = is_end && text[0] != '-' && !strcasestr(text, "ago");
    *ret_ms = ahead ? now_ms + number : now_ms - number;
  } else if (at = text, take_char(&at, "@") && take_digits(&at, 1, 11, &number)) {
    *ret_ms = number * 1000 + take_fraction(&at);
    if (*at) return UNREADABLE;
  } else {
    if (!typed_parse(text, (time_t)(now_ms / 1000), &t)) return UNREADABLE;
    struct tm carried = t.tm;
    const time_t as_utc = timegm(&carried);
    time_t s = as_utc - t.offset_s;
    if (!same_reading(&carried, &t.tm)) return "is not a valid date or time";
    const char *fault =
        t.has_offset || (t.utc && !t.zone.len) ? nullptr : local_instant(&t, as_utc, &s);
    if (fault) return fault;
    *ret_ms = (int64_t)s * 1000 + t.ms;
  }
  return *ret_ms < 0 ? TOO_EARLY : nullptr;
}

static const char *trimmed_parse(const char *text, int64_t now_ms, bool is_end, int64_t *ret_ms) {
  char clean[128] = "";
  int64_t ms;
  tzset();
  skip(&text, " \t");
  size_t len = strlen(text);
  while (len && isspace((unsigned char)text[len - 1])) len--;
  if (len >= sizeof clean) return UNREADABLE;
  snprintf(clean, sizeof clean, "%.*s", (int)len, text);
  const char *fault = instant_parse(clean, now_ms, is_end, &ms);
  if (!fault) *ret_ms = ms;
  return fault;
}

const char *moment_parse(const char *text, int64_t now_ms, int64_t *ret_ms) {
  return trimmed_parse(text, now_ms, false, ret_ms);
}

bool moment_parse_end(const char *text, int64_t now_ms, int64_t *ret_ms) {
  return trimmed_parse(text, now_ms, true, ret_ms) == nullptr;
}

/* ---- writing ---- */

bool moment_is_split(const char *address) {
  const size_t digits = strspn(address, "0123456789");
  return digits > 0 && digits <= 2 && address[digits] == ':';
}

struct words moment_utc(int64_t ms) {
  return ms % 1000 ? time_iso_ms((uint64_t)ms) : time_iso((uint64_t)ms);
}

struct words moment_local(int64_t ms) {
  struct words w = {""};
  struct tm tm = {0};
  tzset();
  localtime_r(&(time_t){ms / 1000}, &tm);
  strftime(w.text, sizeof w.text, "%Y-%m-%d %H:%M:%S %Z", &tm);
  return w;
}

struct words moment_age(int64_t ms, int64_t now_ms) {
  struct words w;
  const long long s = (MAX(ms, now_ms) - MIN(ms, now_ms)) / 1000;
  const char *side = ms > now_ms ? "from now" : "ago";
  if (s < 60)
    snprintf(w.text, sizeof w.text, "%lld s %s", s, side);
  else if (s < HOUR_S)
    snprintf(w.text, sizeof w.text, "%lld min %lld s %s", s / 60, s % 60, side);
  else if (s < 2 * DAY_S)
    snprintf(w.text, sizeof w.text, "%lld h %lld min %s", s / HOUR_S, s / 60 % 60, side);
  else
    snprintf(w.text, sizeof w.text, "%lld days %lld h %s", s / DAY_S, s / HOUR_S % 24, side);
  return w;
}
