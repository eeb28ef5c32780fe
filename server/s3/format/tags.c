/* tags.c: see tags.h. */
#include "server/s3/format/tags.h"

#include <assert.h>

#include "config/base/err.h"
#include "server/http/query.h"
#include "server/xml/read.h"
#include "server/xml/write.h"

#define TAGS_ELEMENTS_MAX 1024 /* generous, so that too many tags are not taken for bad XML */

static int tags_refuse(struct s3_tags *t, const char *words) {
  t->words = words;
  return ERR_INVALID;
}

/* Characters of valid UTF-8 without control characters; SIZE_MAX otherwise. */
static size_t tag_chars(struct slice s) {
  size_t chars = 0;
  for (; s.len > 0; chars++) {
    unsigned n = utf8_sequence(s);
    if (n == 0 || s.data[0] < 0x20 || s.data[0] == 0x7f) return SIZE_MAX;
    s = slice_of(s.data + n, s.len - n);
  }
  return chars;
}

static struct slice tags_keep(struct s3_tags *t, struct slice s) {
  uint8_t *at = t->bytes + t->used;
  if (s.len) memcpy(at, s.data, s.len);
  t->used += s.len;
  return slice_of(at, s.len);
}

int s3_tags_add(struct s3_tags *t, struct slice key, struct slice value) {
  size_t key_chars = tag_chars(key), value_chars = tag_chars(value);
  t->too_many = t->count == t->max;
  if (t->too_many)
    return tags_refuse(t, t->max == S3_OBJECT_TAGS_MAX ? "An object has at most 10 tags."
                                                       : "A bucket has at most 50 tags.");
  if (key_chars == 0 || key_chars > S3_TAG_KEY_CHARS_MAX)
    return tags_refuse(t, "The key of a tag has 1 to 128 characters of UTF-8.");
  if (value_chars > S3_TAG_VALUE_CHARS_MAX)
    return tags_refuse(t, "The value of a tag has at most 256 characters of UTF-8.");
  if (slice_starts_with(key, SLICE_LIT("aws:")))
    return tags_refuse(t, "Tag keys that begin with aws: are reserved.");
  if (s3_tags_find(t, key).data) return tags_refuse(t, "Two tags have the same key.");
  assert(key.len + value.len <= sizeof t->bytes - t->used);
  struct s3_tag tag = {.key = tags_keep(t, key)};
  tag.value = tags_keep(t, value);
  unsigned at = t->count++; /* in the order of their keys, as they are shown */
  for (; at > 0 && slice_cmp(t->tags[at - 1].key, tag.key) > 0; at--) t->tags[at] = t->tags[at - 1];
  t->tags[at] = tag;
  return 0;
}

struct slice s3_tags_find(const struct s3_tags *t, struct slice key) {
  for (unsigned i = 0; i < t->count; i++)
    if (slice_eq(t->tags[i].key, key)) return t->tags[i].value;
  return (struct slice){nullptr, 0};
}

bool s3_tags_include(const struct s3_tags *t, const struct s3_tag *wanted, unsigned count) {
  for (unsigned i = 0; i < count; i++) {
    const struct slice value = s3_tags_find(t, wanted[i].key);
    if (!value.data || !slice_eq(value, wanted[i].value)) return false;
  }
  return true;
}

#define TAG_PART_BYTES_MAX (4 * S3_TAG_VALUE_CHARS_MAX) /* decoded */

static int tag_part(struct slice raw, uint8_t out[TAG_PART_BYTES_MAX], struct slice *ret) {
  int len = http_query_decode(raw, out, TAG_PART_BYTES_MAX);
  if (len < 0) return len;
  *ret = slice_of(out, (size_t)len);
  return 0;
}

/* S3's letters, of any language, and its few signs. */
static bool tag_plain(struct slice s) {
  for (size_t i = 0; i < s.len; i++) {
    uint8_t c = s.data[i], letter = c | 0x20;
    bool word = (letter >= 'a' && letter <= 'z') || (c >= '0' && c <= '9') || c >= 0x80;
    if (!word && (c == 0 || !strchr(" +-=._:/@", c))) return false;
  }
  return true;
}

static int tags_take(struct s3_tags *t, struct slice key, struct slice value) {
  if (!tag_plain(key)) return tags_refuse(t, "The TagKey you have provided is invalid");
  if (!tag_plain(value)) return tags_refuse(t, "The TagValue you have provided is invalid");
  return s3_tags_add(t, key, value);
}

int s3_tags_from_query(struct s3_tags *t, struct slice text) {
  struct slice raw_key, raw_value;
  while (http_query_next(&text, &raw_key, &raw_value)) {
    uint8_t key_bytes[TAG_PART_BYTES_MAX], value_bytes[TAG_PART_BYTES_MAX];
    struct slice key, value;
    if (tag_part(raw_key, key_bytes, &key) < 0 || tag_part(raw_value, value_bytes, &value) < 0)
      return tags_refuse(t, "The tags are not encoded as a URL's query, or one is too long.");
    int err = tags_take(t, key, value);
    if (err < 0) return err;
  }
  return 0;
}

int s3_tags_from_set(struct s3_tags *t, const struct xml_node *set) {
  for (const struct xml_node *n = xml_child(set, nullptr); n; n = xml_next(n, nullptr)) {
    const struct xml_node *key = xml_child(n, "Key"), *value = xml_child(n, "Value");
    if (!xml_is(n, "Tag") || !key || !value) return ERR_INVALID;
    if (xml_next(key, "Key") || xml_next(value, "Value")) return ERR_INVALID;
    int err = tags_take(t, key->text, value->text);
    if (err < 0) return err;
  }
  return 0;
}

int s3_tags_from_xml(struct s3_tags *t, struct slice xml) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {0};
  const int err = xml_read_root(xml, TAGS_ELEMENTS_MAX, "Tagging", &doc);
  if (err < 0) return err;
  const struct xml_node *set = xml_child(doc.root, "TagSet");
  return set ? s3_tags_from_set(t, set) : ERR_INVALID;
}

enum s3_error s3_tags_error(const struct s3_tags *t) {
  if (t->too_many) return S3E_BAD_REQUEST;
  return t->words ? S3E_INVALID_TAG : S3E_MALFORMED_XML;
}

/* `text` is valid UTF-8, which s3_tags_add has checked. */
static void put_packed(struct byte_writer *w, struct slice text) {
  put_u16(w, (uint16_t)(3 * tag_chars(text)));
  while (text.len > 0) {
    unsigned len = utf8_sequence(text);
    uint32_t code = len == 1 ? text.data[0] : text.data[0] & (0x7fu >> len);
    for (unsigned i = 1; i < len; i++) code = code << 6 | (text.data[i] & 0x3fu);
    put_u8(w, (uint8_t)(code >> 16));
    put_u16(w, (uint16_t)code);
    text = slice_of(text.data + len, text.len - len);
  }
}

/* Reads a packed key or value into `out` as UTF-8. */
static struct slice get_packed(struct byte_reader *r, uint8_t out[TAG_PART_BYTES_MAX]) {
  static const uint8_t leads[] = {0, 0xc0, 0xe0, 0xf0};
  struct slice packed = get_str16(r);
  size_t len = 0;
  if (packed.len % 3 != 0 || packed.len / 3 > S3_TAG_VALUE_CHARS_MAX) r->failed = true;
  for (size_t at = 0; at < packed.len && !r->failed; at += 3) {
    uint32_t code = (uint32_t)packed.data[at] << 16 | load_be16(packed.data + at + 1);
    int tail = (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
    r->failed = code > 0x10ffff;
    out[len++] = (uint8_t)(leads[tail] | code >> (6 * tail));
    while (tail-- > 0) out[len++] = (uint8_t)(0x80 | (code >> (6 * tail) & 0x3f));
  }
  return slice_of(out, len);
}

void s3_tags_encode(const struct s3_tags *t, struct byte_writer *w) {
  bool packed = t->used > S3_TAGS_TEXT_BYTES_MAX;
  void (*put)(struct byte_writer *, struct slice) = packed ? put_packed : put_str16;
  put_u8(w, (uint8_t)t->count);
  if (packed) put_u16(w, 0); /* No key is empty, so the plain form never starts like this. */
  for (unsigned i = 0; i < t->count; i++) {
    put(w, t->tags[i].key);
    put(w, t->tags[i].value);
  }
}

int s3_tags_decode(struct s3_tags *t, struct slice stored) {
  if (stored.len == 0) return 0;
  struct byte_reader r = byte_reader_of(stored);
  unsigned count = get_u8(&r);
  bool packed = stored.len > 3 && load_be16(stored.data + 1) == 0;
  if (packed) (void)get_u16(&r);
  for (unsigned i = 0; i < count; i++) {
    uint8_t key_bytes[TAG_PART_BYTES_MAX], value_bytes[TAG_PART_BYTES_MAX];
    struct slice key = packed ? get_packed(&r, key_bytes) : get_str16(&r);
    struct slice value = packed ? get_packed(&r, value_bytes) : get_str16(&r);
    if (r.failed || s3_tags_add(t, key, value) < 0) return ERR_CORRUPT;
  }
  return byte_reader_left(&r) == 0 ? 0 : ERR_CORRUPT;
}

unsigned s3_tags_stored_count(struct slice stored) {
  return stored.len ? stored.data[0] : 0;
}

void s3_tags_write(const struct s3_tag *tags, unsigned count, struct byte_writer *w) {
  for (unsigned i = 0; i < count; i++) {
    xml_open(w, "Tag", nullptr);
    xml_text(w, "Key", tags[i].key);
    xml_text(w, "Value", tags[i].value);
    xml_close(w, "Tag");
  }
}

void s3_tags_xml(const struct s3_tags *t, struct byte_writer *w) {
  xml_begin(w, "Tagging");
  xml_open(w, "TagSet", nullptr);
  s3_tags_write(t->tags, t->count, w);
  xml_close(w, "TagSet");
  xml_close(w, "Tagging");
}
