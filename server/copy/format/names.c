/* names.c: see names.h. */
#include "server/copy/format/names.h"

#include "config/base/hex.h"
#include "config/base/text.h"
#include "server/http/token.h"

#define FENCE_NAME ".kofn-replaced-" /* A cluster's id follows, and ends the key. */
#define UNFIT "the target cannot hold it; "
#define FOLDS(shape) UNFIT "it would take a key with " shape " for another key"

const struct shape_info shape_infos[SHAPES] = {
    {"/", PROBE_KEY, FOLDS("a leading slash")},
    {"", PROBE_FOLDER "//" PROBE_FILE, FOLDS("two slashes in a row")},
    {"", PROBE_FOLDER "/./" PROBE_FILE, FOLDS("the path segment \".\"")},
    {"", PROBE_FOLDER "/../" PROBE_KEY, FOLDS("the path segment \"..\"")},
    {"", PROBE_FOLDER "\\" PROBE_FILE, FOLDS("a backslash")},
    {"", PROBE_KEY "/", FOLDS("a trailing slash")},
};

static bool contains(struct slice key, const char *part) {
  return memmem(key.data, key.len, part, strlen(part)) != nullptr;
}

static struct slice segment_at(struct slice key, size_t at) {
  const uint8_t *slash = memchr(key.data + at, '/', key.len - at);
  return slice_of(key.data + at, (slash ? (size_t)(slash - key.data) : key.len) - at);
}

static unsigned segment_shape(struct slice key, struct slice segment) {
  if (!segment.len) return segment.data == key.data ? SHAPE_LEADING_SLASH : SHAPE_DOUBLE_SLASH;
  if (slice_eq(segment, SLICE_LIT("."))) return SHAPE_DOT;
  if (slice_eq(segment, SLICE_LIT(".."))) return SHAPE_DOT_DOT;
  return contains(segment, "\\") ? SHAPE_BACKSLASH : 0;
}

unsigned name_shapes(struct slice key) {
  unsigned shapes = slice_ends_with(key, SLICE_LIT("/")) ? SHAPE_TRAILING_SLASH : 0;
  for (size_t at = 0; at < key.len; at += segment_at(key, at).len + 1)
    shapes |= segment_shape(key, segment_at(key, at));
  return shapes;
}

const char *shapes_refusal(unsigned shapes) {
  return shapes ? shape_infos[__builtin_ctz(shapes)].refusal : nullptr;
}

struct slice name_plain_folder(struct slice key) {
  for (size_t at = 0;;) {
    const struct slice segment = segment_at(key, at);
    if (at + segment.len == key.len || segment_shape(key, segment)) return slice_of(key.data, at);
    at += segment.len + 1;
  }
}

bool name_is_probe(struct slice key) {
  return slice_eq(key, SLICE_LIT(PROBE_KEY)) || slice_ends_with(key, SLICE_LIT("/" PROBE_KEY));
}

bool name_is_fence(struct slice key) {
  const size_t len = strlen(FENCE_NAME) + ID128_HEX_LEN;
  struct id128 id;
  if (key.len < len) return false;
  const uint8_t *end = key.data + key.len;
  return slice_starts_with(slice_of(end - len, len), SLICE_LIT(FENCE_NAME)) &&
         hex_decode(slice_of(end - ID128_HEX_LEN, ID128_HEX_LEN), id.bytes, sizeof id.bytes) == 0;
}

bool name_is_ascii(struct slice key) {
  for (size_t i = 0; i < key.len; i++)
    if (key.data[i] >= 0x80) return false;
  return true;
}

/* Looks for combining accents, Hangul vowels and kana voicing marks, by their first bytes. */
static bool is_decomposed(struct slice key) {
  static const char *const marks[] = {"\xcc", "\xcd", "\xe1\x85", "\xe3\x82\x99", "\xe3\x82\x9a"};
  for (size_t i = 0; i < ARRAY_LEN(marks); i++)
    if (contains(key, marks[i])) return true;
  return false;
}

/* Latin, Greek and Cyrillic letters have two bytes in either case. All of them count as alike. */
static bool may_differ_in_case(struct slice a, struct slice b) {
  for (size_t i = 0; i < a.len; i++) {
    if (a.data[i] >> 5 == 6 && b.data[i] >> 5 == 6)
      i++;
    else if (http_lower(a.data[i]) != http_lower(b.data[i]))
      return false;
  }
  return true;
}

static bool is_folder_of(struct slice folder, struct slice key) {
  return key.len > folder.len && key.data[folder.len] == '/' && slice_starts_with(key, folder);
}

bool names_may_collide(struct slice a, struct slice b) {
  if (is_folder_of(a, b) || is_folder_of(b, a)) return true;
  if (a.len == b.len) return may_differ_in_case(a, b);
  return !name_is_ascii(a) && !name_is_ascii(b) && is_decomposed(a) != is_decomposed(b);
}

/* MinIO refuses the other shapes itself, or keeps them. */
const char *name_unfit_for_minio(struct slice key) {
  if (slice_ends_with(key, SLICE_LIT("__XLDIR__")))
    return UNFIT "MinIO takes the ending __XLDIR__ for a slash";
  return key.data[0] == '/' ? UNFIT "MinIO drops a key's leading slash" : nullptr;
}

const char *name_unfit_for_seaweed(struct slice key) {
  if (slice_ends_with(key, SLICE_LIT(".versions")) || contains(key, ".versions/") ||
      contains(key, "/.uploads/") || slice_eq(segment_at(key, 0), SLICE_LIT(".uploads")))
    return UNFIT "SeaweedFS keeps its own data under the names .uploads and *.versions";
  for (size_t i = 0; i < key.len; i++)
    if (key.data[i] < ' ' && !strchr("\t\n\r", key.data[i]))
      return UNFIT "SeaweedFS lists a key with a control character under another name";
  return shapes_refusal(name_shapes(key) & ~(unsigned)SHAPE_TRAILING_SLASH);
}
