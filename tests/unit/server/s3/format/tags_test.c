/* tags_test.c: tags: what is taken, what is refused, and that what is stored comes back. */
#include "server/s3/format/tags.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "config/base/err.h"

static struct s3_tags t;

static int from(const char *text) {
  memset(&t, 0, sizeof t);
  t.max = S3_OBJECT_TAGS_MAX;
  return s3_tags_from_query(&t, slice_str(text));
}

static bool has(const char *key, const char *value) {
  struct slice got = s3_tags_find(&t, slice_str(key));
  return got.data && slice_eq(got, slice_str(value));
}

Test(s3_tags, the_largest_set_is_packed_and_damage_is_noticed) {
  static struct s3_tags largest, read;
  struct byte_writer text = {.max = 4 * S3_TAG_VALUE_CHARS_MAX},
                     w = {.max = S3_TAGS_STORED_BYTES_MAX};
  put_bytes(&text, SLICE_LIT("0\u044f\u8a9e"));
  for (unsigned i = 3; i < S3_TAG_VALUE_CHARS_MAX; i++) put_bytes(&text, SLICE_LIT("\U00020bb7"));
  struct slice key = slice_of(text.data, 6 + 4 * (S3_TAG_KEY_CHARS_MAX - 3)),
               value = slice_of(text.data, text.len);
  s3_tags_init(&largest, S3_OBJECT_TAGS_MAX);
  for (; text.data[0] <= '9'; text.data[0]++) cr_assert_eq(s3_tags_add(&largest, key, value), 0);
  s3_tags_encode(&largest, &w);
  cr_assert(!w.failed && w.len == S3_TAGS_STORED_BYTES_MAX);
  s3_tags_init(&read, S3_OBJECT_TAGS_MAX);
  cr_assert_eq(s3_tags_decode(&read, slice_of(w.data, w.len)), 0);
  cr_assert(slice_eq(slice_of(read.bytes, read.used), slice_of(largest.bytes, largest.used)));
  /* Damage the first key: too long, not whole characters, beyond Unicode, a surrogate. */
  static const uint8_t damage[][2] = {{3, 0x04}, {4, 0x7f}, {5, 0x42}, {6, 0xd8}};
  for (size_t i = 0; i < ARRAY_LEN(damage); i++) {
    uint8_t was = w.data[damage[i][0]];
    w.data[damage[i][0]] = damage[i][1];
    s3_tags_init(&read, S3_OBJECT_TAGS_MAX);
    cr_assert_eq(s3_tags_decode(&read, slice_of(w.data, w.len)), ERR_CORRUPT, "%zu", i);
    w.data[damage[i][0]] = was;
  }
  byte_writer_free(&text);
  byte_writer_free(&w);
}

Test(s3_tags, query_forms) {
  cr_assert_eq(from(""), 0);
  cr_assert_eq(t.count, 0);
  cr_assert_eq(from("a=1&b=&c&&d=x%3Dy+z%2B"), 0);
  cr_assert_eq(t.count, 4);
  cr_assert(has("a", "1") && has("b", "") && has("c", "") && has("d", "x=y z+"));
  cr_assert_eq(from("gr%C3%BCn=%F0%9F%8C%B3"), 0);
  cr_assert(has("gr\xc3\xbcn", "\xf0\x9f\x8c\xb3"));
}

Test(s3_tags, refusals) {
  static const char *const bad[] = {"a=1&a=2",   "a=1&%61=2", "=x",      "a=%",   "a=%zz",
                                    "a=%00",     "a=%0A",     "%ff=1",   "a=%c3", "aws:x=1",
                                    "%61ws%3Ax", "a=1,b=2",   "a%2Cb=1", "a=%26", "a=1;2"};
  for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
    cr_assert_eq(from(bad[i]), ERR_INVALID, "%s", bad[i]);
    cr_assert_not_null(t.words, "%s", bad[i]);
  }
}

Test(s3_tags, limits_are_in_characters) {
  char text[2048];
  memset(text, 'k', 128);
  snprintf(text + 128, sizeof text - 128, "=%0*d", 256, 0);
  cr_assert_eq(from(text), 0, "%s", t.words ? t.words : "");
  text[128] = 'k';
  cr_assert_eq(from(text), ERR_INVALID); /* 129 and more */
  memset(text, 'k', 128);
  snprintf(text + 128, sizeof text - 128, "=%0*d", 257, 0);
  cr_assert_eq(from(text), ERR_INVALID);
  size_t at = 0;
  for (unsigned i = 0; i < 128; i++)
    at += (size_t)snprintf(text + at, sizeof text - at, "%%C3%%BC");
  cr_assert_eq(from(text), 0);
  for (unsigned count = 10; count <= 11; count++) {
    at = 0;
    for (unsigned i = 0; i < count; i++)
      at += (size_t)snprintf(text + at, sizeof text - at, "k%u=v&", i);
    cr_assert_eq(from(text), count == 10 ? 0 : ERR_INVALID);
  }
}

Test(s3_tags, stored_and_read_again) {
  struct byte_writer w = {.max = 20000};
  cr_assert_eq(from("one=1&two=&three=drei"), 0);
  s3_tags_encode(&t, &w);
  struct slice stored = slice_of(w.data, w.len);
  cr_assert_eq(s3_tags_stored_count(stored), 3);
  static struct s3_tags again;
  again.max = S3_OBJECT_TAGS_MAX;
  cr_assert_eq(s3_tags_decode(&again, stored), 0);
  cr_assert_eq(again.count, 3);
  cr_assert(slice_eq(s3_tags_find(&again, SLICE_LIT("three")), SLICE_LIT("drei")));
  for (size_t cut = 1; cut < w.len; cut++) { /* a byte less is no tags at all */
    memset(&again, 0, sizeof again);
    again.max = S3_OBJECT_TAGS_MAX;
    cr_assert_eq(s3_tags_decode(&again, slice_of(w.data, cut)), ERR_CORRUPT, "%zu", cut);
  }
  byte_writer_free(&w);
}

Test(s3_tags, xml_is_escaped) {
  struct byte_writer w = {.max = 20000};
  cr_assert_eq(from(""), 0);
  cr_assert_eq(s3_tags_add(&t, SLICE_LIT("a<b"), SLICE_LIT("&")), 0); /* of an older release */
  s3_tags_xml(&t, &w);
  put_u8(&w, 0);
  cr_assert_not_null(strstr((char *)w.data, "<Tag><Key>a&lt;b</Key><Value>&amp;</Value></Tag>"));
  byte_writer_free(&w);
}
