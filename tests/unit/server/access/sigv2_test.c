/* sigv2_test.c: AWS's published examples of version 2, and what must not pass. */
#include "server/access/sigv2.h"

#include <criterion/criterion.h>

#include "server/s3/routes.h"

/* The key pair of AWS's examples of version 2. */
#define KEY "AKIAIOSFODNN7EXAMPLE"
#define SECRET "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
#define MAR_27_2007_MS 1175024202000ull /* Tue, 27 Mar 2007 19:36:42 GMT */

struct asked {
  const char *method, *path, *query, *bucket, *credentials;
  const char *headers[2 * 12];
};

static enum sigv4_fault check(const struct asked *q, uint64_t now) {
  static struct http_header headers[12];
  static struct sigv2 a;
  struct sigv4_request r = {.method = slice_str(q->method),
                            .path = slice_str(q->path),
                            .query = slice_str(q->query),
                            .headers = headers};
  for (unsigned i = 0; i < 12 && q->headers[2 * i]; i++)
    headers[r.header_count++] =
        (struct http_header){slice_str(q->headers[2 * i]), slice_str(q->headers[2 * i + 1])};
  enum sigv4_fault f =
      q->credentials ? sigv2_parse_header(&r, slice_str(q->credentials), s3_route_sub_resource, &a)
                     : sigv2_parse_query(&r, s3_route_sub_resource, &a);
  if (f == SIGV4_OK) f = sigv2_time(&a, now);
  if (f != SIGV4_OK) {
    cr_assert(a.words);
    return f;
  }
  cr_assert(slice_eq(a.access_key, SLICE_LIT(KEY)));
  return sigv2_verify(&r, &a, slice_str(q->bucket), SLICE_LIT(SECRET)) ? SIGV4_OK : SIGV4_MISMATCH;
}

/* Of the developer guide: "Object GET", "Object PUT", "List", "Fetch", "Delete", "Upload". */
Test(sigv2, aws_headers) {
  static const struct asked asked[] = {
      {"GET",
       "/photos/puppy.jpg",
       nullptr,
       "awsexamplebucket1",
       KEY ":qgk2+6Sv9/oM7G3qLEjTH1a1l1g=",
       {"date", "Tue, 27 Mar 2007 19:36:42 +0000"}},
      {"PUT",
       "/photos/puppy.jpg",
       nullptr,
       "awsexamplebucket1",
       KEY ":iqRzw+ileNPu1fhspnRs8nOjjIA=",
       {"content-type", "image/jpeg", "content-length", "94328", "date",
        "Tue, 27 Mar 2007 21:15:45 +0000"}},
      {"GET",
       "/",
       "prefix=photos&max-keys=50&marker=puppy",
       "awsexamplebucket1",
       KEY ":m0WP8eCtspQl5Ahe6L1SozdX9YA=",
       {"user-agent", "Mozilla/5.0", "date", "Tue, 27 Mar 2007 19:42:41 +0000"}},
      {"GET",
       "/",
       "acl",
       "awsexamplebucket1",
       KEY ":82ZHiFIjc+WbcwFKGUVEQspPn+0=",
       {"date", "Tue, 27 Mar 2007 19:44:46 +0000"}},
      {"PUT",
       "/db-backup.dat.gz",
       nullptr,
       "static.example.com",
       KEY ":jtBQa0Aq+DkULFI8qrpwIjGEx0E=",
       {"date", "Tue, 27 Mar 2007 21:06:08 +0000", "x-amz-acl", "public-read", "content-type",
        "application/x-download", "content-md5", "4gJE4saaMU4BqNR0kLY+lw==",
        "x-amz-meta-reviewedby", "joe@example.com", "x-amz-meta-reviewedby", "jane@example.com",
        "x-amz-meta-filechecksum", "0x02661779", "x-amz-meta-checksumalgorithm", "crc32"}},
      {"GET",
       "/",
       nullptr,
       nullptr,
       KEY ":qGdzdERIC03wnaRNKh6OqZehG9s=",
       {"date", "Wed, 28 Mar 2007 01:29:59 +0000"}},
  };
  for (size_t i = 0; i < ARRAY_LEN(asked); i++) {
    struct asked q = asked[i];
    static struct sigv2 a;
    static struct http_header headers[12];
    struct sigv4_request r = {.method = slice_str(q.method),
                              .path = slice_str(q.path),
                              .query = slice_str(q.query),
                              .headers = headers};
    for (unsigned k = 0; k < 12 && q.headers[2 * k]; k++)
      headers[r.header_count++] =
          (struct http_header){slice_str(q.headers[2 * k]), slice_str(q.headers[2 * k + 1])};
    cr_assert_eq(sigv2_parse_header(&r, slice_str(q.credentials), s3_route_sub_resource, &a),
                 SIGV4_OK);
    cr_assert(sigv2_verify(&r, &a, slice_str(q.bucket), SLICE_LIT(SECRET)), "example %zu", i);
    cr_assert_not(sigv2_verify(&r, &a, slice_str(q.bucket), SLICE_LIT(SECRET "x")));
    r.path = SLICE_LIT("/other");
    cr_assert_not(sigv2_verify(&r, &a, slice_str(q.bucket), SLICE_LIT(SECRET)));
  }
}

Test(sigv2, aws_query) {
  static const char *const query =
      "AWSAccessKeyId=" KEY "&Expires=1175139620&Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D";
  struct asked q = {"GET", "/photos/puppy.jpg", query, "johnsmith", nullptr, {nullptr}};
  cr_assert_eq(check(&q, MAR_27_2007_MS), SIGV4_OK);
  cr_assert_eq(check(&q, 1175139619999ull), SIGV4_OK);
  cr_assert_eq(check(&q, 1175139620000ull), SIGV4_EXPIRED);
  q.method = "PUT";
  cr_assert_eq(check(&q, MAR_27_2007_MS), SIGV4_MISMATCH);
  q.method = "GET";
  q.headers[0] = "x-amz-acl", q.headers[1] = "private";
  cr_assert_eq(check(&q, MAR_27_2007_MS), SIGV4_MISMATCH, "every x-amz- header is in the string");
  q.headers[0] = nullptr;
  q.query =
      "acl&AWSAccessKeyId=" KEY "&Expires=1175139620&Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D";
  cr_assert_eq(check(&q, MAR_27_2007_MS), SIGV4_MISMATCH, "and every sub-resource");
}

/* Signed as "/awsexamplebucket1/"; no other path may stand for it. */
Test(sigv2, a_bucket_without_its_slash) {
  struct asked q = {"PUT",
                    "/awsexamplebucket1",
                    nullptr,
                    nullptr,
                    KEY ":QIz8Hlteq0PDG2SiHo5inLPNbwg=",
                    {"date", "Tue, 27 Mar 2007 19:36:42 GMT"}};
  static const struct {
    const char *path;
    enum sigv4_fault fault;
  } paths[] = {{"/awsexamplebucket1", SIGV4_OK},
               {"/awsexamplebucket1/", SIGV4_OK},
               {"/awsexamplebucket1//", SIGV4_MISMATCH},
               {"/awsexamplebucket2", SIGV4_MISMATCH},
               {"/awsexamplebucket1/a", SIGV4_MISMATCH}};
  for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
    q.path = paths[i].path;
    cr_assert_eq(check(&q, MAR_27_2007_MS), paths[i].fault, "%s", paths[i].path);
  }
}

/* botocore 1.29 signs "/awsexamplebucket1?cors" as the path, and then the sub-resource. */
Test(sigv2, a_bucket_with_its_query) {
  struct asked q = {"PUT",
                    "/awsexamplebucket1",
                    "cors",
                    nullptr,
                    KEY ":Eir3NPSLog9+KO7uJ9qEcbX2wxw=",
                    {"date", "Tue, 27 Mar 2007 19:36:42 GMT"}};
  cr_assert_eq(check(&q, MAR_27_2007_MS), SIGV4_OK);
  q.query = "policy";
  cr_assert_eq(check(&q, MAR_27_2007_MS), SIGV4_MISMATCH);
  q.query = "cors&x=1";
  cr_assert_eq(check(&q, MAR_27_2007_MS), SIGV4_MISMATCH);
}

Test(sigv2, malformed) {
  static const char *const bad[] = {
      "AWSAccessKeyId=" KEY "&Expires=1175139620",
      "Expires=1175139620&Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D",
      "AWSAccessKeyId=" KEY "&Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D",
      "AWSAccessKeyId=" KEY "&Expires=&Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D",
      "AWSAccessKeyId=" KEY "&Expires=1e9&Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D",
      "AWSAccessKeyId=" KEY
      "&Expires=11751396201175139620&Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D",
      "AWSAccessKeyId=" KEY "&Expires=1175139620&Signature=NpgC",
      "AWSAccessKeyId=" KEY "&AWSAccessKeyId=" KEY
      "&Expires=1175139620&Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D",
  };
  for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
    struct asked q = {"GET", "/photos/puppy.jpg", bad[i], "awsexamplebucket1", nullptr, {nullptr}};
    cr_assert_eq(check(&q, MAR_27_2007_MS), SIGV4_MALFORMED, "%s", bad[i]);
  }
  static const char *const headers[] = {
      "", "HAHAHA", ":", KEY, KEY ":", KEY ":short", ":qgk2+6Sv9/oM7G3qLEjTH1a1l1g="};
  for (size_t i = 0; i < ARRAY_LEN(headers); i++) {
    struct asked q = {"GET",   "/",        nullptr,
                      nullptr, headers[i], {"date", "Tue, 27 Mar 2007 19:36:42 GMT"}};
    cr_assert_eq(check(&q, MAR_27_2007_MS), SIGV4_MALFORMED, "%s", headers[i]);
  }
  static const char *const dates[] = {"Bad Date", "", "Tue, 07 Jul 1950 21:53:04 GMT"};
  for (size_t i = 0; i < ARRAY_LEN(dates); i++) {
    struct asked q = {"GET",
                      "/",
                      nullptr,
                      nullptr,
                      KEY ":qgk2+6Sv9/oM7G3qLEjTH1a1l1g=",
                      {"date", "Tue, 27 Mar 2007 19:36:42 GMT", "x-amz-date", dates[i]}};
    cr_assert_eq(check(&q, MAR_27_2007_MS), SIGV4_NO_DATE, "%s", dates[i]);
  }
  struct asked q = {"GET",
                    "/",
                    nullptr,
                    nullptr,
                    KEY ":qgk2+6Sv9/oM7G3qLEjTH1a1l1g=",
                    {"date", "Tue, 27 Mar 2007 19:36:42 GMT"}};
  cr_assert_eq(check(&q, MAR_27_2007_MS + SIGV4_SKEW_MS + 1000), SIGV4_SKEWED);
  cr_assert_eq(check(&q, MAR_27_2007_MS), SIGV4_MISMATCH);
}
