/* digests.c: see digests.h. */
#include "storage/object/digests.h"

#include "codec/sum/digest.h"
#include "config/base/err.h"
#include "config/base/hex.h"

#define ID_AT 2
#define NONCE_AT (ID_AT + DIGEST_KEY_ID_LEN)
#define NONCE_LEN 24
#define ETAG_AT (NONCE_AT + NONCE_LEN)

/* Each value has a key stream of its own. A checksum's is STREAM_SUM plus its kind. */
enum stream { STREAM_NONCE, STREAM_ETAG, STREAM_PART_MD5, STREAM_PART_NOTE, STREAM_SUM };
_Static_assert(CHECKSUM_XXHASH128 == 9, "stored checksums depend on the order of the kinds");

static void text_toggle(const struct digest_key *key, unsigned stream, struct slice nonce,
                        char *text, size_t len) {
  const char *digits = stream == STREAM_PART_MD5
                           ? "0123456789abcdef"
                           : "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  const size_t base = strlen(digits);
  uint8_t counter[2 + NONCE_LEN] = {(uint8_t)stream}, block[SHA256_LEN] = {0};
  memcpy(counter + 2, nonce.data, nonce.len);
  for (size_t i = 0; i < len; i++) {
    if (i % sizeof block == 0) {
      counter[1] = (uint8_t)(i / sizeof block);
      hmac_sha256(slice_of(key->bytes, sizeof key->bytes), slice_of(counter, sizeof counter),
                  block);
    }
    const char *digit = memchr(digits, text[i], base);
    if (digit) text[i] = digits[((size_t)(digit - digits) ^ block[i % sizeof block]) & (base - 1)];
  }
}

bool digest_key_find(const struct digest_keys *keys, struct slice id, struct digest_key *ret_key) {
  *ret_key = (struct digest_key){""};
  if (id.len != DIGEST_KEY_ID_LEN) return id.len == 0;
  memcpy(ret_key->id, id.data, id.len);
  return keys->find && keys->find(keys->config, ret_key);
}

struct slice digests_key_id(struct slice stored_etag) {
  if (stored_etag.len < ETAG_AT || stored_etag.data[0] != ' ') return SLICE_LIT("");
  return slice_of(stored_etag.data + ID_AT, DIGEST_KEY_ID_LEN);
}

bool digests_is_checksum(struct slice attr_name) {
  return slice_starts_with(attr_name, SLICE_LIT(CHECKSUM_PREFIX));
}

/* Returns 0 for an attribute that is no digest, such as the checksum's type. */
static unsigned stream_of(struct slice name) {
  const size_t skip = strlen(CHECKSUM_PREFIX);
  enum checksum_kind kind;
  if (!digests_is_checksum(name) ||
      checksum_kind_of(slice_of(name.data + skip, name.len - skip), &kind) < 0)
    return 0;
  return STREAM_SUM + (unsigned)kind;
}

int digests_encrypt(const struct digest_key *key, const struct id128 *unique, const char *etag,
                    struct attr *attrs, unsigned count, struct digests_text *out) {
  const size_t len = strlen(etag), head = 1 + sizeof *unique;
  const struct slice nonce = slice_of(out->etag + NONCE_AT, NONCE_LEN);
  uint8_t source[1 + sizeof *unique + ETAG_BYTES_MAX] = {STREAM_NONCE}, hash[SHA256_LEN];
  if (len > ETAG_BYTES_MAX - ETAG_AT) return ERR_TOO_LARGE;
  memcpy(source + 1, unique, sizeof *unique);
  memcpy(source + head, etag, len + 1);
  hmac_sha256(slice_of(key->bytes, sizeof key->bytes), slice_of(source, head + len), hash);
  out->etag[0] = ' ';
  out->etag[1] = key->keeps_etag ? 'c' : 'e';
  memcpy(out->etag + ID_AT, key->id, DIGEST_KEY_ID_LEN);
  hex_encode(hash, NONCE_LEN / 2, out->etag + NONCE_AT);
  memcpy(out->etag + ETAG_AT, etag, len + 1);
  if (!key->keeps_etag) text_toggle(key, STREAM_ETAG, nonce, out->etag + ETAG_AT, len);
  size_t used = 0;
  for (unsigned i = 0; i < count; i++) {
    struct slice *value = &attrs[i].value;
    const unsigned stream = stream_of(attrs[i].name);
    if (!stream || !value->len) continue;
    if (value->len > sizeof out->sums - used) return ERR_TOO_LARGE;
    value->data = memcpy(out->sums + used, value->data, value->len);
    text_toggle(key, stream, nonce, out->sums + used, value->len);
    used += value->len;
  }
  return 0;
}

/* `key` is NULL if it is missing. `room` may be the place of the encrypted ETag. */
static struct slice etag_open(const struct digest_key *key, struct slice stored, char *room) {
  const struct slice nonce = slice_of(stored.data + NONCE_AT, NONCE_LEN);
  const struct slice etag = slice_of(stored.data + ETAG_AT, stored.len - ETAG_AT);
  if (stored.data[1] == 'c') return etag;
  if (!key) return nonce;
  memmove(room, etag.data, etag.len);
  text_toggle(key, STREAM_ETAG, nonce, room, etag.len);
  return slice_of(room, etag.len);
}

struct slice digests_etag(const struct digest_keys *keys, struct slice stored,
                          char room[ETAG_BYTES_MAX]) {
  const struct slice id = digests_key_id(stored);
  struct digest_key key;
  if (!id.len) return stored;
  return etag_open(digest_key_find(keys, id, &key) ? &key : NULL, stored, room);
}

void digests_open_row(const struct digest_keys *keys, struct row *row) {
  const struct slice stored = row->etag, id = digests_key_id(stored);
  struct digest_key key;
  struct attr attr;
  if (!id.len) return;
  const bool found = digest_key_find(keys, id, &key);
  row->etag = etag_open(found ? &key : NULL, stored, (char *)stored.data + ETAG_AT);
  for (size_t at = 0, before = 0; row_attr(row, &at, &attr); before = at) {
    const unsigned stream = stream_of(attr.name);
    if (found && stream)
      text_toggle(&key, stream, slice_of(stored.data + NONCE_AT, NONCE_LEN),
                  (char *)attr.value.data, attr.value.len);
    if (found || !digests_is_checksum(attr.name)) continue;
    uint8_t *all = (uint8_t *)row->attrs_raw.data;
    memmove(all + before, all + at, row->attrs_raw.len - at);
    row->attrs_raw.len -= at - before;
    row->attr_count--;
    at = before;
  }
}

void digests_toggle_part(const struct digest_key *key, struct upload_part *part) {
  const struct slice nonce = slice_of(&part->data_id, sizeof part->data_id);
  if (!key->id[0] || part->size == 0) return; /* An empty part has no blob, and no secret. */
  text_toggle(key, STREAM_PART_MD5, nonce, part->md5, strlen(part->md5));
  text_toggle(key, STREAM_PART_NOTE, nonce, part->note, strlen(part->note));
}
