/* delete_list_test.c: the <Delete> document: keys of all sorts, conditions, limits. */
#include "server/s3/object/delete_list.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "server/s3/format/error.h"

static struct s3_delete_list list;

static int read_text(const char *text) {
  s3_delete_free(&list);
  return s3_delete_read(slice_str(text), &list);
}

static int read_key(const char *key) {
  char text[4096];
  snprintf(text, sizeof text, "<Delete><Object><Key>%s</Key></Object></Delete>", key);
  return read_text(text);
}

static void key_is(const char *written, const char *key) {
  cr_assert_eq(read_key(written), 0, "%s", written);
  cr_assert_eq(list.count, 1);
  cr_assert(slice_eq(list.items[0].key, slice_str(key)), "%s is %.*s", written,
            (int)list.items[0].key.len, (const char *)list.items[0].key.data);
}

Test(s3_delete, keys) {
  key_is("a", "a");
  key_is(" a b ", " a b ");
  key_is("a&amp;b&lt;&gt;&quot;&apos;", "a&b<>\"'");
  key_is("&#233;\xc3\xa9", "\xc3\xa9\xc3\xa9");
  key_is("a\x01z\x1f", "a\x01z\x1f");
  key_is("a&#1;b&#x1F;c&#x0b;",
         "a\x01"
         "b\x1f"
         "c\x0b");
  key_is("\x01&amp;#2;", "\x01&#2;");
  key_is("&#10;&#13;\t", "\n\r\t");
  key_is("\xf4\x8f\xbc\x81", "\xf4\x8f\xbc\x81"); /* what hides is a character, too */
  cr_assert_eq(read_key(""), ERR_INVALID);
  cr_assert_eq(read_key("&#0;"), ERR_INVALID);
  cr_assert_eq(read_key("a\x01\xf4\x8f\xbc\x81"), ERR_INVALID);
  s3_delete_free(&list);
}

Test(s3_delete, the_whole_document) {
  cr_assert_eq(read_text("<?xml version=\"1.0\"?>\n"
                         "<Delete xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">\n"
                         " <Quiet> true </Quiet>\n"
                         " <Object><VersionId>null</VersionId><Key>a</Key></Object>\n"
                         " <Object><Key>b</Key><ETag>&quot;tag&quot;</ETag><Size>7</Size>"
                         "<LastModifiedTime>2025-11-30T16:53:49Z</LastModifiedTime></Object>\n"
                         "</Delete>"),
               0);
  cr_assert(list.quiet);
  cr_assert_eq(list.count, 2);
  cr_assert(slice_eq(list.items[0].version, SLICE_LIT("null")));
  const struct write_conditions *c = &list.items[1].conditions;
  cr_assert(slice_eq(c->if_match, SLICE_LIT("tag")));
  cr_assert(c->has_if_size && c->if_size == 7);
  cr_assert(c->has_if_mtime && c->if_mtime_ms == 1764521629000ull);
  s3_delete_free(&list);
}

Test(s3_delete, refusals) {
  static const char *const bad[] = {
      "",
      "x",
      "<Delete/>",
      "<Delete><Quiet>true</Quiet></Delete>",
      "<Remove><Object><Key>a</Key></Object></Remove>",
      "<Delete><Object/></Delete>",
      "<Delete><Object><VersionId>1</VersionId></Object></Delete>",
      "<Delete><Object><Key>a</Key></Object><Object/></Delete>",
      "<Delete><Object><Key>a</Key></Object><Quiet>maybe</Quiet></Delete>",
      "<Delete><Object><Key>a</Key><Size>x</Size></Object></Delete>",
      "<!DOCTYPE x [<!ENTITY a 'b'>]><Delete><Object><Key>&a;</Key></Object></Delete>",
      "<Delete><Object><Key>a</Key></Object>"};
  for (size_t i = 0; i < ARRAY_LEN(bad); i++)
    cr_assert_eq(read_text(bad[i]), ERR_INVALID, "%s", bad[i]);
}

Test(s3_delete, a_thousand_keys_and_one) {
  for (unsigned count = 1000; count <= 1001; count++) {
    struct byte_writer w = {.max = 1 << 20};
    put_bytes(&w, SLICE_LIT("<Delete>"));
    for (unsigned i = 0; i < count; i++)
      put_bytes(&w, SLICE_LIT("<Object><Key>a</Key><VersionId></VersionId></Object>"));
    put_bytes(&w, SLICE_LIT("</Delete>"));
    s3_delete_free(&list);
    cr_assert_eq(s3_delete_read(slice_of(w.data, w.len), &list), count == 1000 ? 0 : ERR_INVALID);
    byte_writer_free(&w);
  }
  char key[1200];
  memset(key, 'k', sizeof key);
  key[1025] = 0;
  cr_assert_eq(read_key(key), 0);
  cr_assert_eq(list.items[0].refused, S3E_KEY_TOO_LONG); /* the others are deleted */
  s3_delete_free(&list);
}
