/* form_test.c: POST forms: fields, the file, boundaries cut anywhere, what is refused; and what
 * a policy allows. */
#include "server/s3/format/form.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "server/s3/format/error.h"
#include "server/s3/format/form_policy.h"

#define TYPE "multipart/form-data; boundary=XyZ"

static struct form f;
static uint8_t file[4096];
static size_t file_len;

/* Feeds `text` in pieces of `step` bytes, with room for `room` of the file at a time. */
static int feed_to(const char *type, struct slice text, size_t step, size_t room) {
  file_len = 0;
  int err = form_begin(&f, slice_str(type));
  while (err == 0 && text.len > 0 && f.state != FORM_DONE) {
    struct slice in = slice_of(text.data, MIN(step, text.len));
    size_t given = in.len;
    while (err == 0 && f.state != FORM_DONE) {
      size_t n, left = in.len;
      enum form_state before = f.state;
      err = form_feed(&f, &in, file + file_len, MIN(room, sizeof file - file_len), &n);
      file_len += n;
      if (n == 0 && in.len == left && f.state == before) break;
    }
    text = slice_of(text.data + given, text.len - given);
  }
  return err;
}

static int feed(const char *text) {
  return feed_to(TYPE, slice_str(text), SIZE_MAX, sizeof file);
}

static void field_is(const char *name, const char *value) {
  struct slice got = form_field(&f, name);
  cr_assert(got.data && slice_eq(got, slice_str(value)), "%s is %.*s", name, (int)got.len,
            (const char *)got.data);
}

static const char plain[] =
    "--XyZ\r\nContent-Disposition: form-data; name=\"key\"\r\n\r\nup/${filename}\r\n"
    "--XyZ\r\ncontent-disposition: form-data; NAME=\"X-Amz-Meta-A\"\r\nContent-Type: x\r\n\r\n\r\n"
    "--XyZ \t\r\nContent-Disposition: form-data; name=odd\r\n\r\na\r\n--XyYb\r\n\r\r\n-\r\n"
    "--XyZ\r\nContent-Disposition: form-data; name=\"file\"; filename=\"C:\\dir\\a "
    "\\\"b\\\".txt\"\r\n"
    "Content-Type: text/plain\r\n\r\n\r\n--Xy\r\r\n--XyZ";

static void plain_is_read(const char *how) {
  cr_assert_eq(f.state, FORM_DONE, "%s", how);
  cr_assert_eq(f.field_count, 3, "%s", how);
  field_is("key", "up/${filename}");
  field_is("x-amz-meta-a", "");
  field_is("odd", "a\r\n--XyYb\r\n\r\r\n-");
  cr_assert(slice_eq(f.file_name, SLICE_LIT("a \"b\".txt")), "%s", how);
  cr_assert_eq(file_len, 7, "%s: %zu", how, file_len);
  cr_assert_eq(memcmp(file, "\r\n--Xy\r", 7), 0, "%s", how);
}

Test(s3_form, fields_and_file_cut_anywhere) {
  for (size_t step = 1; step <= sizeof plain; step++)
    for (size_t room = 1; room < 9; room++) {
      cr_assert_eq(feed_to(TYPE, slice_str(plain), step, room), 0);
      plain_is_read("cut");
    }
}

Test(s3_form, what_stands_before_and_behind) {
  char text[2048];
  snprintf(text, sizeof text, "preamble\r\n-\r\n--XyQ\r\n%s--\r\nepilogue", plain);
  cr_assert_eq(feed(text), 0);
  plain_is_read("preamble");
  snprintf(text, sizeof text, "\r\n%s\r\nContent-Disposition: form-data; name=\"late\"\r\n\r\nx",
           plain);
  cr_assert_eq(feed(text), 0);
  plain_is_read("begins with a line end");
  cr_assert_null(form_field(&f, "late").data);
}

Test(s3_form, a_form_without_its_end_is_not_done) {
  for (size_t len = 0; len < sizeof plain - 1; len++) {
    cr_assert_eq(feed_to(TYPE, slice_of((const uint8_t *)plain, len), 7, 5), 0);
    cr_assert_neq(f.state, FORM_DONE, "%zu", len);
  }
}

Test(s3_form, refusals) {
  static const char *const types[] = {"",
                                      "multipart/form-data",
                                      "multipart/mixed; boundary=a",
                                      "multipart/form-data; boundary=",
                                      "multipart/form-data; boundary=\"",
                                      "multipart/form-data; boundary=\"a\r\n\"",
                                      "multipart/form-data boundary=a"};
  for (size_t i = 0; i < ARRAY_LEN(types); i++)
    cr_assert_eq(form_begin(&f, slice_str(types[i])), ERR_INVALID, "%s", types[i]);
  cr_assert_eq(form_begin(&f, SLICE_LIT("Multipart/Form-Data ; charset=x; Boundary=\"a b\"")), 0);
  char longest[200] = "multipart/form-data; boundary=";
  memset(longest + strlen(longest), 'b', 70);
  cr_assert_eq(form_begin(&f, slice_str(longest)), 0);
  longest[strlen(longest)] = 'b';
  cr_assert_eq(form_begin(&f, slice_str(longest)), ERR_INVALID);

  cr_assert_eq(feed("--XyZ--\r\n"), ERR_NOT_FOUND);
  cr_assert_eq(feed("--XyZx\r\n"), ERR_BODY_INVALID);
  cr_assert_eq(feed("--XyZ\r\n\r\nvalue\r\n"), ERR_BODY_INVALID); /* no name */
  cr_assert_eq(feed("--XyZ\r\nContent-Disposition: attachment; name=a\r\n\r\n"), ERR_BODY_INVALID);
  cr_assert_eq(feed("--XyZ\r\nContent-Disposition: form-data; name=\"a\r\n\r\n"), ERR_BODY_INVALID);
  cr_assert_eq(feed("--XyZ\r\nContent-Disposition: form-data; =a\r\n\r\n"), ERR_BODY_INVALID);
}

Test(s3_form, limits) {
  size_t cap = 200000, len = 0;
  char *text = malloc(cap);
  memset(text, 'x', 5000);
  cr_assert_eq(feed_to(TYPE, slice_of((uint8_t *)text, 5000), 100, 10), ERR_TOO_LARGE);
  len = (size_t)snprintf(text, cap, "--XyZ\r\nX: ");
  memset(text + len, 'y', 5000);
  cr_assert_eq(feed_to(TYPE, slice_of((uint8_t *)text, len + 5000), 100, 10), ERR_TOO_LARGE);
  len = (size_t)snprintf(text, cap, "--XyZ\r\nContent-Disposition: form-data; name=a\r\n\r\n");
  memset(text + len, 'y', FORM_BYTES_MAX + 1000);
  cr_assert_eq(feed_to(TYPE, slice_of((uint8_t *)text, len + FORM_BYTES_MAX + 1000), 1000, 10),
               ERR_TOO_LARGE);
  for (unsigned count = 100; count <= 101; count++) {
    len = 0;
    for (unsigned i = 0; i < count; i++)
      len += (size_t)snprintf(text + len, cap - len,
                              "%s--XyZ\r\nContent-Disposition: form-data; name=a%u\r\n\r\nv",
                              i ? "\r\n" : "", i);
    cr_assert_eq(feed_to(TYPE, slice_of((uint8_t *)text, len), 1000, 10),
                 count == 100 ? 0 : ERR_TOO_LARGE);
  }
  free(text);
}

/* ---- policies ---- */

#define NOW 1764521629572ull /* 2025-11-30 */
#define EAST_OF_NOW "2025-12-01T00:00:00+08:00"
#define WEST_OF_NOW "2025-11-30T10:00:00.000-08:00"
#define UNTIL "\"expiration\":\"2025-12-01T00:00:00.000Z\","
#define WHOLE "{\"bucket\":\"buck\"},[\"starts-with\",\"$key\",\"up/\"]"

static struct form_policy policy;

static int check_with(const char *document, const char *name, const char *value) {
  struct http_header fields[3] = {{SLICE_LIT("key"), SLICE_LIT("up/${filename}")},
                                  {SLICE_LIT("policy"), SLICE_LIT("...")}};
  if (name) fields[2] = (struct http_header){slice_str(name), slice_str(value)};
  struct form_policy_args args = {.document = slice_str(document),
                                  .fields = fields,
                                  .field_count = name ? 3 : 2,
                                  .bucket = SLICE_LIT("buck"),
                                  .key = SLICE_LIT("up/file.txt"),
                                  .now_wall_ms = NOW};
  return form_policy_check(&args, &policy);
}

static int check(const char *conditions, const char *name, const char *value) {
  char text[2048];
  snprintf(text, sizeof text, "{" UNTIL "\"conditions\":[%s]}", conditions);
  return check_with(text, name, value);
}

Test(s3_form_policy, allows) {
  cr_assert_eq(check(WHOLE, nullptr, nullptr), 0, "%s", policy.words);
  cr_assert_eq(check("{\"bUcKeT\":\"buck\"},{\"KEY\":\"up/file.txt\"}", nullptr, nullptr), 0);
  cr_assert_eq(check(WHOLE ",[\"EQ\",\"$Acl\",\"private\"]", "acl", "private"), 0);
  cr_assert_eq(check(WHOLE ",[\"starts-with\",\"$x-amz-meta-a\",\"\"]", "x-amz-meta-a", "x"), 0);
  cr_assert_eq(check(WHOLE ",[\"starts-with\",\"$acl\",\"\"]", nullptr, nullptr), 0);
  cr_assert_eq(check(WHOLE, "x-ignore-this", "x"), 0);
  cr_assert_eq(check(WHOLE, "x-amz-checksum-crc32", "x"), 0);
  cr_assert_eq(check(WHOLE ",[\"content-length-range\",1,\"10\"]", nullptr, nullptr), 0);
  cr_assert_eq(policy.min, 1);
  cr_assert_eq(policy.max, 10);
}

Test(s3_form_policy, denies) {
  int denied = S3E_ACCESS_DENIED;
  cr_assert_eq(check(WHOLE, "acl", "private"), denied); /* not named */
  cr_assert_not_null(strstr(policy.words, "acl"));
  cr_assert_eq(check("[\"starts-with\",\"$key\",\"up/\"]", nullptr, nullptr), denied);
  cr_assert_eq(check("{\"bucket\":\"buck\"}", nullptr, nullptr), denied);
  cr_assert_eq(check("{\"bucket\":\"other\"},[\"starts-with\",\"$key\",\"\"]", nullptr, nullptr),
               denied);
  cr_assert_eq(
      check("{\"bucket\":\"buck\"},[\"starts-with\",\"$key\",\"down/\"]", nullptr, nullptr),
      denied);
  cr_assert_eq(check("{\"bucket\":\"buck\"},{\"key\":\"up/${filename}\"}", nullptr, nullptr),
               denied);
  cr_assert_eq(check(WHOLE ",{\"acl\":\"private\"}", "acl", "Private"), denied);
  cr_assert_eq(check(WHOLE ",{\"acl\":\"private\"}", nullptr, nullptr), denied);
  cr_assert_eq(check_with("{\"expiration\":\"2025-11-30T00:00:00Z\",\"conditions\":[" WHOLE "]}",
                          nullptr, nullptr),
               denied);
  cr_assert_eq(check_with("{\"expiration\":\"" EAST_OF_NOW "\",\"conditions\":[" WHOLE "]}",
                          nullptr, nullptr),
               denied);
  cr_assert_eq(check_with("{\"expiration\":\"" WEST_OF_NOW "\",\"conditions\":[" WHOLE "]}",
                          nullptr, nullptr),
               0);
}

Test(s3_form_policy, is_no_policy) {
  static const char *const bad[] = {
      "",
      "[]",
      "{}",
      "x",
      "{\"expiration\":1}",
      "{" UNTIL "\"conditions\":{}}",
      "{\"conditions\":[" WHOLE "]}",
      "{" UNTIL "\"CONDITIONS\":[" WHOLE "]}",
      "{\"EXPIRATION\":\"2025-12-01T00:00:00Z\",\"conditions\":[" WHOLE "]}",
      "{\"expiration\":\"2025-12-01 00:00:00+00:00\",\"conditions\":[" WHOLE "]}",
      "{\"expiration\":\"2025-13-01T00:00:00Z\",\"conditions\":[" WHOLE "]}"};
  static const char *const conditions[] = {"{}",
                                           "1",
                                           "[]",
                                           "[\"eq\",\"$key\"]",
                                           "[\"eq\",\"key\",\"x\"]",
                                           "[\"eq\",\"$\",\"x\"]",
                                           "[\"in\",\"$key\",\"x\"]",
                                           "[\"eq\",\"$acl\",1]",
                                           "{\"acl\":1}",
                                           "[1,2,3]",
                                           "[\"content-length-range\",1]",
                                           "[\"content-length-range\",-1,5]",
                                           "[\"content-length-range\",6,5]",
                                           "[\"content-length-range\",\"a\",5]"};
  for (size_t i = 0; i < ARRAY_LEN(bad); i++)
    cr_assert_eq(check_with(bad[i], nullptr, nullptr), S3E_INVALID_POLICY_DOCUMENT, "%s", bad[i]);
  for (size_t i = 0; i < ARRAY_LEN(conditions); i++)
    cr_assert_eq(check(conditions[i], nullptr, nullptr), S3E_INVALID_POLICY_DOCUMENT, "%s",
                 conditions[i]);
}
