/* region_test.c: which regions a request may name, and where a bucket lies. */
#include "server/s3/bucket/region.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "config/config.h"

static struct cluster_map map = {
    .pools = {{.name = "system"}, {.name = "fast"}, {.name = "eu-north-1"}}, .pool_count = 3};
static struct object_layer objects = {.map = &map};
static struct config config;
static struct s3 s3 = {.objects = &objects, .config = &config};

/* signed_for NULL: by a signature that names no region. */
static struct s3_op *op_for(const char *server, const char *signed_for) {
  static struct s3_op op;
  static char name[64];
  snprintf(name, sizeof name, "%s", server);
  config.server.region = name;
  op = (struct s3_op){.s3 = &s3, .auth = {.scheme = S3_SCHEME_V2}};
  if (signed_for) {
    op.auth.scheme = S3_SCHEME_V4;
    op.auth.v4.region = slice_str(signed_for);
  }
  return &op;
}

Test(s3_region, what_a_bucket_may_name) {
  static const struct {
    const char *server, *signed_for, *location;
    bool allowed;
  } cases[] = {
      {"us-east-1", "us-east-1", "eu-west-1", true},
      {"us-east-1", "us-east-1", "us-gov-east-1", true},
      {"us-east-1", "us-east-1", "EU", true},
      {"us-east-1", nullptr, "eu-west-1", true},
      {"us-east-1", "us-east-1", "mars", false},
      {"us-east-1", "us-east-1", "eu-west-x", false},
      {"us-east-1", "us-east-1", "eu-WEST-1", false},
      {"us-east-1", "eu-west-1", "eu-west-1", true},
      {"us-east-1", "eu-west-1", "EU", true},
      {"us-east-1", "eu-west-1", "eu-west-2", false},
      {"us-east-1", "eu-west-1", "us-east-1", true}, /* the server's */
      {"us-east-1", "garage", "garage", true},
      {"garage", "eu-west-1", "garage", true},
      {"garage", nullptr, "garage", true},
      {"garage", nullptr, "eu-west-1", false},
      {"garage", "us-east-1", "eu-west-1", true},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++)
    cr_assert_eq(s3_region_allowed(op_for(cases[i].server, cases[i].signed_for),
                                   slice_str(cases[i].location)),
                 cases[i].allowed, "case %zu", i);
  char longest[100] = "";
  memset(longest, 'a', 95);
  memcpy(longest + 95, "-b-1", 5);
  cr_assert_not(s3_region_allowed(op_for("us-east-1", nullptr), slice_str(longest)));
}

Test(s3_region, where_a_bucket_lies) {
  static const char *const cases[][3] = {
      /* server, location, region */
      {"us-east-1", "", "us-east-1"}, {"garage", "", "garage"},
      {"garage", "fast", "garage"},   {"garage", "eu-north-1", "eu-north-1"},
      {"garage", "EU", "eu-west-1"},  {"us-east-1", "eu-central-1", "eu-central-1"},
      {"us-east-1", "mars", "mars"}};
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    struct bucket_info bucket = {.name = "b"};
    snprintf(bucket.location, sizeof bucket.location, "%s", cases[i][1]);
    const struct s3_op *op = op_for(cases[i][0], "us-east-1");
    cr_assert(slice_eq(s3_region_of(op, &bucket), slice_str(cases[i][2])), "case %zu", i);
  }
  cr_assert_not(s3_region_elsewhere(op_for("garage", nullptr), SLICE_LIT("")));
  cr_assert_not(s3_region_elsewhere(op_for("garage", nullptr), SLICE_LIT("fast")));
  cr_assert_not(s3_region_elsewhere(op_for("garage", nullptr), SLICE_LIT("us-east-1")));
  cr_assert(s3_region_elsewhere(op_for("us-east-1", nullptr), SLICE_LIT("EU")));
}
