/* journal_test.c: a journal gives the values of earlier times, also when it is full. */
#include "server/s3/history/journal.h"

#include <criterion/criterion.h>

#include "server/s3/format/tags.h"

#define WRITER _cleanup_(byte_writer_free) struct byte_writer

/* The value begins with its own time. */
static void tags_set(struct byte_writer *attrs, uint64_t now_ms, size_t len) {
  uint8_t value[5000] = {0};
  struct byte_writer w = {.max = 64u << 10};
  store_be64(value, now_ms);
  s3_journal_set(slice_of(attrs->data, attrs->len), S3_TAGS_ATTR, slice_of(value, len), now_ms, &w);
  cr_assert(!w.failed);
  byte_writer_free(attrs);
  *attrs = w;
}

/* Returns 0 for the tags of the row. */
static uint64_t tags_at(const struct byte_writer *attrs, uint64_t at_ms) {
  WRITER w = {.max = 64u << 10};
  cr_assert_eq(s3_history_attrs_at(&(struct row){0}, slice_of(attrs->data, attrs->len), at_ms, &w),
               0);
  const struct slice tags =
      row_attr_find(&(struct row){.attrs_raw = {w.data, w.len}}, S3_TAGS_ATTR);
  return tags.data ? load_be64(tags.data) : 0;
}

Test(journal, a_flood_leaves_the_past_alone) {
  WRITER attrs = {0};
  for (uint64_t ms = 100; ms <= 500; ms += 100) tags_set(&attrs, ms, 8);
  for (uint64_t ms = 600; ms < 900; ms++) tags_set(&attrs, ms, 5000);
  for (uint64_t ms = 0; ms < 600; ms++) cr_assert_eq(tags_at(&attrs, ms), ms / 100 * 100);
  cr_assert_eq(tags_at(&attrs, S3_HISTORY_NOW), 899);
}

Test(journal, no_value_appears_before_its_time) {
  WRITER attrs = {0};
  for (uint64_t i = 1; i < 60; i++) tags_set(&attrs, i * i, 5000);
  for (uint64_t ms = 0; ms < 3600; ms++) cr_assert_leq(tags_at(&attrs, ms), ms);
}
