/* watch.c: see watch.h. One thing is under way at a time, and each step names the next. */
#include "server/replicate/watch.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/config.h"
#include "server/s3/meta/replication.h"
#include "server/s3/meta/settings_document.h"
#include "storage/object/doc/doc.h"
#include "storage/object/feed/feed.h"

#define ROUND_MS 2000
#define CHANGE_REST_MS 3 /* for each change that a round has read, since every host reads them */
#define SCAN_MS 4000
#define SCAN_REST 20 /* times as long as the round took */
#define STALE_MS 10000
#define PAGE 500

static struct env *env_of(const struct watch *w) {
  return w->s3->objects->env;
}

static void round_next(struct watch *w, void (*step)(struct watch *w)) {
  w->round.step = step;
  env_timer_start(env_of(w), &w->turn, 0);
}

static void records_free(struct s3_board_record *records, size_t count) {
  for (size_t i = 0; i < count; i++) s3_progress_free(&records[i].progress);
  free(records);
}

static void buckets_free(struct watched_list *list) {
  for (size_t i = 0; i < list->count; i++) s3_settings_unref(list->items[i].settings);
  free(list->items);
  *list = (struct watched_list){NULL, 0};
}

/* ---- the end of a round ---- */

/* A record that has not changed has no ETag of its own yet, and moves over from the board. */
static void round_publish(struct watch *w) {
  struct s3_board *b = w->board;
  pthread_mutex_lock(&b->lock);
  for (size_t i = 0; i < w->round.record_count; i++) {
    struct s3_board_record *now = &w->round.records[i], *old = s3_board_find(b, &now->key);
    if (!old || now->etag[0]) continue;
    *now = *old;
    old->progress = (struct s3_progress){0};
  }
  records_free(b->records, b->record_count);
  b->records = TAKE(w->round.records);
  b->record_count = w->round.record_count;
  memcpy(b->remotes, w->round.remotes, sizeof b->remotes);
  pthread_mutex_unlock(&b->lock);
  w->round.record_count = 0;
  if (!w->round.scans) return;
  buckets_free(&w->buckets);
  json_decref(w->plain);
  w->buckets = w->round.buckets;
  w->round.buckets = (struct watched_list){NULL, 0};
  w->plain = TAKE(w->round.plain);
  w->scan_due_ms = w->began_ms + MAX(SCAN_MS, SCAN_REST * (env_now_ms(env_of(w)) - w->began_ms));
  w->scan_due_ms = MIN(w->scan_due_ms, env_now_ms(env_of(w)) + 15 * SCAN_MS);
  w->scanned(w);
}

static void round_end(struct watch *w, int err) {
  uint64_t rest_ms = ROUND_MS;
  for (unsigned i = 0; i < w->round.remote; i++)
    rest_ms = MAX(rest_ms, CHANGE_REST_MS * MIN(w->round.remotes[i].waiting, FEED_WINDOW));
  if (err == 0) round_publish(w);
  records_free(w->round.records, w->round.record_count);
  buckets_free(&w->round.buckets);
  free(w->round.page);
  json_decref(w->round.plain);
  memset(&w->round, 0, sizeof w->round);
  w->busy = false;
  w->failed = err < 0;
  if (err == 0) w->good_ms = env_now_ms(env_of(w));
  for (struct list *link; (link = list_pop_front(&w->served));) {
    struct watch_wait *wait = container_of(link, struct watch_wait, link);
    wait->cb(wait, err);
  }
  env_timer_start(env_of(w), &w->turn, list_empty(&w->waiting) ? rest_ms : 0);
}

/* ---- the buckets ---- */

static void scan_step(struct watch *w);

static int scan_keep(struct watch *w, struct s3_settings *settings) {
  const struct bucket_info *bucket = &w->round.page[w->round.next++];
  struct watched_list *list = &w->round.buckets;
  char id[ID128_HEX_LEN + 1];
  id128_hex(&bucket->settings, id);
  if (!settings || !settings->replication)
    return json_object_set_new(w->round.plain, id, json_true()) < 0 ? -ENOMEM : 0;
  struct watched *items = reallocarray(list->items, list->count + 1, sizeof *items);
  if (!items) return -ENOMEM;
  list->items = items;
  items[list->count++] = (struct watched){*bucket, settings};
  settings->refs++;
  return 0;
}

static int watched_cmp(const void *name, const void *item) {
  return strcmp(name, ((const struct watched *)item)->bucket.name);
}

static const struct watched *watched_find(const struct watch *w, const struct bucket_info *bucket) {
  if (w->buckets.count == 0) return NULL;
  return bsearch(bucket->name, w->buckets.items, w->buckets.count, sizeof(struct watched),
                 watched_cmp);
}

/* A bucket with damaged settings takes no writes, and must not hide the others. */
static void scan_configured(void *arg, int err, struct s3_settings *settings) {
  struct watch *w = arg;
  const struct watched *old = watched_find(w, &w->round.page[w->round.next]);
  if (err == 0)
    err = scan_keep(w, settings);
  else if (old)
    err = scan_keep(w, old->settings);
  else if (err == ERR_CORRUPT || err == ERR_NO_SUCH_BUCKET)
    err = scan_keep(w, NULL);
  s3_settings_unref(settings);
  if (err < 0)
    round_end(w, err);
  else
    round_next(w, scan_step);
}

static void scan_listed(void *arg, int err, const struct bucket_info *buckets, unsigned count,
                        bool truncated) {
  struct watch *w = arg;
  if (err < 0) {
    round_end(w, err);
    return;
  }
  if (count) memcpy(w->round.page, buckets, count * sizeof *buckets);
  w->round.page_count = count;
  w->round.next = 0;
  w->round.more = truncated && count > 0;
  round_next(w, scan_step);
}

static void scan_step(struct watch *w) {
  int err = 0;
  while (err == 0 && w->round.next < w->round.page_count) {
    const struct bucket_info *bucket = &w->round.page[w->round.next];
    const struct watched *old = watched_find(w, bucket);
    char id[ID128_HEX_LEN + 1];
    id128_hex(&bucket->settings, id);
    if (old && id128_eq(&old->settings->id, &bucket->settings)) {
      err = scan_keep(w, old->settings);
    } else if (id128_is_zero(&bucket->settings) || json_object_get(w->plain, id)) {
      err = scan_keep(w, NULL);
    } else {
      s3_settings_get(w->s3, bucket, scan_configured, w);
      return;
    }
  }
  if (err < 0 || !w->round.more) {
    round_end(w, err);
    return;
  }
  const char *last = w->round.page_count ? w->round.page[w->round.page_count - 1].name : "";
  bucket_list(w->s3->objects, slice_str(last), SLICE_LIT(""), PAGE, scan_listed, w);
}

static void scan_begin(struct watch *w) {
  if (w->round.scans) {
    w->round.page = calloc(PAGE, sizeof *w->round.page);
    w->round.plain = json_object();
  }
  w->round.next = 0;
  w->round.more = true;
  if (w->round.page && w->round.plain)
    scan_step(w);
  else
    round_end(w, w->round.scans ? -ENOMEM : 0);
}

/* ---- the records ---- */

static void records_step(struct watch *w);

static void record_was_read(void *arg, int err, struct slice text, const char *etag) {
  struct watch *w = arg;
  struct s3_board_record *record = &w->round.records[w->round.next++];
  if (err == 0) snprintf(record->etag, sizeof record->etag, "%s", etag);
  if (err == 0) err = s3_progress_decode(text, &record->progress);
  if (err < 0 && err != ERR_NO_SUCH_KEY && err != ERR_CORRUPT)
    round_end(w, err);
  else
    round_next(w, records_step);
}

static void records_listed(void *arg, const struct object_list_result *r) {
  struct watch *w = arg;
  struct s3_board_record *all =
      r->err < 0
          ? NULL
          : reallocarray(w->round.records, w->round.record_count + r->count + 1, sizeof *all);
  if (!all) {
    round_end(w, r->err < 0 ? r->err : -ENOMEM);
    return;
  }
  w->round.records = all;
  for (const struct object_list_item *item = r->items; item < r->items + r->count; item++) {
    struct s3_board_record *record = &all[w->round.record_count++];
    *record = (struct s3_board_record){.etag = ""};
    memcpy(record->key.text, item->key.data, MIN(item->key.len, sizeof record->key.text - 1));
    const struct s3_board_record *old = s3_board_find(w->board, &record->key);
    record->etag[0] = old && slice_eq(item->etag, slice_str(old->etag)) ? 0 : '?';
  }
  w->round.more = r->truncated && r->count > 0;
  round_next(w, records_step);
}

static void records_step(struct watch *w) {
  const struct s3_board_record *all = w->round.records;
  const size_t count = w->round.record_count;
  struct object_list *list;
  int err = 0;
  while (w->round.next < count && !all[w->round.next].etag[0]) w->round.next++;
  if (w->round.next < count)
    err = doc_read_start(w->s3->objects, &replicate_set, slice_str(all[w->round.next].key.text),
                         record_was_read, w);
  else if (w->round.more)
    err = doc_list_start(w->s3->objects, &replicate_set, SLICE_LIT(""),
                         slice_str(count ? all[count - 1].key.text : ""), PAGE, records_listed, w,
                         &list);
  else
    scan_begin(w);
  if (err < 0) round_end(w, err);
}

/* ---- the feeds ---- */

static void feeds_step(struct watch *w);

static void feed_counted(void *arg, int err, const struct feed_backlog *backlog) {
  struct watch *w = arg;
  if (err < 0) {
    round_end(w, err);
    return;
  }
  const uint64_t oldest_ms = backlog->oldest_ms, asked_ms = w->round.asked_ms;
  const uint64_t through_ms = oldest_ms ? MIN(oldest_ms, asked_ms) : asked_ms;
  /* A change whose date is ahead may have been made at any time. */
  const bool ahead = s3_date_is_ahead(backlog->newest_ms, asked_ms);
  w->round.remotes[w->round.remote++] = (struct s3_board_remote){
      .waiting = backlog->count,
      .oldest_ms = oldest_ms,
      .through_ms = ahead ? 0 : through_ms,
      .none_ahead = !ahead && !backlog->gaps && backlog->count < FEED_WINDOW};
  round_next(w, feeds_step);
}

static void feeds_step(struct watch *w) {
  const struct config *config = w->s3->config;
  if (w->round.remote == config->remote_count) {
    w->round.more = true;
    records_step(w);
    return;
  }
  w->round.asked_ms = env_date_ms(env_of(w));
  const int err = feed_backlog_start(w->s3->objects,
                                     s3_remote_consumer(config->remotes[w->round.remote].name).text,
                                     NULL, feed_counted, w);
  if (err < 0) round_end(w, err);
}

static void watch_advance(struct env_timer *turn) {
  struct watch *w = container_of(turn, struct watch, turn);
  if (!w->busy) {
    w->busy = true;
    w->began_ms = env_now_ms(env_of(w));
    w->round.scans = !list_empty(&w->waiting) || w->began_ms >= w->scan_due_ms;
    w->round.step = feeds_step;
    list_splice_back(&w->served, &w->waiting);
  }
  if (w->stopping)
    round_end(w, ERR_SHUTDOWN);
  else if (object_layer_level(w->s3->objects) < LEVEL_HOLDERS)
    round_end(w, 0);
  else
    w->round.step(w);
}

void watch_start(struct watch *w) {
  list_init(&w->waiting);
  list_init(&w->served);
  w->turn.fire = watch_advance;
  w->good_ms = env_now_ms(env_of(w));
  env_timer_start(env_of(w), &w->turn, ROUND_MS / 4);
}

void watch_renew(struct watch *w, struct watch_wait *wait) {
  list_push_back(&w->waiting, &wait->link);
  if (!w->busy) env_timer_start(env_of(w), &w->turn, 0);
}

bool watch_is_stale(const struct watch *w) {
  return w->failed || (w->busy && env_now_ms(env_of(w)) > w->began_ms + STALE_MS);
}

uint64_t watch_stale_ms(const struct watch *w) {
  return watch_is_stale(w) ? env_now_ms(env_of(w)) - w->good_ms : 0;
}

bool watch_stop(struct watch *w) {
  w->stopping = true;
  if (w->busy || !list_empty(&w->waiting)) return false;
  env_timer_stop(env_of(w), &w->turn);
  buckets_free(&w->buckets);
  json_decref(TAKE(w->plain));
  pthread_mutex_lock(&w->board->lock);
  records_free(TAKE(w->board->records), w->board->record_count);
  w->board->record_count = 0;
  pthread_mutex_unlock(&w->board->lock);
  return true;
}
