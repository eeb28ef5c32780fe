/* record_test.c: a target's record in today's form, and as release 0.3.0 has stored it. */
#include "server/replicate/state/record.h"

#include <criterion/criterion.h>

#include "config/base/err.h"
#include "storage/object/doc/doc.h"

#define NEW_PART_BYTES (8 + 1 + 3 * 16 + 2 * 8 + 1 + 2 * 8 + 2) /* without a denial */

Test(record, the_first_part_counts_the_failed_keys) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = DOC_BYTES_MAX};
  const struct record r = {.repeat_ms = 99, .failed = {{{7}}, 5000, 3, {11, 4}}};
  _cleanup_(failure_page_free) struct failure_page named = {0};
  struct record read;
  record_encode(&r, &w);
  cr_assert(!w.failed && record_decode(slice_of(w.data, w.len), &read, &named) == 0);
  cr_assert(read.repeat_ms == 99 && !read.scan_deletes);
  cr_assert(read.failed.count == 5000 && read.failed.rows.bytes[0] == 7 &&
            read.failed.totals.denied == 4);
  cr_assert_eq(record_decode(slice_of(w.data, w.len - 1), &read, &named), ERR_CORRUPT);

  cr_assert_eq(record_decode(slice_of(w.data, w.len - NEW_PART_BYTES), &read, &named), 0);
  cr_assert(id128_is_zero(&read.failed.rows) && read.failed.count == 5000);
}

Test(record, an_old_record_names_failed_keys) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = DOC_BYTES_MAX};
  static const uint8_t head[1 + 9 * 8 + 1 + 2 + 1] = {1, [1 + 9 * 8 + 1 + 2] = 1};
  static const uint8_t tail[8 + 2 + 2 + 4 + 2 + 1] = {[8 + 2 + 2 + 4 + 2] = HIDES_OLD_COPY};
  _cleanup_(failure_page_free) struct failure_page named = {0};
  struct record r;
  put_bytes(&w, slice_of(head, sizeof head));
  put_str16(&w, SLICE_LIT("key"));
  put_u64(&w, 7);
  put_u8(&w, FAILURE_DENIED);
  put_str16(&w, SLICE_LIT("why"));
  put_bytes(&w, slice_of(tail, sizeof tail));
  cr_assert_eq(record_decode(slice_of(w.data, w.len), &r, &named), 0);
  cr_assert(id128_is_zero(&r.failed.rows) && r.failed.count == 1 && named.count == 1);
  const struct failed_key *k = named.items;
  cr_assert(slice_eq(k->key, SLICE_LIT("key")) && k->failure.time_ms == 7 &&
            k->failure.hides == HIDES_OLD_COPY);
}

Test(record, an_old_record_may_end_before_the_hashes) {
  const uint8_t bytes[1 + 9 * 8 + 1 + 2 + 1] = {1, [1 + 7 * 8 - 1] = 25};
  _cleanup_(failure_page_free) struct failure_page named = {0};
  struct record r;
  cr_assert_eq(record_decode(slice_of(bytes, sizeof bytes), &r, &named), 0);
  cr_assert(r.failed.count == 25 && !named.count && !r.spared.known);
  cr_assert_eq(record_decode(slice_of(bytes, sizeof bytes - 1), &r, &named), ERR_CORRUPT);
}

Test(record, a_row_keeps_its_unsent_versions_and_may_lack_them) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = DOC_BYTES_MAX};
  struct failure f = {5, FAILURE_PERMANENT};
  for (uint64_t time_ms = 10; time_ms <= 100; time_ms += 10) date_set_add(&f.unsent, time_ms);
  failure_encode(&f, &w);
  f = failure_decode(slice_of(w.data, w.len));
  for (uint64_t time_ms = 0; time_ms < 110; time_ms++)
    cr_assert_eq(date_set_has(&f.unsent, time_ms),
                 time_ms > 0 && time_ms <= 100 && (time_ms % 10 == 0 || time_ms > 90));
  f = failure_decode(slice_of(w.data, w.len - sizeof f.unsent));
  cr_assert(f.time_ms == 5 && f.kind == FAILURE_PERMANENT && !date_set_has(&f.unsent, 10));
}

Test(record, a_catalogs_record_is_read_back) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = DOC_BYTES_MAX};
  catalog_record_encode(&(struct catalog_record){1, 2, 3, "no"}, &w);
  const struct catalog_record c = catalog_record_decode(slice_of(w.data, w.len));
  cr_assert(c.content_hash == 1 && c.copied_ms == 2 && c.failing_since_ms == 3 &&
            c.error[1] == 'o');
}

Test(record, dates_that_are_ahead_come_back) {
  const uint64_t now_ms = 1700000000000, near_ms = now_ms + S3_DATES_APART_MS, far_ms = 2 * now_ms;
  struct record r = {far_ms, far_ms, .refused_ms = far_ms, .failed.totals.transient_ms = far_ms};
  cr_assert(record_add_scan(&r, (struct s3_pending_scan){far_ms, far_ms, far_ms}));
  cr_assert(!record_add_scan(&r, r.scan) && !record_rewind(&r, far_ms));
  cr_assert(record_rewind(&r, now_ms));
  cr_assert(r.since_ms < now_ms && r.refused_ms < now_ms && r.failed.totals.transient_ms < now_ms);
  cr_assert(r.scan.due_ms && r.scan.due_ms < now_ms && r.scan.from_ms < now_ms);
  cr_assert(r.rules_ms == far_ms && r.scan.until_ms == far_ms);
  r.refused_ms = near_ms;
  cr_assert(!record_rewind(&r, now_ms));
}

Test(record, an_error_repeats_however_long_the_request_took) {
  cr_assert(error_repeats("port 9 after 0 ms: refused", "port 9 after 12 ms: refused"));
  cr_assert(!error_repeats("port 9 after 0 ms: refused", "port 9 after 0 ms: no route"));
  cr_assert(!error_repeats("port 9 after 0 ms: refused", ""));
  cr_assert(!error_repeats("HTTP 500", "HTTP 503"));
}

Test(record, what_0_5_0_has_stored_about_other_writers_is_skipped) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = DOC_BYTES_MAX};
  struct record r = {.stripped = 5, .resume.pass = PASS_HAS_HELD}, read;
  _cleanup_(failure_page_free) struct failure_page named = {0};
  record_encode(&r, &w);
  w.data[w.len - 9] |= 0x40; /* the flag of its fence, which is followed by two dates */
  for (unsigned i = 0; i < 34 + 16; i++) put_u8(&w, 7);
  cr_assert_eq(record_decode(slice_of(w.data, w.len), &read, &named), 0);
  cr_assert(read.stripped == 5 && read.resume.pass == PASS_HAS_HELD);
}

Test(record, a_scans_pass_lasts_until_more_becomes_pending) {
  for (enum scan_pass pass = PASS_HAS_HELD; pass <= PASS_DELETES; pass++) {
    _cleanup_(byte_writer_free) struct byte_writer w = {.max = DOC_BYTES_MAX};
    struct record r = {.scan = {1, 1, 1}, .resume.pass = pass}, read;
    _cleanup_(failure_page_free) struct failure_page named = {0};
    record_encode(&r, &w);
    cr_assert_eq(record_decode(slice_of(w.data, w.len), &read, &named), 0);
    cr_assert(read.resume.pass == pass && !read.resume.deletes);
    cr_assert(record_add_scan(&read, r.scan) && read.resume.pass == PASS_COPIES);
  }
}

/* 0.5.0 ends a point's record after the error, or after the buckets that lack versions. */
Test(record, a_point_record_of_0_5_0_has_no_position_in_the_journal) {
  for (uint64_t lacking = 0; lacking < 2; lacking++) {
    _cleanup_(byte_writer_free) struct byte_writer w = {.max = DOC_BYTES_MAX};
    point_record_encode(&(struct point_record){7, .lacking = lacking, .lines_from = 9}, &w);
    cr_assert_eq(point_record_decode(slice_of(w.data, w.len)).lines_from, 9);
    const struct point_record old = point_record_decode(slice_of(w.data, w.len - 16 + 8 * lacking));
    cr_assert(old.number == 7 && old.lacking == lacking && old.lines_from == 0);
  }
}
