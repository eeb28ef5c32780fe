/* rules_test.c: which versions the rules of replication select, and what the board says of them. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>

#include "config/base/err.h"
#include "config/config.h"
#include "server/s3/replication/board.h"

#define ON(name) "<" name "><Status>Enabled</Status></" name ">"
#define MARKERS ON("DeleteMarkerReplication")
#define EXISTING ON("ExistingObjectReplication")
#define TAG "<Tag><Key>k</Key><Value>v</Value></Tag>"
#define TO(target) "<Destination><Bucket>arn:aws:s3:::" target "</Bucket></Destination>"
#define RULE(parts) "<Rule><Status>Enabled</Status>" parts "</Rule>"
#define UNDER(prefix) "<Filter><Prefix>" prefix "</Prefix></Filter>"

static char words[S3_REPLICATION_WORDS_BYTES];

static int parse(const char *rules, struct s3_replication **ret) {
  char xml[2048];
  snprintf(xml, sizeof xml, "<ReplicationConfiguration>%s</ReplicationConfiguration>", rules);
  return s3_replication_parse(slice_str(xml), words, ret);
}

Test(replication_rules, what_would_not_work_is_refused_by_name) {
  static const struct {
    const char *rules, *words;
    int err;
  } cases[] = {
      {RULE(""), "Destination", ERR_CORRUPT},
      {"<Rule><Status>On</Status>" TO("a/b") "</Rule>", "Enabled or Disabled", ERR_CORRUPT},
      {RULE(TO("a/b") TO("a/c")), "twice", ERR_CORRUPT},
      {RULE("<Prefix>a</Prefix>" UNDER("b") TO("a/b")), "twice", ERR_CORRUPT},
      {RULE(TO("http://host/b")), "REMOTE/BUCKET", ERR_INVALID},
      {RULE("<Priority>-1</Priority>" TO("a/b")), "Priority", ERR_INVALID},
      {RULE("<Filter>" TAG "</Filter>" MARKERS TO("a/b")), "has none", ERR_INVALID},
      {RULE("<Filter><And>" TAG TAG "</And></Filter>" TO("a/b")), "two tags", ERR_INVALID},
      {RULE("<ID>x</ID>" TO("a/b")) RULE("<ID>x</ID>" TO("a/c")), "another rule", ERR_INVALID},
      {RULE(UNDER("a") TO("a/b")) RULE(UNDER("ab") MARKERS TO("a/b")), "Rule 2", ERR_INVALID},
      {RULE(TO("a/1")) RULE(TO("a/2")) RULE(TO("a/3")) RULE(TO("a/4")) RULE(TO("a/5")), "at most 4",
       ERR_INVALID},
      {RULE("<SourceSelectionCriteria>" ON("ReplicaModifications") "</SourceSelectionCriteria>" TO(
           "a/b")),
       "never replicated", -ENOTSUP},
      {RULE("<Destination><Bucket/><StorageClass>GLACIER</StorageClass></Destination>"), "GLACIER",
       -ENOTSUP},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    struct s3_replication *r;
    cr_assert_eq(parse(cases[i].rules, &r), cases[i].err, "%s", cases[i].rules);
    cr_assert_not_null(strstr(words, cases[i].words), "%s", words);
  }
}

Test(replication_rules, the_highest_priority_decides) {
  static struct s3_tags none = {.max = 1}, some = {.max = 1};
  struct s3_replication *r;
  cr_assert_eq(s3_tags_add(&some, SLICE_LIT("k"), SLICE_LIT("v")), 0);
  cr_assert_eq(parse(RULE(UNDER("\xc3\xa4") MARKERS EXISTING TO("a/b"))
                         RULE("<Priority>1</Priority>" UNDER("\xc3\xa4/x") TO("a/b"))
                             RULE("<Filter><And><Prefix>\xc3\xb6</Prefix>" TAG
                                  "</And></Filter>" TO("a/b")) RULE("<Prefix/>" TO("a/c")),
                     &r),
               0, "%s", words);
  const struct {
    struct s3_replication_object object;
    bool first, second;
  } cases[] = {
      {{SLICE_LIT("\xc3\xa4"), &none, .marker = true, .existing = true}, true, false},
      {{SLICE_LIT("\xc3\xa4/x"), &none}, true, true},
      {{SLICE_LIT("\xc3\xa4/x"), &none, .marker = true}, false, true},
      {{SLICE_LIT("\xc3\xa4/x"), &none, .existing = true}, false, false},
      {{SLICE_LIT("\xc3\xb6"), &none}, false, true},
      {{SLICE_LIT("\xc3\xb6"), &some}, true, true},
      {{SLICE_LIT("\xc3\xb6"), nullptr}, true, true},
      {{SLICE_LIT("\xc3\xb6"), nullptr, .marker = true}, false, true},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    cr_assert_eq(s3_replication_selects(r, 0, &cases[i].object), cases[i].first, "%zu", i);
    cr_assert_eq(s3_replication_selects(r, 1, &cases[i].object), cases[i].second, "%zu", i);
  }
  cr_assert_eq(r->targets[0].prefix.len, 0u, "half a character is no prefix");
  s3_replication_free(r);
}

Test(replication_board, a_version_is_complete_only_if_nothing_may_hold_it) {
  static char far[] = "far";
  struct config_remote remote = {.name = far};
  const struct config config = {.remotes = &remote, .remote_count = 1};
  const struct bucket_info bucket = {.name = "photos"};
  struct s3_board_record record = {s3_target_key_of(&bucket, "far/b")};
  struct s3_board board = {PTHREAD_MUTEX_INITIALIZER, {{.through_ms = 50000}}, &record, 1};
  struct s3_replication *r;
  cr_assert_eq(parse(RULE(TO("far/b")), &r), 0);
  r->written_ms = 10000;
  struct s3_board_question q = {&config, &bucket, r, {SLICE_LIT("k")}, 20000, 20000};
  cr_assert_eq(s3_board_status(&board, &q), S3_COPY_PENDING, "the record is about other rules");
  record.rules_ms = record.since_ms = 10000;
  cr_assert_eq(s3_board_status(&board, &q), S3_COPY_COMPLETED);
  q.changed_ms = 49500;
  cr_assert_eq(s3_board_status(&board, &q), S3_COPY_PENDING,
               "it may not have been in the feed yet");
  q.changed_ms = 20000;
  record.scan = (struct s3_pending_scan){30000, 30000, 40000};
  cr_assert_eq(s3_board_status(&board, &q), S3_COPY_COMPLETED);
  record.scan.from_ms = 15000;
  cr_assert_eq(s3_board_status(&board, &q), S3_COPY_PENDING);
  record.scan.due_ms = 0;
  record.lacks_failed = true;
  cr_assert_eq(s3_board_status(&board, &q), S3_COPY_PENDING, "not all failed keys are known");
  uint8_t hashes[2 * S3_KEY_HASH_BYTES] = {0};
  store_be64(hashes + S3_KEY_HASH_BYTES, s3_key_hash(SLICE_LIT("k")));
  record.failed = slice_of(hashes, sizeof hashes);
  cr_assert_eq(s3_board_status(&board, &q), S3_COPY_FAILED);
  q.written_ms = 9999;
  cr_assert_eq(s3_board_status(&board, &q), S3_COPY_NONE, "it is older than the rule");
  s3_replication_free(r);
}
