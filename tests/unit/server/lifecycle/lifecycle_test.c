/* lifecycle_test.c: which objects a round deletes, also if they or the rules change meanwhile.
 *
 * The task judges by the real clock, and the bed writes its objects in 2023. */
#include "server/lifecycle/lifecycle.h"

#include <criterion/criterion.h>

#include "server/lifecycle/history.h"
#include "server/s3/dispatch.h"
#include "server/s3/history/history.h"
#include "server/s3/meta/lock_state.h"
#include "server/s3/meta/settings_document.h"
#include "storage/await/await.h"
#include "storage/loop/wall_clock.h"
#include "tests/unit/storage/object/bucket/bucket_bed.h"
#include "tests/unit/storage/object/fiber_test_case.h"

#define ALL_SLOTS 0x3f
#define ROUND_MS 600000 /* The first round has ended by then, and the second has not begun. */
#define RULE(filter, days)                                                            \
  "<Rule><Status>Enabled</Status><Filter>" filter "</Filter><Expiration><Days>" #days \
  "</Days></Expiration></Rule>"
#define RULES(rules) "<LifecycleConfiguration>" rules "</LifecycleConfiguration>"

static struct s3 s3;
static struct lifecycle task;

static void store(const char *key, const char *text) {
  fake_object_store(cluster, slice_str(key), (const uint8_t *)text, strlen(text), ALL_SLOTS,
                    ALL_SLOTS);
}

static void fill(void) {
  setup();
  cluster->config.server.lifecycle_day_ms = 86400000;
  cluster->bucket = create(&cluster->objects, "box").info;
  s3 = (struct s3){&cluster->objects, &cluster->config};
  for (unsigned d = 0; d < cluster->drive_count; d++) cluster->drives[d].peer.local = true;
  for (char key[] = "a"; key[0] <= 'z'; key[0]++) store(key, "old");
}

static void finish(void) {
  s3_close(&s3);
  teardown();
}

TestSuite(lifecycle, .init = fill, .fini = finish);

static int rules_edit(void *xml, struct slice document, struct byte_writer *ret) {
  return s3_settings_edit(document, S3_SECTION_LIFECYCLE, slice_str(xml), ret);
}

static _waits_ void rules_set(const char *xml) {
  cr_assert_eq(await_bucket_settings_change(s3.objects, &cluster->bucket, rules_edit, (void *)xml),
               0);
}

static _waits_ bool exists(const char *key) {
  _cleanup_(object_head_free) struct object_head head = {0};
  const int err = await_head(s3.objects, &cluster->bucket, slice_str(key), nullptr, &head);
  cr_assert(err == 0 || err == ERR_NO_SUCH_KEY);
  return err == 0;
}

static _waits_ void round_begin(const char *xml) {
  rules_set(xml);
  cr_assert_eq(lifecycle_start(&task, &s3), 0);
}

/* Returns when a slow round has listed all objects, and deleted the first. */
static _waits_ void round_begin_slowly(void) {
  for (unsigned d = 0; d < cluster->drive_count; d++) cluster->drives[d].delay_ms = 200;
  round_begin(RULES(RULE("", 1)));
  while (exists("a")) cr_assert_lt(bed.now_ms, ROUND_MS);
}

static _waits_ void round_end(void) {
  fiber_sleep(ROUND_MS);
  fiber_shield(true);
  fibers_stop(&bed.env);
}

FIBER_TEST(lifecycle, only_what_a_rule_selects_and_is_due_expires) {
  round_begin(RULES(RULE("<Prefix>a</Prefix>", 1) RULE("<Prefix>b</Prefix>", 36500)
                        RULE("<Tag><Key>k</Key><Value>v</Value></Tag>", 1)));
  round_end();
  cr_assert(!exists("a"));
  cr_assert(exists("b") && exists("c"));
}

static _waits_ uint64_t stall_in_doubt(void) {
  wall_clock_restore(&(struct clocks){.self.proven_ms = wall_clock_ms() - 9ull * CLOCKS_DAY_MS});
  wall_clock_tick(1);
  cr_assert_eq(wall_clock_sure_ms(), 0);
  cr_assert_eq(lifecycle_start(&task, &s3), 0);
  lifecycle_stall(&task);
  fiber_sleep(ROUND_MS);
  const uint64_t ms = lifecycle_stall(&task).ms;
  round_end();
  return ms;
}

FIBER_TEST(lifecycle, a_start_with_doubtful_clocks_is_a_stall) {
  rules_set(RULES(RULE("", 1)));
  cr_assert_geq(stall_in_doubt(), ROUND_MS);
}

FIBER_TEST(lifecycle, doubtful_clocks_are_no_stall_without_rules) {
  cr_assert_eq(stall_in_doubt(), 0);
}

static char listed[64]; /* the prefixes that the first drive was asked for */

static void list_note(struct fake_cluster *c, struct fake_peer *p, const struct peer_request *req) {
  const size_t len = strlen(listed);
  if (p == c->drives && req->verb == PEER_LIST && id128_eq(&req->bucket, &c->bucket.uuid))
    snprintf(listed + len, sizeof listed - len, "(%.*s)", (int)req->list.prefix.len,
             (const char *)req->list.prefix.data);
}

FIBER_TEST(lifecycle, a_round_lists_each_prefix_once_and_nothing_else) {
  cluster->on_request = list_note;
  store("ab", "old");
  round_begin(RULES(RULE("<Prefix>c</Prefix>", 1) RULE("<Prefix>ab</Prefix>", 1)
                        RULE("<Prefix>a</Prefix>", 36500) RULE("<Prefix>c</Prefix>", 2)));
  round_end();
  cr_assert_str_eq(listed, "(a)(c)");
  cr_assert(exists("a") && !exists("ab") && !exists("c"));
}

FIBER_TEST(lifecycle, the_bucket_of_another_host_is_left_alone) {
  for (unsigned d = 0; d < cluster->drive_count; d++) cluster->drives[d].peer.local = false;
  round_begin(RULES(RULE("", 1)));
  round_end();
  cr_assert(exists("a"));
}

FIBER_TEST(lifecycle, an_object_that_is_overwritten_after_the_list_stays) {
  round_begin_slowly();
  store("y", "newer");
  round_end();
  cr_assert(exists("y") && !exists("z"));
}

/* A drive syncs once for the writes that reach it together. */
static void batch_count(struct fake_cluster *c, struct fake_peer *p,
                        const struct peer_request *req) {
  static uint64_t last_ms;
  if (p != c->drives || req->verb != PEER_ACCEPT || last_ms == bed.now_ms) return;
  last_ms = bed.now_ms;
  ++*(unsigned *)c->on_request_arg;
}

static void backlog_store(void) {
  char key[8];
  for (unsigned i = 0; i < 500; i++) {
    snprintf(key, sizeof key, "%03u", i);
    store(key, "old");
  }
}

FIBER_TEST(lifecycle, no_batch_begins_after_its_rule_is_removed) {
  backlog_store();
  for (unsigned d = 0; d < cluster->drive_count; d++) cluster->drives[d].delay_ms = 400;
  round_begin(RULES(RULE("", 1)));
  while (exists("040")) cr_assert_lt(bed.now_ms, ROUND_MS);
  rules_set(RULES(RULE("", 36500)));
  round_end();
  cr_assert(exists("499"));
}

FIBER_TEST(lifecycle, a_backlog_expires_in_batches) {
  static unsigned batches;
  backlog_store();
  cluster->on_request = batch_count;
  cluster->on_request_arg = &batches;
  round_begin(RULES(RULE("", 1)));
  round_end();
  cr_assert(!exists("000") && !exists("499") && !exists("z"));
  cr_assert_leq(batches, 125, "%u", batches);
}

FIBER_TEST(lifecycle, a_running_round_obeys_new_rules) {
  round_begin_slowly();
  rules_set(RULES(RULE("<Prefix>z</Prefix>", 1)));
  round_end();
  cr_assert(exists("y") && !exists("z"));
}

FIBER_TEST(lifecycle, a_backup_reads_no_version_that_its_source_still_has) {
  rules_set(
      RULES("<Rule><Status>Enabled</Status><Filter/><NoncurrentVersionExpiration>"
            "<NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration></Rule>"));
  struct scan s = {&s3, cluster->config.server.lifecycle_day_ms, cluster->bucket,
                   .outcome = &(struct scan_outcome){0}};
  s.bucket.versioning = VERSIONING_ENABLED;
  const struct object_put_args marker = {
      .bucket = &s.bucket, .key = SLICE_LIT("key"), .kind = ROW_TOMB};
  cr_assert_eq(await_put(s3.objects, &marker, nullptr), 0);
  cr_assert_eq(await_settings(&s3, &s.bucket, &s.settings), 0);
  fiber_sleep(1000);
  const unsigned reads = fake_calls(cluster, PEER_READ);
  history_expire(&s, SLICE_LIT("key"));
  fiber_join(&s.jobs);
  cr_assert(s.registers, "the marker was listed");
  cr_assert_eq(fake_calls(cluster, PEER_READ), reads);
  free(s.registers);
  s3_settings_unref(s.settings);
}

FIBER_TEST(lifecycle, a_backup_finishes_an_expiry_after_the_days_were_raised) {
  _cleanup_(s3_history_version_free) struct s3_history_version v = {0};
  _cleanup_(byte_writer_free) struct byte_writer lost = {.max = DOC_BYTES_MAX}, attrs = lost;
  uint8_t loss[S3_LOSS_BYTES];
  char text[S3_LOCK_TEXT_BYTES];
  rules_set(
      RULES("<Rule><Status>Enabled</Status><Filter/><NoncurrentVersionExpiration>"
            "<NoncurrentDays>36500</NoncurrentDays></NoncurrentVersionExpiration></Rule>"));
  struct scan s = {&s3, cluster->config.server.lifecycle_day_ms, cluster->bucket,
                   .outcome = &(struct scan_outcome){0}};
  s.bucket.versioning = VERSIONING_ENABLED;
  struct object_put_args marker = {
      .bucket = &s.bucket, .key = SLICE_LIT("first"), .kind = ROW_TOMB};
  cr_assert_eq(await_put(s3.objects, &marker, nullptr), 0);
  marker.key = SLICE_LIT("key");
  cr_assert_eq(await_put(s3.objects, &marker, nullptr), 0);
  cr_assert_eq(s3_history_read(s3.objects, &s.bucket, marker.key, nullptr, S3_HISTORY_NOW, &v), 0);
  s3_register_set(v.said.text, SLICE_LIT(S3_LOSS_ATTR),
                  s3_loss_encode(true, v.head.row.mtime_ms, loss), &lost);
  s3_register_set(slice_of(lost.data, lost.len), SLICE_LIT(S3_LOCK_ATTR),
                  s3_lock_encode(&(struct s3_lock){.deleted = true}, text), &attrs);
  cr_assert_eq(s3_history_write(s3.objects, &s.bucket, marker.key, &v, &attrs), 0);
  cr_assert_eq(await_settings(&s3, &s.bucket, &s.settings), 0);
  history_expire(&s, SLICE_LIT("first"));
  fiber_sleep(1000);
  const unsigned writes = fake_calls(cluster, PEER_ACCEPT);
  history_expire(&s, marker.key);
  fiber_join(&s.jobs);
  cr_assert_gt(fake_calls(cluster, PEER_ACCEPT), writes, "the kill, which fake drives only store");
  free(s.registers);
  s3_settings_unref(s.settings);
}
