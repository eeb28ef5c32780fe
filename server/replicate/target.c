/* target.c: see target.h. A change enters at target_apply, and task_run does the work. */
#include "server/replicate/target.h"

#include "codec/sum/digest.h"
#include "config/base/invariant.h"
#include "config/base/log.h"
#include "config/base/log_limit.h"
#include "config/config.h"
#include "config/util/site_mutant.h"
#include "server/copy/format/plan.h"
#include "server/replicate/backup.h"
#include "server/replicate/state/damage.h"
#include "server/replicate/state/restore_record.h"
#include "server/replicate/task.h"
#include "server/replicate/writer.h"
#include "server/s3/meta/replication.h"
#include "storage/protocol/instance.h"

#define TRIES_IN_FEED 2 /* before a key gets a row */
#define RETRY_PAUSE_MS_MAX 600000
#define RETRY_PAUSE_MS_PER_KEY 10 /* so that many failed keys do not keep the remote busy */
#define SCAN_REPORT_MS 5000
#define BULK_KEYS_MAX 1024 /* that all scans and retries of a remote copy at a time */
#define AHEAD_WAYS 8       /* slots in which one hash may stand */
#define AHEAD_SLOTS_MAX (1u << 17)
#define AHEAD_IDLE_MS 60000
#define YOUNG_MS (TARGET_RACE_MS - 100)

/* ---- the copier's hooks, for tasks and for scans ---- */

struct task *task_find(struct target *t, struct slice key) {
  list_foreach(it, &t->copying) {
    struct task *task = container_of(it, struct task, link);
    if (slice_eq(task->key, key)) return task;
  }
  return nullptr;
}

static bool adds_version(const struct feed_change *c) {
  return c && (c->kind == FEED_CREATED || c->kind == FEED_MARKER);
}

static bool is_added_by(const struct task *task, struct slice version_id) {
  return adds_version(task->change) && slice_eq(slice_str(task->version_id), version_id);
}

static bool is_of_replica(const struct feed_change *c) {
  struct foreign foreign;
  return c && c->row && c->kind != FEED_KILLED && row_foreign(c->row, &foreign) && foreign.replica;
}

/* Skips versions younger than TARGET_RACE_MS, as the feed does. Their own changes copy them, unless
 * a scan or a retry stands in for those. A fast clock can make an old version seem young. */
static bool task_skips(struct target *t, struct task *task, const struct copy_candidate *version) {
  const uint64_t now_ms = date_of(t);
  if (task->failed_before && !SITE_MUTANT(retry_skips_young)) return false;
  task->skipped_young |= t->bucket.versioning == VERSIONING_ENABLED && t->versioned &&
                         !t->tracker.record.scan.due_ms && version->time_ms + YOUNG_MS > now_ms &&
                         version->time_ms < now_ms + YOUNG_MS;
  task->skipped_own |=
      task->skipped_young && slice_eq(slice_str(task->version_id), version->version_id);
  return task->skipped_young;
}

static struct plan_checks checks_of(const struct target *t, const struct task *task,
                                    const struct copy_candidate *version) {
  struct plan_offer offer = {.cause = task ? CAUSE_RETRY : CAUSE_SCAN,
                             .versioned = t->bucket.versioning != VERSIONING_OFF,
                             .marker = version->marker,
                             .hidden_ms = version->hides.time_ms,
                             .exact = version->hides.exact,
                             .imported = version->hides.imported,
                             .bucket_ms = t->copy.complete ? 0 : t->bucket.created_ms,
                             .rules_ms = t->tracker.record.since_ms};
  if (task && task->change)
    offer.cause = task->change->kind == FEED_DELETED ? CAUSE_DELETE : CAUSE_CHANGE;
  return plan_checks(&offer);
}

static _waits_ int is_being_restored(struct copy *copy) {
  const struct target *t = container_of(copy, struct target, copy);
  return restore_is_filling(t->site->o, t->bucket.name);
}

/* Returns whether a key that a bucket without versions lacks may have been lost by damage. */
static _waits_ bool may_be_damage(struct target *t, const struct copy_candidate *marker) {
  const int result = damage_since(t->site->o, marker->hides.time_ms);
  if (!result || tracker_may_hide(&t->tracker, marker->key, HIDES_ANYTHING, false)) return false;
  if (result < 0)
    t->copy.found(&t->copy,
                  &(struct copy_finding){COPY_FAILED, marker->key, .words = err_words(result)});
  return true;
}

static _waits_ bool version_wanted(struct copy *copy, const struct copy_candidate *version) {
  static const enum hides needed[] = {[HIDDEN_NEW_COPY] = HIDES_NEW_COPY,
                                      [HIDDEN_OLD_COPY] = HIDES_OLD_COPY,
                                      [HIDDEN_CLIENT_OBJECT] = HIDES_ANYTHING};
  struct target *t = container_of(copy, struct target, copy);
  struct task *task = task_find(t, version->key);
  const struct feed_change *change = task ? task->change : nullptr;
  /* The deletion may have come from the target, where a client has written the key again. */
  if (is_of_replica(change) && version->hides.exact && !version->hides.imported) return false;
  const struct plan_checks checks = checks_of(t, task, version);
  if (checks.refused || (task && checks.age && task_skips(t, task, version))) return false;
  /* An imported version may be of any age, and is new all the same. */
  const bool is_new = task && (date_set_has(&task->unsent, version->time_ms) ||
                               (change && change->kind <= FEED_MARKER &&
                                slice_eq(slice_str(task->version_id), version->version_id)));
  const bool is_void = t->copy.complete && checks.hidden == HIDDEN_NEW_COPY;
  if (checks.pending_delete && !is_void &&
      !tracker_may_hide(&t->tracker, version->key, needed[checks.hidden], target_has_gap(t)))
    return false;
  if (checks.damage && may_be_damage(t, version)) return false;
  return site_wants(t->settings->replication, t->index, is_new ? 0 : t->tracker.record.since_ms,
                    version);
}

static _waits_ int author_may_read(struct copy *copy, const struct copy_candidate *version,
                                   struct slice rights, bool by_id, char *why) {
  struct target *t = container_of(copy, struct target, copy);
  struct s3_read_version v = {copy->source_bucket, version->key, version->tags, rights};
  if (by_id) v.id = version->version_id;
  return s3_authorize_copy(&t->author, t->settings, t->index, &v, why, WHY_BYTES);
}

static bool loss_wanted(struct copy *copy, struct slice key) {
  const struct target *t = container_of(copy, struct target, copy);
  return s3_replication_follows(t->settings->replication, t->index, FEED_KILLED, key);
}

static bool has_backup_rule(struct copy *copy) {
  const struct target *t = container_of(copy, struct target, copy);
  const struct s3_replication *all = t->settings->replication;
  for (const struct s3_replication_rule *r = all->rules; r < all->rules + all->rule_count; r++)
    if (r->target == t->index && slice_starts_with(r->id, SLICE_LIT(S3_BACKUP_RULE))) return true;
  return false;
}

static uint64_t version_hash(struct slice key, struct slice version_id) {
  uint8_t sum[SHA256_LEN];
  hmac_sha256(key, version_id, sum);
  return load_be64(sum) | UINT64_C(1) << 63;
}

/* Returns the slot that holds `value`, among those for `hash`, or NULL. */
static uint64_t *ahead_find(struct target *t, uint64_t hash, uint64_t value) {
  for (size_t i = 0; t->ahead.slots && i < AHEAD_WAYS; i++) {
    uint64_t *slot = &t->ahead.hashes[(hash * AHEAD_WAYS + i) % t->ahead.slots];
    if (*slot != value) continue;
    t->ahead.used_ms = now_of(t);
    return slot;
  }
  return nullptr;
}

/* A version that is forgotten costs a list of its key's whole history, so the table grows. */
static void ahead_add(struct target *t, uint64_t hash) {
  if (ahead_find(t, hash, hash)) return;
  while (!ahead_find(t, hash, 0) && t->ahead.slots < AHEAD_SLOTS_MAX) {
    _cleanup_free_ uint64_t *old = t->ahead.hashes;
    const size_t old_slots = t->ahead.slots;
    t->ahead.slots = MAX(2 * old_slots, AHEAD_WAYS);
    t->ahead.hashes = xcalloc(t->ahead.slots, sizeof *old);
    for (size_t i = 0; i < old_slots; i++)
      t->ahead.hashes[old[i] ? (old[i] * AHEAD_WAYS + i % AHEAD_WAYS) % t->ahead.slots : i] =
          old[i];
  }
  uint64_t *slot = ahead_find(t, hash, 0);
  *(slot ? slot : &t->ahead.hashes[hash * AHEAD_WAYS % AHEAD_SLOTS_MAX]) = hash;
}

/* A task takes later versions along. Their changes then need no round trip, so that a busy key does
 * not fill the feed's window. */
static void version_arrived(struct copy *copy, const struct copy_candidate *version) {
  struct target *t = container_of(copy, struct target, copy);
  struct task *task = task_find(t, version->key);
  if (!task) return;
  if (slice_eq(slice_str(task->version_id), version->version_id))
    task->has_sent_row = adds_version(task->change) && task->change->row &&
                         task->change->row->mtime_ms == version->time_ms &&
                         slice_eq(task->change->row->etag, version->etag);
  else if (!slice_eq(version->version_id, SLICE_LIT("null")))
    ahead_add(t, version_hash(version->key, version->version_id));
}

static void version_stripped(struct copy *copy) {
  struct tracker *tr = &container_of(copy, struct target, copy)->tracker;
  tr->record.stripped++;
  tr->dirty = true;
}

/* Once this host has lost the lease, even a write that has its answer may have come after those of
 * the next host. */
static void key_written(struct copy *copy, struct slice key, bool in_doubt) {
  struct target *t = container_of(copy, struct target, copy);
  const struct task *task = task_find(t, key);
  if (task && task->rechecks)
    log_limited(
        LOG_INFO, LOG_LIMIT_REFUSAL_MS, nullptr, "replicate",
        "bucket %s: %.*s is out of date at %s, perhaps after a late write; sending it again",
        t->bucket.name, (int)key.len, (const char *)key.data, t->to.name);
  if ((in_doubt && !SITE_MUTANT(doubt_forgotten)) ||
      (!feed_serves(t->site->feed) && !SITE_MUTANT(deposed_host_trusted)))
    recheck_add(t->site, &t->bucket, key);
}

/* Of several failures, the most transient counts. */
static void task_fail(struct task *task, enum failure_kind kind, const char *why) {
  if (task->failed && task->failure.kind <= kind) return;
  task->failed = true;
  task->failure.kind = kind;
  error_copy(task->failure.why, why);
}

static bool version_was_skipped(struct copy *copy, const struct copy_candidate *version) {
  const struct task *task = task_find(container_of(copy, struct target, copy), version->key);
  return task && date_set_has(&task->unsent, version->time_ms);
}

static bool version_is_newly_wanted(struct copy *copy, const struct copy_candidate *version) {
  struct target *t = container_of(copy, struct target, copy);
  const struct task *task = task_find(t, version->key);
  return task && task->change && task->change->kind == FEED_TAGS &&
         t->settings->replication->targets[t->index].wants_tags;
}

static bool only_rechecks_run(struct target *t) {
  list_foreach(it, &t->copying) if (!container_of(it, struct task, link)->rechecks) return false;
  return !t->tracker.scan.running;
}

static _waits_ void finding_record(struct copy *copy, const struct copy_finding *f) {
  struct target *t = container_of(copy, struct target, copy);
  struct tracker *tr = &t->tracker;
  struct task *task = task_find(t, f->key);
  if (f->kind == COPY_NOTE && !f->key.len)
    log_warn("replicate", "bucket %s, target %s: %s", t->bucket.name, t->to.name, f->words);
  if (f->kind == COPY_NOTE || tr->closed) return;
  t->site->stats.failures++;
  if (f->key.len == 0) {
    t->scan.aborted = true;
    const bool needs_scan = f->denied && !only_rechecks_run(t);
    t->scan.denied |= needs_scan;
    if (needs_scan) tracker_add_scan(tr, date_of(t), false);
    tracker_set_error(tr, f->words);
  } else {
    struct failure failure = {tr->record.scan.due_ms, FAILURE_PERMANENT};
    if (f->kind == COPY_FAILED) failure.kind = f->denied ? FAILURE_DENIED : FAILURE_TRANSIENT;
    error_copy(failure.why, f->words);
    if (f->kind == COPY_UNSUPPORTED) date_set_add(&failure.unsent, f->unsent_ms);
    failure.has_gap = f->kind == COPY_MISSING;
    if (failure.has_gap)
      snprintf(failure.why, sizeof failure.why, "%s (version %.*s)", f->words,
               (int)f->version_id.len, (const char *)f->version_id.data);
    /* An imported version may be older than the rules, and retries must still want it. */
    if (failure.has_gap && task && is_added_by(task, f->version_id))
      date_set_add(&failure.unsent, f->unsent_ms);
    if (task) {
      task_fail(task, failure.kind, failure.why);
      task->failure.has_gap |= failure.has_gap;
      date_set_merge(&task->failure.unsent, &failure.unsent);
    }
    /* The finding may be the scan's, even if a task waits for the same key. */
    if (!task || tr->scan.running) tracker_add_failure(tr, f->key, failure);
  }
}

/* ---- the probe ---- */

static void health_set(struct target *t, enum target_health health) {
  t->site->offline_count += (health == TARGET_OFFLINE) - (t->health == TARGET_OFFLINE);
  if (health == TARGET_GOOD && t->health != TARGET_GOOD)
    t->tracker.scan.at_once = t->tracker.retry.at_once = true;
  t->uploads.listed &= health == TARGET_GOOD;
  t->health = health;
}

static bool backup_needs_lock(const struct target *t) {
  return t->copy.backup && t->settings->lock.on && !t->lock_passed_on;
}

/* A backup that has gone is created and filled again. */
static _waits_ bool bucket_probe(struct target *t, struct remote_call *call) {
  if (!writer_confirm(t->site, t->copy.backup, call)) return false;
  bool ok = site_probe(t->site, call, t->to.bucket, &t->bucket, &t->versioned);
  t->missing |= code_is(call, "NoSuchBucket");
  if (t->missing && t->copy.backup) {
    tracker_add_scan(&t->tracker, t->settings->replication->written_ms, false);
    ok = tracker_sync(&t->tracker) &&
         backup_make_bucket(t->site, call, t->to.bucket, t->settings->lock.on) &&
         site_probe(t->site, call, t->to.bucket, &t->bucket, &t->versioned);
  }
  if (ok) t->missing = false;
  if (!ok || !backup_needs_lock(t)) return ok;
  REQUEST put = {0};
  t->lock_passed_on = true;
  if (site_lacks_lock(t->site, t->to.bucket) && !site_enable_lock(t->site, &put, t->to.bucket))
    log_warn("replicate", "bucket %s: its replicas at %s get no object locks: %s", t->bucket.name,
             t->to.name, put.words);
  return true;
}

/* Finds out whether the bucket works. Callers share one request. */
_waits_ void target_probe(void *arg) {
  REQUEST call = {0};
  struct target *t = arg;
  if (t->probe.running) {
    fiber_cond_wait(&t->probed, FIBER_FOREVER);
    return;
  }
  schedule_begin(&t->probe);
  const bool ok = bucket_probe(t, &call);
  const bool silent = call_is_silent(&call);
  schedule_end(&t->probe);
  fiber_cond_broadcast(&t->probed);
  if (fiber_cancelled() || t->tracker.closed) return;
  if (ok) {
    t->site->answered_ms = now_of(t);
    t->silent_since_ms = t->probe.attempts = 0;
    /* A DELETE without versions is passed on only where it leaves the object below a marker. */
    t->copy.deletes = t->versioned;
  }
  if (silent && !t->silent_since_ms) t->silent_since_ms = now_of(t);
  /* While other buckets of the remote answer, a silent one must not fill their common feed. */
  const bool alone = t->site->answered_ms > t->silent_since_ms + 3 * PROBE_PAUSE_MS_MAX &&
                     t->site->answered_ms + 2 * PROBE_PAUSE_MS_MAX > now_of(t);
  if (!ok || t->health != TARGET_GOOD) tracker_set_error(&t->tracker, ok ? "" : call.words);
  if (!ok || !t->scan.denied) tracker_set_refused(&t->tracker, !ok && !silent);
  health_set(t, ok ? TARGET_GOOD : silent && !alone ? TARGET_OFFLINE : TARGET_BROKEN);
  /* The access key may have been revoked for a new writer. */
  if (!ok && !silent) t->site->writer.valid_ms = 0;
}

/* ---- one key ---- */

/* Unless the key has failed or a scan is pending, its older versions are copied already. Those of a
 * gap that the feed has yet to deliver will be put beneath. */
static _waits_ int task_copy(struct target *t, const struct task *task) {
  const struct feed_change *c = task->change;
  const struct slice id = slice_str(task->version_id);
  if (c && c->kind == FEED_KILLED) {
    const int err = SITE_MUTANT(loss_forgotten) ? 0 : copy_loss(&t->copy, c->key, id);
    if (err < 0 || !task->failed_before) return err;
  }
  if (task->rechecks) return copy_recheck(&t->copy, task->key);
  if (!c || task->failed_before) return copy_key(&t->copy, task->key, SLICE_LIT(""));
  if (c->kind != FEED_CREATED || !c->row || c->followed || c->failures || is_of_replica(c) ||
      t->tracker.record.scan.due_ms)
    return copy_key(&t->copy, c->key, id);
  const struct copy_candidate version = {c->key, id, c->row->mtime_ms, .etag = c->row->etag};
  return copy_newest(&t->copy, &version, c->row->size);
}

static bool change_leave_to_scan(struct target *t, const struct feed_change *c) {
  if (SITE_MUTANT(gap_forgotten)) return true;
  if (change_is_recheck(c)) { /* A scan would replace what clients have written at the target. */
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "replicate",
                "bucket %s: cannot check %s for late writes; run `kofn replicate verify` once it "
                "accepts requests again",
                t->bucket.name, t->to.name);
    return true;
  }
  order_note_change(t, c);
  tracker_add_scan(&t->tracker, c->time_ms, c->kind == FEED_DELETED || c->kind == FEED_GAP);
  return true;
}

/* Returns whether the key is copied, or the tracker has taken it over. */
_waits_ bool task_run(struct target *t, struct task *task) {
  const struct feed_change *c = task->change;
  struct tracker *tr = &t->tracker;
  while (task_find(t, task->key))
    if (fiber_cond_wait(&t->key_released, FIBER_FOREVER) < 0) return false;
  list_push_back(&t->copying, &task->link);
  const struct failure_row row = tracker_find(tr, task->key);
  task->failed_before = row.found;
  task->refused_before = row.failure.kind == FAILURE_PERMANENT || row.failure.has_gap;
  task->unsent = row.failure.unsent;
  task->rechecks = task->failure.only_recheck = c ? change_is_recheck(c) : row.failure.only_recheck;
  /* A failed key has its retries, whose pauses a recheck must not shorten. */
  const bool left_to_retry = row.found && change_is_recheck(c);
  const int err = left_to_retry ? 0 : task_copy(t, task);
  list_remove(&task->link);
  if (c || (err == 0 && !task->failed)) cut_note_read(t->site, &t->bucket, task->key);
  fiber_cond_broadcast(&t->key_released);
  if (fiber_cancelled() || left_to_retry) return !fiber_cancelled();
  if (err < 0 && !(task->failed && task->failure.kind == FAILURE_DENIED))
    task_fail(task, FAILURE_TRANSIENT, tr->record.error);

  if (!task->failed) {
    if (task->skipped_own) return false;
    if (row.found && !task->keeps_row) tracker_clear_failure(tr, task->key, &row);
    if (t->health == TARGET_GOOD) tracker_set_error(tr, "");
    return true;
  }
  if (t->health == TARGET_GOOD) target_probe(t);
  if (fiber_cancelled() || t->health == TARGET_OFFLINE) return false;
  if (t->health == TARGET_BROKEN) return c && change_leave_to_scan(t, c);
  if (c && task->failure.kind != FAILURE_PERMANENT && c->failures < TRIES_IN_FEED) return false;
  task->failure.time_ms = c ? c->time_ms : date_of(t);
  /* A lasting row must not collect the dates of versions that the next retry will copy. */
  if (adds_version(c) && c->row && task->failure.kind != FAILURE_PERMANENT && !task->refused_before)
    date_set_add(&task->failure.unsent, c->row->mtime_ms);
  task->failure.hides = change_is_recheck(c) ? HIDES_OLD_COPY : c ? HIDES_ANYTHING : HIDES_NOTHING;
  if (!SITE_MUTANT(failure_forgotten)) tracker_add_failure(tr, task->key, task->failure);
  return true;
}

static _waits_ bool change_apply(struct target *t, const struct feed_change *c) {
  struct task task = {c->key, c};
  if (is_of_replica(c) && !t->copy.backup) return true;
  if (t->health == TARGET_UNKNOWN) fiber_cond_wait(&t->probed, PROBE_PAUSE_MS_MAX);
  if (t->health == TARGET_UNKNOWN) return false;
  if (c->kind == FEED_GAP || t->health == TARGET_BROKEN) return change_leave_to_scan(t, c);
  if (t->health == TARGET_OFFLINE) return false;
  if (order_holds_change(t, c)) return false;
  s3_version_text(&c->version, task.version_id);
  const uint64_t hash = version_hash(c->key, slice_str(task.version_id));
  uint64_t *ahead = ahead_find(t, hash, hash);
  if (ahead) *ahead = 0; /* A restore may add the version again. */
  return ((adds_version(c) && ahead) || task_run(t, &task)) && change_note(t, c, task.has_sent_row);
}

struct apply {
  struct target *target;
  const struct feed_change *change;
  struct fiber_wait wait;
};

static _waits_ void apply_run(void *arg) {
  struct apply *a = arg;
  const bool settled = change_apply(a->target, a->change) && tracker_sync(&a->target->tracker);
  fiber_done(&a->wait, settled ? 0 : ERR_UNAVAILABLE);
}

/* The work runs in a fiber of the target, so that target_stop cancels it and nothing else. */
_waits_ bool target_apply(struct target *t, const struct feed_change *change) {
  struct apply a = {t, change, FIBER_WAIT(nullptr)};
  INVARIANT(bucket_is_same(&t->bucket.uuid, &change->bucket));
  return fiber_await(&a.wait,
                     fiber_start(fiber_env(), &t->fibers, "replicate key", apply_run, &a)) == 0;
}

/* ---- background work ---- */

static _waits_ void target_sync(void *arg) {
  struct target *t = arg;
  t->syncing = true;
  tracker_sync(&t->tracker);
  t->syncing = false;
}

static void rules_follow(struct target *t) {
  t->site->has_new_rules |= tracker_follow(&t->tracker, t->settings->replication, t->index);
}

static _waits_ void target_open(void *arg) {
  struct target *t = arg;
  t->opening = true;
  tracker_open(&t->tracker);
  if (!t->tracker.closed) rules_follow(t);
  if (!t->tracker.closed) target_whole_read(t);
  if (tracker_sync(&t->tracker)) target_probe(t);
}

/* Leaves half of all fibers to requests. If there is none, the next tick tries again. */
static void background_start(struct target *t, const char *name, fiber_fn *fn) {
  struct env *env = t->site->o->env;
  if (env->fibers.count < FIBERS_MAX / 2) (void)!fiber_start(env, &t->fibers, name, fn, t);
}

static void progress_report(struct target *t) {
  const struct copy_progress *now = &t->copy.progress;
  t->site->stats.versions += now->versions_copied - t->counted_versions;
  t->site->stats.bytes += now->bytes_copied - t->counted_bytes;
  t->counted_versions = now->versions_copied;
  t->counted_bytes = now->bytes_copied;
  if (!t->tracker.scan.running || now_of(t) < t->scan.reported_ms + SCAN_REPORT_MS) return;
  t->scan.reported_ms = now_of(t);
  t->tracker.record.compared = now->versions_done - t->scan.versions_before;
  t->tracker.dirty = true;
}

void target_tick(struct target *t) {
  struct tracker *tr = &t->tracker;
  const uint64_t now_ms = now_of(t);
  const bool good = t->health == TARGET_GOOD;
  progress_report(t);
  if (now_ms > t->ahead.used_ms + AHEAD_IDLE_MS && list_empty(&t->copying)) {
    free(TAKE(t->ahead.hashes));
    t->ahead.slots = 0;
  }
  if (t->deletions_ms && !tr->record.scan.due_ms && !tr->record.failed.totals.transient_ms &&
      !target_has_gap(t))
    t->deletions_ms = 0;
  if (!tr->closed && !t->opening) background_start(t, "replicate open", target_open);
  if (tr->closed || t->health == TARGET_UNKNOWN) return;
  rules_follow(t);
  if (tr->dirty && !t->syncing) background_start(t, "replicate record", target_sync);
  /* A good bucket shows that the remote works while another of its buckets is silent. */
  if ((!good || t->site->offline_count) && !t->probe_waits &&
      schedule_is_due(&t->probe, now_ms, good ? PROBE_PAUSE_MS_MAX : 0, PROBE_PAUSE_MS_MAX))
    background_start(t, "replicate probe", target_probe);
  if (!good) return;
  if (backup_needs_lock(t) && !t->probe.running)
    background_start(t, "replicate probe", target_probe);
  const bool has_room = t->site->bulk_jobs * t->copy.keys_max < BULK_KEYS_MAX;
  if (has_room && tr->record.scan.due_ms && now_ms >= t->adopted_ms + RULES_SPREAD_MS &&
      schedule_is_due(&tr->scan, now_ms, 0, t->scan.pause_ms_max) && !order_holds_scan(t))
    background_start(t, "replicate scan", target_scan);
  if (!has_room && tr->record.failed.count > FEW_KEYS) return;
  const uint64_t pause_ms = PAUSE_MS + tr->record.failed.count * RETRY_PAUSE_MS_PER_KEY;
  if (tr->record.failed.count && schedule_is_due(&tr->retry, now_ms, pause_ms, RETRY_PAUSE_MS_MAX))
    background_start(t, "replicate retry", target_retry);
}

/* ---- for the owner ---- */

void target_adopt(struct target *t, const struct bucket_info *bucket, struct s3_settings *settings,
                  unsigned index) {
  INVARIANT(strcmp(settings->replication->targets[index].name, t->to.name) == 0);
  if (!t->settings || t->settings->replication->written_ms != settings->replication->written_ms)
    t->adopted_ms = now_of(t);
  settings->refs++;
  s3_settings_unref(t->settings);
  t->settings = settings;
  t->index = index;
  t->copy.backup = settings->replication->targets[index].backup;
  t->copy.passes_replicas = s3_replication_passes_replicas(settings->replication, index);
  t->bucket = *bucket;
  target_tick(t);
}

struct target *target_new(struct site *site, const struct bucket_info *bucket,
                          struct s3_settings *settings, unsigned index) {
  struct target *t = xcalloc(1, sizeof *t);
  t->site = site;
  t->author.s3 = site->s3;
  t->to = settings->replication->targets[index];
  t->to.prefix = (struct slice){0};
  t->key = s3_target_key_of(bucket, t->to.name);
  t->bucket = *bucket;
  t->tracker = (struct tracker){site->o, &t->bucket, t->to.name};
  list_init(&t->copying);
  t->copy = site_copier(site, t->bucket.name, t->to.bucket, COPY_WRITE);
  t->copy.wanted = version_wanted;
  t->copy.may_read = author_may_read;
  t->copy.sender = bucket_identity(&bucket->uuid);
  t->copy.created_ms = bucket->created_ms;
  t->copy.follows_losses = loss_wanted;
  t->copy.follows_current = has_backup_rule;
  t->copy.is_being_restored = is_being_restored;
  t->copy.defers_deletion = order_defers_deletion;
  t->copy.found = finding_record;
  t->copy.arrived = version_arrived;
  t->copy.was_skipped = version_was_skipped;
  t->copy.is_newly_wanted = version_is_newly_wanted;
  t->copy.stripped = version_stripped;
  t->copy.wrote = key_written;
  t->uploads = upload_notes_of(site->o, &t->tracker.record);
  t->uploads.hooks.secret = site->config->secret_key;
  t->copy.uploads = &t->uploads.hooks;
  copy_open(&t->copy);
  target_adopt(t, bucket, settings, index);
  return t;
}

void target_stop(struct target *t) {
  t->tracker.closed = true;
  health_set(t, TARGET_UNKNOWN);
  fiber_group_cancel(&t->fibers);
}

void target_free(struct target *t) {
  INVARIANT(t->fibers.count == 0);
  progress_report(t);
  list_remove(&t->link);
  copy_close(&t->copy);
  s3_settings_unref(t->settings);
  free(t->ahead.hashes);
  json_decref(t->witness);
  json_decref(t->base.made);
  s3_identity_unref(t->author.identity);
  free(t);
}
