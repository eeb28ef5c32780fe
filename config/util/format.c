/* format.c: see format.h. */
#include "config/util/format.h"

#include <stdarg.h>
#include <stdio.h>
#include <time.h>

struct words bytes_words(long long bytes) {
  static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB"};
  struct words w;
  double value = (double)bytes;
  size_t unit = 0;
  for (; value >= 1024 && unit + 1 < ARRAY_LEN(units); unit++) value /= 1024;
  snprintf(w.text, sizeof w.text, "%.*f %s", unit > 0, value, units[unit]);
  return w;
}

struct words time_words(uint64_t wall_ms, const char *format) {
  const time_t seconds = (time_t)(wall_ms / 1000);
  struct tm tm;
  struct words w;
  if (!gmtime_r(&seconds, &tm) || !strftime(w.text, sizeof w.text, format, &tm)) w.text[0] = 0;
  return w;
}

struct words time_iso(uint64_t wall_ms) {
  return time_words(wall_ms, "%Y-%m-%dT%H:%M:%SZ");
}

struct words time_iso_ms(uint64_t wall_ms) {
  struct words w = time_words(wall_ms, "%Y-%m-%dT%H:%M:%S");
  const size_t len = strlen(w.text);
  snprintf(w.text + len, sizeof w.text - len, ".%03uZ", (unsigned)(wall_ms % 1000));
  return w;
}

void reason_print(char *out, size_t cap, const char *format, ...) {
  va_list args;
  va_start(args, format);
  vsnprintf(out, cap, format, args);
  va_end(args);
}
