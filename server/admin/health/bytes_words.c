/* bytes_words.c: see bytes_words.h. */
#include "server/admin/health/bytes_words.h"

#include <stdio.h>

#include "config/base/base.h"

struct words bytes_words(long long bytes) {
  static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB"};
  struct words w;
  double value = (double)bytes;
  size_t unit = 0;
  for (; value >= 1024 && unit + 1 < ARRAY_LEN(units); unit++) value /= 1024;
  snprintf(w.text, sizeof w.text, "%.*f %s", unit > 0, value, units[unit]);
  return w;
}
