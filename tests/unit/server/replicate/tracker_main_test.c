/* tracker_main_test.c: no crash, race or second host loses a failed key or hides a spared one. */
#include "config/config.h"
#include "server/replicate/state/tracker.h"
#include "server/replicate/watch.h"
#include "tests/unit/storage/object/fake_peer.h"

#define A SLICE_LIT("a")
#define B SLICE_LIT("b")

static const struct failure denied = {5, FAILURE_DENIED, .why = "quota"};
static const struct failure from_feed = {9, FAILURE_DENIED, HIDES_ANYTHING};

static _waits_ void take_over(struct fake_cluster *c, struct tracker *tr) {
  *tr = (struct tracker){&c->objects, &c->bucket, "far/b"};
  tracker_open(tr);
  FAKE_CHECK(tracker_sync(tr));
}

static _waits_ void copied(struct tracker *tr, struct slice key) {
  const struct failure_row row = tracker_find(tr, key);
  tracker_clear_failure(tr, key, &row);
}

static _waits_ void scan_begin(struct tracker *tr, struct slice prefix) {
  tracker_begin_scan(tr, prefix, true);
  tr->scan.running = true;
  FAKE_CHECK(tracker_sync(tr));
}

static void scan_end(struct tracker *tr, bool has_gap) {
  tr->scan.running = false;
  tracker_end_scan(tr, has_gap);
}

static _waits_ void rows_outlive_their_host(void *c) {
  struct tracker first, second;
  take_over(c, &first);
  tracker_add_failure(&first, A, denied);
  take_over(c, &second);
  FAKE_CHECK(second.record.failed.count == 1);
  tracker_add_failure(&first, B, denied);
  FAKE_CHECK(!tracker_sync(&first));
  copied(&second, A);
  FAKE_CHECK(second.record.failed.count == 1);
  copied(&second, B);
  FAKE_CHECK(second.record.failed.count == 0 && tracker_sync(&second));
}

static void ignore_rules(struct watch *w) {}

/* Returns the number of failed keys that a newly started host reports. */
static _waits_ uint64_t watched_count(const struct tracker *tr) {
  static struct config config;
  struct s3_board board = {.lock = PTHREAD_MUTEX_INITIALIZER};
  _cleanup_free_ struct s3 *s3 = xcalloc(1, sizeof *s3);
  struct watch w = {s3, ignore_rules};
  s3->objects = tr->o;
  s3->config = &config;
  s3->board = &board;
  FAKE_CHECK(watch_start(&w) == 0 && watch_refresh(&w) == 0);
  const uint64_t count =
      watched_failure_count(watch_record(&w, s3_target_key_of(tr->bucket, tr->target)));
  watch_stop(&w);
  watch_free(&w);
  return count;
}

static _waits_ void a_copied_key_does_not_count_in_an_older_record(void *c) {
  struct tracker tr;
  take_over(c, &tr);
  tracker_add_failure(&tr, A, denied);
  tracker_add_failure(&tr, B, denied);
  FAKE_CHECK(tracker_sync(&tr) && watched_count(&tr) == 2);
  copied(&tr, A);
  FAKE_CHECK(watched_count(&tr) == 1);
  copied(&tr, B);
  FAKE_CHECK(watched_count(&tr) == 0);
}

static _waits_ void an_earlier_success_clears_no_later_failure(void *c) {
  struct tracker tr;
  take_over(c, &tr);
  tracker_add_failure(&tr, A, from_feed);
  const struct failure_row row = tracker_find(&tr, A);
  tracker_add_failure(&tr, A, from_feed);
  tracker_clear_failure(&tr, A, &row);
  tracker_add_failure(&tr, A, denied);
  const struct failure merged = tracker_find(&tr, A).failure;
  FAKE_CHECK(tr.record.failed.count == 1 && merged.hides == HIDES_ANYTHING && merged.time_ms == 5);
}

static _waits_ void only_spared_keys_are_spared(void *c) {
  const struct slice spared = SLICE_LIT("a spared key");
  struct tracker tr;
  take_over(c, &tr);
  scan_begin(&tr, A);
  FAKE_CHECK(!tracker_may_hide(&tr, spared, HIDES_OLD_COPY, false));
  memset(&tr.scan_spared.filter, 0xff, sizeof tr.scan_spared.filter); /* as with very many */
  scan_end(&tr, false);
  scan_begin(&tr, A);
  FAKE_CHECK(!tracker_may_hide(&tr, A, HIDES_OLD_COPY, true) &&
             !tracker_may_hide(&tr, A, HIDES_NEW_COPY, true));
  scan_end(&tr, true);

  tracker_add_scan(&tr, 1, true);
  FAKE_CHECK(tracker_may_hide(&tr, A, HIDES_OLD_COPY, false) &&
             !tracker_may_hide(&tr, A, HIDES_ANYTHING, false));
  FAKE_CHECK(!tracker_may_hide(&tr, spared, HIDES_OLD_COPY, false));
  FAKE_CHECK(!tracker_may_hide(&tr, B, HIDES_OLD_COPY, false) &&
             tracker_may_hide(&tr, B, HIDES_NEW_COPY, false));

  /* Keys that fail in the scan keep their verdicts beyond its end. */
  scan_begin(&tr, A);
  tracker_add_failure(&tr, A, denied);
  tracker_add_failure(&tr, spared, denied);
  scan_end(&tr, false);
  FAKE_CHECK(tracker_may_hide(&tr, A, HIDES_OLD_COPY, false));
  tracker_add_scan(&tr, 1, true);
  FAKE_CHECK(!tracker_may_hide(&tr, spared, HIDES_OLD_COPY, false));
}

static bool is_odd(void *arg, const struct id128 *set) {
  return set->bytes[0] % 2;
}

static _waits_ void only_garbage_is_collected(void *c) {
  struct object_layer *o = &((struct fake_cluster *)c)->objects;
  uint8_t longest[OBJECT_KEY_BYTES_MAX];
  memset(longest, 0xff, sizeof longest);
  for (struct id128 set = {{1}}; set.bytes[0] < 5; set.bytes[0]++)
    FAKE_CHECK(rows_write(o, &set, A, A, nullptr) == 0 &&
               rows_write(o, &set, slice_of(longest, sizeof longest), A, nullptr) == 0);
  FAKE_CHECK(rows_collect(o, is_odd, nullptr) == 0);
  for (struct id128 set = {{1}}; set.bytes[0] < 5; set.bytes[0]++) {
    _cleanup_(failure_page_free) struct failure_page page = {0};
    FAKE_CHECK(rows_read_page(o, &set, SLICE_LIT(""), 2, &page) == 0);
    FAKE_CHECK(!page.more && page.count == (is_odd(nullptr, &set) ? 0 : 2));
  }
}

int main(void) {
  fiber_fn *const tests[] = {rows_outlive_their_host, an_earlier_success_clears_no_later_failure,
                             only_spared_keys_are_spared, only_garbage_is_collected,
                             a_copied_key_does_not_count_in_an_older_record};
  for (size_t i = 0; i < ARRAY_LEN(tests); i++) {
    struct fake_bed bed;
    fake_bed_open(&bed, i + 1);
    struct fake_cluster *c = fake_cluster_open(&bed, 3, 1, 2, 1, "reed_sol_van", 4096);
    FAKE_CHECK(fiber_start(&bed.env, nullptr, "test", tests[i], c) == 0);
    fake_run(&bed);
    FAKE_CHECK(bed.env.fibers.count == 0);
    fake_cluster_close(c);
    fake_bed_close(&bed);
  }
  return 0;
}
