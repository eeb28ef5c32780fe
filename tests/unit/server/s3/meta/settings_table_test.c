/* settings_table_test.c: the row of each bucket setting is complete, routed and signed. */
#include "server/s3/meta/settings_table.h"

#include <criterion/criterion.h>

#include "server/s3/meta/settings_document.h"
#include "server/s3/routes.h"

static struct s3_op op;

static enum s3_error route(enum http_method method, const char *query) {
  static struct http_request req;
  req = (struct http_request){.method = method, .query = slice_str(query)};
  op = (struct s3_op){.req = &req, .bucket_name = "bucket"};
  cr_assert_eq(s3_params_parse(&op), 0);
  return s3_route_find(&op);
}

static void expect_route(const struct s3_setting *s, enum http_method method,
                         const struct s3_setting_operation *operation) {
  cr_assert_eq(route(method, s->sub_resource), operation->name ? S3E_NONE : S3E_METHOD_NOT_ALLOWED);
  if (!operation->name) return;
  cr_assert(operation->action, "%s would need no permission", operation->name);
  cr_assert_eq(op.route->setting, s, "?%s has two rows", s->sub_resource);
  cr_assert_str_eq(op.route->action, operation->action);
  cr_assert(op.route->lookup);
  cr_assert_eq(op.route->write, method != HTTP_M_GET);
}

static void expect_signed(const char *query, const char *part) {
  struct sigv4_request r = {.query = slice_str(query)};
  struct sigv2 a = {.sub_resource = s3_route_sub_resource};
  struct byte_writer w = {.max = 1024};
  cr_assert(sigv2_string_to_sign(&r, &a, (struct slice){nullptr, 0}, &w));
  cr_assert(memmem(w.data, w.len, part, strlen(part)), "%s is not signed", part);
  byte_writer_free(&w);
}

Test(settings_table, every_row_is_complete_routed_and_signed) {
  for (unsigned i = 0; i < s3_settings_table_count; i++) {
    const struct s3_setting *s = &s3_settings_table[i];
    cr_assert(s->sub_resource || s->section, "row %u is empty", i);
    for (unsigned k = 0; s->section && k < i; k++)
      cr_assert_not(slice_eq(slice_str(s->section), slice_str(s3_settings_table[k].section)));
    if (!s->sub_resource) continue;
    cr_assert(s->get.name && (s->absent || s->empty || s->write), "GET ?%s has no answer",
              s->sub_resource);
    cr_assert(!s->parse || (s->put.name && s->body_bytes_max > 0), "PUT ?%s", s->sub_resource);
    cr_assert(!s->section || s->parse, "?%s cannot be set", s->sub_resource);
    cr_assert(s->section || !(s->load || (s->parse && s->absent)), "?%s is not stored",
              s->sub_resource);
    expect_route(s, HTTP_M_GET, &s->get);
    expect_route(s, HTTP_M_PUT, &s->put);
    expect_route(s, HTTP_M_DELETE, &s->remove);
    expect_signed(s->sub_resource, s->sub_resource);
  }
}

Test(settings_table, the_order_of_a_query_does_not_matter) {
  static const char *const conflicts[] = {"tagging&acl", "acl&tagging", "tagging&location",
                                          "acl&uploads"};
  static const char *const one[] = {"versionId=1&website", "website&versionId=1",
                                    "website&website"};
  for (size_t i = 0; i < ARRAY_LEN(conflicts); i++)
    cr_assert_eq(route(HTTP_M_GET, conflicts[i]), S3E_INVALID_ARGUMENT);
  for (size_t i = 0; i < ARRAY_LEN(one); i++) {
    cr_assert_eq(route(HTTP_M_GET, one[i]), S3E_NONE);
    cr_assert_str_eq(op.route->name, "GetBucketWebsite");
  }
  expect_signed("versionId=1&%61cl&prefix=p&uploads", "?acl&uploads&versionId=1");
}

Test(settings_table, a_damaged_section_fails_the_document) {
  for (unsigned i = 0; i < s3_settings_table_count; i++) {
    struct byte_writer w = {.max = 1024};
    struct s3_settings *settings;
    if (!s3_settings_table[i].load) continue;
    cr_assert_eq(s3_settings_edit(SLICE_LIT(""), i, SLICE_LIT("damaged"), &w), 0);
    cr_assert_eq(s3_settings_parse(slice_of(w.data, w.len), DIALECT_AWS, &settings), ERR_CORRUPT);
    byte_writer_free(&w);
  }
}
