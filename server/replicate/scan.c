/* scan.c: a target's work on many keys: full scans, retries, and the order of deletions. */
#include "config/config.h"
#include "config/util/site_mutant.h"
#include "server/replicate/state/gate.h"
#include "server/replicate/task.h"

#define RETRY_STRIDE_MAX 144 /* so many rounds take a day */
#define SCAN_PAUSE_MS_MAX 3600000
#define DELETION_WAIT_MS_MAX 900000

struct retries {
  struct target *target;
  struct slice next_key;
  uint64_t stride; /* One in so many refused keys has its turn. 0: all are tried. */
  uint64_t place;  /* of the next key, plus the number of the round */
  bool aborted;
};

/* Requests cost money at many stores, so a key that the target has refused waits for its turn. */
static _waits_ bool retry_skips(struct target *t, struct slice key, uint64_t place,
                                uint64_t stride) {
  const struct failure_row row = tracker_find(&t->tracker, key);
  if (!row.found || row.failure.kind == FAILURE_TRANSIENT) return false;
  const bool is_denied = row.failure.kind == FAILURE_DENIED;
  if (!is_denied && row.failure.has_gap) stride = RETRY_STRIDE_MAX;
  if (place % stride == 0 && !copy_retry_is_futile(&t->copy, key, is_denied)) return false;
  failure_totals_add(&t->tracker.retried, &row.failure);
  return true;
}

static _waits_ void key_retry(void *arg) {
  struct retries *r = arg;
  _cleanup_free_ void *name = xmemdup(r->next_key.data, r->next_key.len);
  const struct slice key = slice_of(name, r->next_key.len);
  if (r->stride && retry_skips(r->target, key, r->place++, r->stride)) return;
  if (!task_run(r->target, &(struct task){key})) r->aborted = true;
}

/* Tries the failed keys once: all of them if something has happened that may help. */
_waits_ void target_retry(void *arg) {
  struct target *t = arg;
  struct tracker *tr = &t->tracker;
  _cleanup_(rows_iter_free) struct rows_iter it = {tr->o, tr->record.failed.rows};
  struct fiber_group keys = {0};
  struct retries r = {t, .place = t->retry_rounds++};
  if (!tr->retry.at_once)
    r.stride = MIN(DIV_UP(tr->record.failed.count, FEW_KEYS), RETRY_STRIDE_MAX);
  schedule_begin(&tr->retry);
  tr->retried = (struct failure_totals){0};
  t->site->bulk_jobs++;
  while (!r.aborted && rows_next(&it, &r.next_key))
    fiber_spawn(&keys, t->copy.keys_max, key_retry, &r);
  fiber_join(&keys);
  t->site->bulk_jobs--;
  tracker_recount(tr);
  if (!r.aborted && it.list.err == 0 && !tr->retry.at_once) tr->record.failed.totals = tr->retried;
  tr->dirty = true;
  schedule_end(&tr->retry);
}

/* The key of an interrupted upload may be in neither list. Copying it aborts the upload. */
static _waits_ void interrupted_keys_scan(struct target *t) {
  _cleanup_(rows_iter_free) struct rows_iter it = {t->site->o, upload_notes_set(t->uploads.record)};
  for (struct slice key; !t->scan.aborted && !fiber_cancelled() && rows_next(&it, &key);) {
    key_filter_add(&t->uploads.filter, key);
    if (!tracker_find(&t->tracker, key).found && !task_find(t, key))
      copy_key(&t->copy, key, SLICE_LIT(""));
  }
}

static void scan_passed(struct copy *copy, struct slice key) {
  struct target *t = container_of(copy, struct target, copy);
  if (!t->scan.aborted && slice_cmp(key, copy->after) > 0) tracker_advance_scan(&t->tracker, key);
}

/* A deleted object whose copy is still on its way is in neither list. It would arrive after the
 * scan that stands in for its deletion, and stay. Returns false if the fiber is cancelled. */
static _waits_ bool earlier_tasks_await(struct target *t) {
  if (!t->tracker.record.scan_deletes) return true;
  list_foreach(it, &t->copying) container_of(it, struct task, link)->precedes_scan = true;
  while (!list_empty(&t->copying) &&
         container_of(t->copying.next, struct task, link)->precedes_scan)
    if (fiber_cond_wait(&t->key_released, FIBER_FOREVER) < 0) return false;
  return true;
}

_waits_ void target_whole_read(struct target *t) {
  struct site_gate gate = {false};
  int result = t->copy.backup ? site_gate_read(t->site->o, t->to.remote, &gate) : 0;
  /* Others may write to a plain rule's target too, so only its first scan follows the restore. */
  if (result == 0 && (t->copy.backup || !t->tracker.record.spared.known))
    result = whole_bucket_find(t->site->o, &gate, &t->bucket, t->to.name);
  t->copy.complete = result > 0;
  t->tracker.closed |= result < 0;
}

/* Lists the bucket on both sides, and copies what is missing. */
_waits_ void target_scan(void *arg) {
  struct target *t = arg;
  struct tracker *tr = &t->tracker;
  const uint64_t rules_ms = tr->record.rules_ms;
  schedule_begin(&tr->scan);
  t->site->bulk_jobs++;
  target_whole_read(t);
  const struct slice rules_prefix = t->settings->replication->targets[t->index].prefix;
  _cleanup_free_ void *prefix = xmemdup(rules_prefix.data, rules_prefix.len);
  t->copy.prefix = slice_of(prefix, rules_prefix.len);
  t->scan.aborted = t->scan.denied = false;
  t->scan.versions_before = t->copy.progress.versions_done;
  t->scan.reported_ms = now_of(t);
  tracker_begin_scan(tr, t->copy.prefix, t->copy.deletes);
  tr->scan_outdated = tr->record.rules_ms != rules_ms;
  _cleanup_free_ void *after = xmemdup(tr->record.resume.key, tr->record.resume.len);
  t->copy.passed = scan_passed;
  t->copy.after = slice_of(after, tr->record.resume.len);
  if (earlier_tasks_await(t) && tracker_sync(tr))
    copy_walk(&t->copy); /* finding_record has seen every failure. */
  if (!tr->closed) interrupted_keys_scan(t);
  t->site->bulk_jobs--;
  t->copy.prefix = t->copy.after = (struct slice){0};
  schedule_end(&tr->scan);
  if (fiber_cancelled() || tr->closed) return;

  tr->record.compared = 0;
  tr->dirty = true;
  if (t->health == TARGET_GOOD) {
    tracker_set_refused(tr, t->scan.denied);
    if (!t->scan.aborted) tracker_set_error(tr, "");
  }
  /* A scan that is refused at once costs no more than a probe. */
  const bool cheap = t->scan.denied && t->copy.progress.versions_done == t->scan.versions_before;
  t->scan.pause_ms_max = cheap ? PROBE_PAUSE_MS_MAX : SCAN_PAUSE_MS_MAX;
  if (!t->scan.aborted && !tr->scan_outdated) {
    tracker_end_scan(tr, target_has_gap(t));
    cut_note_read(t->site, &t->bucket, SLICE_LIT(""));
    tr->scan.attempts = 0;
  }
  if (tracker_sync(tr) && t->scan.aborted && t->health == TARGET_GOOD) target_probe(t);
}

/* ---- the order of deletions, at a backup that cannot show an earlier state ----
 *
 * A deletion in the feed waits for the writes before it. A scan or a retry may find the key deleted
 * sooner, and leaves it to that change. If the feed has dropped the change, the scan deletes:
 *
 *   first pass: copy, and hold deletions back -> retry transient failures -> second pass: delete */

static bool orders_deletions(const struct target *t) {
  return t->site->has_points && t->copy.backup && !point_can_cut(copy_target_traits(&t->copy)) &&
         !SITE_MUTANT(deletion_overtakes);
}

static bool is_deletion(const struct feed_change *c) {
  return c->kind == FEED_DELETED || c->kind == FEED_MARKER || c->kind == FEED_KILLED;
}

static bool feed_is_short(const struct target *t) {
  return feed_backlog(t->site->feed).count < FEED_WINDOW / 2;
}

/* Scans and retries can last for ever, and waiting deletions would then fill the feed's window. */
static bool may_wait(struct target *t) {
  if (!t->deletions_ms) t->deletions_ms = now_of(t) + DELETION_WAIT_MS_MAX;
  return now_of(t) < t->deletions_ms && feed_is_short(t);
}

void order_note_change(struct target *t, const struct feed_change *c) {
  if (is_deletion(c)) t->released_ms = MAX(t->released_ms, c->time_ms);
}

_waits_ bool order_holds_change(struct target *t, const struct feed_change *c) {
  const struct record *r = &t->tracker.record;
  if (is_deletion(c) && orders_deletions(t)) {
    if (!cut_earlier_writes_done(t->site, c)) return true;
    /* An earlier write may also have left the feed, for a retry, a scan or a gap. */
    const uint64_t pending_ms = time_earlier(r->scan.due_ms, r->failed.totals.transient_ms);
    if (((pending_ms && pending_ms <= c->time_ms) || target_has_gap(t)) && may_wait(t)) return true;
  }
  order_note_change(t, c);
  return false;
}

bool order_holds_scan(struct target *t) {
  const struct record *r = &t->tracker.record;
  return r->resume.pass == PASS_DELETES && r->failed.totals.transient_ms && may_wait(t);
}

/* Returns 1 if a change in the feed will delete the key, 0, or an error. */
static _waits_ int feed_will_delete(struct target *t, struct slice key) {
  struct cut_search search = {bucket_identity(&t->bucket.uuid), key,
                              .kills_count = !copy_target_traits(&t->copy)->kofn};
  const int err = feed_is_short(t) ? cut_find_deletion(t->site, &search) : 0;
  if (err < 0) return err;
  if (search.deleted_ms > t->released_ms) return 1;
  /* The feed may have dropped the deletion, and a write that the running scan has passed. */
  if (search.has_gap || target_has_gap(t)) tracker_add_scan(&t->tracker, date_of(t), true);
  return 0;
}

/* Returns whether the second pass of the pending scan can take a deletion over. */
static bool scan_will_delete(const struct tracker *tr) {
  const struct record *r = &tr->record;
  return r->scan.due_ms &&
         (r->resume.pass != PASS_DELETES || (!tr->scan.running && !r->resume.len));
}

_waits_ int order_defers_deletion(struct copy *copy, struct slice key, bool of_walk) {
  struct target *t = container_of(copy, struct target, copy);
  struct tracker *tr = &t->tracker;
  struct task *task = of_walk ? nullptr : task_find(t, key);
  const struct feed_change *c = task && !task->rechecks ? task->change : nullptr;
  if (!orders_deletions(t) || (c && is_deletion(c))) return 0;
  if (!task && SITE_MUTANT(scan_deletes_first)) return 0;
  /* The deletion's own change follows that of a write. */
  if (c && c->kind == FEED_CREATED && !task->failed_before) return 1;
  if (!task && tr->record.resume.pass == PASS_HAS_HELD) return 1;
  const int result = feed_will_delete(t, key);
  if (result || !scan_will_delete(tr)) return result;
  if (task) task->keeps_row = true;
  if (tr->record.resume.pass == PASS_COPIES) {
    tr->record.resume.pass = PASS_HAS_HELD;
    tr->dirty = true;
  }
  return tracker_sync(tr) ? 1 : ERR_UNAVAILABLE;
}
