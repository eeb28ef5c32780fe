/* log.c: formats a line, escapes it, and hands it to the kernel in one write.
 *
 * A line is built on the stack, and write(2) of one line to a pipe or an append-only file does not
 * mix with another's. The only lock is that of the recent lines, and no write happens under it. */
#include "config/base/log.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "config/base/err.h"

#define LOG_HOST_BYTES_MAX 64
#define LOG_TAIL_BYTES 8 /* the mark of a cut, a quote, a brace and the newline */

static _Atomic int log_level_min = LOG_INFO;
static _Atomic bool log_json;
static char log_host[LOG_HOST_BYTES_MAX];

static const char *const level_names[] = {"debug", "info", "warn", "error", "audit"};

static pthread_mutex_t recent_lock = PTHREAD_MUTEX_INITIALIZER;
static char recent[LOG_RECENT_BYTES]; /* a ring */
static uint64_t recent_total;         /* bytes that were ever added */
static struct kept_warning {
  uint64_t position;  /* recent_total at its latest line, or 0 if the entry is free */
  size_t message_len; /* of the text without the fields */
  struct log_warning warning;
} warnings[LOG_WARNINGS_MAX];

/* A line in the making. LOG_TAIL_BYTES stay free behind `end`. */
struct line {
  char *at, *end;
  bool json, cut;
};

/* ---- settings ---- */

void log_setup(enum log_level level, const char *host) {
  snprintf(log_host, sizeof log_host, "%s", host ? host : "");
  log_level_set(level);
}

void log_level_set(enum log_level level) {
  atomic_store(&log_level_min, (int)level);
}

const char *log_level_name(void) {
  return level_names[atomic_load(&log_level_min)];
}

int log_level_parse(const char *name, enum log_level *ret_level) {
  for (unsigned i = 0; i <= LOG_ERROR; i++) {
    if (strcmp(name, level_names[i]) == 0) {
      *ret_level = (enum log_level)i;
      return 0;
    }
  }
  return ERR_INVALID;
}

void log_json_set(bool json) {
  atomic_store(&log_json, json);
}

bool log_is_json(void) {
  return atomic_load(&log_json);
}

bool log_wants(enum log_level level) {
  return (int)level >= atomic_load_explicit(&log_level_min, memory_order_relaxed);
}

/* ---- formatting ---- */

/* Adds all of `text` or nothing. */
static bool line_add(struct line *l, const char *text) {
  if (l->end - l->at < (ptrdiff_t)strlen(text)) l->cut = true;
  if (!l->cut) l->at = stpcpy(l->at, text);
  return !l->cut;
}

/* Adds `before`, and `value` with all but printable ASCII as \xNN. JSON holds the same text, since
 * a name need not be UTF-8, but has its own escapes for control characters. */
static void line_value(struct line *l, const char *before, struct slice value, bool quoted) {
  char piece[64];
  snprintf(piece, sizeof piece, "%s%s", before, quoted ? "\"" : "");
  if (!line_add(l, piece)) return;
  for (size_t i = 0; i < value.len && !l->cut; i++) {
    uint8_t c = value.data[i];
    char one[8] = {(char)c};
    if (c < 0x20 && l->json)
      snprintf(one, sizeof one, "\\u%04x", c);
    else if (c < 0x20 || c >= 0x7f)
      snprintf(one, sizeof one, l->json ? "\\\\x%02x" : "\\x%02x", c);
    else if (quoted && (c == '"' || c == '\\'))
      snprintf(one, sizeof one, "\\%c", c);
    line_add(l, one);
  }
  if (l->cut) l->at = stpcpy(l->at, "...");
  if (quoted) *l->at++ = '"';
}

static bool is_word(struct slice s) {
  for (size_t i = 0; i < s.len; i++)
    if (s.data[i] <= ' ' || s.data[i] >= 0x7f || strchr("\"\\=", s.data[i])) return false;
  return true;
}

static void line_field(struct line *l, const char *name, struct slice value) {
  char before[48];
  snprintf(before, sizeof before, l->json ? ",\"%s\":" : " %s=", name);
  if (value.len > 0) line_value(l, before, value, l->json || !is_word(value));
}

/* Adds one of the parts that the text format tells apart by their place. */
static void line_part(struct line *l, const char *name, const char *text) {
  if (l->json)
    line_field(l, name, slice_str(text));
  else if (text[0])
    line_value(l, " ", slice_str(text), false);
}

static void line_time(struct line *l) {
  struct timespec now;
  struct tm tm;
  char text[64];
  clock_gettime(CLOCK_REALTIME, &now);
  size_t len = strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", gmtime_r(&now.tv_sec, &tm));
  snprintf(text + len, sizeof text - len, ".%03ldZ", now.tv_nsec / 1000000);
  line_value(l, l->json ? "{\"time\":" : "", slice_str(text), l->json);
}

size_t log_format(const struct log_event *e, bool json, char *out, size_t cap) {
  char *end = out + cap - LOG_TAIL_BYTES;
  struct line l = {.at = out, .end = end, .json = json};
  line_time(&l);
  line_part(&l, "level", level_names[e->level]);
  line_part(&l, "host", log_host);
  line_part(&l, "component", e->what);
  line_part(&l, "message", e->message);
  for (size_t i = 0; i < e->field_count; i++) line_field(&l, e->fields[i].name, e->fields[i].value);
  return (size_t)(stpcpy(l.at, json ? "}\n" : "\n") - out);
}

/* ---- writing ---- */

static void recent_add(const char *line, size_t len) {
  pthread_mutex_lock(&recent_lock);
  for (size_t i = 0; i < len; i++) recent[recent_total++ % LOG_RECENT_BYTES] = line[i];
  pthread_mutex_unlock(&recent_lock);
}

size_t log_recent(char out[LOG_RECENT_BYTES]) {
  size_t len = 0;
  pthread_mutex_lock(&recent_lock);
  bool whole = recent_total <= LOG_RECENT_BYTES; /* Otherwise the first line has lost its start. */
  for (uint64_t i = whole ? 0 : recent_total - LOG_RECENT_BYTES; i < recent_total; i++) {
    char c = recent[i % LOG_RECENT_BYTES];
    if (whole) out[len++] = c;
    whole |= c == '\n';
  }
  pthread_mutex_unlock(&recent_lock);
  return len;
}

/* Returns the entry with this message, or else clears the oldest. The caller holds the lock. */
static struct kept_warning *warning_entry(const char *message, size_t len) {
  struct kept_warning *oldest = warnings;
  for (struct kept_warning *k = warnings; k < warnings + LOG_WARNINGS_MAX; k++) {
    if (k->message_len == len && memcmp(k->warning.text, message, len) == 0) return k;
    if (k->position < oldest->position) oldest = k;
  }
  oldest->message_len = len;
  oldest->warning.count = 0;
  return oldest;
}

static void warning_add(const struct log_event *e) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  struct log_warning w = {(uint64_t)(now.tv_sec * 1000 + now.tv_nsec / 1000000), 1, e->level};
  struct line l = {.at = w.text, .end = w.text + sizeof w.text - LOG_TAIL_BYTES};
  line_value(&l, "", slice_str(e->what), false);
  line_value(&l, ": ", slice_str(e->message), false);
  const size_t message_len = (size_t)(l.at - w.text);
  for (size_t i = 0; i < e->field_count; i++) line_field(&l, e->fields[i].name, e->fields[i].value);
  pthread_mutex_lock(&recent_lock);
  struct kept_warning *k = warning_entry(w.text, message_len);
  w.count += k->warning.count;
  k->warning = w;
  k->position = recent_total;
  pthread_mutex_unlock(&recent_lock);
}

void log_warnings_visit(void (*visit)(void *arg, const struct log_warning *w), void *arg) {
  pthread_mutex_lock(&recent_lock);
  for (size_t i = 0; i < LOG_WARNINGS_MAX; i++)
    if (warnings[i].position) visit(arg, &warnings[i].warning);
  pthread_mutex_unlock(&recent_lock);
}

void log_write(const struct log_event *e) {
  if (!log_wants(e->level)) return;
  char line[LOG_LINE_BYTES_MAX];
  size_t len = log_format(e, log_is_json(), line, sizeof line);
  recent_add(line, len);
  if (e->level == LOG_WARN || e->level == LOG_ERROR) warning_add(e);
  /* There is no other place to report a failed write to the log. */
  ssize_t written = write(STDERR_FILENO, line, len);
  (void)written;
}

void log_line(enum log_level level, const char *what, const char *fmt, ...) {
  if (!log_wants(level)) return;
  char message[LOG_LINE_BYTES_MAX];
  va_list args;
  va_start(args, fmt);
  int formatted = vsnprintf(message, sizeof message, fmt, args);
  va_end(args);
  if (formatted < 0) message[0] = 0;
  log_write(&(struct log_event){.level = level, .what = what, .message = message});
}
