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
#include "storage/protocol/mend.h"
#include "storage/protocol/usage.h"

#define DRIVE 0x0102
#define LINE_BYTES_MAX 512

/* clang-format off */
#define ID {{0xd1, [15] = 0xdf}}
#define VER {0x1112131415161718, 0x2122232425262728}
#define OTHER_BYTES SLICE_LIT("ABCDEFGHIJKLMNOP")
#define PROFILE {TECHNIQUE_CAUCHY, 4, 2, 65536}
#define LARGE 0x0a0b0c0d0e0f1011
#define KEY SLICE_LIT("key")
#define ROW SLICE_LIT("row")
#define CURSOR SLICE_LIT("cursor")
#define SLOTS SLICE_LIT("\x01\xff")
#define UNITS .unit_count = 2, .units = {{NULL, 10, 11}, {NULL, 12, 13}}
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
  struct frame_reply r = {.err = sent.err, .flags = sent.flags, .ver = sent.ver};
  frame_put_reply(&w, &r);
  assert_golden(name, &w);
  cr_assert_eq(frame_get_reply(slice_of(w.data, w.len), &r), 0);
  frame_put_reply(&again, &r);
  assert_golden(name, &again);
  byte_writer_free(&w);
  byte_writer_free(&again);
}

#define REQUEST(name, ...) request(name, (struct peer_request){.verb = __VA_ARGS__})
#define REPLY(name, to, ...) reply(name, to, (struct peer_reply){__VA_ARGS__})
#define TO(...) ((struct peer_request){.verb = __VA_ARGS__})

Test(golden, requests_of_a_key) {
  REQUEST("read", PEER_READ, AT_KEY);
  REQUEST("read-inline", PEER_READ, AT_KEY, .flags = PEER_WANT_INLINE);
  REQUEST("read-by-op", PEER_READ, AT_KEY, .flags = PEER_BY_OP, .data_id = ID);
  REQUEST("read-background", PEER_READ, AT_KEY, .mode = PEER_BACKGROUND);
  REQUEST("read-arriving", PEER_READ, .key = KEY,
          .epoch = 5ull << EPOCH_WAVE_SHIFT | EPOCH_ARRIVING | 6);
  REQUEST("stage", PEER_STAGE, AT_KEY, UNITS, .data_id = ID, .profile = PROFILE, .unit_first = 9);
  REQUEST("stage-background", PEER_STAGE, AT_KEY, UNITS, .data_id = ID, .profile = PROFILE,
          .mode = PEER_BACKGROUND);
  REQUEST("drop", PEER_DROP, AT_KEY, .data_id = ID, .profile = PROFILE);
  REQUEST("accept", PEER_ACCEPT, AT_KEY, .ver = VER, .row = ROW, UNITS, .data_id = ID,
          .profile = PROFILE);
  REQUEST("accept-segment", PEER_ACCEPT, AT_KEY, .row = ROW, UNITS, .flags = PEER_SEGMENT);
  REQUEST("accept-part", PEER_ACCEPT, AT_KEY, .row = ROW, .prefix = SLICE_LIT("upload"));
  REQUEST("accept-below", PEER_ACCEPT, AT_KEY, .ver = VER, .row = ROW, .flags = PEER_BELOW,
          .from = OTHER_BYTES);
  REQUEST("accept-background", PEER_ACCEPT, AT_KEY, .row = ROW, .mode = PEER_BACKGROUND);
  REQUEST("accept-import", PEER_ACCEPT, AT_KEY, .row = ROW, .mode = ACCEPT_IMPORT);
  REQUEST("promise", PEER_PROMISE, AT_KEY, .ver = VER);
  REQUEST("promise-background", PEER_PROMISE, AT_KEY, .ver = VER, .mode = PEER_BACKGROUND);
  REQUEST("commit", PEER_COMMIT, AT_KEY, .ver = VER, .missing = 0x21);
  REQUEST("commit-mark", PEER_COMMIT, AT_KEY, .ver = VER, .flags = PEER_MARK);
  REQUEST("commit-if-first", PEER_COMMIT, AT_KEY, .ver = VER, .mode = COMMIT_IF_FIRST);
  REQUEST("discard", PEER_DISCARD, AT_KEY, .ver = VER, .from = OTHER_BYTES);
  REQUEST("discard-upload", PEER_DISCARD, AT_KEY, .flags = PEER_OVER,
          .from = slice_of((uint8_t[16]){0}, 16));
  REQUEST("fetch", PEER_FETCH, AT_KEY, UNITS, .data_id = ID, .profile = PROFILE, .unit_first = 9);
  REQUEST("fetch-background", PEER_FETCH, AT_KEY, UNITS, .data_id = ID, .profile = PROFILE,
          .mode = PEER_BACKGROUND);
  REQUEST("list", PEER_LIST, AT_BUCKET, .from = KEY, .prefix = SLICE_LIT("p"),
          .delimiter = SLICE_LIT("/"), .limit = 77);
  REQUEST("list-after", PEER_LIST, AT_BUCKET, .flags = PEER_FROM_AFTER);
  REQUEST("list-versions", PEER_LIST, AT_BUCKET, .flags = PEER_VERSIONS, .ver = VER);
  REQUEST("bucket", PEER_BUCKET, AT_BUCKET, .ver = VER, .bucket_state = BUCKET_FROZEN);
}

Test(golden, requests_of_repair) {
  REQUEST("heal-list", PEER_HEAL_LIST, .from = CURSOR, .limit = 77);
  REQUEST("undecided", PEER_UNDECIDED, .from = CURSOR, .limit = 77, .age_ms = LARGE);
  REQUEST("look", PEER_LOOK, AT_KEY, .ver = VER, .mode = PLACE_KEEP | PLACE_MARK, .data_id = ID);
  REQUEST("look-inline", PEER_LOOK, AT_KEY, .ver = VER, .flags = PEER_WANT_INLINE);
  REQUEST("verify", PEER_VERIFY, AT_KEY, .ver = VER, .row = ROW, .unit_first = 9);
  REQUEST("verify-background", PEER_VERIFY, AT_KEY, .row = ROW, .mode = PEER_BACKGROUND);
  REQUEST("work-heal", PEER_WORK, .pool = 3, .mode = WORK_HEAL, .missing = 2, .prefix = SLOTS,
          .from = CURSOR, .limit = 77);
  REQUEST("work-purge", PEER_WORK, .mode = WORK_PURGE);
  REQUEST("work-all", PEER_WORK, .mode = WORK_ALL);
  REQUEST("work-home", PEER_WORK, AT_BUCKET, .mode = WORK_HOME);
  REQUEST("work-states", PEER_WORK, .mode = WORK_STATES, .bucket = ID);
  REQUEST("work-ends", PEER_WORK, .mode = WORK_ENDS);
  REQUEST("work-usage", PEER_WORK, .mode = WORK_USAGE, .row = SLICE_LIT("uuids"), .prefix = SLOTS,
          .limit = 1);
  REQUEST("state", PEER_STATE);
  REQUEST("healed", PEER_HEALED, AT_KEY, .ver = VER, .missing = 0x21);
  REQUEST("healed-mark", PEER_HEALED, AT_KEY, .ver = VER, .flags = PEER_MARK);
  REQUEST("healed-lazy", PEER_HEALED, AT_KEY, .ver = VER, .mode = HEALED_LAZY);
  REQUEST("survey", PEER_SURVEY, AT_KEY, .ver = VER, .mode = PLACE_MARK, .data_id = ID);
  REQUEST("purge", PEER_PURGE, AT_KEY, .ver = VER, .mode = PLACE_KEEP, .data_id = ID,
          .from = OTHER_BYTES);
  REQUEST("purge-upload-parts", PEER_PURGE, AT_KEY, .mode = PLACE_UPLOAD, .flags = PEER_OVER,
          .from = OTHER_BYTES);
  REQUEST("purge-upload-named", PEER_PURGE, AT_KEY, .mode = PLACE_UPLOAD, .limit = 1,
          .from = OTHER_BYTES);
  REQUEST("purge-bucket", PEER_PURGE, AT_BUCKET, .mode = PLACE_BUCKET);
}

Test(golden, requests_of_a_drive) {
  REQUEST("install-open", PEER_INSTALL);
  REQUEST("install-retire", PEER_INSTALL, .epoch = 5ull << EPOCH_WAVE_SHIFT | 6);
  REQUEST("tend-level", PEER_TEND, .mode = TEND_LEVEL);
  REQUEST("tend-tidy", PEER_TEND, .mode = TEND_TIDY, .limit = 1);
  REQUEST("tend-wipe", PEER_TEND, .mode = TEND_WIPE);
  REQUEST("tend-join", PEER_TEND, .mode = TEND_JOIN, .ver = VER);
  REQUEST("tend-scrub-start", PEER_TEND, .mode = TEND_SCRUB_START,
          .limit = SCRUB_CHUNKS | SCRUB_HURRIES);
  REQUEST("tend-scrub-note", PEER_TEND, .mode = TEND_SCRUB_NOTE, .age_ms = LARGE, .from = CURSOR,
          .limit = 77, .missing = 2);
  REQUEST("tend-bandwidth", PEER_TEND, .mode = TEND_BANDWIDTH, .age_ms = LARGE);
  REQUEST("tend-arrive", PEER_TEND, .mode = TEND_ARRIVE, .ver = VER, .limit = 1);
  REQUEST("tend-shed", PEER_TEND, .epoch = 5ull << EPOCH_WAVE_SHIFT, .mode = TEND_SHED);
  REQUEST("tend-write-off", PEER_TEND, .mode = TEND_WRITE_OFF);
  REQUEST("watch", PEER_WATCH, AT_BUCKET, .mode = WORK_HOME, .prefix = SLOTS, .from = CURSOR,
          .limit = 77, .data_id = ID, .ver = VER, .age_ms = LARGE);
}

Test(golden, replies) {
  REPLY("done", TO(PEER_DROP), .err = 0);
  REPLY("stale-epoch", TO(PEER_READ), .err = ERR_STALE_EPOCH, .ver.nonce = 6);
  REPLY("survey-stale-epoch", TO(PEER_SURVEY), .err = ERR_STALE_EPOCH, .ver.nonce = 6);
  REPLY("accept-stale-epoch", TO(PEER_ACCEPT), .err = ERR_STALE_EPOCH, .ver.nonce = 6);
  REPLY("accepted", TO(PEER_ACCEPT), .ver = {LARGE, 8});
  REPLY("accept-superseded", TO(PEER_ACCEPT), .flags = PEER_SUPERSEDED);
  REPLY("accept-killed", TO(PEER_ACCEPT), .flags = PEER_SUPERSEDED | PEER_KILLED);
  REPLY("accept-refused", TO(PEER_ACCEPT), .err = ERR_FLOOR, .ver = VER);
  REPLY("promised", TO(PEER_PROMISE), .ver = {LARGE, 8});
  REPLY("promise-refused", TO(PEER_PROMISE), .err = ERR_PROMISED, .ver = VER);
  REPLY("committed", TO(PEER_COMMIT), .ver = {LARGE, 8});
  REPLY("bucket-stored", TO(PEER_BUCKET), .ver = {LARGE, 8});
  REPLY("bucket-refused", TO(PEER_BUCKET), .err = ERR_PROMISED, .ver = VER);
  REPLY("verified", TO(PEER_VERIFY), .flags = PEER_MORE, .ver = {9, LARGE});
  REPLY("verify-corrupt", TO(PEER_VERIFY), .err = ERR_CORRUPT, .ver = {9, LARGE});
  REPLY("surveyed", TO(PEER_SURVEY), .flags = SURVEY_QUIET | SURVEY_NAMED | SURVEY_OVER,
        .ver = VER);
  REPLY("survey-lacks", TO(PEER_SURVEY), .flags = SURVEY_LACKS | SURVEY_HAS_PARTS);
  REPLY("install-opened", TO(PEER_INSTALL), .ver.nonce = 6);
  REPLY("install-retired", TO(PEER_INSTALL, .epoch = 6), .flags = INSTALL_INTACT, .ver = VER);
  REPLY("tend-more", TO(PEER_TEND), .flags = PEER_MORE);
  REPLY("watch-more", TO(PEER_WATCH), .flags = PEER_MORE);
  REPLY("watch-undecided", TO(PEER_WATCH), .flags = WATCH_UNDECIDED);
  REPLY("watch-frozen", TO(PEER_WATCH), .flags = WATCH_FROZEN);
}

Test(golden, a_reply_with_units_and_a_body) {
  struct byte_writer w = {.max = LINE_BYTES_MAX};
  frame_put_reply(&w, &(struct frame_reply){UNITS, .body = SLICE_LIT("body")});
  assert_golden("units-and-body", &w);
  byte_writer_free(&w);
}
