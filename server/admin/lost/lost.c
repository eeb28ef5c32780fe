/* lost.c: answers with what cannot be read. DELETE gives up what never can, and POST repairs the
 * records of buckets.
 *
 *   ask the drives -> the buckets' names -> the scan of all pools -> the searches of search.h
 *
 * An answer may end with `next`, which ?from= takes: the scan's position in hex. A search has a
 * number in the place of the pool. */
#include "config/base/hex.h"
#include "server/admin/lost/handlers.h"
#include "server/admin/lost/search.h"
#include "server/admin/request/broadcast.h"
#include "server/replicate/state/damage.h"
#include "server/s3/authorize/closed.h"
#include "server/s3/meta/changes.h"
#include "server/s3/meta/settings_document.h"

#define LOST_ANSWER_MS 2000
#define LOST_ANSWER_ENTRIES 2000
#define LOST_NEXT_BYTES_MAX (3 + WORK_CURSOR_BYTES_MAX)
#define STATUS_MS 500
#define STATUS_KEYS_MAX 10
#define DRIVE_SILENT "a drive has stopped answering; try again"

enum { SEARCH_UNDECIDED = 0xf0, SEARCH_BUCKETS, SEARCH_USERS, SEARCHES_OVER };
static_assert(SCAN_POOL_END >= SEARCHES_OVER, "no search follows a repair");

static void lost_add(struct lost_scan *scan, const struct loss *loss) {
  static const char *const states[] = {[LOSS_WAITING] = "waiting",   [LOSS_DAMAGED] = "damaged",
                                       [LOSS_FINAL] = "lost",        [LOSS_FORGOTTEN] = "forgotten",
                                       [LOSS_OUTDATED] = "outdated", [LOSS_REPAIRED] = "mended"};
  static const char *const kinds[] = {[LOSS_VERSION] = "version",
                                      [LOSS_UPLOAD] = "upload",
                                      [LOSS_SETTINGS] = "settings",
                                      [LOSS_RECORD] = "record"};
  json_t *entry;
  if (loss->kind == LOSS_SETTINGS || loss->kind == LOSS_RECORD) {
    entry = json_pack("{s:s, s:s, s:b, s:s}", "bucket", loss->bucket, "key", "", kinds[loss->kind],
                      true, "state", states[loss->state]);
  } else {
    entry = lost_entry(loss->bucket, loss->key, states[loss->state]);
    json_object_set_new(entry, "size", json_integer((json_int_t)loss->size));
  }
  if (loss->kind == LOSS_SETTINGS && loss->state == LOSS_FORGOTTEN)
    json_object_set_new(entry, "closed", json_true());
  if (loss->id[0]) json_object_set_new(entry, kinds[loss->kind], json_string(loss->id));
  if (loss->err < 0) json_object_set_new(entry, "error", json_string(err_words(loss->err)));
  json_array_append_new(container_of(scan, struct lost_search, scan)->entries, entry);
}

/* Webhooks hear of a permanent deletion, but no remote does. Settings that cannot be read may
 * be lost too, and must not keep the version from being given up. */
static _waits_ int lost_note(struct lost_scan *scan, const struct bucket_info *bucket,
                             struct slice key, struct byte_writer *ret) {
  struct s3 *s3 = &container_of(scan, struct lost_search, scan)->worker->s3;
  _cleanup_(s3_settings_unrefp) struct s3_settings *settings = nullptr;
  _cleanup_(byte_writer_free) struct byte_writer note = {0};
  struct slice bytes = {0};
  if (await_settings(s3, bucket, &settings) < 0) return 0;
  struct s3_settings local = *settings;
  local.replication = nullptr;
  const struct s3_change change = {s3, nullptr, bucket, &local, key, S3_EVENT_DELETE, "kofn:lost"};
  const int err = s3_change_note(&change, FEED_KILLED, &note, &bytes);
  if (bytes.len) put_bytes(ret, bytes);
  return ret->failed ? -ENOMEM : err;
}

static bool position_read(const struct http_request *req, struct scan_position *at) {
  uint8_t from[LOST_NEXT_BYTES_MAX];
  size_t len = 0;
  const int err = admin_param_hex(req, "from", from, sizeof from, &len);
  if (len < 3) return err == ERR_NOT_FOUND;
  *at = (struct scan_position){from[0], load_be16(from + 1)};
  scan_position_set_cursor(at, slice_of(from + 3, len - 3));
  return true;
}

/* Returns NULL after the last search. */
static json_t *position_json(const struct scan_position *at) {
  uint8_t next[LOST_NEXT_BYTES_MAX] = {(uint8_t)at->pool};
  char hex[2 * sizeof next + 1];
  store_be16(next + 1, (uint16_t)at->drive);
  memcpy(next + 3, at->cursor, at->cursor_len);
  hex_encode(next, 3 + at->cursor_len, hex);
  return at->pool < SEARCHES_OVER ? alloc_checked(json_string(hex)) : nullptr;
}

static void search_set_poll(struct lost_search *s, const struct state_poll *poll) {
  s->scan.poll = poll;
  for (unsigned d = 0; d < poll->map->drive_count; d++) s->votes[d] = state_poll_votes(poll, d);
}

static _waits_ int searches_run(struct lost_search *s) {
  static int (*const searches[])(struct lost_search *) = {lost_search_undecided,
                                                          lost_search_buckets, lost_search_users};
  struct scan_position *at = &s->scan.at;
  at->pool = MAX(at->pool, (unsigned)SEARCH_UNDECIDED);
  while (at->pool < SEARCHES_OVER && env_now_ms(fiber_env()) <= s->scan.until_ms &&
         json_array_size(s->entries) < LOST_ANSWER_ENTRIES) {
    const int result = searches[at->pool - SEARCH_UNDECIDED](s);
    if (result != 0) return result;
    /* A missing record cannot be given up. */
    *at = (struct scan_position){s->scan.action == SCAN_FORGET ? SEARCHES_OVER : at->pool + 1};
  }
  return 0;
}

_waits_ struct admin_reply admin_lost(struct worker *w, struct http_request *req) {
  _cleanup_(bucket_names_close) struct bucket_names buckets = {0};
  json_auto_t *entries = alloc_checked(json_array());
  struct lost_search s = {w, entries};
  s.scan = (struct lost_scan){.buckets = &buckets,
                              .action = req->method == HTTP_M_POST     ? SCAN_REPAIR
                                        : req->method == HTTP_M_DELETE ? SCAN_FORGET
                                                                       : SCAN_LIST,
                              .losses_max = LOST_ANSWER_ENTRIES,
                              .found = lost_add,
                              .note = lost_note,
                              .substitute = s3_closed_settings,
                              .at.pool = MAP_POOL_SYSTEM};
  if (!position_read(req, &s.scan.at))
    return admin_message(400, "`from` must be the `next` value of an earlier response");
  if (s.scan.action == SCAN_REPAIR) s.scan.at.drive = SCAN_BUCKETS;
  if (s.scan.action == SCAN_FORGET && damage_record(&w->s3) < 0 && admin_damage_announce(w) < 0)
    return admin_error(503, ERR_SLOW_DOWN);

  _cleanup_(state_poll_closep) struct state_poll *poll = state_poll_take(&w->objects, POLL_PROBING);
  search_set_poll(&s, poll);
  if (bucket_names_read(&buckets, &w->objects, s.votes) < 0)
    return admin_message(503, "the buckets cannot be listed now; try again");
  s.scan.until_ms = env_now_ms(fiber_env()) + LOST_ANSWER_MS;
  const int err = lost_scan_run(&s.scan);
  if (err < 0)
    return err == ERR_PEER_DOWN ? admin_message(503, DRIVE_SILENT) : admin_error(503, err);
  if (s.scan.at.pool >= poll->map->pool_count && searches_run(&s) < 0)
    return admin_message(503, DRIVE_SILENT);
  return admin_json(
      200, json_pack("{s:O, s:i, s:i, s:i, s:o*}", "entries", entries, "partitions_not_heard",
                     (int)s.scan.partitions_unread, "partitions", (int)partition_count,
                     "record_partitions_unread", (int)lost_record_partitions(poll), "next",
                     position_json(&s.scan.at)));
}

_waits_ json_t *admin_undecided_json(struct worker *w, const struct state_poll *poll) {
  struct lost_search s = {w, json_array(), .scan.until_ms = env_now_ms(fiber_env()) + STATUS_MS};
  search_set_poll(&s, poll);
  const bool more = lost_search_undecided(&s) != 0 || json_array_size(s.entries) > STATUS_KEYS_MAX;
  while (json_array_remove(s.entries, STATUS_KEYS_MAX) == 0) continue;
  return json_pack("{s:o, s:b}", "keys", s.entries, "truncated", more);
}
