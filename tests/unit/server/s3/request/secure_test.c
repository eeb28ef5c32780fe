/* secure_test.c: what an encrypted transport changes for a request. */
#include <criterion/criterion.h>

#include "config/config.h"
#include "server/s3/request/op.h"
#include "server/s3/request/virtual_host.h"

static struct config config;
static struct s3 s3 = {.config = &config};
static struct http_request req = {.header_count = 1};
static struct s3_op op = {.s3 = &s3, .req = &req};

Test(secure, basic_from_another_machine_needs_it) {
  req.headers[0] = (struct http_header){SLICE_LIT("authorization"), SLICE_LIT("Basic YTpi")};
  cr_assert_eq(s3_auth_parse(&op), S3E_ACCESS_DENIED);
  req.origin.secure = true;
  cr_assert_eq(s3_auth_parse(&op), 0);
  cr_assert(slice_eq(op.auth.access_key, SLICE_LIT("a")));
}

Test(secure, location_names_the_scheme) {
  static const char *const expected[] = {"http://h/b/k", "https://h/b/k"};
  req.headers[0] = (struct http_header){SLICE_LIT("host"), SLICE_LIT("h")};
  op.bucket_name[0] = 'b';
  op.key = SLICE_LIT("k");
  for (size_t i = 0; i < ARRAY_LEN(expected); i++) {
    struct byte_writer w = {.max = 100};
    req.origin.secure = i == 1;
    s3_location(&op, &w);
    cr_assert(slice_eq(slice_of(w.data, w.len), slice_str(expected[i])));
    byte_writer_free(&w);
  }
}
