/* page_test.c: the lists of other stores, as they really write them. */
#include "server/copy/format/page.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "config/base/err.h"
#include "server/copy/format/facts.h"

#define LIST(inner) "<ListVersionsResult>" inner "</ListVersionsResult>"
#define AT(second) "<LastModified>2026-01-01T00:00:0" #second ".250Z</LastModified>"
#define OBJECT(key, id, second) \
  "<Version><Key>" key "</Key><VersionId>" id "</VersionId>" AT(second) "<Size>1</Size></Version>"
#define MARKER(key, id, second) \
  "<DeleteMarker><Key>" key "</Key><VersionId>" id "</VersionId>" AT(second) "</DeleteMarker>"
#define URL "<EncodingType>url</EncodingType>"
#define MORE "<IsTruncated>true</IsTruncated>"

Test(copy_page, keys_order_and_markers) {
  static const struct {
    const char *xml, *want;
  } cases[] = {
      {LIST(""), ""},
      {LIST(OBJECT("a+b%2B%01%FF", "1", 1) URL), "a b+\x01\xff:1,"},
      {LIST(OBJECT(" a+b%2B ", "", 1)), " a+b%2B :null,"},
      {LIST(OBJECT("a&#x1;&#31;\x02&#xD;&amp;", "1", 1)), "a\x01\x1f\x02\r&:1,"},
      {LIST(OBJECT("a", "3", 3) OBJECT("a", "1", 1) OBJECT("c", "5", 1) MARKER("a", "2", 2)
                MARKER("b", "4", 1)),
       "a:3,a:2,a:1,b:4,c:5,"},
      {LIST(MARKER("a", "1", 1) MARKER("b", "3", 3) OBJECT("a", "2", 2)), "a:2,a:1,b:3,"},
      {LIST(OBJECT("a", "1", 1) MORE), "a:1,>a:1"},
      {LIST(MORE URL "<NextKeyMarker>a%5Bcache%5D</NextKeyMarker>"), ">a[cache]:"},
      {"<ListBucketResult><Contents><Key>a</Key>" AT(
           1) "<Size>0</Size></Contents>" MORE URL
              "<NextContinuationToken>x+y=</NextContinuationToken></ListBucketResult>",
       "a:null,>x+y=:"},
      {LIST(OBJECT("a%253A", "1", 1) MORE URL "<NextKeyMarker>a%253A</NextKeyMarker>"),
       "a%3A:1,>a%3A:"},
      {LIST(OBJECT("a%253A", "1", 1) MORE URL "<NextKeyMarker>a%3A</NextKeyMarker>"),
       "a%3A:1,>a%3A:"},
      {LIST(OBJECT("a%2B%25", "1", 1) MORE URL "<NextKeyMarker>a+%</NextKeyMarker>"),
       "a+%:1,>a+%:"},
      {LIST(OBJECT("a%253Ab", "1", 1) MORE URL "<NextKeyMarker>a%3Ac</NextKeyMarker>"),
       "a%3Ab:1,>a%3Ac:"},
      {LIST(OBJECT("a%253Ab", "1", 1) MORE URL "<NextKeyMarker>a%253Ac</NextKeyMarker>"),
       "a%3Ab:1,>a%3Ac:"},
      {LIST(OBJECT("%255A", "1", 1) MORE URL "<NextKeyMarker>%5Bx%5D</NextKeyMarker>"),
       "%5A:1,>[x]:"},
      {LIST(MORE), nullptr},
      {"<ListVersionsResult>" OBJECT("a", "1", 1), nullptr},
      {"<html/>", nullptr},
      {LIST(OBJECT("", "1", 1)), nullptr},
      {LIST(OBJECT("a%00", "1", 1) URL), nullptr},
      {LIST("<Version><Key>a</Key>" AT(1) "</Version>"), nullptr},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    struct page page;
    char got[200] = "";
    size_t len = 0;
    cr_assert_eq(page_parse(slice_str(cases[i].xml), false, &page), cases[i].want ? 0 : ERR_INVALID,
                 "case %zu", i);
    list_foreach(it, &page.versions) {
      const struct copy_version *v = version_of(it);
      len += (size_t)snprintf(got + len, sizeof got - len, "%.*s:%.*s,", (int)v->key.len,
                              v->key.data, (int)v->id.len, v->id.data);
    }
    if (page.next.key)
      snprintf(got + len, sizeof got - len, ">%s:%s", page.next.key,
               page.next.id ? page.next.id : "");
    cr_assert_str_eq(got, cases[i].want ? cases[i].want : "", "case %zu gives %s", i, got);
    page_free(&page);
  }
}

Test(copy_page, minio_lists_facts) {
  struct page page;
  cr_assert_eq(page_parse(SLICE_LIT(LIST("<Version><Key>a</Key>" AT(
                              1) "<ETag>&#34;e&#34;</ETag><Size>7</Size>"
                                 "<UserMetadata><X-Amz-Meta-A>b\nx-amz-acl:public-read</"
                                 "X-Amz-Meta-A><X-Minio-Internal>1</X-Minio-Internal>"
                                 "<x-amz-object-lock-mode/></"
                                 "UserMetadata><UserTags>z=a+b&amp;a=%2B</UserTags></Version>")),
                          true, &page),
               0);
  const struct copy_version *v = version_of(page.versions.next);
  cr_assert(v->size == 7 && v->time_ms == 1767225601250 && slice_eq(v->etag, SLICE_LIT("e")));
  cr_assert(slice_eq(
      v->facts, SLICE_LIT("x-amz-meta-a:b x-amz-acl:public-read\n" FACT_TAGS ":a=%2B&z=a%20b\n")));
  page_free(&page);
}
