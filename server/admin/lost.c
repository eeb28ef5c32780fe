/* lost.c: answers with what cannot be read. DELETE gives up what never can, and POST repairs the
 * records of buckets.
 *
 *   ask the drives -> the buckets' names -> the scan of all pools -> the searches of lost/
 *
 * An answer may end with `next`, which ?from= takes: the scan's position in hex. A search has a
 * number in the place of the pool. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/hex.h"
#include "server/admin/handlers.h"
#include "server/admin/lost/search.h"
#include "server/s3/meta/changes.h"
#include "server/s3/meta/settings_document.h"
#include "storage/maintain/lost/scan.h"

#define LOST_ANSWER_MS 2000
#define LOST_ANSWER_ENTRIES 2000
#define LOST_NEXT_BYTES_MAX (3 + WORK_CURSOR_BYTES_MAX)
#define STATUS_MS 500
#define STATUS_KEYS_MAX 10
#define DRIVE_SILENT "a drive has stopped answering; try again"

enum { SEARCH_UNDECIDED = 0xf0, SEARCH_BUCKETS, SEARCH_USERS, SEARCHES_OVER };
_Static_assert(SCAN_POOL_END >= SEARCHES_OVER, "no search follows a repair");

struct lost {
  struct worker *worker;
  struct http_request *req;
  struct state_poll *poll;
  bool serving[MAP_DRIVES_MAX];
  struct bucket_names buckets;
  json_t *entries;
  struct lost_scan scan; /* The searches share its position and its time. */
  struct lost_search search;
};

static void lost_name_buckets(void *arg, struct state_poll *c);
static void lost_scan(struct bucket_names *names, int err);
static void lost_scanned(struct lost_scan *scan, int err);
static void lost_search(struct lost *l);
static void lost_searched(struct lost_search *s, int err);
static void lost_finish(struct lost *l, const char *failure);

static void lost_add(struct lost_scan *scan, const struct loss *loss) {
  static const char *const states[] = {[LOSS_WAITING] = "waiting",
                                       [LOSS_FINAL] = "lost",
                                       [LOSS_FORGOTTEN] = "forgotten",
                                       [LOSS_OUTDATED] = "outdated",
                                       [LOSS_REPAIRED] = "mended"};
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
  if (loss->id[0]) json_object_set_new(entry, kinds[loss->kind], json_string(loss->id));
  if (loss->err < 0) json_object_set_new(entry, "error", json_string(err_words(loss->err)));
  json_array_append_new(container_of(scan, struct lost, scan)->entries, entry);
}

struct lost_note {
  struct s3_change change;
  void (*cb)(void *arg, int err, struct slice note);
  void *arg;
};

/* The deletion is for good, so that no copy elsewhere follows it. Settings that cannot be read may
 * be lost too, and must not keep the version from being given up. */
static void lost_configured(void *arg, int err, struct s3_settings *settings) {
  struct lost_note n = *(struct lost_note *)arg;
  _cleanup_(s3_note_free) struct s3_note note = {0};
  struct slice bytes = {0};
  free(arg);
  if (err < 0) {
    n.cb(n.arg, 0, bytes);
    return;
  }
  n.change.settings = settings;
  err = s3_change_note(&n.change, FEED_KILLED, &note, &bytes);
  s3_settings_unref(settings);
  n.cb(n.arg, err, bytes);
}

static void lost_note(struct lost_scan *scan, const struct bucket_info *bucket, struct slice key,
                      void (*cb)(void *arg, int err, struct slice note), void *arg) {
  struct s3 *s3 = &container_of(scan, struct lost, scan)->worker->s3;
  struct lost_note *n = malloc(sizeof *n);
  if (!n) {
    cb(arg, -ENOMEM, (struct slice){0});
    return;
  }
  *n = (struct lost_note){{s3, NULL, bucket, NULL, key, S3_EVENT_DELETE, "kofn:lost"}, cb, arg};
  s3_settings_get(s3, bucket, lost_configured, n);
}

void admin_lost(struct worker *w, struct http_request *req) {
  uint8_t from[LOST_NEXT_BYTES_MAX] = {MAP_POOL_SYSTEM}, hex[2 * sizeof from + 1];
  size_t len = 6;
  struct lost *l = NULL;
  int err = admin_param(req, "from", hex, sizeof hex, &len);
  if (err == 0) err = len < 6 ? ERR_INVALID : hex_decode(slice_of(hex, len), from, len / 2);
  if (err < 0 && err != ERR_NOT_FOUND)
    admin_answer_words(req, 400, "`from` is the `next` of an earlier answer");
  else if (object_layer_level(&w->objects) < LEVEL_REPAIR)
    admin_answer_words(req, 409, "this works once every host has been seen to run this release");
  else if (!(l = malloc(sizeof *l)))
    admin_answer_words(req, 503, "out of memory");
  if (!l) return;
  const bool repairs = req->method == HTTP_M_POST, forgets = req->method == HTTP_M_DELETE;
  *l = (struct lost){w, req, .entries = json_array()};
  l->scan = (struct lost_scan){
      .buckets = &l->buckets,
      .action = repairs   ? SCAN_REPAIR
                : forgets ? SCAN_FORGET
                          : SCAN_LIST,
      .losses_max = LOST_ANSWER_ENTRIES,
      .found = lost_add,
      .note = lost_note,
      .done = lost_scanned,
      .at = {from[0], repairs ? SCAN_BUCKETS : load_be16(from + 1), len / 2 - 3}};
  memcpy(l->scan.at.cursor, from + 3, l->scan.at.cursor_len);
  if (state_poll_start(&w->objects, POLL_PROBING, lost_name_buckets, l) < 0)
    lost_finish(l, "out of memory");
}

static void lost_name_buckets(void *arg, struct state_poll *c) {
  struct lost *l = arg;
  l->scan.poll = l->poll = c;
  for (unsigned d = 0; d < c->map->drive_count; d++) l->serving[d] = state_poll_votes(c, d);
  bucket_names_load(&l->buckets, c->o, l->serving, lost_scan);
}

static void lost_scan(struct bucket_names *names, int err) {
  struct lost *l = container_of(names, struct lost, buckets);
  l->scan.until_ms = env_now_ms(l->worker->objects.env) + LOST_ANSWER_MS;
  if (err < 0)
    lost_finish(l, "the buckets cannot be listed now; try again");
  else if (lost_scan_start(&l->scan) < 0)
    lost_finish(l, "out of memory");
}

static void lost_scanned(struct lost_scan *scan, int err) {
  struct lost *l = container_of(scan, struct lost, scan);
  if (err < 0) {
    lost_finish(l, err == ERR_PEER_DOWN ? DRIVE_SILENT : err_words(err));
  } else if (scan->at.pool < l->poll->map->pool_count) {
    lost_finish(l, NULL);
  } else {
    scan->at.pool = MAX(scan->at.pool, (unsigned)SEARCH_UNDECIDED);
    lost_search(l);
  }
}

static void lost_search(struct lost *l) {
  static void (*const searches[])(struct lost_search *) = {lost_search_undecided,
                                                           lost_search_buckets, lost_search_users};
  const struct scan_position *at = &l->scan.at;
  if (at->pool >= SEARCHES_OVER || env_now_ms(l->worker->objects.env) > l->scan.until_ms ||
      json_array_size(l->entries) >= LOST_ANSWER_ENTRIES) {
    lost_finish(l, NULL);
    return;
  }
  l->search = (struct lost_search){
      l->worker,        l->poll,       &l->buckets,        l->entries,
      l->scan.until_ms, lost_searched, .drive = at->drive, .cursor_len = at->cursor_len};
  memcpy(l->search.cursor, at->cursor, at->cursor_len);
  searches[at->pool - SEARCH_UNDECIDED](&l->search);
}

static void lost_searched(struct lost_search *s, int err) {
  struct lost *l = container_of(s, struct lost, search);
  struct scan_position *at = &l->scan.at;
  at->drive = s->more ? s->drive : 0;
  at->cursor_len = s->more ? s->cursor_len : 0;
  memcpy(at->cursor, s->cursor, at->cursor_len);
  at->pool += !s->more;
  if (at->pool == SEARCH_BUCKETS && l->scan.action == SCAN_FORGET) at->pool = SEARCHES_OVER;
  if (err < 0 || s->more)
    lost_finish(l, err < 0 ? DRIVE_SILENT : NULL);
  else
    lost_search(l);
}

static void lost_finish(struct lost *l, const char *failure) {
  const struct scan_position *at = &l->scan.at;
  uint8_t next[LOST_NEXT_BYTES_MAX] = {(uint8_t)at->pool};
  char hex[2 * sizeof next + 1];
  store_be16(next + 1, (uint16_t)at->drive);
  memcpy(next + 3, at->cursor, at->cursor_len);
  hex_encode(next, 3 + at->cursor_len, hex);
  if (failure)
    admin_answer_words(l->req, 503, failure);
  else
    admin_answer_json(
        l->req, 200,
        json_pack("{s:O, s:i, s:i, s:i, s:s*}", "entries", l->entries, "partitions_not_heard",
                  (int)l->scan.partitions_unread, "partitions", (int)partition_count,
                  "record_partitions_unread", (int)lost_record_partitions(l->poll), "next",
                  at->pool < SEARCHES_OVER ? hex : NULL));
  json_decref(l->entries);
  bucket_names_close(&l->buckets);
  state_poll_close(l->poll);
  free(l);
}

/* ---- the status ---- */

struct status_search {
  struct lost_search search;
  struct http_request *req;
  json_t *doc;
};

static void status_searched(struct lost_search *s, int err) {
  struct status_search *op = container_of(s, struct status_search, search);
  const bool more = err < 0 || s->more || json_array_size(s->entries) > STATUS_KEYS_MAX;
  while (json_array_remove(s->entries, STATUS_KEYS_MAX) == 0) continue;
  json_object_set_new(op->doc, "undecided",
                      json_pack("{s:o, s:b}", "keys", s->entries, "truncated", more));
  admin_answer_json(op->req, 200, op->doc);
  free(op);
}

void admin_answer_with_undecided(struct worker *w, struct http_request *req,
                                 const struct state_poll *c, json_t *status) {
  struct status_search *op = malloc(sizeof *op);
  if (!op) {
    admin_answer_json(req, 200, status);
    return;
  }
  *op = (struct status_search){.req = req, .doc = status};
  op->search = (struct lost_search){.worker = w,
                                    .poll = c,
                                    .entries = json_array(),
                                    .until_ms = env_now_ms(c->o->env) + STATUS_MS,
                                    .done = status_searched};
  lost_search_undecided(&op->search);
}
