/* golden_test.c: every form of request and reply has the bytes that released programs use.
 *
 * messages.txt has a line for each form: its name, and its meta in hex. A line never changes,
 * because hosts of different releases talk to each other during an upgrade. REPAIR has none, since
 * it never leaves its host. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/hex.h"
#include "storage/net/frame.h"
#include "storage/protocol/maintain.h"
#include "storage/protocol/wire/work_report.h"

#define DRIVE 0x0102
#define LINE_BYTES_MAX 512

/* clang-format off */
#define ID {{0xd1, [15] = 0xdf}}
#define VER {0x1112131415161718, 0x2122232425262728}
#define OTHER {0x4142434445464748, 0x494a4b4c4d4e4f50}
#define PROFILE {TECHNIQUE_CAUCHY, 4, 2, 65536}
#define LARGE 0x0a0b0c0d0e0f1011
#define KEY SLICE_LIT("key")
#define ROW SLICE_LIT("row")
#define CURSOR SLICE_LIT("cursor")
#define SLOTS SLICE_LIT("\x01\xff")
#define UNITS .unit_count = 2, .units = {{nullptr, 10, 11}, {nullptr, 12, 13}}
#define AT_BUCKET .pool = 3, .epoch = 6, .bucket = {{0xb1, [15] = 0xbf}}
#define AT_KEY AT_BUCKET, .partition = 1023, .slot = 2, .key = KEY
/* clang-format on */

static void assert_golden(const char *name, const struct byte_writer *w) {
  char path[4096], line[LINE_BYTES_MAX], want[LINE_BYTES_MAX], hex[LINE_BYTES_MAX - 64];
  const char *source = getenv("KOFN_SOURCE_DIR");
  snprintf(path, sizeof path, "%s/tests/unit/storage/net/messages.txt", source ? source : ".");
  FILE *f = fopen(path, "r");
  cr_assert(f, "%s (KOFN_SOURCE_DIR names the source)", path);
  cr_assert(!w->failed && 2 * w->len < sizeof hex);
  hex_encode(w->data, w->len, hex);
  snprintf(want, sizeof want, "%.40s %s\n", name, hex);
  bool found = false;
  while (!found && fgets(line, sizeof line, f)) found = strcmp(line, want) == 0;
  fclose(f);
  cr_expect(found, "messages.txt lacks: %s", want);
}

/* The request has these bytes, and so has what a receiver makes of them. */
static void request(const char *name, struct peer_request req) {
  struct byte_writer w = {.max = LINE_BYTES_MAX}, again = w;
  const char *why = "";
  uint16_t drive;
  req.timeout_ms = 5000;
  cr_assert_eq(frame_request_check(&req, &why), 0, "%s: %s", name, why);
  frame_put_request(&w, DRIVE, &req);
  assert_golden(name, &w);
  cr_assert_eq(frame_get_request(slice_of(w.data, w.len), &drive, &req), 0);
  frame_put_request(&again, drive, &req);
  assert_golden(name, &again);
  byte_writer_free(&w);
  byte_writer_free(&again);
}

static void reply(const char *name, struct peer_request req, struct peer_reply sent) {
  struct byte_writer w = {.max = LINE_BYTES_MAX}, again = w;
  struct frame_reply r = {.err = sent.err, .columns = wire_pack_reply(&req, &sent)};
  frame_put_reply(&w, &r);
  assert_golden(name, &w);
  cr_assert_eq(frame_get_reply(slice_of(w.data, w.len), &r), 0);
  struct peer_reply got = {.err = r.err};
  wire_unpack_reply(&req, r.columns, &got);
  r.columns = wire_pack_reply(&req, &got);
  frame_put_reply(&again, &r);
  assert_golden(name, &again);
  byte_writer_free(&w);
  byte_writer_free(&again);
}

#define REQUEST(name, ...) request(name, (struct peer_request){.verb = __VA_ARGS__})
#define REPLY(name, to, ...) reply(name, to, (struct peer_reply){__VA_ARGS__})
#define TO(...) ((struct peer_request){.verb = __VA_ARGS__})

Test(golden, latches) {
  REQUEST("read-latch", PEER_READ, AT_KEY, .latch = {LATCH_TRY, .ticket = LARGE});
  REQUEST("commit-latch", PEER_COMMIT, AT_KEY, .ver = VER,
          .latch = {LATCH_RELEASE, .ticket = LARGE});
  REQUEST("latch-wait", PEER_LATCH, AT_KEY, .latch = {LATCH_WAIT, true, LARGE, 7});
  REQUEST("latch-release", PEER_LATCH, AT_KEY, .ver.hlc = 9,
          .latch = {LATCH_RELEASE, true, LARGE, 0});
  REPLY("read-latched", TO(PEER_READ), .latch = {2, LARGE});
  REPLY("latch-ahead", TO(PEER_LATCH), .latch = {2, LARGE});
}

Test(golden, requests_of_a_key) {
  REQUEST("read", PEER_READ, AT_KEY);
  REQUEST("read-inline", PEER_READ, AT_KEY, .read.wants_inline = true);
  REQUEST("read-by-op", PEER_READ, AT_KEY, .read = {.by_op = true, .op_id = ID});
  REQUEST("read-by-name", PEER_READ, AT_KEY, .read = {.by_op = true, .by_name = true, .op_id = ID});
  REQUEST("read-beneath", PEER_READ, AT_KEY, .ver = VER, .read = {.by_op = true, .beneath = true});
  REQUEST("read-background", PEER_READ, AT_KEY, .origin = ORIGIN_BACKGROUND);
  REQUEST("read-arriving", PEER_READ, .key = KEY,
          .epoch = 5ull << EPOCH_TRANCHE_SHIFT | EPOCH_ARRIVING | 6);
  REQUEST("stage", PEER_STAGE, AT_KEY, UNITS, .chunk = {ID, PROFILE, .unit_first = 9});
  REQUEST("stage-background", PEER_STAGE, AT_KEY, UNITS, .chunk = {ID, PROFILE, .unit_first = 0},
          .origin = ORIGIN_BACKGROUND);
  REQUEST("drop", PEER_DROP, AT_KEY, .chunk = {ID, PROFILE, .unit_first = 0});
  REQUEST("accept", PEER_ACCEPT, AT_KEY, .ver = VER, .row = ROW, UNITS,
          .accept = {.data_id = ID, .profile = PROFILE});
  REQUEST("accept-segment", PEER_ACCEPT, AT_KEY, .row = ROW, UNITS, .to_segment = true);
  REQUEST("accept-part", PEER_ACCEPT, AT_KEY, .row = ROW, .accept.upload = SLICE_LIT("upload"));
  REQUEST("accept-below", PEER_ACCEPT, AT_KEY, .ver = VER, .row = ROW,
          .accept = {.below = true, .promised = OTHER});
  REQUEST("accept-background", PEER_ACCEPT, AT_KEY, .row = ROW, .origin = ORIGIN_BACKGROUND);
  REQUEST("accept-import", PEER_ACCEPT, AT_KEY, .row = ROW, .origin = ORIGIN_IMPORT);
  REQUEST("promise", PEER_PROMISE, AT_KEY, .ver = VER);
  REQUEST("promise-background", PEER_PROMISE, AT_KEY, .ver = VER, .origin = ORIGIN_BACKGROUND);
  REQUEST("commit", PEER_COMMIT, AT_KEY, .ver = VER, .commit.missing = 0x21);
  REQUEST("commit-mark", PEER_COMMIT, AT_KEY, .ver = VER, .commit.of_mark = true);
  REQUEST("commit-if-first", PEER_COMMIT, AT_KEY, .ver = VER, .commit.if_first = true);
  REQUEST("discard", PEER_DISCARD, AT_KEY, .ver = VER, .discard.promised = OTHER);
  REQUEST("discard-upload", PEER_DISCARD, AT_KEY, .discard.ends_upload = true);
  REQUEST("fetch", PEER_FETCH, AT_KEY, UNITS, .chunk = {ID, PROFILE, .unit_first = 9});
  REQUEST("fetch-ahead", PEER_FETCH, AT_KEY, UNITS, .chunk = {ID, PROFILE, 9, LARGE});
  REQUEST("fetch-background", PEER_FETCH, AT_KEY, UNITS, .chunk = {ID, PROFILE, .unit_first = 0},
          .origin = ORIGIN_BACKGROUND);
  REQUEST(
      "list", PEER_LIST, AT_BUCKET,
      .list = {.from = KEY, .prefix = SLICE_LIT("p"), .delimiter = SLICE_LIT("/"), .limit = 77});
  REQUEST("list-background", PEER_LIST, AT_BUCKET, .origin = ORIGIN_BACKGROUND);
  REQUEST("list-after", PEER_LIST, AT_BUCKET, .list.after = true);
  REQUEST("list-versions", PEER_LIST, AT_BUCKET, .list = {.versions = true, .below = VER});
  REQUEST("bucket", PEER_BUCKET, AT_BUCKET, .ver = VER, .set_bucket.state = BUCKET_FROZEN);
}

Test(golden, requests_of_repair) {
  REQUEST("heal-list", PEER_HEAL_LIST, .keys = {.cursor = CURSOR, .limit = 77});
  REQUEST("undecided", PEER_UNDECIDED, .keys = {.cursor = CURSOR, .limit = 77, .age_ms = LARGE});
  REQUEST("look", PEER_LOOK, AT_KEY, .ver = VER, .look.target = {RECORD_KEEP | RECORD_MARK, ID});
  REQUEST("look-inline", PEER_LOOK, AT_KEY, .ver = VER, .look.wants_inline = true);
  REQUEST("verify", PEER_VERIFY, AT_KEY, .ver = VER, .row = ROW, .verify.unit_first = 9);
  REQUEST("verify-background", PEER_VERIFY, AT_KEY, .row = ROW, .origin = ORIGIN_BACKGROUND);
  REQUEST(
      "work-heal", PEER_WORK, .pool = 3,
      .work = {.list = WORK_HEAL, .missing_min = 2, .slots = SLOTS, .cursor = CURSOR, .limit = 77});
  REQUEST("work-purge", PEER_WORK, .work.list = WORK_PURGE);
  REQUEST("work-all", PEER_WORK, .work.list = WORK_ALL);
  REQUEST("work-home", PEER_WORK, AT_BUCKET, .work.list = WORK_INSTANCE);
  REQUEST("work-states", PEER_WORK, .work = {.list = WORK_STATES, .first_bucket = ID});
  REQUEST("work-ends", PEER_WORK, .work.list = WORK_ENDS);
  REQUEST("work-usage", PEER_WORK,
          .work = {.list = WORK_USAGE, .buckets = SLICE_LIT("uuids"), .slots = SLOTS, .limit = 1});
  REQUEST("state", PEER_STATE);
  REQUEST("healed", PEER_HEALED, AT_KEY, .ver = VER, .healed.slots = 0x21);
  REQUEST("healed-mark", PEER_HEALED, AT_KEY, .ver = VER, .healed.of_mark = true);
  REQUEST("healed-lazy", PEER_HEALED, AT_KEY, .ver = VER, .healed.lazy = true);
  REQUEST("survey", PEER_SURVEY, AT_KEY, .ver = VER, .survey.target = {RECORD_MARK, ID});
  REQUEST("purge", PEER_PURGE, AT_KEY, .ver = VER,
          .purge = {.target = {RECORD_KEEP, ID}, .floor = OTHER});
  REQUEST("purge-upload-parts", PEER_PURGE, AT_KEY,
          .purge = {.target.type = RECORD_UPLOAD, .floor = OTHER, .ends_upload = true});
  REQUEST("purge-upload-named", PEER_PURGE, AT_KEY,
          .purge = {.target.type = RECORD_UPLOAD, .floor = OTHER, .upload_is_named = true});
  REQUEST("purge-bucket", PEER_PURGE, AT_BUCKET, .purge.target.type = RECORD_BUCKET);
}

Test(golden, requests_of_a_drive) {
  REQUEST("install-open", PEER_INSTALL);
  REQUEST("install-retire", PEER_INSTALL, .epoch = 5ull << EPOCH_TRANCHE_SHIFT | 6);
  REQUEST("tend-level", PEER_MAINTAIN, .maintain.op = MAINTAIN_LEVEL);
  REQUEST("tend-tidy", PEER_MAINTAIN, .maintain = {.op = MAINTAIN_GC, .keeps_chunks = true});
  REQUEST("tend-wipe", PEER_MAINTAIN, .maintain.op = MAINTAIN_WIPE);
  REQUEST("tend-join", PEER_MAINTAIN, .maintain = {.op = MAINTAIN_JOIN, .vote.floor = VER});
  REQUEST("tend-scrub-start", PEER_MAINTAIN,
          .maintain = {.op = MAINTAIN_SCRUB_START, .scrub_flags = SCRUB_CHUNKS | SCRUB_HURRIES});
  REQUEST(
      "tend-scrub-note", PEER_MAINTAIN,
      .maintain = {.op = MAINTAIN_SCRUB_NOTE,
                   .note = {.scrub_number = LARGE, .cursor = CURSOR, .rows = 77, .findings = 2}});
  REQUEST("tend-bandwidth", PEER_MAINTAIN,
          .maintain = {.op = MAINTAIN_BANDWIDTH, .bytes_per_second = LARGE});
  REQUEST("tend-arrive", PEER_MAINTAIN,
          .maintain = {.op = MAINTAIN_ARRIVE, .vote = {.floor = VER, .owes_compare = true}});
  REQUEST("tend-shed", PEER_MAINTAIN, .epoch = 5ull << EPOCH_TRANCHE_SHIFT,
          .maintain.op = MAINTAIN_EVICTED);
  REQUEST("tend-write-off", PEER_MAINTAIN, .maintain.op = MAINTAIN_WRITE_OFF);
  REQUEST("watch", PEER_WATCH, AT_BUCKET,
          .watch = {.page = {.list = WORK_INSTANCE, .slots = SLOTS, .cursor = CURSOR, .limit = 77},
                    .filled_instance = ID,
                    .frozen = VER,
                    .undecided_ms = LARGE});
  REQUEST("feed-list", PEER_FEED_LIST, .key = SLICE_LIT("hook"),
          .keys = {.cursor = CURSOR, .limit = 77});
  REQUEST("feed-ack", PEER_FEED_ACK, .key = SLICE_LIT("hook"), .ver = VER,
          .feed_ack.acks = SLICE_LIT("acks"));
}

Test(golden, replies) {
  REPLY("done", TO(PEER_DROP), .err = 0);
  REPLY("stale-epoch", TO(PEER_READ), .err = ERR_STALE_EPOCH, .epoch = 6);
  REPLY("survey-stale-epoch", TO(PEER_SURVEY), .err = ERR_STALE_EPOCH, .epoch = 6);
  REPLY("accept-stale-epoch", TO(PEER_ACCEPT), .err = ERR_STALE_EPOCH, .epoch = 6);
  REPLY("accepted", TO(PEER_ACCEPT), .serial = {LARGE, 8});
  REPLY("accept-superseded", TO(PEER_ACCEPT), .accept.superseded = true);
  REPLY("accept-killed", TO(PEER_ACCEPT), .accept = {.superseded = true, .killed = true});
  REPLY("accept-refused", TO(PEER_ACCEPT), .err = ERR_FLOOR, .highest = VER);
  REPLY("promised", TO(PEER_PROMISE), .serial = {LARGE, 8});
  REPLY("promise-refused", TO(PEER_PROMISE), .err = ERR_PROMISED, .highest = VER);
  REPLY("committed", TO(PEER_COMMIT), .serial = {LARGE, 8});
  REPLY("bucket-stored", TO(PEER_BUCKET), .serial = {LARGE, 8});
  REPLY("bucket-refused", TO(PEER_BUCKET), .err = ERR_PROMISED, .highest = VER);
  REPLY("verified", TO(PEER_VERIFY), .verify = {.more = true, .unit_next = 9, .bytes_read = LARGE});
  REPLY("verify-corrupt", TO(PEER_VERIFY), .err = ERR_CORRUPT,
        .verify = {.unit_next = 9, .bytes_read = LARGE});
  REPLY("surveyed", TO(PEER_SURVEY),
        .survey = {.found = SURVEY_QUIET | SURVEY_NAMED | SURVEY_OVER, .floor = VER});
  REPLY("survey-lacks", TO(PEER_SURVEY), .survey.found = SURVEY_LACKS | SURVEY_HAS_PARTS);
  REPLY("install-opened", TO(PEER_INSTALL), .install.opened = 6);
  REPLY("install-retired", TO(PEER_INSTALL, .epoch = 6),
        .install = {.intact = true, .highest = VER});
  REPLY("tend-more", TO(PEER_MAINTAIN), .maintain.more = true);
  REPLY("watch-more", TO(PEER_WATCH), .watch.more = true);
  REPLY("watch-undecided", TO(PEER_WATCH), .watch.undecided = true);
  REPLY("watch-frozen", TO(PEER_WATCH), .watch.frozen = true);
}

Test(golden, a_reply_with_units_and_a_body) {
  struct byte_writer w = {.max = LINE_BYTES_MAX};
  frame_put_reply(&w, &(struct frame_reply){UNITS, .body = SLICE_LIT("body")});
  assert_golden("units-and-body", &w);
  byte_writer_free(&w);
}

Test(golden, a_work_report) {
  const struct work_report report = {true, {{1, "a"}, {2, ""}, {3, ""}, {4, "b"}},
                                     5,    true,
                                     6,    {7, 8, 9},
                                     10,   11,
                                     1,    {{12, 13, 14, 15, 16, 17}}};
  struct byte_writer w = {.max = LINE_BYTES_MAX};
  work_report_put(&w, &report);
  assert_golden("work-report", &w);
  for (size_t len = 0; len <= w.len; len++) { /* Hosts up to 0.4.0 send none. */
    struct byte_reader r = byte_reader_of(slice_of(w.data, len));
    const struct work_report got = work_report_get(&r);
    cr_assert(got.heard == (len == w.len) && got.healed_ms == (got.heard ? 10 : 0));
    cr_assert_eq(got.scrubs[0].scheduled_ms, got.heard ? 17 : 0);
  }
  byte_writer_free(&w);
}
