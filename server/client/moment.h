/* moment.h: reads a point in time as people type it, and writes one. Times are milliseconds since
 * 1970, and local ones are those of TZ. */
#ifndef KOFN_SERVER_CLIENT_MOMENT_H
#define KOFN_SERVER_CLIENT_MOMENT_H

#include "server/client/answer.h"

/* Takes RFC 3339, a local date or time or both, "yesterday 18:00", "2h ago", "now", "@SECONDS", and
 * what HTTP and date(1) print. Returns NULL, or the static rest of a sentence about the text. */
_must_check_ const char *moment_parse(const char *text, int64_t now_ms, int64_t *ret_ms);
/* Takes the same, but a span such as "2w" lies ahead, and a time without a zone is in UTC. */
_must_check_ bool moment_parse_end(const char *text, int64_t now_ms, int64_t *ret_ms);
/* Returns whether the address of an admin port is really the rest of a time without quotes. */
bool moment_is_split(const char *address);

struct words moment_utc(int64_t ms);   /* 2026-03-01T13:30:00Z, with milliseconds unless 0 */
struct words moment_local(int64_t ms); /* 2026-03-01 14:30:00 CET */
struct words moment_age(int64_t ms, int64_t now_ms); /* 2 h 5 min ago */

#endif
