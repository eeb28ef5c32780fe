/* format.h: sizes and times as text.
 *
 * The text is returned by value, so `f().text` is valid only until the end of its statement. */
#ifndef KOFN_CONFIG_UTIL_FORMAT_H
#define KOFN_CONFIG_UTIL_FORMAT_H

#include "config/base/base.h"

struct words {
  char text[80];
};

/* A rounded size for people to read, such as "1.5 GiB". */
struct words bytes_words(long long bytes);

/* These show a time in UTC. The first takes a format of strftime. */
struct words time_words(uint64_t wall_ms, const char *format)
    __attribute__((format(strftime, 2, 0)));
struct words time_iso(uint64_t wall_ms);    /* 2027-01-31T12:00:00Z */
struct words time_iso_ms(uint64_t wall_ms); /* 2027-01-31T12:00:00.000Z */

/* Writes the reason for a failure as snprintf does. The macro then gives `result`, so that the
 * compiler knows which paths fail. */
void reason_print(char *out, size_t cap, const char *format, ...) _printf_(3, 4);
#define reason_write(result, ...) \
  ({                              \
    int reason_ = (result);       \
    reason_print(__VA_ARGS__);    \
    reason_;                      \
  })

#endif
