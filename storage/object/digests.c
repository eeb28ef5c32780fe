/* digests.c: see digests.h. */
#include "storage/object/digests.h"

#include <ctype.h>

#include "codec/sum/digest.h"
#include "config/base/err.h"
#include "config/base/hex.h"

#define ID_AT 2
#define NONCE_AT (ID_AT + DIGEST_KEY_ID_LEN)
#define NONCE_LEN 24
#define ETAG_AT (NONCE_AT + NONCE_LEN)
#define CLIENT_ID "----------------"
#define PACKED_BASE 255
static_assert(ETAG_AT == DIGESTS_HEAD_LEN, "the ETag follows the head");

/* Each value has a key stream of its own. A checksum's is STREAM_SUM plus its kind. */
enum stream { STREAM_NONCE, STREAM_ETAG, STREAM_PART_MD5, STREAM_PART_NOTE, STREAM_SUM };
static_assert(CHECKSUM_XXHASH128 == 9, "stored checksums depend on the order of the kinds");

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
    const char *digit = text[i] ? strchr(digits, text[i]) : nullptr;
    if (digit) text[i] = digits[((size_t)(digit - digits) ^ block[i % sizeof block]) & (base - 1)];
  }
}

bool digest_key_find(const struct digest_keys *keys, struct slice id, struct digest_key *ret_key) {
  *ret_key = (struct digest_key){""};
  if (id.len != DIGEST_KEY_ID_LEN) return id.len == 0;
  memcpy(ret_key->id, id.data, id.len);
  return keys->find && keys->find(keys->config, ret_key);
}

void digest_key_of_client(const struct object_key *object, struct digest_key *ret_key) {
  *ret_key = (struct digest_key){CLIENT_ID, .keeps_etag = true};
  hmac_sha256(slice_of(object->bytes, sizeof object->bytes), SLICE_LIT("kofn digests"),
              ret_key->bytes);
}

/* Returns 0 for a text without a head. */
static int form_of(struct slice stored) {
  return stored.len >= ETAG_AT && stored.data[0] == ' ' ? stored.data[1] : 0;
}

/* ---- the packed form: all that follows the form is one number ----
 *
 * 40 hex digits and 128 printable characters take 1,001 bits, and 126 bytes hold 1,007. */

/* A head and its ETag, padded with NULs. */
struct unpacked {
  char text[ETAG_AT + ETAG_BYTES_MAX + 1];
};

static const char head_digits[] = "0123456789abcdef";

static unsigned base_at(size_t at) {
  return at < ETAG_AT ? sizeof head_digits - 1 : '~' - ' ' + 1;
}

static unsigned digit_at(const struct unpacked *u, size_t at) {
  if (at >= ETAG_AT) return u->text[at] ? (unsigned)(u->text[at] - ' ') : 0;
  const char *digit = strchr(head_digits, u->text[at]);
  return digit ? (unsigned)(digit - head_digits) : 0; /* The form 'k' has no id. */
}

static int pack(const struct unpacked *u, char out[ETAG_BYTES_MAX + 1]) {
  uint8_t number[ETAG_BYTES_MAX - ID_AT] = {0};
  for (size_t at = ID_AT; at < sizeof u->text - 1; at++) {
    unsigned carry = digit_at(u, at);
    if (carry >= base_at(at) || u->text[at] == ' ') return ERR_INVALID;
    for (size_t i = 0; i < sizeof number; i++, carry /= PACKED_BASE) {
      carry += number[i] * base_at(at);
      number[i] = (uint8_t)(carry % PACKED_BASE);
    }
  }
  out[0] = ' ';
  out[1] = (char)toupper((uint8_t)u->text[1]);
  for (size_t i = 0; i < sizeof number; i++) out[ID_AT + i] = (char)(number[i] + 1);
  out[ETAG_BYTES_MAX] = 0;
  return 0;
}

/* Returns a stored ETag in the usual form, which borrows from `stored` or `u`. */
static struct slice unpack(struct slice stored, struct unpacked *u) {
  uint8_t number[ETAG_BYTES_MAX - ID_AT];
  if (stored.len != ETAG_BYTES_MAX || !isupper(form_of(stored))) return stored;
  *u = (struct unpacked){{' ', (char)tolower(stored.data[1])}};
  for (size_t i = 0; i < sizeof number; i++) number[i] = (uint8_t)(stored.data[ID_AT + i] - 1);
  for (size_t at = sizeof u->text - 1; at-- > ID_AT;) {
    unsigned rest = 0;
    for (size_t i = sizeof number; i-- > 0; rest %= base_at(at)) {
      rest = rest * PACKED_BASE + number[i];
      number[i] = (uint8_t)(rest / base_at(at));
    }
    if (at < ETAG_AT)
      u->text[at] = head_digits[rest];
    else if (rest)
      u->text[at] = (char)(' ' + rest);
  }
  return slice_str(u->text);
}

/* ---- rows ---- */

struct slice digests_key_id(const struct digests_head *head) {
  if (!head->text[0] || head->text[1] == 'k') return SLICE_LIT("");
  return slice_of(head->text + ID_AT, DIGEST_KEY_ID_LEN);
}

static struct digests_head head_of(struct slice stored) {
  struct digests_head head = {""};
  struct unpacked u;
  if (form_of(stored)) memcpy(head.text, unpack(stored, &u).data, ETAG_AT);
  return head;
}

struct digests_head digests_head_of(const struct row *stored) {
  return head_of(stored->etag);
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

static struct digests_head head_make(const struct digest_key *key, const struct id128 *unique,
                                     const char *etag) {
  const size_t len = strlen(etag), etag_at = 1 + sizeof *unique;
  uint8_t source[1 + sizeof *unique + ETAG_BYTES_MAX + 1] = {STREAM_NONCE}, hash[SHA256_LEN];
  struct digests_head head = {" e"};
  memcpy(source + 1, unique, sizeof *unique);
  memcpy(source + etag_at, etag, len + 1);
  hmac_sha256(slice_of(key->bytes, sizeof key->bytes), slice_of(source, etag_at + len), hash);
  if (key->keeps_etag) head.text[1] = strcmp(key->id, CLIENT_ID) == 0 ? 'k' : 'c';
  memcpy(head.text + ID_AT, key->id, DIGEST_KEY_ID_LEN);
  hex_encode(hash, NONCE_LEN / 2, head.text + NONCE_AT);
  return head;
}

int digests_encrypt(const struct digest_key *key, const struct id128 *unique, const char *etag,
                    struct attr *attrs, unsigned count, struct digests_text *out) {
  const size_t len = strlen(etag);
  if (len > ETAG_BYTES_MAX) return ERR_TOO_LARGE;
  const struct digests_head head = head_make(key, unique, etag);
  const struct slice nonce = slice_of(head.text + NONCE_AT, NONCE_LEN);
  struct unpacked u = {""};
  memcpy(u.text, head.text, ETAG_AT);
  memcpy(u.text + ETAG_AT, etag, len + 1);
  if (!key->keeps_etag) text_toggle(key, STREAM_ETAG, nonce, u.text + ETAG_AT, len);
  memcpy(out->etag, u.text, sizeof out->etag);
  if (ETAG_AT + len > ETAG_BYTES_MAX && pack(&u, out->etag) < 0) return ERR_INVALID;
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

/* `key` is NULL if it is missing. `room` may be the place of the stored ETag. */
static struct slice etag_open(const struct digest_key *key, const struct digests_head *head,
                              struct slice stored, char *room) {
  struct unpacked u;
  const bool encrypted = head->text[1] == 'e';
  const struct slice whole = unpack(stored, &u);
  const struct slice nonce = slice_of(head->text + NONCE_AT, NONCE_LEN);
  const struct slice etag =
      encrypted && !key ? nonce : slice_of(whole.data + ETAG_AT, whole.len - ETAG_AT);
  memmove(room, etag.data, etag.len);
  if (encrypted && key) text_toggle(key, STREAM_ETAG, nonce, room, etag.len);
  return slice_of(room, etag.len);
}

struct slice digests_etag(const struct digest_keys *keys, struct slice stored,
                          char room[ETAG_BYTES_MAX]) {
  struct digest_key key;
  if (!form_of(stored)) return stored;
  const struct digests_head head = head_of(stored);
  const bool found = head.text[1] == 'e' && digest_key_find(keys, digests_key_id(&head), &key);
  return etag_open(found ? &key : nullptr, &head, stored, room);
}

bool digests_head_is_locked(const struct digest_keys *keys, const struct digests_head *head) {
  struct digest_key key;
  return head->text[1] == 'e' && !digest_key_find(keys, digests_key_id(head), &key);
}

bool digests_etag_is_unknown(const struct digest_keys *keys, struct slice stored) {
  const struct digests_head head = head_of(stored);
  return digests_head_is_locked(keys, &head);
}

static void attrs_drop(struct row *row, struct slice prefix) {
  struct attr attr;
  for (size_t at = 0, before = 0; row_attr(row, &at, &attr); before = at) {
    if (!slice_starts_with(attr.name, prefix)) continue;
    uint8_t *all = (uint8_t *)row->attrs_raw.data;
    memmove(all + before, all + at, row->attrs_raw.len - at);
    row->attrs_raw.len -= at - before;
    row->attr_count--;
    at = before;
  }
}

static void sums_toggle(const struct digest_key *key, const struct digests_head *head,
                        struct row *row) {
  struct attr attr;
  for (size_t at = 0; row_attr(row, &at, &attr);) {
    const unsigned stream = stream_of(attr.name);
    if (stream)
      text_toggle(key, stream, slice_of(head->text + NONCE_AT, NONCE_LEN), (char *)attr.value.data,
                  attr.value.len);
  }
}

struct digests_head digests_open_found(const struct digest_keys *keys, struct row *row) {
  const struct digests_head head = digests_head_of(row);
  const struct slice id = digests_key_id(&head);
  struct digest_key key;
  if (!head.text[0]) return head;
  const bool found = id.len && digest_key_find(keys, id, &key);
  row->etag = etag_open(found ? &key : nullptr, &head, row->etag, (char *)row->etag.data);
  if (found)
    sums_toggle(&key, &head, row);
  else if (id.len)
    attrs_drop(row, SLICE_LIT(CHECKSUM_PREFIX));
  return head;
}

void digests_open_row(const struct digest_keys *keys, struct row *row) {
  const struct digests_head head = digests_open_found(keys, row);
  if (form_of(slice_str(head.text)) == 'k') attrs_drop(row, SLICE_LIT(CHECKSUM_PREFIX));
}

void digests_unlock_row(const struct object_key *object, struct digests_head *head,
                        struct row *row) {
  struct digest_key key;
  if (form_of(slice_str(head->text)) != 'k') return;
  digest_key_of_client(object, &key);
  sums_toggle(&key, head, row);
  explicit_bzero(&key, sizeof key);
  *head = (struct digests_head){""};
}

void digests_toggle_part(const struct digest_key *key, struct upload_part *part) {
  const struct slice nonce = slice_of(&part->data_id, sizeof part->data_id);
  if (!key->id[0] || part->size == 0) return; /* An empty part has no blob, and no secret. */
  text_toggle(key, STREAM_PART_MD5, nonce, part->md5, strlen(part->md5));
  text_toggle(key, STREAM_PART_NOTE, nonce, part->note, strlen(part->note));
}
