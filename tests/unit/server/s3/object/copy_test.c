/* copy_test.c: what x-amz-copy-source and its conditions mean. */
#include <criterion/criterion.h>

#include "server/s3/object/copy_source.h"

static struct s3_copy_source src;

static int parse(const char *text) {
  memset(&src, 0, sizeof src);
  return s3_copy_source_parse(slice_str(text), &src);
}

static void is(const char *text, const char *bucket, const char *key, const char *version) {
  cr_assert_eq(parse(text), 0, "%s", text);
  cr_assert_str_eq(src.bucket, bucket, "%s", text);
  cr_assert(slice_eq(src.key, slice_str(key)), "%s: key %.*s", text, (int)src.key.len,
            (const char *)src.key.data);
  cr_assert_eq(src.version.data != nullptr, version != nullptr, "%s", text);
  if (version) cr_assert(slice_eq(src.version, slice_str(version)), "%s", text);
}

Test(s3_copy_source, spellings) {
  is("buck/key", "buck", "key", nullptr);
  is("/buck/key", "buck", "key", nullptr);
  is("/buck//key", "buck", "/key", nullptr);
  is("%2Fbuck%2Fa%2Fb", "buck", "a/b", nullptr);
  is("buck/a+b%20c%2Bd", "buck", "a b c+d", nullptr);
  is("buck/%252F", "buck", "%2F", nullptr); /* decoded once */
  is("buck/k?versionId=null", "buck", "k", "null");
  is("buck/k%3FversionId=x", "buck", "k?versionId=x", nullptr);
  is("buck/k?x=1", "buck", "k?x=1", nullptr);
  is("buck/gr\xc3\xbcn", "buck", "gr\xc3\xbcn", nullptr);
  is("buck/%ff", "buck", "\xff", nullptr);
}

Test(s3_copy_source, refusals) {
  static const char *const bad[] = {"",       "/",        "buck",     "buck/",       "/buck/",
                                    "buck/%", "buck/%00", "buck/%g0", "?versionId=1"};
  for (size_t i = 0; i < ARRAY_LEN(bad); i++)
    cr_assert_eq(parse(bad[i]), S3E_INVALID_ARGUMENT, "%s", bad[i]);
  cr_assert_eq(parse("BU/key"), S3E_INVALID_BUCKET_NAME);
  cr_assert_eq(parse("//key"), S3E_INVALID_BUCKET_NAME);
  char text[1200] = "buck/";
  memset(text + 5, 'k', 1024);
  cr_assert_eq(parse(text), 0);
  cr_assert_eq(src.key.len, 1024);
  text[5 + 1024] = 'k';
  cr_assert_eq(parse(text), S3E_KEY_TOO_LONG);
}

#define MTIME_MS 1764521629572ull
#define OLDER "Sun, 30 Nov 2025 16:53:48 GMT"
#define SAME "Sun, 30 Nov 2025 16:53:49 GMT"

static int conditions(const char *name1, const char *value1, const char *name2,
                      const char *value2) {
  static struct http_request req;
  req.header_count = name2 ? 2 : 1;
  req.headers[0] = (struct http_header){slice_str(name1), slice_str(value1)};
  if (name2) req.headers[1] = (struct http_header){slice_str(name2), slice_str(value2)};
  return s3_copy_conditions(&req, SLICE_LIT("tag"), MTIME_MS, MTIME_MS) ? 412 : 0;
}

#define MATCH "x-amz-copy-source-if-match"
#define NONE_MATCH "x-amz-copy-source-if-none-match"
#define UNMODIFIED "x-amz-copy-source-if-unmodified-since"
#define MODIFIED "x-amz-copy-source-if-modified-since"

Test(s3_copy_conditions, each_and_their_precedence) {
  cr_assert_eq(conditions(MATCH, "\"tag\"", nullptr, nullptr), 0);
  cr_assert_eq(conditions(MATCH, "other", nullptr, nullptr), 412);
  cr_assert_eq(conditions(NONE_MATCH, "tag", nullptr, nullptr), 412);
  cr_assert_eq(conditions(NONE_MATCH, "other", nullptr, nullptr), 0);
  cr_assert_eq(conditions(UNMODIFIED, OLDER, nullptr, nullptr), 412);
  cr_assert_eq(conditions(UNMODIFIED, SAME, nullptr, nullptr), 0);
  cr_assert_eq(conditions(MODIFIED, OLDER, nullptr, nullptr), 0);
  cr_assert_eq(conditions(MODIFIED, SAME, nullptr, nullptr), 412);
  cr_assert_eq(conditions(MODIFIED, "Sun, 30 Nov 2025 16:53:50 GMT", nullptr, nullptr),
               0); /* to come */
  cr_assert_eq(conditions(MODIFIED, "then", nullptr, nullptr), 0);
  cr_assert_eq(conditions(MATCH, "tag", UNMODIFIED, OLDER), 0);
  cr_assert_eq(conditions(NONE_MATCH, "other", MODIFIED, SAME), 0);
  cr_assert_eq(conditions(NONE_MATCH, "tag", MODIFIED, OLDER), 412);
  cr_assert_eq(conditions(MATCH, "tag", NONE_MATCH, "tag"), 412);
}
