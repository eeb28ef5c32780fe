/* lifecycle_test.c: when versions, delete markers and uploads end by a bucket's rules. */
#include "server/s3/format/lifecycle.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>

#include "config/base/err.h"

#define DAY 1000ull /* a short one */
#define NEVER UINT64_MAX
#define RULE(filter, action) \
  "<Rule><Filter>" filter "</Filter><Status>Enabled</Status>" action "</Rule>"
#define NONCURRENT(more)                                                 \
  "<NoncurrentVersionExpiration><NoncurrentDays>2</NoncurrentDays>" more \
  "</NoncurrentVersionExpiration>"
#define ABORT                                                                    \
  "<AbortIncompleteMultipartUpload><DaysAfterInitiation>3</DaysAfterInitiation>" \
  "</AbortIncompleteMultipartUpload>"

static struct s3_lifecycle *rules;

static void rules_are(const char *text) {
  char xml[2000];
  const char *why = "";
  s3_lifecycle_free(rules);
  rules = nullptr;
  int len = snprintf(xml, sizeof xml, "<LifecycleConfiguration>%s</LifecycleConfiguration>", text);
  cr_assert_eq(s3_lifecycle_parse(slice_of(xml, (size_t)len), &rules, &why), 0, "%s: %s", xml, why);
}

static const struct s3_lifecycle_object object = {
    .key = SLICE_LIT("a/b"), .size = 100, .mtime_ms = 5000};

static unsigned kinds_of(const struct s3_lifecycle *l) {
  unsigned kinds = 0;
  for (unsigned kind = S3_LIFECYCLE_OBJECTS; kind <= S3_LIFECYCLE_UPLOADS; kind *= 2)
    if (s3_lifecycle_next_prefix(l, (enum s3_lifecycle_of)kind, nullptr)) kinds |= kind;
  return kinds;
}

Test(s3_lifecycle, noncurrent_versions) {
  rules_are(RULE("<Prefix>a/</Prefix>", NONCURRENT("")));
  cr_assert_eq(kinds_of(rules), S3_LIFECYCLE_VERSIONS);
  cr_assert_eq(s3_lifecycle_noncurrent_ms(rules, &object, 7000, 0, DAY), 9000);
  cr_assert_eq(s3_lifecycle_marker_ms(rules, &object, DAY), NEVER);
  rules_are(RULE("<Prefix>c/</Prefix>", NONCURRENT("")));
  cr_assert_eq(s3_lifecycle_noncurrent_ms(rules, &object, 7000, 0, DAY), NEVER);
  rules_are(RULE("", NONCURRENT("<NewerNoncurrentVersions>2</NewerNoncurrentVersions>")));
  cr_assert_eq(s3_lifecycle_noncurrent_ms(rules, &object, 7000, 1, DAY), NEVER);
  cr_assert_eq(s3_lifecycle_noncurrent_ms(rules, &object, 7000, 2, DAY), 9000);
  /* Real days end at midnight. */
  cr_assert_eq(s3_lifecycle_noncurrent_ms(rules, &object, 7000, 2, DAY_MS), 3 * DAY_MS);
}

Test(s3_lifecycle, tags_that_are_not_known) {
  struct s3_lifecycle_object o = object;
  rules_are(RULE("<Tag><Key>k</Key><Value>v</Value></Tag>", NONCURRENT("")));
  cr_assert_eq(s3_lifecycle_noncurrent_ms(rules, &o, 7000, 0, DAY), NEVER);
  o.any_tags = true;
  cr_assert_eq(s3_lifecycle_noncurrent_ms(rules, &o, 7000, 0, DAY), 9000);
}

Test(s3_lifecycle, a_rule_that_only_keeps_delete_markers_reads_back) {
  const struct slice of_release =
      SLICE_LIT("<LifecycleConfiguration>" RULE("", "") "</LifecycleConfiguration>");
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = 2000};
  struct s3_lifecycle *read;
  const char *why;
  rules_are(RULE("",
                 "<Expiration><ExpiredObjectDeleteMarker>false</ExpiredObjectDeleteMarker>"
                 "</Expiration>"));
  s3_lifecycle_write(rules, 1, &w);
  cr_assert_eq(s3_lifecycle_parse(slice_of(w.data, w.len), &read, &why), 0);
  cr_assert_eq(kinds_of(read), 0);
  s3_lifecycle_free(read);
  cr_assert_eq(s3_lifecycle_parse(of_release, &read, &why), ERR_INVALID);
  cr_assert_eq(s3_lifecycle_load(of_release, &read), 0);
  s3_lifecycle_free(read);
}

Test(s3_lifecycle, delete_markers) {
  rules_are(RULE("",
                 "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker>"
                 "</Expiration>"));
  cr_assert_eq(kinds_of(rules), S3_LIFECYCLE_VERSIONS);
  cr_assert_eq(s3_lifecycle_marker_ms(rules, &object, DAY), 5000);
  rules_are(RULE("", "<Expiration><Days>4</Days></Expiration>"));
  cr_assert_eq(kinds_of(rules), S3_LIFECYCLE_OBJECTS | S3_LIFECYCLE_VERSIONS);
  cr_assert_eq(s3_lifecycle_marker_ms(rules, &object, DAY), 9000);
}

Test(s3_lifecycle, uploads) {
  const struct s3_lifecycle_rule *rule = nullptr;
  rules_are(RULE("<Prefix>a/</Prefix>", ABORT));
  cr_assert_eq(kinds_of(rules), S3_LIFECYCLE_UPLOADS);
  cr_assert_eq(s3_lifecycle_upload_ms(rules, SLICE_LIT("a/x"), 1000, DAY, &rule), 4000);
  cr_assert_eq(rule, s3_lifecycle_rule(rules, 0));
  cr_assert_eq(s3_lifecycle_upload_ms(rules, SLICE_LIT("b"), 1000, DAY, &rule), NEVER);
}

Test(s3_lifecycle, what_is_not_offered_is_named) {
  static const char *const names[] = {"Transition", "NoncurrentVersionTransition"};
  for (size_t i = 0; i < ARRAY_LEN(names); i++) {
    char xml[400];
    const char *why = nullptr;
    struct s3_lifecycle *none = nullptr;
    int len = snprintf(xml, sizeof xml,
                       "<LifecycleConfiguration><Rule><Filter/><Status>Enabled</Status>" ABORT
                       "<%s/></Rule></LifecycleConfiguration>",
                       names[i]);
    cr_assert_eq(s3_lifecycle_parse(slice_of(xml, (size_t)len), &none, &why), -ENOTSUP);
    cr_assert(slice_starts_with(slice_str(why), slice_str(names[i])), "%s", why);
  }
}

/* Hosts of a release that does not know of the minimum read the text as it is stored. */
Test(s3_lifecycle, minimum_is_stored_beside_the_rules) {
  const char *const values[] = {"all_storage_classes_128K", "varies_by_storage_class", ""};
  rules_are(RULE("<Prefix>a/</Prefix>", ABORT));
  for (size_t i = 0; i < ARRAY_LEN(values); i++) {
    struct byte_writer alone = {.max = 4000}, stored = {.max = 4000};
    struct s3_lifecycle *read = nullptr;
    enum s3_lifecycle_minimum minimum;
    const char *why = nullptr;
    cr_assert_eq(s3_lifecycle_minimum_read(slice_str(values[i]), &minimum), 0);
    s3_lifecycle_write(rules, 1, &alone);
    s3_lifecycle_write(rules, 1, &stored);
    s3_lifecycle_minimum_write(minimum, &stored);
    struct slice text = slice_of(stored.data, stored.len);
    cr_assert_eq(s3_lifecycle_parse(text, &read, &why), 0);
    cr_assert_eq(s3_lifecycle_count(read), 1);
    cr_assert_str_eq(s3_lifecycle_minimum_take(&text), values[i][0] ? values[i] : values[0]);
    cr_assert(slice_eq(text, slice_of(alone.data, alone.len)));
    s3_lifecycle_free(read);
    byte_writer_free(&alone);
    byte_writer_free(&stored);
  }
  enum s3_lifecycle_minimum minimum;
  cr_assert_eq(s3_lifecycle_minimum_read(SLICE_LIT("none"), &minimum), ERR_INVALID);
}

Test(lifecycle, another_stores_rules_are_read_as_far_as_they_are_known) {
  const struct s3_lifecycle_object o = {SLICE_LIT("key")};
  struct s3_lifecycle *l = s3_lifecycle_parse_foreign(
      slice_str("<LifecycleConfiguration><ExpiryUpdatedAt/>" RULE("<Not/>", NONCURRENT("")) RULE(
          "",
          "<Transition/><NoncurrentVersionExpiration><NewerNoncurrentVersions>3"
          "</NewerNoncurrentVersions></NoncurrentVersionExpiration>") "</LifecycleConfiguration>"));
  cr_assert_eq(s3_lifecycle_noncurrent_ms(l, &o, 7, 2, DAY), NEVER);
  cr_assert_eq(s3_lifecycle_noncurrent_ms(l, &o, 7, 3, DAY), 7);
  s3_lifecycle_free(l);
  cr_assert_null(s3_lifecycle_parse_foreign(SLICE_LIT("{}")));
}
