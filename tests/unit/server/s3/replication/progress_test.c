/* progress_test.c: a target's record remembers the refused keys that it cannot name. */
#include "server/s3/replication/progress.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "config/base/err.h"
#include "storage/object/doc/doc.h"

static struct slice key_of(unsigned n) {
  static char text[16];
  snprintf(text, sizeof text, "key %u", n);
  return slice_str(text);
}

Test(progress, the_fullest_record_is_one_document) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = DOC_BYTES_MAX};
  struct s3_progress p = {0}, read;
  uint8_t key[OBJECT_KEY_BYTES_MAX] = {0};
  memset(p.error, 'e', sizeof p.error - 1);
  for (; key[0] < S3_PROGRESS_NAMED_MAX; key[0]++)
    memset(s3_progress_name(&p, slice_of(key, sizeof key), 1)->why, 'w', sizeof p.named->why - 1);
  for (unsigned n = 0; n < 2 * S3_UNNAMED_HASHES_MAX; n++)
    s3_unnamed_add(&p.unnamed, key_of(n / 2), 5);
  cr_assert(p.unnamed.count == S3_UNNAMED_HASHES_MAX && p.unnamed.unknown_ms == 0);
  s3_unnamed_add(&p.unnamed, SLICE_LIT("one too many"), 7);
  cr_assert(s3_unnamed_drop(&p.unnamed, key_of(3)) && !s3_unnamed_drop(&p.unnamed, key_of(3)));
  p.named[1].hides = S3_HIDES_OLD_COPY;
  s3_old_keys_begin(&p.old_keys, SLICE_LIT("key 1"), false);
  s3_old_keys_lack(&p.old_keys, key_of(12));
  s3_progress_encode(&p, &w);
  cr_assert(!w.failed && s3_progress_decode(slice_of(w.data, w.len), &read) == 0);
  cr_assert(read.unnamed.count == S3_UNNAMED_HASHES_MAX && read.unnamed.unknown_ms == 7);
  for (unsigned n = 0; n <= S3_UNNAMED_HASHES_MAX; n++)
    cr_assert_eq(s3_unnamed_has(&read.unnamed, key_of(n)), n != 3 && n < S3_UNNAMED_HASHES_MAX);
  cr_assert(read.named[0].hides == S3_HIDES_NOTHING && read.named[1].hides == S3_HIDES_OLD_COPY);
  for (unsigned n = 10; n < 30; n++)
    cr_assert_eq(s3_old_keys_had(&read.old_keys, key_of(n)), n < 20 && n != 12);
  cr_assert(!s3_old_keys_had(&read.old_keys, SLICE_LIT("k")));
  s3_progress_free(&read);

  /* The record of an earlier release ends with the hashes. */
  const size_t earlier = w.len - (2 + 4 + 2 + sizeof p.old_keys.lacked + p.named_count);
  cr_assert_eq(s3_progress_decode(slice_of(w.data, earlier), &read), 0);
  cr_assert(!s3_old_keys_had(&read.old_keys, key_of(10)) &&
            read.named[1].hides == S3_HIDES_NEW_COPY);
  s3_progress_free(&read);
  cr_assert_eq(s3_progress_decode(slice_of(w.data, earlier - 1), &read), ERR_CORRUPT);
  s3_progress_free(&p);
}

Test(progress, a_record_may_end_before_the_hashes) {
  const uint8_t bytes[1 + 9 * 8 + 1 + 2 + 1] = {1, [1 + 7 * 8 - 1] = 25};
  struct s3_progress p;
  cr_assert_eq(s3_progress_decode(slice_of(bytes, sizeof bytes), &p), 0);
  cr_assert(p.unnamed.count == 25 && !s3_unnamed_has(&p.unnamed, key_of(0)) && !p.old_keys.known);
}

Test(progress, dates_that_are_ahead_come_back) {
  const uint64_t now_ms = 1700000000000, near_ms = now_ms + S3_DATES_APART_MS, far_ms = 2 * now_ms;
  struct s3_progress p = {
      .rules_ms = far_ms, .since_ms = far_ms, .refused_ms = far_ms, .unnamed.unknown_ms = far_ms};
  s3_progress_owe(&p, far_ms, far_ms, far_ms);
  cr_assert(s3_progress_name(&p, key_of(0), far_ms) && s3_progress_name(&p, key_of(1), near_ms));
  cr_assert(!s3_progress_rewind(&p, far_ms));
  cr_assert(s3_progress_rewind(&p, now_ms));
  cr_assert(p.since_ms < now_ms && p.refused_ms < now_ms && p.unnamed.unknown_ms == now_ms);
  cr_assert(p.owed_ms && p.owed_ms < now_ms && p.owed_from_ms < now_ms);
  cr_assert(p.named[0].time_ms < now_ms && p.named[1].time_ms == near_ms);
  cr_assert(p.rules_ms == far_ms && p.owed_until_ms == far_ms);
  cr_assert(!s3_progress_rewind(&p, now_ms));
  s3_progress_free(&p);
}
