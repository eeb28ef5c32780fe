/* watch.c: see watch.h. */
#include "server/replicate/watch.h"

#include <jansson.h>

#include "config/config.h"
#include "config/util/site_mutant.h"
#include "server/catalog/model.h"
#include "server/replicate/backup.h"
#include "server/replicate/state/restore_record.h"
#include "server/s3/meta/import.h"
#include "server/s3/meta/replication.h"
#include "server/s3/meta/settings_document.h"
#include "storage/object/bucket/row.h"
#include "storage/object/feed/feed.h"
#include "storage/object/origin.h"
#include "storage/protocol/instance.h"

#define ROUND_MS 2000
#define CHANGE_PAUSE_MS 3 /* for each change that a round has read, since every host reads them */
#define RULES_EVERY_MS 4000
#define RULES_PAUSE_FACTOR 20 /* times as long as the round took */
#define RULES_PAUSE_MS_MAX 60000
#define STALE_MS 10000
#define PUBLISH_WAIT_MS 3000
#define HASH_BATCH 10000 /* failed keys that a host lists between two pauses */
#define HASH_PAUSE_MS 500
#define PAGE 500

/* ---- the feeds ---- */

static void backlog_counted(void *wait, int err, const struct feed_backlog *backlog) {
  if (err == 0) *(struct feed_backlog *)((struct fiber_wait *)wait)->result = *backlog;
  fiber_done(wait, err);
}

_waits_ int watch_read_backlog(struct object_layer *o, const char *consumer,
                               struct s3_board_remote *ret, uint64_t *ret_generation) {
  const uint64_t asked_ms = env_date_ms(o->env);
  struct feed_backlog backlog;
  struct fiber_wait wait = FIBER_WAIT(&backlog);
  feed_backlog_start(o, consumer, backlog_counted, &wait);
  const int err = fiber_await(&wait, 0);
  if (err < 0) return err;
  /* A change whose date is ahead may have been made at any time. */
  const bool ahead = s3_date_is_ahead(backlog.newest_ms, asked_ms);
  *ret = (struct s3_board_remote){
      .waiting = backlog.count,
      .oldest_ms = backlog.oldest_ms,
      .newest_ms = backlog.newest_ms,
      .through_ms = ahead ? 0 : time_earlier(backlog.oldest_ms, asked_ms),
      .none_ahead = !ahead && !backlog.gaps && backlog.count < FEED_WINDOW};
  *ret_generation = SITE_MUTANT(generation_frozen) ? 1 : backlog.generation;
  if (SITE_MUTANT(generation_unknown)) *ret_generation = 0;
  return 0;
}

_waits_ uint64_t watch_read_generation(struct object_layer *o, const char *remote) {
  uint64_t generation = 0;
  watch_read_backlog(o, s3_remote_consumer(remote).text, &(struct s3_board_remote){0}, &generation);
  return generation;
}

/* ---- the records ---- */

static void records_add(struct watched_records *list, struct watched_record *r) {
  list->items = alloc_checked(reallocarray(list->items, list->count + 1, sizeof(void *)));
  list->items[list->count++] = r;
  r->refs++;
}

static void records_share(struct watched_records *list, const struct watched_records *from) {
  for (size_t i = 0; i < from->count; i++) records_add(list, from->items[i]);
}

static void records_free(struct watched_records *list) {
  while (list->count) {
    struct watched_record *r = list->items[--list->count];
    if (--r->refs) continue;
    if (--r->failures->refs == 0) {
      failure_page_free(&r->failures->first);
      byte_writer_free(&r->failures->hashes);
      free(r->failures);
    }
    free(r);
  }
  free(TAKE(list->items));
}

static int record_cmp(const void *key, const void *item) {
  return slice_cmp(*(const struct slice *)key,
                   slice_str((*(struct watched_record *const *)item)->key.text));
}

static struct watched_record *record_find(const struct watch *w, struct slice key) {
  struct watched_record **found = nullptr;
  if (w->records.count)
    found = bsearch(&key, w->records.items, w->records.count, sizeof(void *), record_cmp);
  return found ? *found : nullptr;
}

const struct watched_record *watch_record(const struct watch *w, struct s3_target_key key) {
  static struct watched_failures no_failures;
  static const struct watched_record none = {.failures = &no_failures};
  const struct watched_record *found = record_find(w, slice_str(key.text));
  return found ? found : &none;
}

/* A row changes before its record, and is read after it. So a complete page is the newer count. */
uint64_t watched_failure_count(const struct watched_record *r) {
  const struct watched_failures *f = r->failures;
  return f->first.more ? r->record.failed.count : f->first.count;
}

/* The stored record names an unfinished restore until the catalog's next round. */
static _waits_ void catalog_load(struct object_layer *o, struct watched_record *r,
                                 struct slice text) {
  json_auto_t *restore = nullptr;
  r->catalog = catalog_record_decode(text);
  r->follows_restore = strcmp(r->catalog.error, RESTORE_UNFINISHED) == 0;
  if (r->follows_restore && restore_record_read(o, &restore) == 0 &&
      !json_object_get(restore, "unfinished"))
    r->catalog = (struct catalog_record){r->catalog.content_hash, r->catalog.copied_ms};
}

/* A record that is gone or damaged stays zero. `old` is its earlier state, or NULL. */
static _waits_ int record_read(struct object_layer *o, struct watched_record *r,
                               const struct watched_record *old) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  _cleanup_(failure_page_free) struct failure_page named = {0};
  const struct slice key = slice_str(r->key.text);
  const int err = await_doc_read(o, &record_docs, key, &doc);
  memcpy(r->etag, doc.etag, sizeof r->etag);
  if (err == 0 && slice_starts_with(key, SLICE_LIT(RECORD_CATALOG)))
    catalog_load(o, r, doc.text);
  else if (err == 0 && slice_starts_with(key, SLICE_LIT(RECORD_POINT)))
    r->point = point_record_decode(doc.text);
  else if (err == 0 && slice_starts_with(key, SLICE_LIT(RECORD_GATE)))
    r->gate = site_gate_decode(doc.text);
  else if (err == 0)
    record_from_doc(&doc, &r->record, &named);
  if (err == 0 && old && id128_eq(&old->record.failed.rows, &r->record.failed.rows) &&
      old->record.failed.count == r->record.failed.count &&
      old->record.failed.generation == r->record.failed.generation) {
    r->failures = old->failures;
    r->failures->refs++;
    return 0;
  }
  struct watched_failures *f = r->failures = xcalloc(1, sizeof *f);
  *f = (struct watched_failures){1, .hashes = {.max = SIZE_MAX / 2}};
  if (r->record.failed.count)
    return rows_read_page(o, &r->record.failed.rows, SLICE_LIT(""), RECORD_NAMES_MAX, &f->first);
  return err == ERR_NO_SUCH_KEY || err == ERR_CORRUPT ? 0 : err;
}

static _waits_ int records_read(struct watch *w, struct watched_records *list) {
  _cleanup_(iter_free) struct iter it = {w->s3->objects, .set = &record_docs, .page_items = PAGE};
  for (const struct object_list_item *item; (item = iter_next_object(&it));) {
    struct watched_record *old = record_find(w, item->key);
    if (old && !old->follows_restore && slice_eq(item->etag, slice_str(old->etag))) {
      records_add(list, old);
      continue;
    }
    struct watched_record *r = xcalloc(1, sizeof *r);
    memcpy(r->key.text, item->key.data, MIN(item->key.len, sizeof r->key.text - 1));
    records_add(list, r);
    const int err = record_read(it.o, r, old);
    if (err < 0) return err;
    if (!r->etag[0]) list->generation = 0;
  }
  return it.err;
}

/* ---- the rules ---- */

static void buckets_free(struct watched_buckets *list) {
  while (list->count) s3_settings_unref(list->items[--list->count].settings);
  free(TAKE(list->items));
  json_decref(TAKE(list->plain));
  json_decref(TAKE(list->plans));
  json_decref(TAKE(list->uncopied));
  free(TAKE(list->pending));
  list->pending_count = 0;
}

static int bucket_cmp(const void *name, const void *item) {
  return strcmp(name, ((const struct watched *)item)->bucket.name);
}

/* Reads the settings only if they are new. A bucket with damaged settings takes no writes, and must
 * not hide the others. */
static _waits_ int bucket_add(struct watch *w, const struct bucket_info *bucket,
                              struct watched_buckets *list) {
  const struct watched_buckets *known = &w->buckets;
  const struct watched *old =
      known->count ? bsearch(bucket->name, known->items, known->count, sizeof *old, bucket_cmp)
                   : nullptr;
  const bool same = old && id128_eq(&old->settings->id, &bucket->settings);
  struct s3_settings *read = nullptr;
  char id[ID128_HEX_LEN + 1];
  id128_hex(&bucket->settings, id);
  if (id128_is_zero(&bucket->settings)) return 0;
  const int err =
      same || json_object_get(known->plain, id) ? 0 : await_settings(w->s3, bucket, &read);
  if (err < 0 && !old && err != ERR_CORRUPT && err != ERR_NO_SUCH_BUCKET) return err;
  if (err < 0) list->generation = 0;
  struct s3_settings *settings = old && (same || err < 0) ? old->settings : read;
  if (settings && settings->replication) {
    list->items = alloc_checked(reallocarray(list->items, list->count + 1, sizeof *list->items));
    list->items[list->count++] = (struct watched){*bucket, settings};
    settings->refs++;
  } else {
    json_object_set_new(list->plain, id, json_true());
  }
  s3_settings_unref(read);
  return 0;
}

/* Notes which copies a bucket lacks. Another site's backup needs none, as replicas stay here. */
static void gaps_add(const struct bucket_info *bucket, const struct s3_replication *rules,
                     struct watched_buckets *list) {
  const char *remote;
  json_t *plan;
  bool copied = false;
  if (s3_is_backup_id(bucket->owner)) return;
  for (unsigned i = 0; rules && i < rules->target_count; i++) copied |= rules->targets[i].enabled;
  if (!copied) json_array_append_new(list->uncopied, json_string(bucket->name));
  json_object_foreach(list->plans, remote, plan) {
    if (s3_replication_backup_find(rules, remote)) continue;
    list->pending =
        alloc_checked(reallocarray(list->pending, list->pending_count + 1, sizeof *list->pending));
    list->pending[list->pending_count++] = (struct watched_pending){
        {*bucket}, backup_target(remote, text_of(plan, "bucket_prefix"), bucket, false)};
  }
}

static _waits_ int buckets_read(struct watch *w, uint64_t generation) {
  _cleanup_(iter_free) struct iter it = {w->s3->objects, .page_items = PAGE};
  struct watched_buckets list = {
      .plain = json_object(), .uncopied = json_array(), .generation = generation};
  it.err = backup_plans_read(it.o, &list.plans);
  for (const struct bucket_info *bucket; (bucket = iter_next_bucket(&it));) {
    const size_t at = list.count;
    it.err = bucket_add(w, bucket, &list);
    gaps_add(bucket, list.count > at ? list.items[at].settings->replication : nullptr, &list);
  }
  buckets_free(it.err < 0 ? &list : &w->buckets);
  if (it.err == 0) w->buckets = list;
  return it.err;
}

/* ---- the board ---- */

/* A GET must not wait for a row, so every host keeps the hash of each failed key. */
static _waits_ void hashes_load(struct object_layer *o, const struct watched_record *r) {
  _cleanup_(rows_iter_free) struct rows_iter it = {o, r->record.failed.rows};
  struct watched_failures *f = r->failures;
  if (!f->first.more) {
    for (unsigned i = 0; i < f->first.count; i++)
      put_u64(&f->hashes, s3_key_hash(f->first.items[i].key));
  } else {
    f->hashes.len = 0;
    for (struct slice key; !f->hashes.failed && rows_next(&it, &key);) {
      put_u64(&f->hashes, s3_key_hash(key));
      if (f->hashes.len / S3_KEY_HASH_BYTES % HASH_BATCH == 0) fiber_sleep(HASH_PAUSE_MS);
    }
  }
  f->complete = it.list.err == 0 && !f->hashes.failed;
}

static int hashes_sort(void *arg) {
  struct byte_writer *hashes = arg;
  qsort(hashes->data, hashes->len / S3_KEY_HASH_BYTES, S3_KEY_HASH_BYTES, s3_key_hash_cmp);
  return 0;
}

/* Takes `records` over. */
static void board_replace(struct watch *w, const struct s3_board_remote *feeds,
                          struct watched_records records) {
  struct s3_board *b = w->s3->board;
  struct s3_board_record *all = records.count ? xcalloc(records.count, sizeof *all) : nullptr;
  for (size_t i = 0; i < records.count; i++) {
    const struct record *r = &records.items[i]->record;
    const struct watched_failures *f = records.items[i]->failures;
    all[i] = (struct s3_board_record){records.items[i]->key, r->rules_ms, r->since_ms, r->scan};
    if (f->complete) all[i].failed = slice_of(f->hashes.data, f->hashes.len);
    all[i].lacks_failed = !f->complete;
  }
  pthread_mutex_lock(&b->lock);
  free(b->records);
  b->records = all;
  b->record_count = records.count;
  memcpy(b->remotes, feeds, sizeof b->remotes);
  pthread_mutex_unlock(&b->lock);
  records_free(&w->published);
  w->published = records;
}

/* Publishes the last round. With many failed keys, further rounds pass meanwhile. */
static _waits_ void board_publish(void *arg) {
  struct watch *w = arg;
  struct s3_board_remote feeds[CONFIG_REMOTES_MAX];
  struct watched_records records = {0};
  memcpy(feeds, w->feeds, sizeof feeds);
  records_share(&records, &w->records);
  for (size_t i = 0; i < records.count; i++) {
    struct watched_failures *f = records.items[i]->failures;
    if (f->complete) continue;
    hashes_load(w->s3->objects, records.items[i]);
    if (f->complete && f->hashes.len) await_work(hashes_sort, &f->hashes, f->hashes.len);
  }
  board_replace(w, feeds, records);
}

/* ---- rounds ---- */

static bool is_current(uint64_t read_at, uint64_t generation) {
  return generation && read_at == generation;
}

static _waits_ int round_run(struct watch *w, bool with_rules) {
  const struct config *config = w->s3->config;
  struct s3_board_remote feeds[CONFIG_REMOTES_MAX] = {0};
  uint64_t generation = 0;
  int err = 0;
  for (unsigned i = 0; err == 0 && i < config->remote_count; i++)
    err = watch_read_backlog(w->s3->objects, s3_remote_consumer(config->remotes[i].name).text,
                             &feeds[i], &generation);
  if (err < 0) return err;
  struct watched_records records = {.generation = generation};
  if (is_current(w->records.generation, generation)) {
    records_share(&records, &w->records);
  } else {
    w->buckets.generation = 0; /* A record may be pruned only by rules that were read after it. */
    err = records_read(w, &records);
  }
  /* A cluster that has never replicated need not read its buckets. */
  with_rules &= records.count || !watch_is_unused(w);
  if (err == 0 && with_rules && !is_current(w->buckets.generation, generation))
    err = buckets_read(w, generation);
  records_free(err < 0 ? &records : &w->records);
  if (err < 0) return err;
  w->records = records;
  memcpy(w->feeds, feeds, sizeof feeds);
  if (with_rules) w->rules_read(w);
  if (w->publisher.count) return 0;
  fiber_spawn(&w->publisher, 1, board_publish, w);
  if (w->publisher.count) fiber_cond_wait(&w->publisher.member_ended, PUBLISH_WAIT_MS);
  return 0;
}

static _waits_ void watch_run(void *arg) {
  origin_set_background(true);
  struct watch *w = arg;
  uint64_t pause_ms = ROUND_MS / 4, rules_due_ms = 0;
  while (fiber_cond_wait(&w->wake, w->refresh_wanted ? 0 : pause_ms) != ERR_CANCELLED) {
    w->began_ms = env_now_ms(fiber_env());
    const bool with_rules = w->refresh_wanted || w->began_ms >= rules_due_ms;
    if (w->refresh_wanted) w->records.generation = w->buckets.generation = 0;
    w->refresh_wanted = false;
    w->rounds_begun++;
    w->err = round_run(w, with_rules);
    w->rounds_ended++;
    fiber_cond_broadcast(&w->round_ended);
    if (w->err == 0) w->good_ms = env_now_ms(fiber_env());
    if (w->err == 0 && with_rules) {
      rules_due_ms =
          w->began_ms + MAX(RULES_EVERY_MS, RULES_PAUSE_FACTOR * (w->good_ms - w->began_ms));
      rules_due_ms = MIN(rules_due_ms, w->good_ms + RULES_PAUSE_MS_MAX);
    }
    pause_ms = w->err == 0 && watch_is_unused(w) ? FIBER_FOREVER : ROUND_MS;
    for (unsigned i = 0; i < w->s3->config->remote_count; i++)
      pause_ms = MAX(pause_ms, CHANGE_PAUSE_MS * MIN(w->feeds[i].waiting, FEED_WINDOW));
  }
}

int watch_start(struct watch *w) {
  if (w->reader.count) return 0;
  w->good_ms = env_now_ms(w->s3->objects->env);
  return fiber_start(w->s3->objects->env, &w->reader, "replicate watch", watch_run, w);
}

_waits_ void watch_stop(struct watch *w) {
  group_stop(&w->reader);
  group_stop(&w->publisher);
  board_replace(w, w->feeds, (struct watched_records){0});
}

void watch_free(struct watch *w) {
  if (w->published.count) board_replace(w, w->feeds, (struct watched_records){0});
  records_free(&w->records);
  buckets_free(&w->buckets);
}

uint64_t watch_hurry(struct watch *w) {
  w->refresh_wanted = true;
  fiber_cond_broadcast(&w->wake);
  return w->rounds_begun + 1;
}

_waits_ int watch_refresh(struct watch *w) {
  const uint64_t needed = watch_hurry(w);
  while (w->rounds_ended < needed)
    if (fiber_cond_wait(&w->round_ended, FIBER_FOREVER) < 0) return ERR_SHUTDOWN;
  return w->err;
}

bool watch_has_target(const struct watch *w, const struct s3_target_key *key) {
  for (size_t i = 0; i < w->buckets.count; i++) {
    const struct watched *b = &w->buckets.items[i];
    if (strncmp(s3_target_key_of(&b->bucket, "").text, key->text, ID128_HEX_LEN) != 0) continue;
    const int at =
        s3_replication_target_find(b->settings->replication, key->text + ID128_HEX_LEN + 1);
    return at >= 0 && b->settings->replication->targets[at].enabled;
  }
  return false;
}

bool watch_is_unused(const struct watch *w) {
  return w->s3->config->remote_count + w->buckets.count + json_object_size(w->buckets.plans) == 0;
}

bool watch_is_stale(const struct watch *w) {
  return w->err < 0 || (w->rounds_ended < w->rounds_begun &&
                        env_now_ms(w->s3->objects->env) > w->began_ms + STALE_MS);
}

uint64_t watch_stale_ms(const struct watch *w) {
  return watch_is_stale(w) ? env_now_ms(w->s3->objects->env) - w->good_ms : 0;
}
