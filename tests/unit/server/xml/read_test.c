/* read_test.c: what is read of a client's XML, and what is refused. */
#include "server/xml/read.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "config/base/err.h"

static struct xml_doc read_ok(const char *xml) {
  struct xml_doc doc;
  cr_assert_eq(xml_read(slice_str(xml), 100, &doc), 0, "%s", xml);
  return doc;
}

static void text_is(struct slice got, const char *want) {
  cr_assert(got.data && slice_eq(got, slice_str(want)), "\"%.*s\", not \"%s\"", (int)got.len,
            (const char *)got.data, want);
}

Test(s3_xml_read, a_tree_in_order) {
  struct xml_doc doc = read_ok(
      "<?xml version=\"1.0\"?>\n<T xmlns=\"http://x/\">\n <S><A>1</A> <B/>\n<A> "
      "2\n</A></S><S/></T>\n");
  const struct xml_node *s = xml_child(doc.root, "S");
  cr_assert(xml_is(doc.root, "T") && s);
  const struct xml_node *a = xml_child(s, "A");
  text_is(a->text, "1");
  text_is(xml_child_text(s, "B"), "");
  cr_assert(xml_is(xml_next(a, nullptr), "B"));
  a = xml_next(a, "A");
  text_is(a->text, " 2\n");
  text_is(xml_trimmed(a), "2");
  cr_assert(!xml_next(a, nullptr) && !xml_child(a, nullptr));
  cr_assert(!xml_child_text(s, "C").data);
  cr_assert_eq(s->text.len, 0);
  cr_assert(xml_next(s, "S") && !xml_next(s, "T"));
  xml_doc_free(&doc);
}

Test(s3_xml_read, prefixes_entities_and_references) {
  struct xml_doc doc = read_ok(
      "<p:T xmlns:p='urn:x'><p:E>&quot;a&#34;&amp;&lt;&gt;&apos;\xc3\xa9&#xe9;</p:E>"
      "<C><![CDATA[<&]]></C></p:T>");
  text_is(xml_child_text(doc.root, "E"), "\"a\"&<>'\xc3\xa9\xc3\xa9");
  text_is(xml_child_text(doc.root, "C"), "<&");
  xml_doc_free(&doc);
  doc = read_ok("\xef\xbb\xbf<T>x</T>");
  text_is(doc.root->text, "x");
  xml_doc_free(&doc);
}

Test(s3_xml_read, text_beside_elements_is_dropped) {
  struct xml_doc doc = read_ok("<T>before<A>in</A>behind<A>more</A></T>");
  cr_assert_eq(doc.root->text.len, 0);
  text_is(xml_child_text(doc.root, "A"), "in");
  xml_doc_free(&doc);
}

Test(s3_xml_read, refused) {
  static const char *const bad[] = {
      "",
      " ",
      "x",
      "<T>",
      "<T></S>",
      "<T/><T/>",
      "<T>&none;</T>",
      "<T>\x01</T>",
      "<T>\xff</T>",
      "<T a='1' a='2'/>",
      "<T>&#0;</T>",
      "<!DOCTYPE T><T/>",
      "<!DOCTYPE T [<!ENTITY a 'b'>]><T>&a;</T>",
      "<!DOCTYPE T SYSTEM 'file:///etc/passwd'><T/>",
      "<!DOCTYPE T [<!ENTITY x SYSTEM 'file:///etc/passwd'>]><T>&x;</T>",
      "<!DOCTYPE T [<!ENTITY % p SYSTEM 'http://h/'>%p;]><T/>",
      "<?xml version='1.0' encoding='UTF-16'?",
      "<a><b><c><d><e><f><g><h><i><j><k><l><m/></l></k></j></i></h></g></f></e></d></c></b></a>"};
  for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
    struct xml_doc doc;
    cr_assert_eq(xml_read(slice_str(bad[i]), 100, &doc), ERR_INVALID, "%s", bad[i]);
  }
}

Test(s3_xml_read, elements_are_limited) {
  struct xml_doc doc;
  cr_assert_eq(xml_read(SLICE_LIT("<T><A/><A/></T>"), 2, &doc), ERR_INVALID);
  cr_assert_eq(xml_read(SLICE_LIT("<T><A/><A/></T>"), 3, &doc), 0);
  xml_doc_free(&doc);
}

Test(s3_xml_read, numbers_booleans_times) {
  uint64_t v = 7;
  bool b;
  cr_assert(xml_number(SLICE_LIT("10000"), 10000, &v) == 0 && v == 10000);
  static const char *const not_numbers[] = {
      "", "-1", "+1", "1.0", "0x1", " 1", "10001", "1 ", "99999999999999999999999"};
  for (size_t i = 0; i < ARRAY_LEN(not_numbers); i++)
    cr_assert_eq(xml_number(slice_str(not_numbers[i]), 10000, &v), ERR_INVALID, "%s",
                 not_numbers[i]);
  cr_assert(xml_boolean(SLICE_LIT("true"), &b) == 0 && b);
  cr_assert(xml_boolean(SLICE_LIT("false"), &b) == 0 && !b);
  cr_assert_eq(xml_boolean(SLICE_LIT("yes"), &b), ERR_INVALID);
  cr_assert(xml_timestamp(SLICE_LIT("2025-11-30T16:53:49.572Z"), &v) == 0 && v == 1764521629000u);
  cr_assert(xml_timestamp(SLICE_LIT("2025-11-30"), &v) == 0 && v == 1764460800000u);
  static const char *const same[] = {"2025-11-30T16:53:49Z", "2025-12-01T00:53:49.572+08:00",
                                     "2025-12-01T00:53:49+0800", "2025-11-30T13:23:49-03:30"};
  for (size_t i = 0; i < ARRAY_LEN(same); i++)
    cr_assert(xml_timestamp(slice_str(same[i]), &v) == 0 && v == 1764521629000u, "%s", same[i]);
  static const char *const not_times[] = {"",
                                          "20251130",
                                          "2025-13-01",
                                          "2025-02-30",
                                          "2025-1-1",
                                          "2025-11-30T",
                                          "2025-11-30T25:00:00Z",
                                          "2025-11-30x",
                                          "1969-01-01",
                                          "2025-11-30T00:00:00+24:00",
                                          "2025-11-30T00:00:00+01",
                                          "2025-11-30T00:00:00+01:0",
                                          "2025-11-30T00:00:00+01:00Z",
                                          "1970-01-01T00:00:00+01:00",
                                          "9999-12-31T23:59:59-01:00"};
  for (size_t i = 0; i < ARRAY_LEN(not_times); i++)
    cr_assert_eq(xml_timestamp(slice_str(not_times[i]), &v), ERR_INVALID, "%s", not_times[i]);
}
