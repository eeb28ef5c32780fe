/* sigv4_test.c: AWS's published examples, the spellings of curl and s3fs, and that no change of a
 * signed request passes. */
#include "server/access/sigv4.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"

/* The key pair, time and bucket of AWS's examples. */
#define KEY "AKIAIOSFODNN7EXAMPLE"
#define SECRET "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
#define NOW_MS 1369353600000ull /* 2013-05-24 00:00:00 */
#define HOST "host: examplebucket.s3.amazonaws.com"
#define AMZ_DATE "x-amz-date: 20130524T000000Z"
#define EMPTY_HASH ("x-amz-content-sha256: " SIGV4_EMPTY_SHA256)
#define SCOPE KEY "/20130524/us-east-1/s3/aws4_request"

struct request {
  struct http_header headers[HTTP_HEADERS_MAX];
  struct sigv4_request r;
  struct slice authorization;
  char text[16384];
};

/* "METHOD target" and "name: value" lines; the Authorization line is without its scheme. */
static struct request *request_of(const char *line, const char *const *headers) {
  struct request *q = calloc(1, sizeof *q);
  size_t used = (size_t)snprintf(q->text, sizeof q->text, "%s", line) + 1;
  char *target = strchr(q->text, ' ');
  q->r.method = slice_of(q->text, (size_t)(target - q->text));
  target++;
  char *mark = strchr(target, '?');
  q->r.path = mark ? slice_of(target, (size_t)(mark - target)) : slice_str(target);
  if (mark) q->r.query = slice_str(mark + 1);
  q->r.headers = q->headers;
  for (; *headers; headers++) {
    char *at = q->text + used;
    used += (size_t)snprintf(at, sizeof q->text - used, "%s", *headers) + 1;
    cr_assert_lt(used, sizeof q->text);
    char *colon = strstr(at, ": ");
    struct slice name = slice_of(at, (size_t)(colon - at)), value = slice_str(colon + 2);
    if (slice_eq(name, SLICE_LIT("authorization"))) q->authorization = value;
    q->headers[q->r.header_count++] = (struct http_header){name, value};
  }
  return q;
}

static enum sigv4_fault check_at(struct request *q, struct slice payload, uint64_t now,
                                 const char *secret) {
  static struct sigv4 a;
  uint8_t key[SHA256_LEN];
  enum sigv4_fault f = q->authorization.data ? sigv4_parse_header(&q->r, q->authorization, &a)
                                             : sigv4_parse_query(&q->r, &a);
  if (f == SIGV4_OK) f = sigv4_time(&a, now);
  if (f != SIGV4_OK) {
    cr_assert(a.words);
    return f;
  }
  cr_assert(slice_eq(a.access_key, SLICE_LIT(KEY)));
  if (!payload.data) payload = a.payload.data ? a.payload : slice_str(SIGV4_EMPTY_SHA256);
  sigv4_signing_key(slice_str(secret), a.date, a.region, key);
  return sigv4_verify(&q->r, &a, payload, key) ? SIGV4_OK : SIGV4_MISMATCH;
}

static enum sigv4_fault check(const char *line, const char *const *headers) {
  struct request *q = request_of(line, headers);
  enum sigv4_fault f = check_at(q, (struct slice){nullptr, 0}, NOW_MS, SECRET);
  free(q);
  return f;
}

#define CHECK(line, ...) check(line, (const char *const[]){__VA_ARGS__, nullptr})
#define AUTHORIZATION(names, signature) \
  "authorization: Credential=" SCOPE ",SignedHeaders=" names ",Signature=" signature

Test(sigv4, aws_get_object) {
  cr_assert_eq(
      CHECK("GET /test.txt", HOST, "range: bytes=0-9", EMPTY_HASH, AMZ_DATE,
            AUTHORIZATION("host;range;x-amz-content-sha256;x-amz-date",
                          "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41")),
      SIGV4_OK);
}

Test(sigv4, aws_put_object) { /* the key holds a character that the canonical path escapes */
  cr_assert_eq(
      CHECK("PUT /test$file.text", HOST, "date: Fri, 24 May 2013 00:00:00 GMT", AMZ_DATE,
            "x-amz-storage-class: REDUCED_REDUNDANCY",
            "x-amz-content-sha256: "
            "44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072",
            AUTHORIZATION("date;host;x-amz-content-sha256;x-amz-date;x-amz-storage-class",
                          "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd")),
      SIGV4_OK);
}

Test(sigv4, aws_get_bucket_lifecycle) {
  static const char *const signature =
      AUTHORIZATION("host;x-amz-content-sha256;x-amz-date",
                    "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543");
  cr_assert_eq(CHECK("GET /?lifecycle", HOST, AMZ_DATE, EMPTY_HASH, signature), SIGV4_OK);
  cr_assert_eq(CHECK("GET /?lifecycle=", HOST, AMZ_DATE, EMPTY_HASH, signature), SIGV4_OK);
  cr_assert_eq(CHECK("GET /?lifecycl%65", HOST, AMZ_DATE, EMPTY_HASH, signature), SIGV4_OK);
  cr_assert_eq(CHECK("GET /?lifecycle=1", HOST, AMZ_DATE, EMPTY_HASH, signature), SIGV4_MISMATCH);
  cr_assert_eq(CHECK("GET /", HOST, AMZ_DATE, EMPTY_HASH, signature), SIGV4_MISMATCH);
}

Test(sigv4, aws_list_objects_in_any_order_of_the_query) {
  static const char *const signature =
      AUTHORIZATION("host;x-amz-content-sha256;x-amz-date",
                    "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7");
  cr_assert_eq(CHECK("GET /?max-keys=2&prefix=J", HOST, AMZ_DATE, EMPTY_HASH, signature), SIGV4_OK);
  cr_assert_eq(CHECK("GET /?prefix=J&max-keys=2", HOST, AMZ_DATE, EMPTY_HASH, signature), SIGV4_OK);
  cr_assert_eq(CHECK("GET /?prefix=J&&max-keys=2&", HOST, AMZ_DATE, EMPTY_HASH, signature),
               SIGV4_OK);
  cr_assert_eq(CHECK("GET /?max-keys=2&prefix=K", HOST, AMZ_DATE, EMPTY_HASH, signature),
               SIGV4_MISMATCH);
}

#define PRESIGNED(expires)                                                                         \
  "GET /test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=" KEY                           \
  "%2F20130524%2Fus-east-1%2Fs3%2Faws4_request&X-Amz-Date=20130524T000000Z&X-Amz-Expires=" expires \
  "&X-Amz-SignedHeaders=host"
#define PRESIGNED_SIGNATURE \
  "&X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404"

static enum sigv4_fault presigned_at(const char *line, uint64_t now) {
  struct request *q = request_of(line, (const char *const[]){HOST, nullptr});
  enum sigv4_fault f = check_at(q, (struct slice){nullptr, 0}, now, SECRET);
  free(q);
  return f;
}

Test(sigv4, aws_presigned_url_and_its_time) {
  static const char *const url = PRESIGNED("86400") PRESIGNED_SIGNATURE;
  cr_assert_eq(presigned_at(url, NOW_MS), SIGV4_OK);
  cr_assert_eq(presigned_at(url, NOW_MS + 86399999), SIGV4_OK);
  cr_assert_eq(presigned_at(url, NOW_MS + 86400000), SIGV4_EXPIRED);
  cr_assert_eq(presigned_at(url, NOW_MS - SIGV4_SKEW_MS), SIGV4_OK);
  cr_assert_eq(presigned_at(url, NOW_MS - SIGV4_SKEW_MS - 1), SIGV4_EXPIRED);
  static const char *const bad[] = {"0", "604801", "-1", "", "1e3", "99999999999999999999"};
  for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
    char line[1024];
    snprintf(line, sizeof line, "%s%s", PRESIGNED(""), PRESIGNED_SIGNATURE);
    char *at = strstr(line, "X-Amz-Expires=") + 14, tail[512];
    snprintf(tail, sizeof tail, "%s", at);
    snprintf(at, sizeof line - (size_t)(at - line), "%s%s", bad[i], tail);
    cr_assert_eq(presigned_at(line, NOW_MS), SIGV4_EXPIRED, "%s", bad[i]);
  }
}

Test(sigv4, presigned_urls_that_lack_or_repeat_a_field) {
  static const char *const fields[] = {"X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Date",
                                       "X-Amz-SignedHeaders", "X-Amz-Signature"};
  for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
    char line[1024], twice[1200];
    snprintf(line, sizeof line, "%s", PRESIGNED("86400") PRESIGNED_SIGNATURE);
    char *at = strstr(line, fields[i]), *amp = strchr(at, '&');
    snprintf(twice, sizeof twice, "%s&%.*s", line, amp ? (int)(amp - at) : (int)strlen(at), at);
    cr_assert_eq(presigned_at(twice, NOW_MS), SIGV4_MALFORMED, "%s twice", fields[i]);
    *at = 'Y';
    cr_assert_eq(presigned_at(line, NOW_MS), SIGV4_MALFORMED, "without %s", fields[i]);
  }
}

Test(sigv4, times_of_the_header_form) {
  struct request *q = request_of(
      "GET /test.txt",
      (const char *const[]){
          HOST, "range: bytes=0-9", EMPTY_HASH, AMZ_DATE,
          AUTHORIZATION("host;range;x-amz-content-sha256;x-amz-date",
                        "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"),
          nullptr});
  struct slice none = {nullptr, 0};
  cr_assert_eq(check_at(q, none, NOW_MS + SIGV4_SKEW_MS, SECRET), SIGV4_OK);
  cr_assert_eq(check_at(q, none, NOW_MS + SIGV4_SKEW_MS + 1, SECRET), SIGV4_SKEWED);
  cr_assert_eq(check_at(q, none, NOW_MS - SIGV4_SKEW_MS, SECRET), SIGV4_OK);
  cr_assert_eq(check_at(q, none, NOW_MS - SIGV4_SKEW_MS - 1, SECRET), SIGV4_SKEWED);
  cr_assert_eq(check_at(q, none, NOW_MS, SECRET "x"), SIGV4_MISMATCH);
  cr_assert_eq(check_at(q, none, NOW_MS, ""), SIGV4_MISMATCH);
  free(q);
}

/* Signs a request in its first or in its raw spelling, and says what the check makes of another. */
static void sign(struct request *q, const char *path, const char *query, const char *payload,
                 uint8_t out[SHA256_LEN]) {
  struct byte_writer w = {.max = 8192}, s = {.max = 8192};
  uint8_t key[SHA256_LEN], hash[SHA256_LEN];
  char hex[2 * SHA256_LEN + 1];
  put_bytes(&w, q->r.method);
  put_u8(&w, '\n');
  put_bytes(&w, slice_str(path));
  put_u8(&w, '\n');
  put_bytes(&w, slice_str(query));
  put_bytes(&w, SLICE_LIT("\nhost:h:9000\nx-amz-date:20130524T000000Z\n\nhost;x-amz-date\n"));
  put_bytes(&w, slice_str(payload));
  sha256(w.data, w.len, hash);
  hex_encode(hash, sizeof hash, hex);
  put_bytes(&s, SLICE_LIT("AWS4-HMAC-SHA256\n20130524T000000Z\n20130524/garage/s3/aws4_request\n"));
  put_bytes(&s, slice_str(hex));
  sigv4_signing_key(slice_str(SECRET), SLICE_LIT("20130524"), SLICE_LIT("garage"), key);
  hmac_sha256(slice_of(key, sizeof key), slice_of(s.data, s.len), out);
  byte_writer_free(&w);
  byte_writer_free(&s);
}

static enum sigv4_fault spelled(const char *line, const char *path, const char *query) {
  char authorization[512], hex[2 * SHA256_LEN + 1];
  uint8_t signature[SHA256_LEN];
  struct request *q = request_of(line, (const char *const[]){"host: h:9000", AMZ_DATE, nullptr});
  sign(q, path, query, SIGV4_EMPTY_SHA256, signature);
  free(q);
  hex_encode(signature, sizeof signature, hex);
  snprintf(authorization, sizeof authorization,
           "authorization: Credential=" KEY
           "/20130524/garage/s3/aws4_request, "
           "SignedHeaders=host;x-amz-date, Signature=%s",
           hex);
  return CHECK(line, "host: h:9000", AMZ_DATE, authorization);
}

Test(sigv4, spellings_that_mean_the_same) {
  cr_assert_eq(spelled("GET /b/a%20b//..//c", "/b/a%20b//..//c", ""), SIGV4_OK);
  cr_assert_eq(spelled("GET /b/a=b+c", "/b/a%3Db%2Bc", ""), SIGV4_OK, "escaped when signed");
  cr_assert_eq(spelled("GET /b/a=b+c", "/b/a=b+c", ""), SIGV4_OK, "as typed: curl");
  cr_assert_eq(spelled("GET /b/%7Etilde%2a", "/b/~tilde%2A", ""), SIGV4_OK);
  cr_assert_eq(spelled("GET /b?uploads", "/b", "uploads="), SIGV4_OK);
  cr_assert_eq(spelled("GET /b?uploads", "/b", "uploads"), SIGV4_OK, "as typed: curl");
  cr_assert_eq(spelled("GET /b?prefix=x/y&delimiter=/", "/b", "delimiter=%2F&prefix=x%2Fy"),
               SIGV4_OK);
  cr_assert_eq(spelled("GET /b?prefix=x/y&delimiter=/", "/b", "prefix=x/y&delimiter=/"), SIGV4_OK,
               "as typed: s3fs, curl");
  cr_assert_eq(spelled("GET /b/a=b?uploads", "/b/a=b", "uploads"), SIGV4_OK, "both as typed");
  cr_assert_eq(spelled("GET /b?a=1%2B1&a=%20", "/b", "a=%20&a=1%2B1"), SIGV4_OK);
  cr_assert_eq(spelled("GET /b?a=1+1", "/b", "a=1%201"), SIGV4_OK, "a plus is a blank there");
}

Test(sigv4, spellings_that_mean_something_else) {
  cr_assert_eq(spelled("GET /b/a%2Bb", "/b/a%20b", ""), SIGV4_MISMATCH);
  cr_assert_eq(spelled("GET /b/a%20b", "/b/a+b", ""), SIGV4_MISMATCH);
  cr_assert_eq(spelled("GET /b/a//b", "/b/a/b", ""), SIGV4_MISMATCH);
  cr_assert_eq(spelled("GET /b/../a", "/a", ""), SIGV4_MISMATCH);
  cr_assert_eq(spelled("GET /b?a=1%2B1", "/b", "a=1%201"), SIGV4_MISMATCH);
  cr_assert_eq(spelled("GET /b?a=1&a=2", "/b", "a=1"), SIGV4_MISMATCH);
  cr_assert_eq(spelled("GET /b?A=1", "/b", "a=1"), SIGV4_MISMATCH);
  cr_assert_eq(spelled("GET /b?a=%zz", "/b", "a=z"), SIGV4_MISMATCH);
}

#define SIGNED4 "host;range;x-amz-content-sha256;x-amz-date"
#define GOOD4 "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"

static enum sigv4_fault with_authorization(const char *text) {
  char line[1024];
  snprintf(line, sizeof line, "authorization: %s", text);
  return CHECK("GET /test.txt", HOST, "range: bytes=0-9", EMPTY_HASH, AMZ_DATE, line);
}

Test(sigv4, malformed_authorization_headers) {
  static const char *const bad[] = {
      "",
      "Credential",
      "Credential=",
      "Credential=" KEY ", SignedHeaders=" SIGNED4 ", Signature=" GOOD4,
      "Credential=/20130524/us-east-1/s3/aws4_request, SignedHeaders=" SIGNED4 ", Signature=" GOOD4,
      "Credential=" KEY "/20130524/us-east-1/sts/aws4_request, SignedHeaders=" SIGNED4
      ", Signature=" GOOD4,
      "Credential=" KEY "/20130524/us-east-1/s3/aws5_request, SignedHeaders=" SIGNED4
      ", Signature=" GOOD4,
      "Credential=" KEY "/20130525/us-east-1/s3/aws4_request, SignedHeaders=" SIGNED4
      ", Signature=" GOOD4,
      "Credential=" SCOPE ", SignedHeaders=" SIGNED4,
      "Credential=" SCOPE ", Signature=" GOOD4,
      "Credential=" SCOPE ", SignedHeaders=" SIGNED4 ", Signature=" GOOD4 "00",
      "Credential=" SCOPE ", SignedHeaders=" SIGNED4 ", Signature=g" GOOD4,
      "Credential=" SCOPE ", Credential=" SCOPE ", SignedHeaders=" SIGNED4 ", Signature=" GOOD4,
      "Credential=" SCOPE ", SignedHeaders=" SIGNED4 ", Signature=" GOOD4 ", Signature=" GOOD4,
      "Credential=" SCOPE
      ", SignedHeaders=Host;range;x-amz-content-sha256;x-amz-date, "
      "Signature=" GOOD4,
      "Credential=" SCOPE
      ", SignedHeaders=range;host;x-amz-content-sha256;x-amz-date, "
      "Signature=" GOOD4,
      "Credential=" SCOPE
      ", SignedHeaders=host;host;range;x-amz-content-sha256;x-amz-date, "
      "Signature=" GOOD4,
      "Credential=" SCOPE ", SignedHeaders=;host, Signature=" GOOD4,
  };
  for (size_t i = 0; i < ARRAY_LEN(bad); i++)
    cr_assert_eq(with_authorization(bad[i]), SIGV4_MALFORMED, "%s", bad[i]);
  cr_assert_eq(
      with_authorization("  Credential=" SCOPE " ,SignedHeaders=" SIGNED4 ",  Signature=" GOOD4),
      SIGV4_OK);
}

Test(sigv4, every_amz_header_and_host_must_be_signed) {
  cr_assert_eq(with_authorization("Credential=" SCOPE ", SignedHeaders=range;x-amz-content-sha256;"
                                  "x-amz-date, Signature=" GOOD4),
               SIGV4_HEADER_UNSIGNED);
  cr_assert_eq(with_authorization("Credential=" SCOPE ", SignedHeaders=, Signature=" GOOD4),
               SIGV4_HEADER_UNSIGNED);
  cr_assert_eq(with_authorization("Credential=" SCOPE ", SignedHeaders=host;range;x-amz-date, "
                                  "Signature=" GOOD4),
               SIGV4_HEADER_UNSIGNED);
  cr_assert_eq(CHECK("GET /test.txt", HOST, "range: bytes=0-9", EMPTY_HASH, AMZ_DATE,
                     "x-amz-acl: public-read", AUTHORIZATION(SIGNED4, GOOD4)),
               SIGV4_HEADER_UNSIGNED);
  struct request *q = request_of(PRESIGNED("86400") PRESIGNED_SIGNATURE,
                                 (const char *const[]){HOST, "x-amz-acl: private", nullptr});
  cr_assert_eq(check_at(q, (struct slice){nullptr, 0}, NOW_MS, SECRET), SIGV4_HEADER_UNSIGNED);
  free(q);
}

Test(sigv4, dates) {
  static const char *const good[] = {"19700101T000000Z", "20000229T235960Z", "99991231T235959Z"};
  static const char *const bad[] = {"20130524T000000",  "20130524 000000Z", "2013-05-24T00:00Z",
                                    "20131324T000000Z", "20130500T000000Z", "20130524T240000Z",
                                    "20130524T006000Z", "00000000T000000Z", "x0130524T000000Z"};
  uint64_t ms;
  char again[SIGV4_TIMESTAMP_LEN + 1];
  for (size_t i = 0; i < ARRAY_LEN(good); i++)
    cr_assert_eq(sigv4_timestamp_parse(slice_str(good[i]), &ms), 0, "%s", good[i]);
  for (size_t i = 0; i < ARRAY_LEN(bad); i++)
    cr_assert_eq(sigv4_timestamp_parse(slice_str(bad[i]), &ms), ERR_INVALID, "%s", bad[i]);
  sigv4_timestamp_format(NOW_MS, again);
  cr_assert_str_eq(again, "20130524T000000Z");
  sigv4_timestamp_format(UINT64_MAX, again);
  cr_assert_str_eq(again, "99991231T235959Z");
  cr_assert_eq(CHECK("GET /", HOST, "x-amz-date: yesterday", EMPTY_HASH,
                     AUTHORIZATION("host;x-amz-content-sha256;x-amz-date", GOOD4)),
               SIGV4_NO_DATE);
  cr_assert_eq(CHECK("GET /", HOST, EMPTY_HASH, AUTHORIZATION("host;x-amz-content-sha256", GOOD4)),
               SIGV4_NO_DATE);
}

Test(sigv4, keys_that_were_derived) {
  static struct sigv4_keys keys;
  for (unsigned round = 0; round < 3; round++) {
    for (unsigned i = 0; i < 300; i++) { /* more than are kept */
      char secret[32], date[16];
      uint8_t want[SHA256_LEN], got[SHA256_LEN];
      snprintf(secret, sizeof secret, "secret %u", i / 3);
      snprintf(date, sizeof date, "2013052%u", i % 3);
      sigv4_signing_key(slice_str(secret), slice_str(date), SLICE_LIT("eu"), want);
      for (unsigned again = 0; again < 2; again++) {
        sigv4_keys_get(&keys, slice_str(secret), slice_str(date), SLICE_LIT("eu"), got);
        cr_assert_eq(memcmp(want, got, SHA256_LEN), 0);
      }
    }
  }
  uint8_t a[SHA256_LEN], b[SHA256_LEN]; /* where one part ends and the next begins matters */
  sigv4_keys_get(&keys, SLICE_LIT("ab"), SLICE_LIT("c"), SLICE_LIT("d"), a);
  sigv4_keys_get(&keys, SLICE_LIT("a"), SLICE_LIT("bc"), SLICE_LIT("d"), b);
  cr_assert_neq(memcmp(a, b, SHA256_LEN), 0);
}

/* AWS, "POST Object: example": version 4 of a policy. */
Test(sigv4, policies_of_forms) {
  static const char policy[] =
      "eyAiZXhwaXJhdGlvbiI6ICIyMDE1LTEyLTMwVDEyOjAwOjAwLjAwMFoiLA0KICAiY29uZGl0aW9ucyI6IFsNCiAgICB"
      "7ImJ1Y2tldCI6ICJzaWd2NGV4YW1wbGVidWNrZXQifSwNCiAgICBbInN0YXJ0cy13aXRoIiwgIiRrZXkiLCAidXNlci"
      "91c2VyMS8iXSwNCiAgICB7ImFjbCI6ICJwdWJsaWMtcmVhZCJ9LA0KICAgIHsic3VjY2Vzc19hY3Rpb25fcmVkaXJlY"
      "3QiOiAiaHR0cDovL3NpZ3Y0ZXhhbXBsZWJ1Y2tldC5zMy5hbWF6b25hd3MuY29tL3N1Y2Nlc3NmdWxfdXBsb2FkLmh0"
      "bWwifSwNCiAgICBbInN0YXJ0cy13aXRoIiwgIiRDb250ZW50LVR5cGUiLCAiaW1hZ2UvIl0sDQogICAgeyJ4LWFtei1"
      "tZXRhLXV1aWQiOiAiMTQzNjUxMjM2NTEyNzQifSwNCiAgICB7IngtYW16LXNlcnZlci1zaWRlLWVuY3J5cHRpb24iOi"
      "AiQUVTMjU2In0sDQogICAgWyJzdGFydHMtd2l0aCIsICIkeC1hbXotbWV0YS10YWciLCAiIl0sDQoNCiAgICB7IngtY"
      "W16LWNyZWRlbnRpYWwiOiAiQUtJQUlPU0ZPRE5ON0VYQU1QTEUvMjAxNTEyMjkvdXMtZWFzdC0xL3MzL2F3czRfcmVx"
      "dWVzdCJ9LA0KICAgIHsieC1hbXotYWxnb3JpdGhtIjogIkFXUzQtSE1BQy1TSEEyNTYifSwNCiAgICB7IngtYW16LWR"
      "hdGUiOiAiMjAxNTEyMjlUMDAwMDAwWiIgfQ0KICBdDQp9";
  struct sigv4_policy p = {
      .policy = slice_str(policy),
      .algorithm = SLICE_LIT("AWS4-HMAC-SHA256"),
      .credential = SLICE_LIT(KEY "/20151229/us-east-1/s3/aws4_request"),
      .date = SLICE_LIT("20151229T000000Z"),
      .signature = SLICE_LIT("8afdbf4008c03f22c2cd3cdb72e4afbb1f6a588f3255ac628749a66d7f09699e")};
  struct slice key;
  cr_assert_eq(sigv4_policy_key(&p, &key), SIGV4_OK);
  cr_assert(slice_eq(key, SLICE_LIT(KEY)));
  cr_assert_eq(sigv4_policy_check(&p, SLICE_LIT(SECRET)), SIGV4_OK);
  cr_assert_eq(sigv4_policy_check(&p, SLICE_LIT(SECRET "x")), SIGV4_MISMATCH);
  struct sigv4_policy other = p;
  other.policy.len -= 4;
  cr_assert_eq(sigv4_policy_check(&other, SLICE_LIT(SECRET)), SIGV4_MISMATCH);
  other = p;
  other.date = SLICE_LIT("20151230T000000Z");
  cr_assert_eq(sigv4_policy_check(&other, SLICE_LIT(SECRET)), SIGV4_MALFORMED);
  other = p;
  other.access_key_id = SLICE_LIT(KEY);
  cr_assert_eq(sigv4_policy_check(&other, SLICE_LIT(SECRET)), SIGV4_MALFORMED, "both versions");
  other = p;
  other.signature = (struct slice){nullptr, 0};
  cr_assert_eq(sigv4_policy_check(&other, SLICE_LIT(SECRET)), SIGV4_MALFORMED);
}
