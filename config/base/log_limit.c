/* log_limit.c: remembers the most recent log lines and their times in a small table. A new line
 * evicts the oldest, so a line may be repeated too early but is never lost. */
#include "config/base/log_limit.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <time.h>
#define XXH_INLINE_ALL /* This library is not linked with libxxhash. */
#include <xxhash.h>

#define LOG_LIMIT_LINES 64
#define LOG_LIMIT_TEXT_BYTES 1536

static struct said {
  uint64_t hash, at_ms;
} lines[LOG_LIMIT_LINES];
static pthread_mutex_t lines_lock = PTHREAD_MUTEX_INITIALIZER;

/* Returns true, and records the time, if the line with this key may be logged now. */
static bool may_say(const char *key, uint64_t window_ms) {
  struct timespec t;
  clock_gettime(CLOCK_MONOTONIC, &t);
  uint64_t hash = XXH3_64bits(key, strlen(key)),
           now = (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
  bool say = true;
  pthread_mutex_lock(&lines_lock);
  struct said *place = &lines[0];
  for (unsigned i = 0; i < LOG_LIMIT_LINES; i++) {
    struct said *l = &lines[i];
    if (l->hash == hash) {
      place = l;
      say = now - l->at_ms >= window_ms;
      break;
    }
    if (l->at_ms < place->at_ms) place = l;
  }
  if (say) *place = (struct said){hash, now};
  pthread_mutex_unlock(&lines_lock);
  return say;
}

void log_limited(enum log_level level, uint64_t window_ms, const char *key, const char *what,
                 const char *fmt, ...) {
  char text[LOG_LIMIT_TEXT_BYTES];
  va_list args;
  va_start(args, fmt);
  vsnprintf(text, sizeof text, fmt, args);
  va_end(args);
  if (may_say(key ? key : text, window_ms)) log_line(level, what, "%s", text);
}
