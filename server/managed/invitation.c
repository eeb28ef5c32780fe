/* invitation.c: see invitation.h.
 *
 *   token: "kofn-" and, in base64url: secret, member (str16), host (str16), CRC32C
 *   file:  "EXPIRY_MS TOKEN" in invitation.KEY_ID */
#include "server/managed/invitation.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>

#include "codec/sum/crc32c.h"
#include "config/base/alloc.h"
#include "config/base/hex.h"
#include "config/base/random.h"
#include "config/trim.h"
#include "config/util/base64.h"
#include "config/util/clock.h"
#include "config/util/file.h"

#define TOKEN_PREFIX "kofn-"
#define TOKEN_BYTES_MAX 1024

static const char *path_of(const char *state_dir, const uint8_t *key_id, char out[PATH_MAX]) {
  hex_encode(key_id, SHA256_LEN,
             out + snprintf(out, PATH_MAX / 2, "%.1100s/invitation.", state_dir));
  return out;
}

static struct call_key key_of(const struct invitation *i) {
  return call_key_of(slice_of(i->secret, sizeof i->secret));
}

char *invitation_make(const char *state_dir, const char *member, const char *host,
                      uint64_t valid_ms, struct config_error *e) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = TOKEN_BYTES_MAX};
  struct invitation i;
  char path[PATH_MAX], token[2 * TOKEN_BYTES_MAX] = TOKEN_PREFIX, line[sizeof token + 32];
  random_fill(i.secret, sizeof i.secret);
  put_bytes(&w, slice_of(i.secret, sizeof i.secret));
  put_str16(&w, slice_str(member));
  put_str16(&w, slice_str(host));
  put_u32(&w, crc32c(0, w.data, w.len));
  base64url_encode(slice_of(w.data, w.len), token + strlen(token));
  snprintf(line, sizeof line, "%" PRIu64 " %s\n", realtime_ms() + valid_ms, token);
  const int err = file_replace(path_of(state_dir, key_of(&i).id, path), slice_str(line), 0600);
  if (err == 0) return strdup(token);
  config_refuse(e, "cannot write to %.800s: %s", state_dir, err_words(err));
  return nullptr;
}

static void text_get(struct byte_reader *r, char *out, size_t cap) {
  const struct slice text = get_str16(r);
  snprintf(out, cap, "%.*s", (int)text.len, text.len ? (const char *)text.data : "");
}

bool invitation_parse(const char *token, struct invitation *i) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = TOKEN_BYTES_MAX};
  const struct slice text = trim(slice_str(token)), prefix = SLICE_LIT(TOKEN_PREFIX);
  if (!slice_starts_with(text, prefix) ||
      !base64url_decode(slice_of(text.data + prefix.len, text.len - prefix.len), &w) ||
      w.len < sizeof i->secret)
    return false;
  struct byte_reader r = byte_reader_of(slice_of(w.data, w.len));
  memcpy(i->secret, byte_reader_take(&r, sizeof i->secret), sizeof i->secret);
  text_get(&r, i->member, sizeof i->member);
  text_get(&r, i->host, sizeof i->host);
  return get_u32(&r) == crc32c(0, w.data, w.len - sizeof(uint32_t)) && !r.failed;
}

bool invitation_find(const char *state_dir, struct slice key_id, struct invitation *i) {
  char path[PATH_MAX], *token;
  _cleanup_free_ char *line = nullptr;
  size_t len;
  if (key_id.len != SHA256_LEN ||
      value_read_file(path_of(state_dir, key_id.data, path), PATH_MAX, &line, &len) < 0)
    return false;
  return realtime_ms() < strtoull(line, &token, 10) && invitation_parse(token, i);
}

bool invitation_use(const char *state_dir, const struct invitation *i) {
  char path[PATH_MAX];
  if (unlink(path_of(state_dir, key_of(i).id, path)) < 0) return false;
  const int fd = open(state_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  return fd >= 0 && file_finish(fd, SLICE_LIT("")) == 0;
}
