/* register_test.c: what was said of a version takes the place of what it was written with. */
#include "server/s3/meta/register.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "config/base/err.h"

/* "a=1 b=" as attributes. */
static struct slice attrs_of(const char *text, struct byte_writer *w) {
  struct slice left = slice_str(text);
  w->max = 4096;
  w->len = 0;
  while (left.len > 0) {
    const uint8_t *space = memchr(left.data, ' ', left.len);
    size_t len = space ? (size_t)(space - left.data) : left.len;
    const uint8_t *is = memchr(left.data, '=', len);
    size_t name_len = (size_t)(is - left.data);
    put_str16(w, slice_of(left.data, name_len));
    put_str16(w, slice_of(is + 1, len - name_len - 1));
    len += space ? 1 : 0;
    left = slice_of(left.data + len, left.len - len);
  }
  return slice_of(w->data, w->len);
}

static const char *text_of(struct slice attrs) {
  static char text[256];
  const struct row row = {.attrs_raw = attrs};
  struct attr attr;
  size_t at = 0;
  int len = 0;
  text[0] = 0;
  while (row_attr(&row, &at, &attr))
    len += snprintf(text + len, sizeof text - (size_t)len, "%s%.*s=%.*s", len ? " " : "",
                    (int)attr.name.len, attr.name.data, (int)attr.value.len,
                    attr.value.len ? (const char *)attr.value.data : "");
  return text;
}

Test(s3_register, one_attribute_is_set_and_the_others_stay) {
  static const struct {
    const char *was, *name, *value, *becomes;
  } cases[] = {{"", "a", "1", "a=1"},
               {"a=1 b=2", "a", "3", "b=2 a=3"},
               {"a=1 b=2", "c", "", "a=1 b=2 c="},
               {"a=1 b=2 c=3", "b", "", "a=1 c=3 b="}};
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    struct byte_writer was = {.max = 0}, w = {.max = 4096};
    s3_register_set(attrs_of(cases[i].was, &was), slice_str(cases[i].name),
                    slice_str(cases[i].value), &w);
    cr_assert_str_eq(text_of(slice_of(w.data, w.len)), cases[i].becomes);
    byte_writer_free(&was);
    byte_writer_free(&w);
  }
}

Test(s3_register, it_stands_above_the_row) {
  static const struct {
    const char *row, *said, *holds;
    unsigned count;
  } cases[] = {{"a=1 b=2", "", "a=1 b=2", 2},
               {"", "a=1", "a=1", 1},
               {"a=1 b=2", "b=3", "b=3 a=1", 2},
               {"a=1 b=2", "a=", "b=2", 1},
               {"a=1", "a=", "", 0},
               {"", "x=", "", 0},
               {"a=1 b=2 c=3", "c=4 a=", "c=4 b=2", 2},
               {"a=1 ab=2", "ab=3", "ab=3 a=1", 2}};
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    struct byte_writer raw = {.max = 0}, said = {.max = 0}, w = {.max = 4096};
    struct row row = {.attrs_raw = attrs_of(cases[i].row, &raw)};
    unsigned count = s3_register_overlay(&row, attrs_of(cases[i].said, &said), &w);
    cr_assert_eq(count, cases[i].count, "%s under %s", cases[i].row, cases[i].said);
    cr_assert_str_eq(text_of(slice_of(w.data, w.len)), cases[i].holds);
    byte_writer_free(&raw);
    byte_writer_free(&said);
    byte_writer_free(&w);
  }
}

Test(s3_register, half_a_register_is_corrupt) {
  struct byte_writer said = {.max = 0};
  struct slice attrs, whole = attrs_of("tags=1 acl=2", &said);
  for (size_t len = 0; len <= whole.len; len++) {
    bool between = len == 0 || len == strlen("tags") + 1 + 4 || len == whole.len;
    int err = s3_register_parse(slice_of(whole.data, len), &attrs);
    cr_assert_eq(err, between ? 0 : ERR_CORRUPT, "%zu bytes", len);
  }
  cr_assert_str_eq(text_of(attrs), "tags=1 acl=2");
  byte_writer_free(&said);
}

Test(s3_register, said_to_be_none_is_not_unsaid) {
  struct byte_writer said = {.max = 0};
  const struct s3_register r = {.etag = "1", .attrs = attrs_of("a= b=2", &said)};
  cr_assert(s3_register_get(&r, "a").data && s3_register_get(&r, "a").len == 0);
  cr_assert(slice_eq(s3_register_get(&r, "b"), SLICE_LIT("2")));
  cr_assert_null(s3_register_get(&r, "c").data);
  byte_writer_free(&said);
}
