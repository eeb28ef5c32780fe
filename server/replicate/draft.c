/* draft.c: makes a cut, and puts together the recovery point that describes it; see recorder.h. */
#include "config/config.h"
#include "config/util/site_mutant.h"
#include "server/catalog/cluster/job.h"
#include "server/copy/history.h"
#include "server/copy/store/request.h"
#include "server/replicate/shipper.h"
#include "server/replicate/task.h"
#include "storage/protocol/instance.h"

#define CLOCK_MARGIN_MS 50 /* The clocks of the remote's hosts may differ by so much. */
#define POLL_MS 20
#define TRANSIENT_MS_MAX 900000 /* A key that fails for longer counts as refused. */
/* A summary costs a list of the bucket, so a large one is listed at 50 versions a second at most,
 * but twice a day. */
#define RECOUNT_VERSIONS_FREE 1000
#define RECOUNT_MS_PER_VERSION 20
#define RECOUNT_MS_MAX 43200000
#define RECOUNT_HURRY 20 /* times as fast while a restore could not check the bucket */
#define BEHIND_RETRY_MS 600000
#define LISTS_AT_ONCE 8
#define LIST_BATCHES_MAX 4
#define LIST_WAIT_MS 10000 /* A slower list goes on, and its summary joins a later point. */
#define CATALOG_SEEN_MS 5000

struct draft {
  struct shipper *s;
  const json_t *last;
  json_t *point, *buckets;
  /* A count is a copy of a bucket's entry at the cut that its list describes, with the "last"
   * summary. It gains "since" with the later changes, "done" and "summary" or "loss" from the list,
   * and the "point" that has used it. */
  json_t *counts;
  json_t *recounts; /* an array of those that this draft begins */
  bool refills;
  char *why;
};

struct identity {
  char hex[ID128_HEX_LEN + 1];
};

static struct identity identity_of(const struct bucket_info *bucket) {
  const struct id128 id = bucket_identity(&bucket->uuid);
  struct identity result;
  id128_hex(&id, result.hex);
  return result;
}

/* ---- the buckets ---- */

static bool target_is_ready(const struct target *t) {
  const struct record *r = &t->tracker.record;
  const uint64_t failed_ms = r->failed.count ? r->failed.totals.transient_ms : 0;
  if (SITE_MUTANT(point_ignores_scan)) return true;
  return t->health == TARGET_GOOD && !t->tracker.closed && !r->scan.due_ms &&
         r->rules_ms == t->settings->replication->written_ms &&
         (!failed_ms || env_date_ms(t->site->o->env) > failed_ms + TRANSIENT_MS_MAX);
}

static void entry_add(json_t *all, const struct bucket_info *bucket, const char *target) {
  json_object_set_new(all, identity_of(bucket).hex,
                      json_pack("{s:s, s:s*, s:I}", "name", bucket->name, "target", target,
                                "created_ms", (json_int_t)bucket->created_ms));
}

/* Returns an entry without a cut for each bucket that the backup must have. */
static json_t *entries_new(const struct shipper *s) {
  const struct watched_buckets *known = &s->recorder.watch->buckets;
  json_t *all = alloc_checked(json_object());
  for (size_t i = 0; i < known->count; i++) {
    const struct s3_replication_target *to =
        s3_replication_backup_find(known->items[i].settings->replication, s->site.config->name);
    if (to) entry_add(all, &known->items[i].bucket, to->bucket);
  }
  for (size_t i = 0; i < known->pending_count; i++)
    if (strcmp(known->pending[i].to.remote, s->site.config->name) == 0)
      entry_add(all, &known->pending[i].of.bucket, nullptr);
  return all;
}

json_t *draft_buckets_ready(struct shipper *s) {
  json_t *all = entries_new(s);
  for (void *it = json_object_iter(all); it; it = json_object_iter_next(all, it))
    json_object_iter_set(all, it, json_false());
  list_foreach(it, &s->targets) {
    const struct target *t = container_of(it, struct target, link);
    if (!t->copy.backup || !target_is_ready(t)) continue;
    json_object_set_new(
        all, identity_of(&t->bucket).hex,
        json_pack(
            "{s:I, s:I, s:I, s:b}", "scan",
            (json_int_t)s3_key_hash(slice_of(&t->tracker.record.scan_id, sizeof(struct id128))),
            "refused", (json_int_t)t->tracker.record.failed.count, "stripped",
            (json_int_t)t->tracker.record.stripped, "omits_replicas", !t->copy.passes_replicas));
  }
  return all;
}

/* ---- receipts (state/receipts.h) ----
 *
 * A version counts only if its task began after one cut had passed at the remote, and its answer
 * came before the remote's clock was read for the next. Any other leaves a gap. */

/* A full scan may replace losses, so it voids what was counted before it. */
static void scan_follow(struct target *t) {
  if (id128_eq(&t->sent.scan_id, &t->tracker.record.scan_id)) return;
  t->sent.scan_id = t->tracker.record.scan_id;
  t->sent.open = t->sent.at_cut = (struct receipt_span){0};
  json_array_clear(t->sent.spans);
}

/* Any change of a key also replaces the lost copies of its earlier versions. */
static bool may_be_resent(const struct task *task, const struct copy_candidate *version) {
  const struct feed_change *c = task->change;
  if (task->rechecks) return true;
  if (c && c->kind == FEED_KILLED && !task->failed_before) return false; /* an undelete */
  /* Imported versions are older than their changes. */
  if (c && c->kind == FEED_CREATED && c->row && version->time_ms >= c->row->mtime_ms) return false;
  return version->time_ms + TARGET_RACE_MS / 2 < task->pending_ms;
}

void sent_count(struct copy *copy, const struct copy_candidate *version) {
  struct target *t = container_of(copy, struct target, copy);
  const struct task *task = task_find(t, version->key);
  struct receipt_span *open = &t->sent.open;
  scan_follow(t);
  open->resent += task && !version->marker && may_be_resent(task, version);
  open->date_ms = time_earlier(open->date_ms, date_of(t));
  if (task && task->precedes_cut)
    t->sent.has_gap = true;
  else
    receipt_sum_add(&open->sent, version->key, version->marker);
}

void sent_note_gap(struct copy *copy, bool is_empty_folder) {
  struct target *t = container_of(copy, struct target, copy);
  t->sent.has_folder |= is_empty_folder;
  t->sent.has_gap |= !is_empty_folder;
}

/* The first span lacks whatever the previous host sent after its last point. */
static void gap_record(struct target *t, json_t *entry) {
  const struct receipt_span *span = &t->sent.at_cut;
  const bool overlaps = t->sent.open.sent.count != span->sent.count;
  if (t->sent.has_gap || !t->sent.spans || overlaps || span->resent ||
      span->until_ms <= span->after_ms)
    t->sent.gap_ms = MAX(span->until_ms, span->after_ms + 1);
  if (t->sent.has_folder) t->sent.folder_ms = span->until_ms;
  t->sent.has_gap = overlaps;
  t->sent.has_folder = false;
  point_set(entry, "folder_ms", t->sent.folder_ms);
  if (!SITE_MUTANT(receipts_hide_gap)) point_set(entry, "gap_ms", t->sent.gap_ms);
}

/* Adds the receipts to `entry`. `old` is the target's entry in the last point, or NULL. */
static void sent_end_cut(struct target *t, const json_t *old, uint64_t cut_ms, json_t *entry) {
  const bool has_same_scan = point_get(old, "scan") == point_get(entry, "scan");
  const json_t *inherited = has_same_scan ? json_object_get(old, "sent") : nullptr;
  struct receipts receipts;
  scan_follow(t);
  receipts_load(t->sent.spans ? t->sent.spans : inherited,
                point_get(json_object_get(old, "summary"), "cut_ms"), &receipts);
  t->sent.at_cut.after_ms = t->sent.spans ? t->sent.cut_ms : point_get(old, "cut_ms");
  t->sent.at_cut.until_ms = t->sent.cut_ms = cut_ms;
  t->sent.at_cut.resent = t->sent.open.resent;
  t->sent.at_cut.date_ms = t->sent.open.date_ms;
  receipts_append(&receipts, t->sent.at_cut);
  gap_record(t, entry);
  json_decref(t->sent.spans);
  t->sent.spans = receipts_json(&receipts);
  if (receipts.count) json_object_set_new(entry, "sent", receipts_json(&receipts));
  t->sent.open = t->sent.at_cut = (struct receipt_span){0};
  list_foreach(it, &t->copying) container_of(it, struct task, link)->precedes_cut = true;
}

/* ---- the cut ---- */

/* Finds a time of the remote's clock after all earlier writes, and waits until that has passed. */
static _waits_ int remote_clock_read(struct draft *d) {
  struct site *site = &d->s->site;
  const struct point_place place = site_point_place(site);
  const struct point_key key = point_key(&place, "clock", point_get(d->point, "number"));
  struct copy_store store = {&copy_store_s3, place.remote, .bucket = place.bucket,
                             .traits = {LIST_OBJECTS}};
  _cleanup_(lister_free) struct lister l = {&store, slice_str(key.text), .one_key = true};
  _cleanup_(versions_free) struct list listed;
  REQUEST call = {place.bucket, l.prefix, .timeout_ms = POINT_REQUEST_MS};
  list_init(&listed);
  if (!remote_put_checked(site->remote, &call, SLICE_LIT("-"))) {
    explain(OUTCOME_FAILED, d->why, "%s", call.words);
    return call.err < 0 || remote_call_may_pass(&call) ? ERR_PEER_DOWN : ERR_REFUSED;
  }
  while (list_empty(&listed) && !l.ended) {
    const enum outcome outcome = lister_fetch(&l, 1, &listed, d->why);
    if (outcome) return outcome == OUTCOME_UNREACHABLE ? ERR_PEER_DOWN : ERR_REFUSED;
  }
  if (list_empty(&listed)) return ERR_UNAVAILABLE;
  const uint64_t listed_ms = version_of(listed.next)->time_ms;
  const uint64_t tick_ms = listed_ms % 1000 ? CLOCK_MARGIN_MS : 999;
  point_set(d->point, "cut_ms", listed_ms + tick_ms);
  return SITE_MUTANT(clock_not_awaited) ? 0 : fiber_sleep(tick_ms + CLOCK_MARGIN_MS);
}

/* Returns the bucket's entry in the last point, if that has the same target. */
static json_t *entry_before(const struct draft *d, const char *hex, const char *target) {
  json_t *old = json_object_get(json_object_get(d->last, "buckets"), hex);
  return strcmp(text_of(old, "target"), target) == 0 ? old : nullptr;
}

static void receipts_add(struct draft *d, json_t *ready) {
  list_foreach(it, &d->s->targets) {
    struct target *t = container_of(it, struct target, link);
    const struct identity id = identity_of(&t->bucket);
    json_t *entry = json_object_get(ready, id.hex);
    if (entry && t->copy.backup && target_is_ready(t))
      sent_end_cut(t, entry_before(d, id.hex, t->to.bucket), point_get(d->point, "cut_ms"), entry);
  }
}

/* Fills `ready` with the buckets whose copies were at the cut while the clock was read. */
static _waits_ int cut_describe(struct draft *d, json_t *ready) {
  _cleanup_(cut_view_free) struct cut_view view = {0};
  struct site *site = &d->s->site;
  json_auto_t *before = draft_buckets_ready(d->s);
  int err = cut_make(site, before, &view);
  if (err < 0) return err;
  json_auto_t *changes = TAKE(site->cut.changes), *during = draft_buckets_ready(d->s);
  const char *hex;
  json_t *entry;
  json_object_update(d->s->recorder.changed, changes);
  json_object_foreach(d->counts, hex, entry) {
    cut_changes_add(entry, "since", json_object_get(changes, hex));
  }
  point_set(d->point, "time_ms", view.time_ms);
  list_foreach(it, &d->s->targets) {
    struct target *t = container_of(it, struct target, link);
    t->sent.at_cut = t->sent.open;
  }
  err = remote_clock_read(d);
  if (err == 0 && !feed_serves(site->feed)) err = ERR_CANCELLED;

  json_auto_t *after = draft_buckets_ready(d->s);
  json_object_foreach(during, hex, entry) {
    json_t *waiting = json_object_get(view.buckets, hex);
    if (!json_is_object(entry) || !json_is_object(json_object_get(after, hex))) continue;
    if (point_get(waiting, "gap") && !SITE_MUTANT(point_ignores_gap)) continue;
    json_object_update(entry, waiting);
    json_object_set(ready, hex, entry);
  }
  if (err == 0) receipts_add(d, ready);
  return err;
}

/* ---- the catalog ---- */

static _waits_ int catalog_add(struct draft *d) {
  struct catalog_copy *c = &d->s->catalog;
  const uint64_t since_ms = env_date_ms(fiber_env());
  char name[CATALOG_COPY_NAME_BYTES];
  c->just_seen = d->last && !c->round.count && since_ms < c->through_ms + CATALOG_SEEN_MS;
  /* A round that is running may have begun too early. */
  for (unsigned i = 0; i < 2 && !fiber_cancelled(); i++) {
    catalog_copy_hurry(c, since_ms);
    while (c->round.count && fiber_sleep(POLL_MS) == 0) continue;
  }
  c->just_seen = false;
  if (fiber_cancelled()) return ERR_CANCELLED;
  explain(OUTCOME_FAILED, d->why, "the catalog is not replicated");
  if (c->through_ms < since_ms) return c->refused_ms >= since_ms ? ERR_REFUSED : ERR_UNAVAILABLE;
  catalog_copy_name(c->site->o, c->copied_ms, name);
  json_object_set_new(d->point, "catalog", json_string(name));
  point_set(d->point, "catalog_ms", c->copied_ms);
  return c->copied_ms == point_get(d->last, "catalog_ms") ? 0 : watch_refresh(d->s->recorder.watch);
}

/* The catalog's copy creates the bucket. If the store refuses versioning, --at finds no point. */
static _waits_ int bucket_prepare(struct draft *d) {
  struct site *site = &d->s->site;
  REQUEST call = {.timeout_ms = POINT_REQUEST_MS};
  bool versioned;
  const int err = catalog_add(d);
  if (err < 0) return err;
  if (site_probe(site, &call, site->config->catalog_bucket, nullptr, &versioned) && !versioned)
    site_enable_versioning(site, &call, site->config->catalog_bucket);
  return call.err < 0 || remote_call_may_pass(&call) ? ERR_PEER_DOWN : 0;
}

/* ---- summaries ---- */

static void recount_schedule(struct draft *d, uint64_t after_ms) {
  struct recorder *r = &d->s->recorder;
  r->recount_ms = MIN(r->recount_ms, env_now_ms(fiber_env()) + after_ms);
}

static void summary_advance(json_t *entry) {
  point_set(json_object_get(entry, "summary"), "cut_ms", point_get(entry, "cut_ms"));
  point_set(json_object_get(entry, "summary"), "time_ms", point_get(entry, "time_ms"));
}

/* Returns how long an outdated summary must still serve. A copy at another store keeps all
 * overwritten versions, so its list may be the longer one. */
static uint64_t summary_pause(const json_t *summary, bool hurries) {
  const uint64_t of_copy = point_get(json_object_get(summary, "snapshot"), "listed") / 2;
  const uint64_t count = MAX(point_get(summary, "listed"), of_copy) / (hurries ? RECOUNT_HURRY : 1);
  const uint64_t now_ms = env_date_ms(fiber_env());
  const uint64_t age_ms = now_ms - MIN(now_ms, point_get(summary, "listed_ms"));
  const uint64_t pause_ms = MIN(count * RECOUNT_MS_PER_VERSION, RECOUNT_MS_MAX);
  return count > RECOUNT_VERSIONS_FREE ? pause_ms - MIN(age_ms, pause_ms) : 0;
}

/* A full scan may have replaced losses, which the copy as of an earlier cut still lacks. */
static bool is_same_copy(const json_t *a, const json_t *b) {
  return a && point_omits_replicas(a) == point_omits_replicas(b) &&
         point_get(a, "scan") == point_get(b, "scan") &&
         strcmp(text_of(a, "target"), text_of(b, "target")) == 0;
}

/* Returns false if the bucket is to be listed. A summary names the cut that it describes, so an old
 * one can still be checked. */
static bool summary_reuse(struct draft *d, const char *hex, json_t *entry, const json_t *old) {
  const json_t *changed = d->s->recorder.changed, *summary = json_object_get(old, "summary");
  if (!summary || !is_same_copy(old, entry)) return false;
  json_object_set_new(entry, "summary", json_deep_copy(summary));
  if (changed && !json_object_get(changed, hex) && !point_get(summary, "later") &&
      point_get(summary, "cut_ms") == point_get(d->last, "cut_ms")) {
    summary_advance(entry);
    return true;
  }
  /* Where receipts never suffice, every point would cause a list. */
  const bool unsure = !point_entry_is_conclusive(entry) && !point_get(entry, "refused");
  const bool hurries = unsure && (d->s->recorder.asked || summary_can_cut(summary));
  const uint64_t pause_ms = summary_pause(summary, hurries);
  d->s->recorder.is_unsure |= unsure && !hurries && pause_ms;
  if (pause_ms) recount_schedule(d, pause_ms);
  return pause_ms > 0;
}

static void count_add(struct draft *d, const char *hex, json_t *entry) {
  if (is_same_copy(json_object_get(d->counts, hex), entry)) return;
  if (d->s->recorder.lists.count >= LIST_BATCHES_MAX) {
    recount_schedule(d, BEHIND_RETRY_MS);
    return;
  }
  json_auto_t *count = alloc_checked(json_copy(entry));
  json_object_set(count, "last", json_object_get(entry, "summary"));
  point_set(count, "needed", !point_entry_is_conclusive(entry));
  json_object_del(count, "summary");
  json_object_set(d->counts, hex, count);
  json_array_append(d->recounts, count);
}

/* If a point has failed, the next one lists only the small buckets again. */
static void counts_prune(struct draft *d) {
  const char *hex;
  json_t *count;
  void *next;
  json_object_foreach_safe(d->counts, next, hex, count) {
    const uint64_t used = point_get(count, "point");
    if (!json_object_get(d->buckets, hex) ||
        (used && (used <= point_get(d->last, "number") ||
                  !summary_pause(json_object_get(count, "summary"), false))))
      json_object_del(d->counts, hex);
  }
}

struct batch {
  struct shipper *s;
  json_t *counts;
};

/* A bucket that cannot be listed gets no new summary, and must not prevent the point. */
static _waits_ int summary_count(void *arg, size_t i) {
  const struct batch *b = arg;
  json_t *entry = json_array_get(b->counts, i);
  const uint64_t time_ms = point_get(entry, "time_ms");
  char why[WHY_BYTES];
  struct tally t;
  _cleanup_(snapshot_free) struct snapshot copy = {0};
  const bool has_loss = !audit_snapshot(b->s, entry, &copy);
  /* Without a snapshot, an older version of the same size could hide a loss from the summary. */
  const bool ok = !has_loss && copy.filter &&
                  tally_source(b->s->site.s3, text_of(entry, "name"), time_ms, &copy, &t, why);
  point_set(entry, "done", 1);
  point_set(entry, "loss", has_loss);
  if (!ok) return 0;
  if (point_get(entry, "late")) b->s->recorder.recount_ms = 0;
  json_t *summary = alloc_checked(json_object());
  point_set(summary, "time_ms", time_ms);
  point_set(summary, "cut_ms", point_get(entry, "cut_ms"));
  point_set(summary, "listed", t.listed);
  point_set(summary, "listed_ms", env_date_ms(fiber_env()));
  json_object_set_new(entry, "summary", summary);
  /* The copy need not have them, so this summary only sets the pace. */
  if (t.has_replicas && point_omits_replicas(entry)) return 0;
  point_set(summary, "objects", t.objects);
  point_set(summary, "versions", t.versions);
  if (t.later)
    point_set(summary, "later", t.later);
  else
    point_set(summary, "sizes", t.sizes);
  point_set(summary, "dates", t.dates);
  tally_groups_store(&t, summary);
  snapshot_store(&copy, &t, summary);
  return 0;
}

static _waits_ void batch_run(void *arg) {
  struct batch b = *(struct batch *)arg;
  json_incref(b.counts);
  fiber_for_each(json_array_size(b.counts), LISTS_AT_ONCE, summary_count, &b);
  json_decref(b.counts);
}

/* The list has come after the cut. If the bucket has changed meanwhile, only lower bounds hold. */
static void summary_weaken(json_t *entry, const json_t *since) {
  json_t *summary = json_object_get(entry, "summary");
  const uint64_t refused = point_get(entry, "refused");
  const uint64_t doubtful = point_get(since, "backdated") + refused;
  const uint64_t objects = point_get(summary, "objects"), versions = point_get(summary, "versions");
  if (!summary || (!since && !refused)) return;
  json_object_del(summary, "sizes");
  point_set(summary, "objects", objects - MIN(objects, doubtful));
  point_set(summary, "versions", refused ? 0 : versions - MIN(versions, doubtful));
  const uint64_t lost = point_get(summary, "lost");
  if (lost && (refused || lost <= doubtful))
    json_object_del(summary, "lost");
  else if (lost)
    point_set(summary, "lost", lost - doubtful);
  if (point_get(since, "gap")) json_object_del(entry, "summary");
}

static void count_use(struct draft *d, json_t *entry, json_t *count, const json_t *changes) {
  json_auto_t *result = alloc_checked(json_deep_copy(count));
  point_set(count, "point", point_get(d->point, "number"));
  cut_changes_add(result, "since", changes);
  summary_weaken(result, json_object_get(result, "since"));
  json_t *summary = json_object_get(result, "summary");
  if (!is_same_copy(count, entry)) return;
  d->refills |= point_get(count, "loss") != 0;
  d->s->recorder.is_unsure |= !summary;
  if (!summary) {
    recount_schedule(d, BEHIND_RETRY_MS);
    return;
  }
  json_object_set(entry, "summary", summary);
  d->refills |= audit_summary(d->s, entry);
  if (json_object_get(count, "since"))
    recount_schedule(d, summary_pause(summary, false));
  else
    summary_advance(entry);
  /* Such versions may have come from a fast clock, so that no change is going to follow. */
  if (point_get(summary, "later")) recount_schedule(d, BEHIND_RETRY_MS);
  const uint64_t from_ms = point_get(json_object_get(summary, "snapshot"), "from_ms");
  d->s->recorder.needs_second |= !point_entry_is_conclusive(entry) &&
                                 summary_lacks_nothing(summary) &&
                                 from_ms == point_get(summary, "listed_ms");
}

static _waits_ int summaries_add(struct draft *d, const json_t *ready) {
  _cleanup_(cut_view_free) struct cut_view since = {0};
  json_auto_t *done = alloc_checked(json_object());
  const uint64_t until_ms = env_now_ms(fiber_env()) + LIST_WAIT_MS;
  const char *hex;
  json_t *count;
  size_t i;
  fiber_spawn(&d->s->recorder.lists, LIST_BATCHES_MAX + 1, batch_run,
              &(struct batch){d->s, d->recounts});
  json_array_foreach(d->recounts, i, count) {
    while (!point_get(count, "done") && env_now_ms(fiber_env()) < until_ms)
      if (fiber_sleep(POLL_MS) < 0) return ERR_CANCELLED;
  }
  json_object_foreach(d->counts, hex, count) {
    point_set(count, "late", 1); /* A list that ends from now on needs another point. */
    if (point_get(count, "done") && json_object_get(ready, hex)) json_object_set(done, hex, count);
  }
  const int err = json_object_size(done) ? cut_changes_since(&d->s->site, &since) : 0;
  if (err < 0) return err;
  json_object_foreach(done, hex, count) {
    count_use(d, json_object_get(d->buckets, hex), count, json_object_get(since.buckets, hex));
  }
  return d->refills ? ERR_BUSY : 0;
}

/* ---- the point ---- */

/* A bucket that is not ready keeps the cut that it had, so that it holds up no other bucket. */
static void entry_fill(struct draft *d, const char *hex, json_t *entry, json_t *ready) {
  json_t *old = entry_before(d, hex, text_of(entry, "target"));
  if (!ready) {
    json_object_update(entry, old);
    point_set(d->point, "behind", point_get(d->point, "behind") + 1);
    const uint64_t since_ms = MAX(point_get(entry, "time_ms"), point_get(entry, "created_ms"));
    point_set(d->point, "behind_ms", time_earlier(point_get(d->point, "behind_ms"), since_ms));
    recount_schedule(d, BEHIND_RETRY_MS);
    return;
  }
  json_object_update(entry, ready);
  point_set(entry, "time_ms", point_get(d->point, "time_ms"));
  point_set(entry, "cut_ms", point_get(d->point, "cut_ms"));
  if (!summary_reuse(d, hex, entry, old)) count_add(d, hex, entry);
}

static void deleted_add(struct draft *d, json_t *candidates) {
  const char *hex;
  json_t *entry;
  json_object_foreach(candidates, hex, entry) {
    if (json_object_get(entry, "target") && !json_object_get(d->buckets, hex) &&
        !json_object_get(d->s->recorder.retired, hex))
      json_object_set(json_object_get(d->point, "deleted"), hex, entry);
  }
}

_waits_ int draft_make(struct shipper *s, const json_t *last, uint64_t number, json_t **ret_point,
                       char *why) {
  json_auto_t *point =
      alloc_checked(json_pack("{s:I, s:{}}", "number", (json_int_t)number, "deleted"));
  json_auto_t *ready = json_object(), *recounts = json_array();
  if (fiber_cancelled()) return ERR_CANCELLED;
  if (!s->recorder.counts) s->recorder.counts = alloc_checked(json_object());
  json_auto_t *counts = json_incref(s->recorder.counts);
  struct draft d = {s, last, point, .counts = counts, .recounts = recounts};
  d.why = why;
  int err = last ? 0 : bucket_prepare(&d);
  if (err == 0) err = cut_describe(&d, ready);
  cut_release(&s->site);
  if (err == 0) err = catalog_add(&d);
  if (err < 0) return err;

  const char *hex;
  json_t *entry;
  d.buckets = entries_new(s);
  json_object_set_new(point, "buckets", d.buckets);
  s->recorder.recount_ms = UINT64_MAX;
  s->recorder.is_unsure = s->recorder.needs_second = false;
  counts_prune(&d);
  json_object_foreach(d.buckets, hex, entry)
      entry_fill(&d, hex, entry, json_object_get(ready, hex));
  deleted_add(&d, json_object_get(last, "buckets"));
  deleted_add(&d, json_object_get(last, "deleted"));
  deleted_add(&d, s->recorder.closed);
  err = summaries_add(&d, ready);
  if (err == 0) *ret_point = TAKE(point);
  return err;
}

void draft_note_closed(struct shipper *s, const struct bucket_info *bucket, const char *target) {
  if (!s->recorder.closed) s->recorder.closed = alloc_checked(json_object());
  entry_add(s->recorder.closed, bucket, target);
}
