/* log_limit.h: suppresses repeated log lines across all event loops.
 *
 * Every loop has its own connection to each host, so several loops observe the same event, and a
 * refusal repeats at every connection attempt. */
#ifndef KOFN_CONFIG_BASE_LOG_LIMIT_H
#define KOFN_CONFIG_BASE_LOG_LIMIT_H

#include "config/base/log.h"

#define LOG_LIMIT_REFUSAL_MS 60000 /* a refusal that repeats */
#define LOG_LIMIT_EVENT_MS 1000    /* one event, met by several loops */

/* Logs the line unless one with the same key was logged less than window_ms ago. If `key` is NULL,
 * the text is the key. Any thread may call this. */
void log_limited(enum log_level level, uint64_t window_ms, const char *key, const char *what,
                 const char *fmt, ...) _printf_(5, 6);

#endif
