/* sessions.c: see sessions.h. */
#include "server/console/sessions.h"

#include <stdlib.h>

#include "server/http/token.h"

struct session *sessions_slot(struct sessions *all, const char *access_key) {
  struct session *oldest = all->items, *oldest_own = nullptr;
  unsigned own = 0;
  for (struct session *s = all->items; s < all->items + SESSIONS_MAX; s++) {
    if (s->ends_ms < oldest->ends_ms) oldest = s;
    if (s->ends_ms == 0 || strcmp(s->token ? s->holder : s->access_key, access_key) != 0) continue;
    own++;
    if (!oldest_own || s->ends_ms < oldest_own->ends_ms) oldest_own = s;
  }
  return own >= SESSIONS_OF_KEY_MAX ? oldest_own : oldest;
}

void sessions_free(struct sessions *all) {
  for (struct session *s = all->items; s < all->items + SESSIONS_MAX; s++) free(s->token);
}

struct session *sessions_find(struct sessions *all, struct slice cookie, uint64_t now_ms) {
  if (cookie.len != SESSION_TOKEN_LEN) return nullptr;
  for (struct session *s = all->items; s < all->items + SESSIONS_MAX; s++)
    if (s->ends_ms > now_ms && digest_equal(s->cookie, cookie.data, cookie.len)) return s;
  return nullptr;
}

struct slice sessions_cookie(struct slice header, const char *name) {
  const struct slice wanted = slice_str(name), none = {nullptr, 0};
  struct slice found = none;
  for (size_t at = 0, end = 0; at < header.len; at = ++end) {
    while (end < header.len && header.data[end] != ';') end++;
    const struct slice pair = http_trim(slice_of(header.data + at, end - at));
    if (pair.len <= wanted.len || pair.data[wanted.len] != '=' || !slice_starts_with(pair, wanted))
      continue;
    if (found.data) return none;
    found = slice_of(pair.data + wanted.len + 1, pair.len - wanted.len - 1);
  }
  return found;
}
