/* target.c: see target.h. Callbacks record, and target_advance decides. */
#include "server/replicate/target.h"

#include <stdio.h>
#include <stdlib.h>

#include "codec/sum/digest.h"
#include "config/base/log.h"
#include "config/config.h"
#include "server/replicate/record.h"

#define TURN_MS 500
#define TRIES_IN_FEED 2 /* before a key is named as refused */
#define PROBE_PAUSE_MS_MAX 10000
#define RETRY_PAUSE_MS_MAX 600000
#define WALK_PAUSE_MS_MAX 3600000
#define PROGRESS_STORE_MS 5000
#define YOUNG_MS (TARGET_RACE_MS - 100)

static uint64_t pause_double(uint64_t *pause_ms, uint64_t max_ms) {
  return *pause_ms = MIN(MAX(2 * *pause_ms, PAUSE_MS), max_ms);
}

static enum s3_refusal refusal_of(bool may_pass, bool denied) {
  return !may_pass ? S3_REFUSAL_LASTING : denied ? S3_REFUSAL_DENIED : S3_REFUSAL_PASSING;
}

/* ---- what the copier asks and tells ---- */

static struct target_task *task_running(struct target *t, struct slice key) {
  list_foreach(it, &t->running) {
    struct target_task *task = container_of(it, struct target_task, link);
    if (slice_eq(task->key, key)) return task;
  }
  return NULL;
}

static bool task_adds_version(const struct target_task *task) {
  return task->kind == FEED_CREATED || task->kind == FEED_MARKER;
}

/* A job must not run ahead of the feed's rest either. The versions that it leaves have changes of
 * their own, which a comparison cannot count on. */
static bool task_holds(struct target *t, struct target_task *task,
                       const struct copy_candidate *version) {
  const uint64_t now_ms = wall_of(t);
  const bool versioned = t->bucket.versioning == VERSIONING_ENABLED && t->probe.versioned;
  task->held |= versioned && !t->record.is.owed_ms && version->time_ms + YOUNG_MS > now_ms &&
                version->time_ms < now_ms + YOUNG_MS;
  task->own_held |= task->held && slice_eq(task->version_id, version->version_id);
  return task->held;
}

static bool copy_wanted(struct copy *copy, const struct copy_candidate *version) {
  struct target *t = container_of(copy, struct target, copy);
  uint64_t since_ms = t->record.is.since_ms;
  const bool gone = version->marker && t->bucket.versioning == VERSIONING_OFF;
  struct target_task *task = task_running(t, version->key);
  if (task && task_holds(t, task, version)) return false;
  if (gone && !(task && task->kind) && !record_may_hide(t, version)) return false;
  /* An imported version may be of any age, and is new all the same. */
  if (task && task->kind && task->kind <= FEED_MARKER &&
      slice_eq(task->version_id, version->version_id))
    since_ms = 0;
  return site_wants(t->settings->replication, t->index, since_ms, version);
}

static uint64_t version_hash(struct slice key, struct slice version_id) {
  uint8_t sum[SHA256_LEN];
  hmac_sha256(key, version_id, sum);
  return load_be64(sum) | UINT64_C(1) << 63;
}

/* A job takes later versions along. Their changes then need no round trip, so that a busy key does
 * not fill the feed's window. */
static void copy_arrived(struct copy *copy, const struct copy_candidate *version) {
  struct target *t = container_of(copy, struct target, copy);
  const struct target_task *task = task_running(t, version->key);
  if (!task || slice_eq(task->version_id, version->version_id) ||
      slice_eq(version->version_id, SLICE_LIT("null")))
    return;
  const uint64_t hash = version_hash(version->key, version->version_id);
  t->ahead[hash % TARGET_AHEAD_SLOTS] = hash;
}

static bool task_is_needless(const struct target *t, const struct target_task *task) {
  if (!task_adds_version(task)) return false;
  const uint64_t hash = version_hash(task->key, task->version_id);
  return t->ahead[hash % TARGET_AHEAD_SLOTS] == hash;
}

/* Only a kofn takes a version beneath a newer one, so no further try can help here. Other changes
 * may concern a version that has expired at the target, unless new tags select it. */
static void copy_missed(struct target *t, const struct target_task *task,
                        const struct copy_finding *f) {
  if (!task_adds_version(task) &&
      !(task->kind == FEED_TAGS && t->settings->replication->targets[t->index].wants_tags))
    return;
  log_warn("replicate", "bucket %s: version %.*s of %.*s is not copied to %s: %s", t->bucket.name,
           (int)f->version_id.len, (const char *)f->version_id.data, (int)f->key.len,
           (const char *)f->key.data, t->to.name, f->words);
  record_add_unnamed(t, f->key);
}

static void copy_found(struct copy *copy, const struct copy_finding *finding) {
  struct target *t = container_of(copy, struct target, copy);
  struct target_task *task = task_running(t, finding->key);
  const bool may_pass = finding->kind == COPY_FAILED;
  if (finding->kind == COPY_NOTE || t->closing) return;
  t->site->stats.failures++;
  if (finding->key.len == 0) {
    t->walk.broke = true;
    t->walk.denied |= finding->denied;
    if (finding->denied) record_owe(t, wall_of(t), wall_of(t));
    record_set_error(t, finding->words);
  } else if (task && finding->kind == COPY_MISSING) {
    copy_missed(t, task, finding);
  } else if (task) {
    if (may_pass || !task->refused) snprintf(task->why, sizeof task->why, "%s", finding->words);
    task->refused = true;
    if (may_pass) task->denied = finding->denied && (task->denied || !task->may_pass);
    task->may_pass |= may_pass;
  } else {
    record_refuse(t, finding->key, t->record.is.owed_ms ? t->record.is.owed_ms : wall_of(t),
                  refusal_of(may_pass, finding->denied), finding->words);
  }
}

/* ---- tasks ---- */

static void task_copied(void *arg, int err) {
  struct target_task *task = arg;
  struct target *t = task->target;
  struct s3_refused_key *named = task->whole ? s3_progress_find(&t->record.is, task->key) : NULL;
  list_remove(&task->link);
  target_soon(t);
  task->may_pass |= err < 0;
  if (task->may_pass || task->refused) {
    list_push_back(&t->failed, &task->link);
    return;
  }
  if (task->own_held) {
    task->done(task, false);
    return;
  }
  /* What has kept this key out may also have kept out those that found no room for their names. */
  if (named && named->kind == S3_REFUSAL_DENIED) t->walk.due_ms = t->walk.pause_ms = 0;
  if (named) s3_progress_forget(&t->record.is, named);
  t->record.dirty |= named != NULL;
  if (t->bucket.versioning == VERSIONING_OFF) record_drop_unnamed(t, task->key);
  if (t->probe.health == TARGET_GOOD) record_set_error(t, "");
  if (t->record.dirty || t->record.busy)
    list_push_back(&t->unstored, &task->link);
  else
    task->done(task, true);
}

static void task_owe_delete(struct target *t, const struct target_task *task) {
  if (t->record.is.owes_deletes || (task->kind != FEED_DELETED && task->kind != FEED_GAP)) return;
  t->record.is.owes_deletes = t->record.dirty = true;
}

static void task_hand_over(struct target *t, struct target_task *task) {
  task_owe_delete(t, task);
  record_owe(t, task->time_ms, task->time_ms);
  list_push_back(&t->unstored, &task->link);
}

/* Unless the record holds the key, its older versions are dealt with. Those of a gap that is still
 * to come will be put beneath. */
static int task_copy(struct target *t, struct target_task *task) {
  const struct row *row = task->row;
  const struct s3_unnamed *unnamed = &t->record.is.unnamed;
  if (!row || task->whole || task->failures || t->record.is.owed_ms ||
      unnamed->count > unnamed->hash_count || s3_unnamed_has(unnamed, task->key))
    return fiber_start(
        t->site->o->env, &t->copies, "copy", bridge_run,
        &(struct bridge){&t->copy,
                         task_copied,
                         task,
                         {task->key, task->whole ? SLICE_LIT("") : task->version_id}});
  const struct copy_candidate version = {task->key, task->version_id, row->mtime_ms,
                                         .etag = row->etag};
  return fiber_start(t->site->o->env, &t->copies, "copy", bridge_run,
                     &(struct bridge){&t->copy, task_copied, task, version, &row->size});
}

static void task_start(struct target *t, struct target_task *task) {
  task->whole = !task->kind || s3_progress_find(&t->record.is, task->key);
  task->refused = task->may_pass = task->denied = task->held = task->own_held = false;
  task->why[0] = 0;
  list_push_back(&t->running, &task->link);
  if (task_copy(t, task) == 0) return;
  list_remove(&task->link);
  task->done(task, false);
}

static void tasks_start(struct target *t) {
  struct list all;
  list_init(&all);
  list_splice_back(&all, &t->waiting);
  for (struct target_task *task; (task = task_pop(&all));) {
    if (task->kind == FEED_GAP || t->probe.health == TARGET_BROKEN)
      task_hand_over(t, task);
    else if (t->probe.health == TARGET_AWAY)
      task->done(task, false);
    else if (task_is_needless(t, task))
      task->done(task, true);
    else
      task_start(t, task);
  }
}

/* The probe has just said whether the fault is the key's. */
static void tasks_judge(struct target *t) {
  for (struct target_task *task; (task = task_pop(&t->failed));) {
    if (t->probe.health == TARGET_BROKEN) {
      task_hand_over(t, task);
    } else if (task->may_pass &&
               (t->probe.health == TARGET_AWAY || task->failures < TRIES_IN_FEED)) {
      task->done(task, false);
    } else {
      record_refuse(t, task->key, task->time_ms, refusal_of(task->may_pass, task->denied),
                    task->why[0] ? task->why : t->record.is.error);
      if (task->kind && !record_note_change(t, task->key) && t->record.is.owed_ms)
        task_owe_delete(t, task);
      list_push_back(&t->unstored, &task->link);
    }
  }
}

/* ---- the probe ---- */

static void probe_set_health(struct target *t, enum target_health health) {
  const enum target_health was = t->probe.health;
  t->site->away_count += (health == TARGET_AWAY) - (was == TARGET_AWAY);
  t->probe.health = health;
  if (health != TARGET_GOOD || was == TARGET_GOOD) return;
  t->walk.due_ms = t->walk.pause_ms = t->retry.due_ms = t->retry.pause_ms = 0;
  t->probe.pause_ms = t->probe.away_since_ms = 0;
}

/* While other buckets of the remote answer, a silent one must not fill the feed that they share. */
static void probe_answered(struct remote_call *call) {
  struct target *t = container_of(call, struct target, probe.call);
  const bool ok = remote_call_ok(call), silent = call->err < 0 || remote_call_may_pass(call);
  t->probe.busy = false;
  t->probe.last_ms = now_of(t);
  target_soon(t);
  if (t->closing) return;
  if (ok) t->site->answered_ms = now_of(t);
  if (ok) t->probe.versioned = site_answer_is_versioned(call);
  if (silent && !t->probe.away_since_ms) t->probe.away_since_ms = now_of(t);
  const bool alone = t->site->answered_ms > t->probe.away_since_ms + 3 * PROBE_PAUSE_MS_MAX &&
                     t->site->answered_ms + 2 * PROBE_PAUSE_MS_MAX > now_of(t);
  const bool was_good = t->probe.health == TARGET_GOOD;
  probe_set_health(t, ok ? TARGET_GOOD : silent && !alone ? TARGET_AWAY : TARGET_BROKEN);
  if (!ok) t->probe.due_ms = now_of(t) + pause_double(&t->probe.pause_ms, PROBE_PAUSE_MS_MAX);
  if (!ok || !was_good) record_set_error(t, ok ? "" : call->words);
  if (!ok || !t->walk.denied) record_set_refused(t, !ok && !silent);
  tasks_judge(t);
}

static bool probe_is_due(const struct target *t) {
  if (t->probe.health != TARGET_GOOD) return now_of(t) >= t->probe.due_ms;
  return !list_empty(&t->failed) ||
         (t->site->away_count > 0 && now_of(t) >= t->probe.last_ms + PROBE_PAUSE_MS_MAX);
}

static void probe_start(struct target *t) {
  remote_call_reset(&t->probe.call);
  t->probe.call.done = probe_answered;
  t->probe.busy = true;
  site_ask_versioning(t->site, &t->probe.call, t->to.bucket, &t->bucket);
}

/* ---- the comparison, and the keys that were refused ---- */

static void walk_ended(void *arg, int err) {
  struct target *t = arg;
  struct s3_progress *p = &t->record.is;
  t->walk.busy = false;
  target_soon(t);
  if (t->closing) return;
  t->record.dirty = true;
  p->compared = 0;
  t->retry.due_ms = 0;
  if (t->probe.health == TARGET_GOOD) record_set_refused(t, t->walk.denied);
  if (!t->walk.broke) {
    s3_unnamed_free(&p->unnamed);
    p->unnamed = t->walk.unnamed;
    t->walk.unnamed = (struct s3_unnamed){0};
    if (t->probe.health == TARGET_GOOD) record_set_error(t, "");
  } else if (t->probe.health == TARGET_GOOD) {
    t->probe.recheck = true;
  }
  if (t->walk.broke || t->walk.again) {
    /* A walk that is refused at once costs no more than a probe. */
    const bool cheap = t->walk.denied && t->copy.progress.versions_done == t->walk.versions_before;
    const uint64_t max_ms = cheap ? PROBE_PAUSE_MS_MAX : WALK_PAUSE_MS_MAX;
    t->walk.due_ms = now_of(t) + pause_double(&t->walk.pause_ms, max_ms);
    return;
  }
  log_info("replicate", "bucket %s: compared with %s", t->bucket.name, t->to.name);
  record_settle_deletes(t);
  p->owed_ms = p->owed_from_ms = p->owed_until_ms = t->walk.pause_ms = 0;
}

static void walk_start(struct target *t) {
  const struct slice prefix = t->settings->replication->targets[t->index].prefix;
  if (prefix.len) memcpy(t->walk.prefix, prefix.data, prefix.len);
  t->copy.prefix = slice_of(t->walk.prefix, prefix.len);
  t->walk.broke = t->walk.denied = t->walk.again = false;
  /* A copier that does not delete does not ask about the keys that only the target has. */
  s3_old_keys_begin(&t->walk.old_keys, t->copy.prefix, !t->copy.deletes);
  s3_unnamed_free(&t->walk.unnamed);
  t->walk.versions_before = t->copy.progress.versions_done;
  t->walk.busy = fiber_start(t->site->o->env, &t->copies, "copy", bridge_run,
                             &(struct bridge){&t->copy, walk_ended, t}) == 0;
}

static void retry_done(struct target_task *task, bool settled) {
  struct target *t = task->target;
  t->retry.busy = false;
  if (s3_progress_find(&t->record.is, task->key)) t->retry.next++;
}

static void retry_start(struct target *t) {
  if (t->retry.next >= t->record.is.named_count) {
    t->retry.next = 0;
    t->retry.due_ms = now_of(t) + pause_double(&t->retry.pause_ms, RETRY_PAUSE_MS_MAX);
    return;
  }
  const struct s3_refused_key *named = &t->record.is.named[t->retry.next];
  const struct slice key =
      slice_of(memcpy(t->retry.key, named->key, named->key_len), named->key_len);
  if (task_running(t, key)) return;
  t->retry.task = (struct target_task){
      .key = key, .time_ms = named->time_ms, .failures = TRIES_IN_FEED, .done = retry_done};
  t->retry.busy = true;
  target_submit(t, &t->retry.task);
}

/* ---- the one place where things start ---- */

static void target_count(struct target *t) {
  const struct copy_progress *now = &t->copy.progress;
  t->site->stats.versions += now->versions_copied - t->counted_versions;
  t->site->stats.bytes += now->bytes_copied - t->counted_bytes;
  t->counted_versions = now->versions_copied;
  t->counted_bytes = now->bytes_copied;
  if (!t->walk.busy || now_of(t) < t->record.stored_ms + PROGRESS_STORE_MS) return;
  t->record.is.compared = now->versions_done - t->walk.versions_before;
  t->record.dirty = true;
}

static void target_work(struct target *t) {
  const uint64_t now_ms = now_of(t);
  record_follow_rules(t);
  record_follow_clock(t);
  if (!t->probe.busy && (probe_is_due(t) || t->probe.recheck)) {
    t->probe.recheck = false;
    probe_start(t);
  }
  if (t->probe.health == TARGET_AWAY) tasks_end(&t->failed, false);
  /* A DELETE without versions is passed on only where it leaves the object below a marker. */
  t->copy.deletes = t->probe.versioned;
  if (t->probe.health != TARGET_UNKNOWN) tasks_start(t);
  if (t->probe.health != TARGET_GOOD) return;
  if (t->record.is.owed_ms && !t->walk.busy && now_ms >= t->walk.due_ms &&
      now_ms >= t->adopted_ms + RULES_SPREAD_MS)
    walk_start(t);
  if (t->record.is.named_count && !t->retry.busy && now_ms >= t->retry.due_ms) retry_start(t);
}

static void target_advance(struct env_timer *turn) {
  struct target *t = container_of(turn, struct target, turn);
  env_timer_start(t->site->o->env, turn, TURN_MS);
  target_count(t);
  if (t->closing) {
    tasks_end(&t->waiting, false);
    tasks_end(&t->failed, false);
    tasks_end(&t->unstored, false);
    return;
  }
  if (t->record.known) target_work(t);
  if (t->record.busy) return;
  if (!t->record.known)
    record_read(t);
  else if (t->record.dirty)
    record_store(t);
  else
    tasks_end(&t->unstored, true);
}

/* ---- for the owner ---- */

void target_adopt(struct target *t, const struct bucket_info *bucket, struct s3_settings *settings,
                  unsigned index) {
  if (!t->settings || t->settings->replication->written_ms != settings->replication->written_ms)
    t->adopted_ms = now_of(t);
  settings->refs++;
  s3_settings_unref(t->settings);
  t->settings = settings;
  t->index = index;
  t->bucket = *bucket;
  target_soon(t);
}

struct target *target_new(struct site *site, const struct bucket_info *bucket,
                          struct s3_settings *settings, unsigned index) {
  struct target *t = calloc(1, sizeof *t);
  if (!t) return NULL;
  t->site = site;
  t->to = settings->replication->targets[index];
  t->to.prefix = (struct slice){NULL, 0};
  t->key = s3_target_key_of(bucket, t->to.name);
  t->bucket = *bucket;
  t->turn.fire = target_advance;
  struct list *const lists[] = {&t->waiting, &t->running, &t->failed, &t->unstored, &t->storing};
  for (size_t i = 0; i < ARRAY_LEN(lists); i++) list_init(lists[i]);
  t->copy = (struct copy){.source = copy_source_local(site->s3),
                          .target = site->remote,
                          .source_bucket = slice_str(t->bucket.name),
                          .target_bucket = slice_str(t->to.bucket),
                          .mode = COPY_WRITE,
                          .keys_max = DIV_UP(site->config->connections, 2),
                          .replica = true,
                          .wanted = copy_wanted,
                          .found = copy_found,
                          .arrived = copy_arrived};
  copy_open(&t->copy);
  target_adopt(t, bucket, settings, index);
  return t;
}

void target_submit(struct target *t, struct target_task *task) {
  task->target = t;
  list_push_back(&t->waiting, &task->link);
  target_soon(t);
}

void target_stop(struct target *t) {
  if (t->closing) return;
  t->closing = true;
  probe_set_health(t, TARGET_UNKNOWN);
  fiber_group_cancel(&t->copies);
  remote_cancel(&t->probe.call);
  target_soon(t);
}

bool target_free(struct target *t) {
  if (!t->closing || t->record.busy || t->probe.busy || t->walk.busy || !list_empty(&t->waiting) ||
      !list_empty(&t->running) || !list_empty(&t->failed) || !list_empty(&t->unstored))
    return false;
  target_count(t);
  list_remove(&t->link);
  env_timer_stop(t->site->o->env, &t->turn);
  copy_close(&t->copy);
  remote_call_reset(&t->probe.call);
  byte_writer_free(&t->record.sent);
  s3_progress_free(&t->record.is);
  s3_unnamed_free(&t->walk.unnamed);
  s3_settings_unref(t->settings);
  free(t);
  return true;
}
