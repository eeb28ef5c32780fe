/* facts_test.c: two stores that spell the same thing differently agree, and others do not. */
#include "server/copy/format/facts.h"

#include <criterion/criterion.h>

#include "server/copy/format/layout.h"

static struct byte_writer facts_of(const char *head) {
  struct byte_writer facts = {nullptr};
  struct slice lines = slice_str(head);
  for (struct slice name, value; remote_headers_next(&lines, &name, &value);)
    facts_add(&facts, name, value);
  return facts;
}

Test(copy_facts, differences) {
  static const struct {
    const char *a, *b;
    unsigned want;
  } cases[] = {
      {"X-Amz-Meta-A: 1\nDate:x\nexpires:0\n", "expires:0\nx-amz-meta-a:1\n", 0},
      {"x-amz-meta-a:\n", "", FACTS_HEADERS},
      {"", "cache-control:no-store\n", FACTS_HEADERS},
      {"content-encoding:aws-chunked, gzip\n",
       "content-encoding:gzip\ncontent-type:binary/octet-stream\n", 0},
      {FACT_LOCK_UNTIL ":2030-01-01T08:00:00+08:00\n",
       FACT_LOCK_UNTIL ":2030-01-01T00:00:00.000Z\n", 0},
      {FACT_LOCK_UNTIL ":2030-01-01T00:00:00.001Z\n", FACT_LOCK_UNTIL ":2030-01-01T00:00:00Z\n",
       FACTS_RETENTION},
      {FACT_HOLD ":OFF\n", "", 0},
      {FACT_HOLD ":OFF\n", FACT_HOLD ":ON\n", FACTS_HOLD},
      {"x-amz-storage-class:WARM-TIER\n", "x-amz-storage-class:STANDARD\n", 0},
      {"x-amz-storage-class:STANDARD_IA\n", "", FACTS_CLASS},
      {"", "x-amz-checksum-crc32:AAAAAA==\n", 0},
      {"x-amz-checksum-crc32:AAAAAA==\n", "x-amz-checksum-crc32:AAAAAA==-2\n", 0},
      {"x-amz-checksum-crc32:AAAAAA==\n", "x-amz-checksum-crc32c:AAAAAA==\n", FACTS_CHECKSUM},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    struct byte_writer a = facts_of(cases[i].a), b = facts_of(cases[i].b);
    cr_assert_eq(facts_differ(slice_of(a.data, a.len), slice_of(b.data, b.len), FACTS_OTHER - 1),
                 cases[i].want, "case %zu", i);
    byte_writer_free(&a);
    byte_writer_free(&b);
  }
}

#define ACL(grants)                                                                            \
  "<P><Owner><ID>o</ID></Owner><AccessControlList>" GRANT("<ID>o</ID>", "FULL_CONTROL") grants \
      "</AccessControlList></P>"
#define GRANT(who, what) \
  "<Grant><Grantee>" who "</Grantee><Permission>" what "</Permission></Grant>"
#define ALL "http://acs.amazonaws.com/groups/global/AllUsers"

Test(copy_facts, documents) {
  static const struct {
    bool (*add)(struct byte_writer *facts, struct slice xml);
    const char *xml, *want;
  } cases[] = {
      {facts_add_acl_xml, ACL(""), ""},
      {facts_add_acl_xml, ACL(GRANT("<URI>" ALL "</URI>", "READ")), "x-amz-acl:public-read\n"},
      {facts_add_acl_xml, ACL(GRANT("<ID>a</ID>", "READ") GRANT("<URI>" ALL "</URI>", "READ")),
       "x-amz-grant-read:id=\"a\",uri=\"" ALL "\"\n"},
      {facts_add_acl_xml, "<Error/>", nullptr},
      {facts_add_tags_xml,
       "<Tagging><TagSet><Tag><Key>b "
       "</Key><Value>&amp;</Value></Tag><Tag><Key>a</Key></Tag></TagSet></Tagging>",
       FACT_TAGS ":a=&b%20=%26\n"},
      {facts_add_tags_xml, "the object itself", nullptr},
      {facts_add_tags, "a=%", nullptr},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    struct byte_writer facts = {nullptr};
    cr_assert_eq(cases[i].add(&facts, slice_str(cases[i].xml)), cases[i].want != nullptr,
                 "case %zu", i);
    cr_assert(slice_eq(slice_of(facts.data, facts.len), slice_str(cases[i].want)), "case %zu", i);
    byte_writer_free(&facts);
  }
}

#define PART(number, size) "<Part><PartNumber>" #number "</PartNumber><Size>" #size "</Size></Part>"
#define PARTS(parts) SLICE_LIT("<R><ObjectParts>" parts "</ObjectParts></R>")

Test(copy_facts, parts_with_gaps_and_minios_encrypted_sizes) {
  struct part parts[3] = {{0}};
  struct layout layout = {parts, 3};
  cr_assert_eq(layout_parse(PARTS(PART(1, 5245440) PART(3, 5245477)), CHECKSUM_CRC32, &layout, 0),
               2);
  cr_assert_eq(layout_parse(PARTS(PART(3, 5245477)), CHECKSUM_CRC32, &layout, 2), -1);
  cr_assert_eq(layout_parse(PARTS(PART(7, 41) PART(8, 1)), CHECKSUM_CRC32, &layout, 2), -1);
  cr_assert_eq(layout_parse(PARTS(PART(7, 41)), CHECKSUM_CRC32, &layout, 2), 3);
  cr_assert_not(layout_settle(&layout, 10485775));
  cr_assert(layout_settle(&layout, 10485774));
  cr_assert(parts[2].number == 7 && parts[2].offset == 10485765 && parts[2].size == 9);
}
