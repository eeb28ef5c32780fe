/* key_policy.c: parses the policy of an access key (see key_policy.h). */
#include "config/key_policy.h"

#include "config/base/err.h"
#include "config/trim.h"

static bool bucket_name_ok(struct slice name) {
  if (name.len == 0 || name.len > KEY_POLICY_BUCKET_BYTES_MAX) return false;
  for (size_t i = 0; i < name.len; i++) {
    uint8_t c = name.data[i];
    if ((c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '.' && c != '-') return false;
  }
  return true;
}

static int bucket_parse(struct slice one, struct key_policy *p) {
  const uint8_t *equals = one.len ? memchr(one.data, '=', one.len) : nullptr;
  if (!equals) return ERR_INVALID;
  struct slice name = slice_of(one.data, (size_t)(equals - one.data));
  struct slice mode = slice_of(equals + 1, one.len - name.len - 1);
  bool write = slice_eq(mode, SLICE_LIT("readwrite"));
  if (!bucket_name_ok(name) || (!write && !slice_eq(mode, SLICE_LIT("readonly"))))
    return ERR_INVALID;
  for (unsigned i = 0; i < p->count; i++)
    if (slice_eq(name, slice_str(p->buckets[i].name))) return ERR_INVALID;
  if (p->count == KEY_POLICY_BUCKETS_MAX) return ERR_TOO_LARGE;
  memcpy(p->buckets[p->count].name, name.data, name.len);
  p->buckets[p->count].name[name.len] = 0;
  p->buckets[p->count++].write = write;
  return 0;
}

void key_policy_trim(char *text) {
  const bool json = slice_starts_with(trim(slice_str(text)), SLICE_LIT("{"));
  char *out = text;
  for (const char *at = text;; at++) {
    const size_t len = strcspn(at, json ? "" : ",=");
    const struct slice word = trim(slice_of(at, len));
    at += len;
    memmove(out, word.data, word.len);
    out += word.len;
    *out++ = *at;
    if (!*at) return;
  }
}

int key_policy_parse(const char *text, struct key_policy *ret_policy) {
  struct key_policy p = {.kind = KEY_POLICY_BUCKETS};
  if (strlen(text) > KEY_POLICY_BYTES_MAX) return ERR_TOO_LARGE;
  if (strcmp(text, "readonly") == 0) p.kind = KEY_POLICY_READONLY;
  if (strcmp(text, "readwrite") == 0) p.kind = KEY_POLICY_READWRITE;
  if (text[0] == '{') p.kind = KEY_POLICY_JSON;
  while (p.kind == KEY_POLICY_BUCKETS) {
    const size_t len = strcspn(text, ",");
    const int err = bucket_parse(slice_of(text, len), &p);
    if (err < 0) return err;
    if (!text[len]) break;
    text += len + 1;
  }
  *ret_policy = p;
  return 0;
}
