/* cut.c: see cut.h. */
#include "server/replicate/cut.h"

#include "config/base/alloc.h"
#include "config/config.h"
#include "config/util/backoff.h"
#include "config/util/site_mutant.h"
#include "server/replicate/report.h"
#include "server/replicate/state/point.h"
#include "server/s3/meta/replication.h"
#include "storage/object/feed/feed.h"
#include "storage/object/feed/scan.h"
#include "storage/protocol/instance.h"

#define READ_SLOTS (1u << 18)
#define CLOCK_SLACK_MS 50
#define POLL_MS 50
#define POLL_MS_MAX 400
#define MOVES_MAX 6 /* A key that changes all the time would move the cut for ever. */
#define PATIENCE_MS 15000
#define PATIENCE_MS_MAX 60000
#define FIRST_WRITE_VALID_MS 500
#define UNSURE_BYTES_MAX (16u << 20) /* With more, a bucket is left out of the cut. */

struct cut_read {
  uint64_t hash, date_ms;
};

/* A change whose date is far ahead may have been made at any time. */
static uint64_t change_date(const struct site *site, const struct feed_change *c) {
  return s3_date_is_ahead(c->time_ms, env_date_ms(site->o->env)) ? 0 : c->time_ms;
}

static json_t *bucket_entry(json_t **buckets, const struct id128 *identity) {
  char hex[ID128_HEX_LEN + 1];
  id128_hex(identity, hex);
  if (!*buckets) *buckets = alloc_checked(json_object());
  if (!json_object_get(*buckets, hex)) json_object_set_new(*buckets, hex, json_object());
  return alloc_checked(json_object_get(*buckets, hex));
}

static void count_up(json_t *entry, const char *name, uint64_t by) {
  if (by) point_set(entry, name, point_get(entry, name) + by);
}

static json_t *change_count(json_t **buckets, const struct feed_change *c, uint64_t cut_ms) {
  json_t *entry = bucket_entry(buckets, &c->bucket);
  struct foreign foreign;
  const bool old = c->kind == FEED_CREATED &&
                   (!c->row || c->row->mtime_ms <= cut_ms || row_foreign(c->row, &foreign));
  count_up(entry, "backdated", old || c->kind == FEED_KILLED);
  return entry;
}

static const json_t *living_find(const struct cut *cut, const struct feed_change *c) {
  char hex[ID128_HEX_LEN + 1];
  id128_hex(&c->bucket, hex);
  return json_object_get(cut->living, hex);
}

/* ---- the keys that have been read ---- */

static struct cut_read *read_slot(const struct cut *cut, uint64_t hash) {
  size_t i = hash % READ_SLOTS;
  while (cut->reads[i].date_ms && cut->reads[i].hash != hash) i = (i + 1) % READ_SLOTS;
  return &cut->reads[i];
}

static uint64_t read_hash(const struct id128 *identity, struct slice key) {
  return s3_key_hash(key) ^ load_be64(identity->bytes);
}

static void reads_clear(struct cut *cut, uint64_t floor_ms) {
  free(TAKE(cut->reads));
  cut->read_count = 0;
  cut->floor_ms = floor_ms;
}

void cut_note_read(struct site *site, const struct bucket_info *bucket, struct slice key) {
  struct cut *cut = &site->cut;
  const struct id128 identity = bucket_identity(&bucket->uuid);
  const uint64_t now_ms = env_date_ms(site->o->env), hash = read_hash(&identity, key);
  if (site->has_points) bucket_entry(&cut->changes, &identity);
  if (!site->has_points || cut->read_count >= READ_SLOTS / 4 * 3) {
    reads_clear(cut, now_ms);
    return;
  }
  if (!cut->reads) cut->reads = xcalloc(READ_SLOTS, sizeof *cut->reads);
  struct cut_read *slot = read_slot(cut, hash);
  cut->read_count += !slot->date_ms;
  *slot = (struct cut_read){hash, now_ms};
}

static uint64_t read_date(const struct cut *cut, const struct id128 *identity, struct slice key) {
  return cut->reads ? read_slot(cut, read_hash(identity, key))->date_ms : 0;
}

static bool may_have_been_sent(const struct cut *cut, const struct feed_change *c) {
  const uint64_t scan_ms = read_date(cut, &c->bucket, SLICE_LIT(""));
  const uint64_t key_ms = read_date(cut, &c->bucket, c->key), read_ms = MAX(scan_ms, key_ms);
  return c->time_ms <= MAX(read_ms, cut->floor_ms) + CLOCK_SLACK_MS &&
         !SITE_MUTANT(cut_never_moves);
}

/* ---- holding changes back ---- */

static bool is_held(const struct site *site, const struct feed_change *c) {
  const struct cut *cut = &site->cut;
  if (SITE_MUTANT(cut_holds_nothing)) return false;
  /* Deletions that wait for a scan would start again and again. */
  if (c->failures && c->kind != FEED_CREATED && json_is_false(living_find(cut, c))) return true;
  return cut->holds_all || (cut->hold_ms && change_date(site, c) > cut->hold_ms);
}

static const struct feed_change *change_next(struct site *site) {
  struct cut *cut = &site->cut;
  const struct feed_change *c;
  for (size_t i = 0; i < cut->held_count; i++) {
    c = cut->held[i];
    if (is_held(site, c)) continue;
    memmove(cut->held + i, cut->held + i + 1, (--cut->held_count - i) * sizeof(void *));
    return c;
  }
  while ((c = feed_take(site->feed)) && is_held(site, c)) {
    cut->held = alloc_checked(reallocarray(cut->held, cut->held_count + 1, sizeof(void *)));
    cut->held[cut->held_count++] = c;
  }
  return c;
}

const struct feed_change *cut_take(struct site *site) {
  struct cut *cut = &site->cut;
  const struct feed_change *c = change_next(site);
  if (!c) return nullptr;
  cut->running++;
  cut->started++;
  cut->newest_ms = MAX(cut->newest_ms, change_date(site, c));
  if (!site->has_points) return c;
  cut->oldest_ms = time_earlier(cut->oldest_ms, change_date(site, c));
  change_count(&cut->changes, c, cut->time_ms);
  return c;
}

void cut_change_ended(struct site *site) {
  site->cut.running--;
  site->cut.active_ms = env_now_ms(site->o->env);
}

void cut_release(struct site *site) {
  site->cut.hold_ms = 0;
  site->cut.holds_all = false;
  fiber_cond_broadcast(site->cut.wake);
}

void cut_reset(struct site *site) {
  struct cut *cut = &site->cut;
  while (cut->held_count) feed_retry(site->feed, cut->held[--cut->held_count], 0);
  free(TAKE(cut->held));
  json_decref(TAKE(cut->changes));
  cut->oldest_ms = 0;
  reads_clear(cut, env_date_ms(site->o->env));
}

/* ---- reading the feed ---- */

struct reading {
  struct site *site;
  bool (*visit)(struct reading *r, const struct feed_change *c); /* false ends the reading */
  struct cut_view *view;
  bool impatient;
  bool unfinished;   /* A change before the cut is still there. */
  bool skipped;      /* Such a change has left its bucket out of the cut. */
  uint64_t ahead_ms; /* the last of the changes that have been sent already, or 0 */
  struct id128 first_write;
  struct cut_search *search;
  bool chosen; /* The change that is being visited will be delivered. */
  struct feed_scan scan;
  struct fiber_wait *wait;
};

static bool reading_found(struct feed_scan *s, const struct feed_found *found) {
  struct reading *r = container_of(s, struct reading, scan);
  const struct feed_entry *e = &found->entry;
  struct feed_change change;
  struct slice wants;
  struct row row;
  if (found->verdict != FEED_CHOSEN && found->verdict != FEED_WAITS) return true;
  if (row_decode(e->row, &e->bucket, e->key, &row) < 0 ||
      feed_change_of(e->key, &row, &change, &wants) < 0)
    return true;
  r->chosen = found->verdict == FEED_CHOSEN;
  return r->visit(r, &change);
}

static void reading_gap(struct feed_scan *s, unsigned drive, const struct feed_gap *gap) {
  struct reading *r = container_of(s, struct reading, scan);
  count_up(bucket_entry(&r->view->buckets, &gap->bucket), "gap", 1);
}

static void reading_done(struct feed_scan *s, int err) {
  fiber_done(container_of(s, struct reading, scan)->wait, s->covered ? err : ERR_UNAVAILABLE);
}

static _waits_ int feed_read(struct reading *r) {
  const struct s3_remote_consumer consumer = s3_remote_consumer(r->site->config->name);
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  cut_view_free(r->view);
  r->view->time_ms = env_date_ms(fiber_env());
  r->wait = &wait;
  r->scan = (struct feed_scan){r->site->o,         consumer.text,
                               FEED_SCAN_PAGE_LEN, .found = reading_found,
                               .gap = reading_gap, .done = reading_done};
  feed_scan_start(&r->scan);
  const int err = fiber_await(&wait, 0);
  r->wait = nullptr;
  r->scan.consumer = nullptr;
  return err;
}

void cut_view_free(struct cut_view *view) {
  json_decref(TAKE(view->buckets));
  byte_writer_free(&view->unsure);
  view->unsure = (struct byte_writer){.max = SIZE_MAX};
}

/* ---- the cut ---- */

static void unsure_add(struct reading *r, const struct feed_change *c) {
  const struct manifest_line line = {c->key, .op_id = c->version.op_id, LINE_UNSURE,
                                     c->version.is_null};
  if (!change_has_slot(c) || SITE_MUTANT(ahead_is_sure)) return;
  if (r->view->unsure.len < UNSURE_BYTES_MAX)
    journal_line_put(&r->view->unsure, &c->bucket, &line);
  else
    count_up(bucket_entry(&r->view->buckets, &c->bucket), "gap", 1);
}

/* The catalog will lack a bucket that has been deleted, so the cut must follow its last change. */
static bool cut_visit(struct reading *r, const struct feed_change *c) {
  const struct cut *cut = &r->site->cut;
  const json_t *bucket = living_find(cut, c);
  if (change_date(r->site, c) <= cut->hold_ms) {
    if (json_is_false(bucket) || (bucket && r->impatient)) {
      count_up(bucket_entry(&r->view->buckets, &c->bucket), "gap", 1);
      r->skipped = true;
      return true;
    }
    r->unfinished = !SITE_MUTANT(cut_ignores_feed);
    return !r->unfinished;
  }
  r->view->time_ms = MIN(r->view->time_ms, c->time_ms - 1);
  const bool is_ahead = !bucket || may_have_been_sent(cut, c);
  /* The date of a fast clock cannot tell whether the change has been sent. */
  const bool is_early = c->time_ms > env_date_ms(r->site->o->env) + CLOCK_SLACK_MS;
  if (json_is_object(bucket) && (is_ahead || is_early)) unsure_add(r, c);
  if (!is_ahead) return true;
  json_t *entry = bucket_entry(&r->view->buckets, &c->bucket);
  count_up(entry, "ahead", 1);
  json_object_set_new(entry, "ahead_key", report_text(c->key));
  r->ahead_ms = MAX(r->ahead_ms, c->time_ms);
  return true;
}

/* One slow object must not hold up all others for long. In the end, only its bucket is left out. */
static _waits_ int cut_reach(struct site *site, struct cut_view *ret) {
  struct cut *cut = &site->cut;
  const uint64_t began_ms = env_now_ms(fiber_env());
  const uint64_t patience_ms = backoff_ms(PATIENCE_MS, PATIENCE_MS_MAX, cut->timeouts);
  for (unsigned moves = 0, polls = 0; !fiber_cancelled() && !site->offline_count;) {
    const uint64_t started = cut->started, now_ms = env_now_ms(fiber_env());
    struct reading r = {site, cut_visit, ret, .impatient = now_ms > began_ms + patience_ms};
    const bool busy = cut->running > 0 && !r.impatient;
    cut->holds_all = r.impatient;
    const int err = busy ? 0 : feed_read(&r);
    cut->read_ms += env_now_ms(fiber_env()) - now_ms;
    if (r.impatient && cut->held_count) cut->stalled_ms = env_now_ms(fiber_env()) - began_ms;
    if (err < 0) return err;
    if (busy || r.unfinished || started != cut->started) {
      if (r.impatient) return ERR_TIMEOUT;
      fiber_sleep(busy ? POLL_MS : backoff_ms(POLL_MS, POLL_MS_MAX, polls++));
    } else if (r.ahead_ms && !r.impatient && moves++ < MOVES_MAX) {
      cut->hold_ms = r.ahead_ms;
      fiber_cond_broadcast(cut->wake);
    } else {
      cut->holds_all = true;
      cut->time_ms = ret->time_ms;
      cut->timeouts = cut->running ? cut->timeouts + 1 : 0;
      cut->oldest_ms = 0;
      cut->newest_ms = r.skipped ? cut->hold_ms : 0; /* The next cut must cover those changes. */
      reads_clear(cut, r.ahead_ms);
      return 0;
    }
  }
  return ERR_PEER_DOWN;
}

_waits_ int cut_make(struct site *site, const json_t *living, struct cut_view *ret) {
  struct cut *cut = &site->cut;
  cut->hold_ms = MAX(cut->newest_ms, 1);
  cut->read_ms = cut->stalled_ms = 0;
  cut->living = living;
  const int err = cut_reach(site, ret);
  cut->living = nullptr;
  return err;
}

static bool since_visit(struct reading *r, const struct feed_change *c) {
  change_count(&r->view->buckets, c, r->site->cut.time_ms);
  return true;
}

_waits_ int cut_changes_since(struct site *site, struct cut_view *ret) {
  const int err = feed_read(&(struct reading){site, since_visit, ret});
  const char *hex;
  json_t *started;
  if (!ret->buckets) ret->buckets = alloc_checked(json_object());
  json_object_foreach(site->cut.changes, hex, started) {
    if (point_get(started, "backdated")) json_object_set(ret->buckets, hex, started);
  }
  return err;
}

/* ---- deletions that wait ---- */

static bool write_visit(struct reading *r, const struct feed_change *c) {
  if (c->kind == FEED_CREATED) r->first_write = c->sequencer;
  return c->kind != FEED_CREATED;
}

/* The order is the feed's own, so no deletion waits for a write that waits for it. */
_waits_ bool cut_earlier_writes_done(struct site *site, const struct feed_change *change) {
  typeof(site->cut.first_write) *first = &site->cut.first_write;
  while (first->reading)
    if (fiber_sleep(POLL_MS) < 0) return false;
  if (env_now_ms(fiber_env()) >= first->valid_ms || first->date_ms <= change_date(site, change)) {
    _cleanup_(cut_view_free) struct cut_view view = {0};
    struct reading r = {site, write_visit, &view};
    memset(&r.first_write, 0xff, sizeof r.first_write);
    first->reading = true;
    const int err = feed_read(&r);
    first->reading = false;
    first->sequencer = err < 0 ? (struct id128){0} : r.first_write;
    first->date_ms = view.time_ms;
    first->valid_ms = env_now_ms(fiber_env()) + FIRST_WRITE_VALID_MS;
  }
  return memcmp(&change->sequencer, &first->sequencer, sizeof first->sequencer) < 0;
}

static bool deletion_visit(struct reading *r, const struct feed_change *c) {
  struct cut_search *s = r->search;
  const bool deletes = c->kind == FEED_DELETED || c->kind == FEED_MARKER ||
                       (c->kind == FEED_KILLED && s->kills_count);
  if (!deletes || !id128_eq(&c->bucket, &s->bucket) || !slice_eq(c->key, s->key)) return true;
  r->unfinished |= !r->chosen;
  s->deleted_ms = MAX(s->deleted_ms, c->time_ms);
  return true;
}

_waits_ int cut_find_deletion(struct site *site, struct cut_search *search) {
  _cleanup_(cut_view_free) struct cut_view view = {0};
  struct reading r = {site, deletion_visit, &view, .search = search};
  const int err = feed_read(&r);
  search->has_gap = point_get(bucket_entry(&view.buckets, &search->bucket), "gap") > 0;
  return err == 0 && r.unfinished ? ERR_UNAVAILABLE : err;
}
