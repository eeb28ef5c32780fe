/* virtual_host_test.c: which bucket a Host header names. */
#include "server/s3/request/virtual_host.h"

#include <criterion/criterion.h>

static void names(const char *host, const char *domains, const char *bucket) {
  char name[S3_BUCKET_NAME_MAX + 1];
  struct slice got = s3_host_bucket(slice_str(host), domains, name);
  cr_assert_eq(got.data == nullptr, bucket == nullptr, "%s under %s", host, domains);
  if (bucket) cr_assert(slice_eq(got, slice_str(bucket)), "%s under %s", host, domains);
}

Test(s3_host, buckets) {
  names("photos.s3.example.com", "s3.example.com", "photos");
  names("photos.s3.example.com:9000", "s3.example.com", "photos");
  names("Photos.S3.Example.COM", "s3.example.com", "photos");
  names("photos.s3.example.com.:9000", "s3.example.com", "photos");
  names("photos.s3.example.com", "s3.example.com.", "photos");
  names("a.b-c.s3.example.com", "s3.example.com", "a.b-c");
  names("photos.localhost:9000", "s3.example.com, localhost", "photos");
  names("photos.s3.example.com", "example.com,s3.example.com", "photos");
  names("photos.s3.example.com", "s3.example.com,example.com", "photos");
}

Test(s3_host, path_style) {
  static const char *const hosts[] = {"s3.example.com",  "s3.example.com:9000",
                                      ".s3.example.com", "xs3.example.com",
                                      "example.com",     "photos.s3.example.org",
                                      "127.0.0.1:9000",  "[::1]:9000",
                                      "localhost",       "",
                                      ":9000",           "h"};
  for (size_t i = 0; i < ARRAY_LEN(hosts); i++) names(hosts[i], "s3.example.com", nullptr);
  names("s3.localhost", "localhost", nullptr);
  names("photos.s3.example.com", "", nullptr);
  names("photos.s3.example.com", nullptr, nullptr);
  names("s3.example.com", "example.com,s3.example.com", nullptr);
  names("s3.example.com", "s3.example.com,example.com", nullptr);
}
