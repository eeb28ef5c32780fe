/* shipper.c: see shipper.h. */
#include "server/replicate/shipper.h"

#include "config/config.h"
#include "config/util/site_mutant.h"
#include "server/replicate/target.h"
#include "server/replicate/writer.h"
#include "server/s3/meta/replication.h"
#include "server/s3/meta/settings_document.h"
#include "storage/object/origin.h"
#include "storage/protocol/instance.h"

#define TICK_MS 250
#define RETRY_MS 1000
#define PACED_AGE_MS (2 * TARGET_RACE_MS)
#define PACE_DIVISOR 64
#define YIELD_AFTER_MS 30000 /* Perhaps only this host cannot reach the remote. */
#define NOTING_MAX 512u      /* changes that only wait for the journal, and need no connection */
#define PROBE_EVERY_MS 5000
#define PROBED_TARGETS_MAX 10 /* More targets of a silent remote take turns, one a second. */

static bool is_ours(const struct shipper *s, const struct s3_replication_target *to) {
  return to->enabled && strcmp(to->remote, s->site.config->name) == 0;
}

/* Returns NULL if this host does not serve or the gate forbids it, and while an earlier target of
 * this name is closing. */
static struct target *target_get(struct shipper *s, const struct bucket_info *bucket,
                                 struct s3_settings *settings, unsigned index) {
  const struct s3_target_key key =
      s3_target_key_of(bucket, settings->replication->targets[index].name);
  if (!s->serves || writer_refusal(&s->site, settings->replication->targets[index].backup))
    return nullptr;
  targets_foreach(t, &s->targets) {
    if (strcmp(t->key.text, key.text) == 0) return t->tracker.closed ? nullptr : t;
  }
  struct target *t = target_new(&s->site, bucket, settings, index);
  list_push_back(&s->targets, &t->link);
  return t;
}

/* ---- one change ---- */

/* The gateway that noted the change may have known newer settings than this loop's cache does. */
static _waits_ int change_find_bucket(struct object_layer *o, const struct feed_change *c,
                                      struct bucket_info *bucket) {
  int err = await_bucket_lookup(o, c->bucket_name, false, bucket);
  if (err < 0 || !bucket_is_same(&bucket->uuid, &c->bucket) ||
      !slice_eq(c->memo, slice_of(&bucket->settings, sizeof bucket->settings)))
    err = await_bucket_lookup_anew(o, c->bucket_name, bucket);
  return err == 0 && !bucket_is_same(&bucket->uuid, &c->bucket) ? ERR_NO_SUCH_BUCKET : err;
}

/* A host that has died cannot say which of its writes are still on their way. They belong to the
 * first changes that it has left, and do harm only if their keys have changed again. */
static void change_inherit(struct shipper *s, const struct bucket_info *bucket,
                           const struct feed_change *c) {
  if (!s->inherited.left || c->time_ms > s->inherited.until_ms) return;
  s->inherited.left--;
  if (c->followed && !change_is_recheck(c) && !SITE_MUTANT(dead_host_trusted))
    recheck_add(&s->site, bucket, c->key);
}

/* Returns whether the change may leave the feed. */
static _waits_ bool change_ship(struct shipper *s, const struct feed_change *c) {
  struct bucket_info bucket;
  struct s3_settings *settings;
  const int err = change_find_bucket(s->site.o, c, &bucket);
  if (err < 0) return err == ERR_NO_SUCH_BUCKET;
  if (await_settings(s->site.s3, &bucket, &settings) < 0) return false;
  const struct s3_replication *rules = settings->replication;
  bool settled = true;
  for (unsigned i = 0; rules && i < rules->target_count; i++) {
    if (!is_ours(s, &rules->targets[i])) continue;
    /* An idle rule must not hold up the others. It gets a full scan when the gate opens. */
    if (writer_refusal(&s->site, rules->targets[i].backup) && !writer_refusal(&s->site, false))
      continue;
    if (c->kind != FEED_GAP && !s3_replication_follows(rules, i, c->kind, c->key)) continue;
    struct target *t = target_get(s, &bucket, settings, i);
    if (t && rules->written_ms > t->settings->replication->written_ms)
      target_adopt(t, &bucket, settings, i);
    if (!t || !target_apply(t, c)) settled = false;
  }
  s3_settings_unref(settings);
  if (settled) change_inherit(s, &bucket, c);
  return settled;
}

static void plan_follow(struct shipper *s, bool has_plan) {
  s->site.has_points = has_plan && s->site.config->catalog_bucket;
  s->knows_plan = true;
}

/* After a start, the feed may be ready long before the watch, which needs every pool. */
static _waits_ bool plan_is_known(struct shipper *s) {
  json_auto_t *plans = nullptr;
  if (s->knows_plan || SITE_MUTANT(plan_not_awaited)) return true;
  const int err = backup_plans_read(s->site.o, &plans);
  /* Damaged plans must neither stop replication, nor the order of its deletions. */
  if (!s->knows_plan && (err == 0 || err == ERR_CORRUPT))
    plan_follow(s, err < 0 || json_object_get(plans, s->site.config->name));
  return s->knows_plan;
}

/* A status calls the recovery point up to date unless the feed or its record shows a change. So the
 * first change after a cut is recorded before it can leave the feed. */
static _waits_ const struct feed_change *change_take(struct shipper *s) {
  struct cut *cut = &s->site.cut;
  if (!plan_is_known(s)) return nullptr;
  if (!cut->oldest_ms) s->point_marked = false;
  const struct feed_change *c = cut_take(&s->site);
  if (!c || !s->site.has_points || s->point_marked) return c;
  const uint64_t since_ms = cut->oldest_ms = time_earlier(cut->oldest_ms, env_date_ms(fiber_env()));
  s->point_marked = recorder_mark_outdated(s, since_ms) == 0;
  if (s->point_marked) return c;
  feed_retry(s->site.feed, c, RETRY_MS);
  cut_change_ended(&s->site);
  return nullptr;
}

struct job {
  struct shipper *shipper;
  const struct feed_change *change;
};

static _waits_ void job_run(void *arg) {
  const struct job job = *(struct job *)arg;
  if (change_ship(job.shipper, job.change))
    feed_done(job.shipper->site.feed, job.change);
  else
    feed_retry(job.shipper->site.feed, job.change, RETRY_MS);
  cut_change_ended(&job.shipper->site);
  fiber_cond_broadcast(&job.shipper->wake);
}

/* ---- the targets ---- */

static _waits_ void standby_probe(void *arg) {
  REQUEST call = {0};
  struct shipper *s = arg;
  const bool answers =
      site_probe(&s->site, &call, s->probe.to.bucket, nullptr, nullptr) || !call_is_silent(&call);
  if (answers && !SITE_MUTANT(cut_off_for_ever)) s->cut_off = false;
  s->probe.due_ms = env_now_ms(fiber_env()) + PROBE_EVERY_MS;
}

/* Asks for the targets in turn, because one of them may be silent for a reason of its own. */
static void standby_follow(struct shipper *s, const struct watched_buckets *all) {
  struct env *env = s->site.o->env;
  if (s->probe.fiber.count || env_now_ms(env) < s->probe.due_ms) return;
  size_t count = 0;
  for (size_t i = 0; i < all->count; i++) {
    const struct s3_replication *rules = all->items[i].settings->replication;
    for (unsigned index = 0; index < rules->target_count; index++)
      if (is_ours(s, &rules->targets[index]) && count++ <= s->probe.turn)
        s->probe.to = rules->targets[index];
  }
  if (count == 0) {
    s->cut_off = false;
    return;
  }
  s->probe.turn = (s->probe.turn + 1) % count;
  (void)!fiber_start(env, &s->probe.fiber, "replicate probe", standby_probe, s);
}

void shipper_follow(struct shipper *s, const struct watch *w) {
  plan_follow(s, json_object_get(w->buckets.plans, s->site.config->name));
  if (!s->serves && s->cut_off) standby_follow(s, &w->buckets);
  if (!s->serves) return;
  backup_enroll(&s->enroller, &s->site, w);
  for (size_t i = 0; i < w->buckets.count; i++) {
    const struct watched *b = &w->buckets.items[i];
    for (unsigned index = 0; index < b->settings->replication->target_count; index++) {
      if (!is_ours(s, &b->settings->replication->targets[index])) continue;
      struct target *t = target_get(s, &b->bucket, b->settings, index);
      if (t && t->adopted_ms < w->began_ms) target_adopt(t, &b->bucket, b->settings, index);
    }
  }
  targets_foreach(t, &s->targets) {
    if (t->adopted_ms >= w->began_ms || watch_has_target(w, &t->key)) continue;
    if (t->copy.backup) draft_note_closed(s, &t->bucket, t->to.bucket);
    target_stop(t);
  }
}

/* ---- the main loop ---- */

static void shipper_tick(struct shipper *s, uint64_t now_ms) {
  const unsigned offline_count = s->site.offline_count;
  unsigned turn = 0;
  if (offline_count == 0) s->online_ms = now_ms;
  if (s->serves) s->cut_off = now_ms > MAX(s->online_ms, s->site.answered_ms) + YIELD_AFTER_MS;
  if (!s->serves && SITE_MUTANT(lease_circles)) s->cut_off = false;
  list_foreach_safe(it, &s->targets) {
    struct target *t = container_of(it, struct target, link);
    t->probe_waits = s->cut_off && offline_count > PROBED_TARGETS_MAX &&
                     t->health == TARGET_OFFLINE && turn++ != now_ms / 1000 % offline_count;
    if (writer_refusal(&s->site, t->copy.backup)) target_stop(t);
    if (s->serves) target_tick(t);
    if (!s->serves || t->tracker.closed) target_stop(t);
    if (t->tracker.closed && t->fibers.count == 0) target_free(t);
  }
  if (s->serves) writer_tick(&s->site);
  catalog_copy_tick(&s->catalog, s->serves);
  recheck_tick(&s->site);
  recorder_tick(s);
  feed_yield(s->site.feed, s->cut_off);
}

/* While all targets are offline or paused, every change would only return to the feed. */
static bool shipper_may_take(const struct shipper *s) {
  const unsigned noting = MIN(s->site.journal.waiting, NOTING_MAX);
  if (!s->serves || s->changes.count >= s->site.config->connections + noting) return false;
  if (writer_refusal(&s->site, false)) return false;
  list_foreach(it, &s->targets) {
    if (container_of(it, struct target, link)->health != TARGET_OFFLINE) return true;
  }
  return list_empty(&s->targets);
}

/* The feed gives changes in batches, which would hold up this loop's clients all at once. A pause
 * follows each start. It shrinks as the changes age, and so settles at the pace of the writes. */
static _waits_ void shipper_pace(const struct shipper *s, uint64_t changed_ms) {
  const uint64_t wall_ms = env_date_ms(fiber_env()), age_ms = wall_ms - MIN(wall_ms, changed_ms);
  const uint64_t pause_ms = (PACED_AGE_MS - MIN(age_ms, PACED_AGE_MS)) / PACE_DIVISOR;
  const uint64_t latest_ms = env_now_ms(fiber_env()) + 2 * pause_ms;
  /* A change that seems too young comes from a clock that is ahead, so its age is unknown. */
  if (age_ms < TARGET_RACE_MS || pause_ms == 0) return;
  fiber_sleep(pause_ms);
  /* The next copy gives way to the loop's clients, but for no longer than another pause. */
  while (s->site.s3->running > 0 && env_now_ms(fiber_env()) < latest_ms && fiber_sleep(1) == 0)
    continue;
}

static _waits_ void shipper_run(void *arg) {
  origin_set_background(true);
  struct shipper *s = arg;
  for (uint64_t tick_ms = 0; !fiber_cancelled();) {
    const uint64_t now_ms = env_now_ms(fiber_env());
    if (!s->serves && feed_serves(s->site.feed)) {
      s->inherited.until_ms = env_date_ms(fiber_env());
      s->inherited.left = FEED_WINDOW;
      cut_reset(&s->site);
      s->site.journal.next = 0;
    }
    if (s->serves != feed_serves(s->site.feed) || now_ms >= tick_ms) {
      s->serves = feed_serves(s->site.feed);
      tick_ms = now_ms + TICK_MS;
      shipper_tick(s, now_ms);
    }
    struct job job = {s, shipper_may_take(s) ? change_take(s) : nullptr};
    if (!job.change) {
      fiber_cond_wait(&s->wake, tick_ms - now_ms);
      continue;
    }
    const uint64_t changed_ms = job.change->time_ms;
    fiber_spawn(&s->changes, s->site.config->connections + NOTING_MAX, job_run, &job);
    shipper_pace(s, changed_ms);
  }
  s->serves = s->cut_off = false;
  recorder_tick(s);
  group_stop(&s->probe.fiber);
  group_stop(&s->site.writer.poller);
  group_stop(&s->enroller.pass);
  /* A change waits for a fiber of its target. */
  list_foreach(it, &s->targets) target_stop(container_of(it, struct target, link));
  fiber_join(&s->changes);
  list_foreach_safe(it, &s->targets) {
    struct target *t = container_of(it, struct target, link);
    target_stop(t);
    fiber_join(&t->fibers);
    target_free(t);
  }
  recorder_stop(s);
  group_stop(&s->catalog.round);
  recheck_stop(&s->site);
  feed_close(TAKE(s->site.feed));
}

static void shipper_wake(void *wake) {
  fiber_cond_broadcast(wake);
}

int shipper_start(struct shipper *s, struct fiber_group *group) {
  const struct s3_remote_consumer name = s3_remote_consumer(s->site.config->name);
  const struct feed_args args = {name.text, TARGET_RACE_MS, shipper_wake, &s->wake, true};
  s->catalog.site = &s->site;
  s->site.cut.wake = &s->wake;
  list_init(&s->targets);
  int err = feed_open(s->site.o, &args, &s->site.feed);
  if (err == 0) err = fiber_start(s->site.o->env, group, "replicate", shipper_run, s);
  if (err < 0) feed_close(TAKE(s->site.feed));
  return err;
}
