/* revoked.c: see revoked.h. */
#include "server/identity/sts/revoked.h"

#include <errno.h>

#include "config/base/err.h"
#include "server/access/sigv4.h"
#include "server/identity/sts/token.h"

#define KEEP_MS (UINT64_C(8) * 24 * 3600 * 1000) /* A temporary key lives for at most seven days. */

bool revoked_may_name(const char *access_key) {
  const struct slice key = slice_str(access_key);
  return key.len == TOKEN_ACCESS_KEY_LEN &&
         slice_starts_with(key, SLICE_LIT(SIGV4_TEMPORARY_PREFIX)) &&
         strspn(access_key, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") == key.len;
}

json_t *revoked_parse(struct slice text) {
  json_auto_t *keys =
      text.len ? json_loadb((const char *)text.data, text.len, 0, nullptr) : json_object();
  return json_is_object(keys) ? TAKE(keys) : nullptr;
}

int revoked_add(struct slice text, const char *access_key, uint64_t wall_ms, char **ret_text) {
  json_auto_t *keys = revoked_parse(text);
  const char *key;
  json_t *until;
  void *next;
  if (!keys) return ERR_CORRUPT;
  json_object_foreach_safe(keys, next, key, until) {
    if ((uint64_t)json_integer_value(until) < wall_ms) json_object_del(keys, key);
  }
  const uint64_t until_ms = wall_ms + KEEP_MS;
  if (json_object_set_new(keys, access_key, json_integer((json_int_t)until_ms)) < 0) return -ENOMEM;
  if (json_object_size(keys) > REVOKED_KEYS_MAX) return ERR_TOO_LARGE;
  *ret_text = json_dumps(keys, JSON_COMPACT);
  return *ret_text ? 0 : -ENOMEM;
}
