/* part_list_test.c: the list of parts that completes an upload, held against what was uploaded.
 *
 * The parts are 5 MiB of 'A', 'B' and 'C'; their sums and those of the whole were computed with
 * Python's hashlib and zlib, CRC32C and CRC64NVME with a table of their own. */
#include "server/s3/upload/part_list.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "server/s3/request/payload.h"

#define MIB (1u << 20)

static const char *const md5s[] = {"b8fc857a25e7958868c2f003d5e0952d",
                                   "ba8c3fac0e224c9b79a8e74bebd54654",
                                   "99167c91c1541375b4f9df4b5e051387"};

static struct upload_part parts[3];

static void parts_are(const char *a, const char *b, const char *c) {
  const char *const notes[] = {a, b, c};
  for (unsigned i = 0; i < 3; i++) {
    parts[i] = (struct upload_part){.number = 2 * i + 1, .size = 5 * MIB};
    snprintf(parts[i].md5, sizeof parts[i].md5, "%s", md5s[i]);
    snprintf(parts[i].note, sizeof parts[i].note, "%s", notes[i]);
  }
}

/* ---- reading ---- */

static struct s3_parts list;

static enum s3_error reading(const char *xml) {
  s3_parts_free(&list);
  return s3_parts_read(slice_str(xml), &list);
}

#define LIST(inside) "<CompleteMultipartUpload>" inside "</CompleteMultipartUpload>"
#define PART(number, etag) "<Part><PartNumber>" number "</PartNumber><ETag>" etag "</ETag></Part>"

Test(s3_parts_read, as_clients_write_it) {
  static const char *const good[] = {
      LIST(PART("1", "a")), /* s3cmd, s3fs: no namespace, no quotes */
      "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"
      "<CompleteMultipartUpload xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">\n  "
      "<Part>\n<ETag>&quot;a&quot;</ETag> <ChecksumCRC32>AAAAAA==</ChecksumCRC32>"
      "<PartNumber> 1 </PartNumber></Part></CompleteMultipartUpload>",
      LIST("<Part><ETag>&#34;a&#34;</ETag><PartNumber>1</PartNumber></Part>")};
  for (size_t i = 0; i < ARRAY_LEN(good); i++) {
    cr_assert_eq(reading(good[i]), 0, "%s", good[i]);
    cr_assert_eq(list.count, 1);
    cr_assert_eq(list.listed[0].number, 1);
  }
  s3_parts_free(&list);
}

Test(s3_parts_read, refusals) {
  static const struct {
    const char *xml;
    enum s3_error e;
  } bad[] = {
      {"", S3E_MALFORMED_XML},
      {"<CompleteMultipartUpload/>", S3E_MALFORMED_XML},
      {LIST(""), S3E_MALFORMED_XML},
      {"<Complete>" PART("1", "a") "</Complete>", S3E_MALFORMED_XML},
      {LIST("<Part><ETag>a</ETag></Part>"), S3E_MALFORMED_XML},
      {LIST("<Part><PartNumber>1</PartNumber></Part>"), S3E_MALFORMED_XML},
      {LIST(PART("one", "a")), S3E_MALFORMED_XML},
      {LIST(PART("-1", "a")), S3E_MALFORMED_XML},
      {LIST(PART("1", "a") "<Other/>"), S3E_MALFORMED_XML},
      {LIST(PART("1", "a")) "x", S3E_MALFORMED_XML},
      {"<!DOCTYPE a>" LIST(PART("1", "a")), S3E_MALFORMED_XML},
      {LIST(PART("0", "a")), S3E_INVALID_ARGUMENT},
      {LIST(PART("10001", "a")), S3E_INVALID_ARGUMENT},
      {LIST(PART("2", "a") PART("1", "a")), S3E_INVALID_PART_ORDER},
      {LIST(PART("2", "a") PART("2", "a") PART("1", "a")), S3E_INVALID_PART_ORDER},
  };
  for (size_t i = 0; i < ARRAY_LEN(bad); i++)
    cr_assert_eq(reading(bad[i].xml), bad[i].e, "%s", bad[i].xml);
}

Test(s3_parts_read, of_one_number_the_last_entry_counts) {
  cr_assert_eq(reading(LIST(PART("1", "a") PART("2", "b") PART("2", "c") PART("3", "d"))), 0);
  cr_assert_eq(list.count, 3);
  cr_assert(slice_eq(xml_child_text(list.listed[1].node, "ETag"), SLICE_LIT("c")));
  s3_parts_free(&list);
}

static int read_many(unsigned count) {
  size_t room = 200 + (size_t)count * 400, len = 0;
  char *xml = malloc(room);
  len += (size_t)snprintf(xml, room, "<CompleteMultipartUpload>");
  for (unsigned i = 0; i < count; i++)
    len += (size_t)snprintf(xml + len, room - len,
                            PART("%u", "&quot;%s&quot;<ChecksumSHA256>%s</ChecksumSHA256>"), i + 1,
                            md5s[0], "275VF5loJr1YYawit0XSHREhkFXYkkPKGuoK0x9VKxI=");
  len += (size_t)snprintf(xml + len, room - len, "</CompleteMultipartUpload>");
  cr_assert_lt(len, S3_PARTS_BYTES_MAX);
  s3_parts_free(&list);
  int refused = s3_parts_read(slice_of(xml, len), &list);
  free(xml);
  return refused;
}

Test(s3_parts_read, ten_thousand_and_no_more) {
  cr_assert_eq(read_many(10000), 0);
  cr_assert_eq(list.count, 10000);
  cr_assert_eq(list.listed[9999].number, 10000);
  s3_parts_free(&list);
  cr_assert_eq(read_many(10001), S3E_MALFORMED_XML);
}

/* ---- choosing ---- */

static struct upload_choice choice;
static char words[200];
static struct s3_upload_sum no_sum;
static struct s3_parts_claim no_claim;

static int choosing(const char *xml, const struct s3_upload_sum *sum,
                    const struct s3_parts_claim *claim) {
  cr_assert_eq(reading(xml), 0, "%s", xml);
  free(choice.chosen);
  choice = (struct upload_choice){.count = 0};
  return s3_parts_choose(&list, claim, sum, parts, 3, &choice, words);
}

#define A "b8fc857a25e7958868c2f003d5e0952d"
#define B "ba8c3fac0e224c9b79a8e74bebd54654"
#define C "99167c91c1541375b4f9df4b5e051387"
#define ALL LIST(PART("1", A) PART("3", B) PART("5", C))

Test(s3_parts_choose, all_or_some) {
  parts_are("", "", "");
  cr_assert_eq(choosing(ALL, &no_sum, &no_claim), 0);
  cr_assert_eq(choice.count, 3);
  cr_assert_str_eq(choice.etag, "b2add96cc9702bbf4efb0ccdfc6b7747-3");
  cr_assert_eq(choice.attr_count, 0);
  cr_assert_eq(choosing(LIST(PART("1", "&quot;" A "&quot;") PART("5", "&#34;" C "&#34;")), &no_sum,
                        &no_claim),
               0);
  cr_assert_eq(choice.count, 2);
  cr_assert_eq(choice.chosen[0], 0);
  cr_assert_eq(choice.chosen[1], 2);
  cr_assert_str_eq(choice.etag + 32, "-2");
  cr_assert_eq(choosing(LIST(PART("3", B)), &no_sum, &no_claim), 0);
  cr_assert_eq(choice.chosen[0], 1);
}

Test(s3_parts_choose, parts_that_are_not_there_or_differ) {
  parts_are("", "", "");
  static const char *const bad[] = {LIST(PART("2", A)),      LIST(PART("1", A) PART("7", C)),
                                    LIST(PART("1", B)),      LIST(PART("1", "")),
                                    LIST(PART("1", A "-1")), LIST(PART("1", A) PART("2", B))};
  for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
    cr_assert_eq(choosing(bad[i], &no_sum, &no_claim), S3E_INVALID_PART, "%s", bad[i]);
    cr_assert_null(choice.chosen);
  }
}

Test(s3_parts_choose, only_the_last_may_be_small) {
  parts_are("", "", "");
  parts[2].size = 1;
  cr_assert_eq(choosing(ALL, &no_sum, &no_claim), 0);
  parts[1].size = 5 * MIB - 1;
  cr_assert_eq(choosing(ALL, &no_sum, &no_claim), S3E_ENTITY_TOO_SMALL);
  cr_assert_eq(choosing(LIST(PART("1", A) PART("3", B)), &no_sum, &no_claim), 0);
}

static void sum_is(enum checksum_kind kind, bool full, const char *want) {
  struct s3_upload_sum sum = {true, full, kind};
  struct s3_parts_claim claim = {.kind = kind, .value = slice_str(want)};
  cr_assert_eq(choosing(ALL, &sum, &claim), 0, "%s: %s", checksum_name(kind), words);
  cr_assert_eq(choice.attr_count, 2);
  cr_assert(slice_eq(choice.attrs[0].value, slice_str(want)), "%s: %.*s", checksum_name(kind),
            (int)choice.attrs[0].value.len, (const char *)choice.attrs[0].value.data);
  cr_assert(slice_eq(choice.attrs[0].name, slice_str(checksum_header(kind))));
  cr_assert(slice_eq(choice.attrs[1].name, SLICE_LIT("x-amz-checksum-type")));
  cr_assert(slice_eq(choice.attrs[1].value, slice_str(full ? "FULL_OBJECT" : "COMPOSITE")));
  claim.value = SLICE_LIT("bad");
  cr_assert_eq(choosing(ALL, &sum, &claim), S3E_BAD_DIGEST);
  claim.value = slice_str(want);
  claim.type = slice_str(full ? "COMPOSITE" : "FULL_OBJECT");
  cr_assert_eq(choosing(ALL, &sum, &claim), S3E_INVALID_REQUEST);
  claim.kind = kind == CHECKSUM_SHA1 ? CHECKSUM_SHA256 : CHECKSUM_SHA1;
  cr_assert_eq(choosing(ALL, &sum, &claim), full ? S3E_BAD_DIGEST : S3E_INVALID_REQUEST);
}

Test(s3_parts_choose, checksums_of_the_object) {
  parts_are("275VF5loJr1YYawit0XSHREhkFXYkkPKGuoK0x9VKxI=",
            "mrHwOfjTL5Zwfj74F05HOQGLdUb7E5szdCbxgUSq6NM=",
            "Vw7oB/nKQ5xWb3hNgbyfkvDiivl+U+/Dft48nfJfDow=");
  sum_is(CHECKSUM_SHA256, false, "uWBwpe1dxI4Vw8Gf0X9ynOdw/SS6VBzfWm9giiv1sf4=-3");
  parts_are("iIaTCGbm+vdVjNqIMF2S0T7ibMk=", "LS/TJ32bAVKEwRu+sE3X7awh/lk=",
            "6DDwovUaHwrKNXDMzOGbuvj9kxI=");
  sum_is(CHECKSUM_SHA1, false, "sizjvY4eud3MrcHdZM3cQ/ol39o=-3");
  parts_are("JRTCyQ==", "QoZTGg==", "YAgjqw==");
  sum_is(CHECKSUM_CRC32, true, "WgDhBQ==");
  parts_are("MDaLrw==", "TH4EZg==", "Z7mBIQ==");
  sum_is(CHECKSUM_CRC32C, true, "xU+Krw==");
  parts_are("L/E4WYn8v98=", "xW1l19VobYM=", "cK5MnNaWrW4=");
  sum_is(CHECKSUM_CRC64NVME, true, "i+6LR0y3eFo=");
}

Test(s3_parts_choose, checksums_in_the_list) {
  struct s3_upload_sum sum = {true, true, CHECKSUM_CRC32};
  parts_are("JRTCyQ==", "QoZTGg==", "YAgjqw==");
#define SUMMED(element, value)                                                              \
  LIST("<Part><PartNumber>1</PartNumber><ETag>" A "</ETag><" element ">" value "</" element \
       "></Part>")
  cr_assert_eq(choosing(SUMMED("ChecksumCRC32", "JRTCyQ=="), &sum, &no_claim), 0);
  cr_assert_eq(choosing(SUMMED("ChecksumCRC32", "QoZTGg=="), &sum, &no_claim), S3E_INVALID_PART);
  cr_assert_eq(choosing(SUMMED("ChecksumSHA1", "QoZTGg=="), &sum, &no_claim), S3E_BAD_DIGEST);
  /* An upload without an algorithm has checked its parts when they came, and kept nothing. */
  cr_assert_eq(choosing(SUMMED("ChecksumCRC32", "QoZTGg=="), &no_sum, &no_claim), 0);
}

Test(s3_parts_choose, the_size_that_was_said) {
  struct s3_parts_claim claim = {.size = SLICE_LIT("15728640")};
  parts_are("", "", "");
  cr_assert_eq(choosing(ALL, &no_sum, &claim), 0);
  claim.size = SLICE_LIT("15728641");
  cr_assert_eq(choosing(ALL, &no_sum, &claim), S3E_INVALID_REQUEST);
  claim.size = SLICE_LIT("many");
  cr_assert_eq(choosing(ALL, &no_sum, &claim), S3E_INVALID_REQUEST);
  parts[0].size = 10000 * (5ull << 30) - parts[1].size - parts[2].size;
  claim.size = SLICE_LIT("53687091200000");
  cr_assert_eq(choosing(ALL, &no_sum, &claim), 0);
  parts[0].size++;
  cr_assert_eq(choosing(ALL, &no_sum, &no_claim), S3E_ENTITY_TOO_LARGE);
}

/* ---- what an upload is begun with ---- */

static int sum_parse(const char *algorithm, const char *type, struct s3_upload_sum *sum) {
  const char *why;
  struct slice none = {nullptr, 0};
  return s3_upload_sum_parse(algorithm ? slice_str(algorithm) : none, type ? slice_str(type) : none,
                             sum, &why);
}

Test(s3_upload_sum, kinds_and_types) {
  static const struct {
    const char *algorithm, *type;
    int full; /* -1: refused */
  } cases[] = {
      {"CRC32", nullptr, 0},          {"CRC32C", nullptr, 0},        {"SHA1", nullptr, 0},
      {"SHA256", nullptr, 0},         {"CRC64NVME", nullptr, 1},     {"CRC32", "FULL_OBJECT", 1},
      {"crc32c", "FULL_OBJECT", 1},   {"CRC32", "COMPOSITE", 0},     {"SHA256", "COMPOSITE", 0},
      {"SHA1", "FULL_OBJECT", -1},    {"SHA256", "FULL_OBJECT", -1}, {"MD4", nullptr, -1},
      {"CRC64NVME", "COMPOSITE", -1}, {"CRC32", "HALF", -1},         {nullptr, "COMPOSITE", -1}};
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    struct s3_upload_sum sum = {0};
    int err = sum_parse(cases[i].algorithm, cases[i].type, &sum);
    cr_assert_eq(err < 0, cases[i].full < 0, "%zu", i);
    if (err < 0) continue;
    cr_assert(sum.on);
    cr_assert_eq(sum.full, cases[i].full, "%zu", i);
  }
  struct s3_upload_sum sum = {true};
  cr_assert_eq(sum_parse(nullptr, nullptr, &sum), 0);
  cr_assert_not(sum.on);
}
