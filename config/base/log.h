/* log.h: one line on standard error per event.
 *
 *   2026-11-30T17:53:49.572Z warn peer host n3 refused us: cluster secret differs
 *
 * Library code returns errors; the edge (server, lanes, membership) logs them, once. Thread-safe: a
 * line is one write(2). Control characters and bytes >= 0x7f in arguments are escaped, so that a
 * name from outside cannot forge a line. */
#ifndef KOFN_CONFIG_BASE_LOG_H
#define KOFN_CONFIG_BASE_LOG_H

#include "config/base/base.h"

#define LOG_LINE_BYTES_MAX 2048
#define LOG_RECENT_BYTES (512u << 10)
#define LOG_WARNINGS_MAX 32

/* No setting drops a line of LOG_AUDIT. */
enum log_level { LOG_DEBUG, LOG_INFO, LOG_WARN, LOG_ERROR, LOG_AUDIT };

struct log_field {
  const char *name;
  struct slice value; /* empty: the field is left out */
};

/* A line with fields, which become name=value in text and members in JSON. */
struct log_event {
  enum log_level level;
  const char *what, *message;
  const struct log_field *fields;
  size_t field_count;
};

/* Drops lines below `level` (LOG_INFO by default) from now on. `host` is copied and appears in
 * every line; it may be NULL. */
void log_setup(enum log_level level, const char *host);
/* Returns ERR_INVALID unless `name` is debug, info, warn or error. */
_must_check_ int log_level_parse(const char *name, enum log_level *ret_level);

/* Any thread may call these at any time. */
void log_level_set(enum log_level level);
const char *log_level_name(void);
bool log_wants(enum log_level level);
void log_json_set(bool json);
bool log_is_json(void);
/* Copies the newest whole lines, and returns their length. */
size_t log_recent(char out[LOG_RECENT_BYTES]);

/* The latest warning or error with one message. Lines that differ only in their fields share an
 * entry, so that a flood of failed requests does not displace the rare warnings. */
struct log_warning {
  uint64_t time_ms, count;
  enum log_level level;
  char text[1000]; /* the component, the message and the fields */
};
/* Visits the newest LOG_WARNINGS_MAX entries in any order. `visit` must not log. */
void log_warnings_visit(void (*visit)(void *arg, const struct log_warning *w), void *arg);

/* Formats a line with its newline, and returns its length. `cap` is at least LOG_LINE_BYTES_MAX. A
 * value that does not fit ends with "...", and the line ends there. */
size_t log_format(const struct log_event *e, bool json, char *out, size_t cap);
void log_write(const struct log_event *e);

/* `what` is the component: "http", "peer", "drive", ... */
void log_line(enum log_level level, const char *what, const char *fmt, ...) _printf_(3, 4);

#define log_debug(...) log_line(LOG_DEBUG, __VA_ARGS__)
#define log_info(...) log_line(LOG_INFO, __VA_ARGS__)
#define log_warn(...) log_line(LOG_WARN, __VA_ARGS__)
#define log_error(...) log_line(LOG_ERROR, __VA_ARGS__)

#endif
