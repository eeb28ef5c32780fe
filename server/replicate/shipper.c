/* shipper.c: see shipper.h. */
#include "server/replicate/shipper.h"

#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/config.h"
#include "server/s3/meta/replication.h"
#include "server/s3/meta/settings_document.h"
#include "storage/object/doc/doc.h"
#include "storage/protocol/instance.h"

#define TURN_MS 250
#define RETRY_MS 1000
#define PACED_AGE_MS (2 * TARGET_RACE_MS)
#define PACE_DIVISOR 64
#define YIELD_AFTER_MS 30000 /* Perhaps only this host has lost its way to the remote. */

/* One change of the feed. */
struct job {
  struct shipper *shipper;
  const struct feed_change *change;
  struct bucket_info bucket;
  struct s3_settings *settings;
  bool anew, unsettled;
  unsigned next; /* of the rules' targets */
  struct target_task task;
  char version_id[VERSION_ID_BYTES_MAX + 1];
};

static struct env *env_of(const struct shipper *s) {
  return s->site.o->env;
}

static bool is_ours(const struct shipper *s, const struct s3_replication_target *to) {
  return to->enabled && strcmp(to->remote, s->site.config->name) == 0;
}

/* Returns NULL without memory, and while an earlier target of this name is closing. */
static struct target *target_get(struct shipper *s, const struct bucket_info *bucket,
                                 struct s3_settings *settings, unsigned index) {
  const struct s3_target_key key =
      s3_target_key_of(bucket, settings->replication->targets[index].name);
  list_foreach(it, &s->targets) {
    struct target *t = container_of(it, struct target, link);
    if (strcmp(t->key.text, key.text) == 0) return t->closing ? NULL : t;
  }
  struct target *t = s->serves ? target_new(&s->site, bucket, settings, index) : NULL;
  if (t) list_push_back(&s->targets, &t->link);
  return t;
}

/* ---- one change ---- */

static void job_end(struct job *job, bool settled) {
  struct shipper *s = job->shipper;
  if (settled)
    feed_done(s->site.feed, job->change);
  else
    feed_retry(s->site.feed, job->change, RETRY_MS);
  s3_settings_unref(job->settings);
  free(job);
  s->job_count--;
  env_timer_start(env_of(s), &s->turn, 0);
}

static void job_next(struct job *job) {
  const struct s3_replication *rules = job->settings->replication;
  const struct feed_change *c = job->change;
  while (rules && job->next < rules->target_count) {
    const unsigned index = job->next++;
    if (!is_ours(job->shipper, &rules->targets[index])) continue;
    if (c->kind != FEED_GAP && !s3_replication_follows(rules, index, c->kind, c->key)) continue;
    struct target *t = target_get(job->shipper, &job->bucket, job->settings, index);
    job->unsettled |= !t;
    if (!t) continue;
    if (rules->written_ms > t->settings->replication->written_ms)
      target_adopt(t, &job->bucket, job->settings, index);
    target_submit(t, &job->task);
    return;
  }
  job_end(job, !job->unsettled);
}

static void job_task_done(struct target_task *task, bool settled) {
  struct job *job = container_of(task, struct job, task);
  job->unsettled |= !settled;
  job_next(job);
}

static void job_configured(void *arg, int err, struct s3_settings *settings) {
  struct job *job = arg;
  job->settings = settings;
  if (err < 0)
    job_end(job, false);
  else
    job_next(job);
}

/* The gateway that noted the change may have known newer settings than this loop's cache does. */
static void job_has_bucket(void *arg, int err, const struct bucket_info *info) {
  struct job *job = arg;
  const struct feed_change *c = job->change;
  const bool same = err == 0 && bucket_is_same(&info->uuid, &c->bucket);
  if (!job->anew &&
      !(same && slice_eq(c->memo, slice_of(&info->settings, sizeof info->settings)))) {
    job->anew = true;
    bucket_lookup_anew(job->shipper->site.o, c->bucket_name, job_has_bucket, job);
  } else if (same) {
    job->bucket = *info;
    s3_settings_get(job->shipper->site.s3, &job->bucket, job_configured, job);
  } else {
    job_end(job, err == 0 || err == ERR_NO_SUCH_BUCKET);
  }
}

static void job_start(struct shipper *s, const struct feed_change *c) {
  struct job *job = calloc(1, sizeof *job);
  if (!job) {
    feed_retry(s->site.feed, c, RETRY_MS);
    return;
  }
  if (c->version.id[0] || c->version.is_null)
    snprintf(job->version_id, sizeof job->version_id, "%s",
             c->version.id[0] ? c->version.id : "null");
  else
    id128_hex(&c->version.op_id, job->version_id);
  job->shipper = s;
  job->change = c;
  job->task = (struct target_task){c->kind,    c->key,      slice_str(job->version_id),
                                   c->time_ms, c->failures, job_task_done};
  if (c->kind == FEED_CREATED && !c->followed) job->task.row = c->row;
  s->job_count++;
  bucket_lookup(s->site.o, c->bucket_name, false, job_has_bucket, job);
}

/* ---- the targets ---- */

static void record_removed(void *arg, int err) {
  struct shipper *s = arg;
  s->removals--;
}

/* Returns whether the rules that the watch has read still have this target. */
static bool is_watched(const struct shipper *s, const struct s3_target_key *key) {
  const struct watched_list *all = &s->watch->buckets;
  for (const struct watched *b = all->items; b && b < all->items + all->count; b++) {
    const struct id128 identity = bucket_identity(&b->bucket.uuid);
    char hex[ID128_HEX_LEN + 1];
    id128_hex(&identity, hex);
    if (strncmp(hex, key->text, ID128_HEX_LEN) != 0) continue;
    const int at = s3_replication_target_find(b->settings->replication, key->text + sizeof hex);
    return at >= 0 && b->settings->replication->targets[at].enabled;
  }
  return false;
}

static void records_drop(struct shipper *s) {
  const struct s3_board *board = s->watch->board;
  for (size_t i = 0; i < board->record_count; i++) {
    const struct s3_board_record *record = &board->records[i];
    struct s3_replication_target to;
    if (strlen(record->key.text) <= ID128_HEX_LEN ||
        s3_replication_target_parse(slice_str(record->key.text + ID128_HEX_LEN + 1), &to) < 0 ||
        strcmp(to.remote, s->site.config->name) != 0 || is_watched(s, &record->key))
      continue;
    s->removals += doc_write_start(s->site.o, &replicate_set, slice_str(record->key.text),
                                   (struct slice){NULL, 0}, record->etag, record_removed, s) == 0;
  }
}

void shipper_follow(struct shipper *s) {
  const struct watch *w = s->watch;
  if (!s->serves) return;
  for (size_t i = 0; i < w->buckets.count; i++) {
    const struct watched *b = &w->buckets.items[i];
    for (unsigned index = 0; index < b->settings->replication->target_count; index++) {
      if (!is_ours(s, &b->settings->replication->targets[index])) continue;
      struct target *t = target_get(s, &b->bucket, b->settings, index);
      if (t && t->adopted_ms < w->began_ms) target_adopt(t, &b->bucket, b->settings, index);
    }
  }
  list_foreach(it, &s->targets) {
    struct target *t = container_of(it, struct target, link);
    if (t->adopted_ms < w->began_ms && !is_watched(s, &t->key)) target_stop(t);
  }
  if (s->removals == 0) records_drop(s);
}

/* ---- the one place where things start ---- */

static void shipper_yield(struct shipper *s) {
  const uint64_t now_ms = env_now_ms(env_of(s));
  const bool away = s->site.away_count > 0 && s->site.answered_ms + YIELD_AFTER_MS < now_ms;
  if (away && !s->away_since_ms) s->away_since_ms = now_ms;
  if ((s->serves && !away) || now_ms > s->away_since_ms + 2 * YIELD_AFTER_MS) s->away_since_ms = 0;
  feed_yield(s->site.feed, s->away_since_ms && now_ms > s->away_since_ms + YIELD_AFTER_MS);
}

/* While no target answers, every change would only go round and round. */
static bool shipper_rests(const struct shipper *s) {
  list_foreach(it, &s->targets) {
    if (container_of(it, struct target, link)->probe.health != TARGET_AWAY) return false;
  }
  return !list_empty(&s->targets);
}

/* The feed gives changes in batches, which would hold up this loop's clients all at once. A pause
 * follows each start. It shrinks as the changes age, and so settles at the pace of the writes. */
static uint64_t shipper_pause_ms(const struct shipper *s, const struct feed_change *c) {
  const uint64_t wall_ms = env_date_ms(env_of(s));
  const uint64_t age_ms = wall_ms - MIN(wall_ms, c->time_ms);
  if (age_ms < TARGET_RACE_MS) return 0; /* Its host's clock is ahead, and its age unknown. */
  return (PACED_AGE_MS - MIN(age_ms, PACED_AGE_MS)) / PACE_DIVISOR;
}

/* After the pause, a copy gives way to the loop's clients, but for no longer than another pause. */
static uint64_t shipper_wait_ms(const struct shipper *s, uint64_t now_ms) {
  const uint64_t waited_ms = now_ms - s->started_ms;
  if (waited_ms < s->pause_ms) return s->pause_ms - waited_ms;
  return waited_ms < 2 * s->pause_ms && s->clients->running > 0;
}

static void shipper_advance(struct env_timer *turn) {
  struct shipper *s = container_of(turn, struct shipper, turn);
  const uint64_t now_ms = env_now_ms(env_of(s));
  const bool served = s->serves;
  env_timer_start(env_of(s), turn, TURN_MS);
  s->serves = !s->stopping && feed_serves(s->site.feed);
  if (s->serves != served || now_ms >= s->tidied_ms + TURN_MS) {
    s->tidied_ms = now_ms;
    list_foreach_safe(it, &s->targets) {
      struct target *t = container_of(it, struct target, link);
      if (!s->serves) target_stop(t);
      target_free(t);
    }
    shipper_yield(s);
  }
  if (!s->serves || shipper_rests(s)) return;
  uint64_t wait_ms;
  for (const struct feed_change *c; !(wait_ms = shipper_wait_ms(s, now_ms)) &&
                                    s->job_count < s->site.config->connections &&
                                    (c = feed_take(s->site.feed));) {
    s->started_ms = now_ms;
    s->pause_ms = shipper_pause_ms(s, c);
    job_start(s, c);
  }
  if (wait_ms) env_timer_start(env_of(s), turn, wait_ms);
}

static void shipper_ready(void *arg) {
  struct shipper *s = arg;
  env_timer_start(env_of(s), &s->turn, 0);
}

int shipper_start(struct shipper *s, const struct watch *watch) {
  const struct s3_remote_consumer name = s3_remote_consumer(s->site.config->name);
  s->watch = watch;
  list_init(&s->targets);
  s->turn.fire = shipper_advance;
  const int err =
      feed_open(s->site.o, &(struct feed_args){name.text, TARGET_RACE_MS, shipper_ready, s, true},
                &s->site.feed);
  if (err == 0) shipper_ready(s);
  return err;
}

bool shipper_stop(struct shipper *s) {
  if (!s->site.feed) return true;
  s->stopping = true;
  s->tidied_ms = 0;
  shipper_advance(&s->turn);
  if (s->job_count || s->removals || !list_empty(&s->targets)) return false;
  env_timer_stop(env_of(s), &s->turn);
  feed_close(TAKE(s->site.feed));
  return true;
}
