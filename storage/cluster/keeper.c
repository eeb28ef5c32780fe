/* keeper.c: brings this host's drives back into service, and warns before they are full.
 *
 * A cable, a controller or a virtual disk can fail for a moment and leave the drive intact. After a
 * pause the keeper therefore checks a drive that has failed:
 *
 *   close it -> read its index from the disk -> damaged: salvage or renew it -> open it -> serve
 *
 * The open compares its transactions with what the hosts remember, and the repair does the rest
 * (docs/internals/repair.md). A check that fails doubles the pause. Each check has a thread of its
 * own, because its disk may hang. */
#include <errno.h>
#include <stdlib.h>
#include <uv.h>

#include "config/base/err.h"
#include "config/base/log.h"
#include "config/config.h"
#include "config/util/backoff.h"
#include "config/util/clock.h"
#include "storage/cluster/impl.h"
#include "storage/cluster/stored.h"
#include "storage/cluster/trust_mark.h"
#include "storage/drive/salvage/salvage.h"
#include "storage/loop/cpu_lanes.h"

#define KEEPER_TICK_NS 1000000000
#define CHECK_PAUSE_MS_MAX 3600000u
#define FORMAT_PAUSE_MS 10000 /* after a new disk has failed */
#define GONE_IDLE_MS 5000     /* Reads that began before a drive was gone may still need it. */
#define COMPACT_QUIET_MS 3000 /* without a change of the free pages */
#define COMPACT_PAUSE_MS 600000u
#define COMPACT_BYTES_MAX (256u << 20) /* A longer copy would keep the drive away for too long. */

void keeper_postpone(struct own_drive *o, uint64_t pause_ms) {
  o->job.pause_ms = pause_ms;
  o->job.due_ms = monotonic_ms() + pause_ms;
}

/* ---- trust, and the consent to erase ---- */

/* The host that took the order may be gone by the time that the cluster can write. */
static int trusted_record(const struct cluster *c, struct drive_error *e) {
  const char *dir = c->config->server.state_dir;
  const int err = trust_mark(dir, e);
  return err < 0 ? err : pending_damage_add(dir, e);
}

int trusted_answer(const struct cluster *c, struct byte_writer *reply) {
  put_u8(reply, trust_is_marked(c->config->server.state_dir));
  return 0;
}

struct slice cluster_trusted_request(void) {
  static const uint8_t op = CONTROL_TRUSTED;
  return slice_of(&op, sizeof op);
}

/* On a drive that has failed, --rebuild asks for a repair and gives up nothing. The caller
 * holds the state's lock. */
static void own_note_consent(struct own_drive *o) {
  o->consent.given = o->job.action == DRIVE_REBUILD && !o->trouble.text[0];
  o->consent.left = o->cluster->placement->drives[o->drive].left;
}

bool cluster_drive_may_erase(struct cluster *c, unsigned drive) {
  const struct own_drive *o = own_find(c, drive);
  state_lock(c->dir);
  const bool may = o && o->consent.given && o->consent.left == c->placement->drives[drive].left;
  state_unlock(c->dir);
  return may;
}

void cluster_drive_set_keeps(struct cluster *c, unsigned drive, bool keeps) {
  struct own_drive *o = own_find(c, drive);
  if (o && !atomic_exchange(&o->keeps, keeps) && keeps)
    log_warn(
        "drive",
        "%s may hold the only copy of some data, and erases nothing; `kofn status` has the steps",
        own_name(o));
}

/* ---- a job, on its own thread ---- */

static int job_renew(struct own_drive *o, const struct drive_options *opt, struct drive_error *e) {
  struct cluster *c = o->cluster;
  uint8_t *table = nullptr;
  size_t len = 0;
  if (!drive_is_replaceable(c->map, o->drive))
    return error_words(e, ERR_CORRUPT,
                       "%s: its index is damaged, and no other drive has its metadata. `kofn "
                       "rescue %s --to DIR` saves what is left",
                       own_path(o), own_path(o));
  log_warn("drive", "%s gets a new index, and keeps the old one as index.damaged: %s", own_name(o),
           e->text);
  int err = placement_encode(c->table, c->first, &table, &len);
  if (err == 0) err = drive_index_renew(opt, c->canonical, slice_of(table, len), e);
  free(table);
  return err;
}

/* A missing directory may be a mount that comes back, so only a person has it made again. The scrub
 * that follows every check finds the chunks that went with it. */
static int job_renew_dirs(struct own_drive *o, const struct drive_options *opt,
                          struct drive_error *e) {
  if (o->job.action != DRIVE_REBUILD)
    return error_words(e, -ENOENT,
                       "%s/data or a directory in it is missing: put it back, or run `kofn drive "
                       "check %s --rebuild`",
                       own_path(o), own_name(o));
  int err = drive_dirs_renew(opt, e);
  return err < 0 ? err : drive_index_check(opt, e);
}

/* Takes the report, which may be NULL. */
static void job_set_losses(struct own_drive *o, char *report) {
  state_lock(o->cluster->dir);
  free(o->job.losses);
  o->job.losses = report;
  state_unlock(o->cluster->dir);
}

static void losses_log(const struct own_drive *o, const char *report) {
  log_warn("drive",
           "%s gets a new index from the intact parts of the old one, and keeps what is damaged as "
           "index.damaged or index/log.damaged.*",
           own_name(o));
  for (const char *end; (end = strchr(report, '\n')); report = end + 1)
    log_warn("drive", "%s: %.*s", own_name(o), (int)(end - report), report);
}

static bool serves_redundant_pool(const struct cluster_map *map, unsigned drive) {
  for (const struct map_pool *p = map->pools; p < map->pools + map->pool_count; p++)
    for (unsigned i = 0; i < p->drive_count; i++)
      if (p->drives[i] == drive && p->n > p->r) return true;
  return false;
}

/* A drive whose rows others have too is salvaged at once, and then rejoins. Any other stays as it
 * is until an operator trusts it. Returns 0 if the drive can be opened now, and `cause` if a
 * salvage does not help. */
static int job_salvage(struct own_drive *o, const struct drive_options *opt, int cause,
                       struct drive_error *e) {
  /* Bad sectors look like a passing error, so only a person gives up records for them. */
  const bool commits = opt->trusted || (!opt->irreplaceable && cause == ERR_CORRUPT);
  char *report = nullptr;
  int err = salvage_run(opt, serves_redundant_pool(o->cluster->map, o->drive), commits, &report);
  if (err == ERR_CORRUPT || (err < 0 && (cause != ERR_CORRUPT || opt->rebuilds))) return cause;
  if ((err == ERR_NO_SPACE || err == -ENOSPC) && !opt->irreplaceable) return cause;
  if (err < 0)
    return error_words(e, err, "%s: salvaging its index: %s", own_path(o), err_words(err));
  if (commits) losses_log(o, report);
  job_set_losses(o, report);
  if (commits && !opt->trusted)
    log_info("drive",
             "if the other drives cannot rebuild %s, `kofn drive check %s --trust` serves what is "
             "intact",
             own_name(o), own_name(o));
  if (commits) return 0;
  if (!opt->irreplaceable) return cause;
  return error_words(
      e, OWN_LOG_DAMAGED,
      "its %s is damaged, and no other drive can rebuild it. `kofn drive check %s` "
      "lists what is lost and changes nothing; `kofn drive check %s --trust` accepts "
      "that loss and serves what is intact",
      strstr(report, SALVAGE_TREE_DAMAGED) == report ? "index" : "log", own_name(o), own_name(o));
}

/* Takes the report of the open drive, if it has one, and says why it was not trusted. */
static void job_note_salvaged(struct own_drive *o, struct drive_error *outcome) {
  char *report = drive_salvage_report(o->open);
  if (!report) return;
  job_set_losses(o, report);
  if (o->job.action == DRIVE_TRUST)
    error_words(outcome, 0,
                "%s is not trusted, because other drives have what it has lost. It copies "
                "that as soon as they are online; bring them back, or replace those that are "
                "destroyed",
                own_name(o));
}

static int job_check(struct own_drive *o, struct drive_options opt, struct drive_error *e) {
  bool conflict = false;
  opt.checked = true;
  opt.trusted = o->job.action == DRIVE_TRUST;
  opt.irreplaceable = opt.irreplaceable || (opt.trusted && o->job.irreplaceable);
  opt.rebuilds = o->job.action == DRIVE_REBUILD;
  /* A drive that failed under an earlier release has no number to prove that it lost nothing. */
  opt.serial_known = MAX(opt.serial_known, 1u);
  int err = cluster_check_again(o, e);
  if (err == 0 && opt.trusted) err = trusted_record(o->cluster, e);
  if (err < 0) return err;
  err = drive_index_check(&opt, e);
  if (err == -ENOENT) err = job_renew_dirs(o, &opt, e);
  /* Bad sectors look like a passing error, so only a person gives up an index for them. */
  if (err == -EIO && o->job.action == DRIVE_REBUILD) err = ERR_CORRUPT;
  if (err == 0) err = own_open(o, opt, &conflict, e);
  if ((err == ERR_CORRUPT || err == -EIO) && !conflict) {
    err = job_salvage(o, &opt, err, e);
    if (err == 0) err = own_open(o, opt, &conflict, e);
  }
  if (err != ERR_CORRUPT || conflict) return err;
  err = job_renew(o, &opt, e);
  return err < 0 ? err : own_open(o, opt, &conflict, e);
}

static int job_serve(struct own_drive *o, struct drive_error *e) {
  struct cluster *c = o->cluster;
  int err = own_remember(o, state_lock(c->dir));
  state_unlock(c->dir);
  if (err == 0) err = state_save(c->dir);
  if (err < 0)
    error_words(e, err, "cannot write state directory %s: %s", c->config->server.state_dir,
                err_words(err));
  if (err == 0) serials_set_failed(&c->serials, o->drive, false);
  if (err == 0) err = own_serve(o, e);
  drive_close(TAKE(o->open));
  return err;
}

/* Returns true if an order has waited for this job, and is now the job. */
static bool job_run(struct own_drive *o) {
  struct cluster *c = o->cluster;
  struct drive_error e = {""}, outcome = {""};
  bool compacts = o->job.action == DRIVE_COMPACT, conflict;
  if (o->runs)
    lanes_retire(o->runs->lanes, compacts ? "its index is being compacted" : "it is being checked");
  struct drive_options opt = own_options(o);
  job_set_losses(o, nullptr);
  state_lock(c->dir);
  own_note_consent(o);
  bool intact = compacts && !o->trouble.text[0];
  state_unlock(c->dir);
  if (intact) intact = drive_index_compact(&opt, &outcome) != ERR_DRIVE_FAILED;
  int err = intact ? own_open(o, opt, &conflict, &e) : job_check(o, opt, &e);
  if (err == 0) job_note_salvaged(o, &outcome);
  if (err == 0) err = job_serve(o, &e);
  if (err == 0)
    log_info("drive", "%s (%s) is in service again", own_name(o), own_path(o));
  else
    log_error("drive", "%s stays out of service: %s", own_name(o), e.text);
  if (err < 0) own_look_for_disk(o);

  state_lock(c->dir);
  if (err < 0) {
    error_words(
        &o->trouble, err,
        "it is out of service, and its check has failed: %s. `kofn drive check %s` tries again",
        e.text, own_name(o));
    o->trouble.denied = e.denied;
    keeper_postpone(o, MAX(backoff_ms(o->job.pause_ms, CHECK_PAUSE_MS_MAX, 1),
                           c->config->repair.check_after_ms));
  }
  o->job.err = err;
  o->job.outcome = err < 0 ? e : outcome;
  const enum drive_action answered = err == 0 ? DRIVE_CHECK : DRIVE_COMPACT; /* by this outcome */
  o->job.action = o->job.next == answered ? DRIVE_ASK : o->job.next;
  o->job.next = DRIVE_ASK;
  const bool more = o->job.action != DRIVE_ASK;
  state_unlock(c->dir);
  return more;
}

static void *job_main(void *arg) {
  while (job_run(arg)) continue;
  return nullptr;
}

static int job_replace(struct own_drive *o, struct drive_error *e) {
  bool conflict, found = replace_finds_disk(o);
  /* A failed disk can be unmounted only when its files are closed. */
  if (o->runs && (found || drive_failed(lanes_drive(o->runs->lanes))))
    lanes_retire(o->runs->lanes, "it is being replaced");
  if (!found) return 0;
  int err = replace_format(o, e);
  if (err == 0) err = own_open(o, own_options(o), &conflict, e);
  return err < 0 ? err : job_serve(o, e);
}

/* A drive that is added again may still have its old disk. */
static bool job_finds_old_disk(struct own_drive *o) {
  struct drive_identity identity;
  if (!own_is_joining(o, cluster_incarnation(o->cluster, o->drive)) ||
      !stored_identity(own_path(o), &identity))
    return false;
  state_lock(o->cluster->dir);
  o->job.replace_due_ms = monotonic_ms() + FORMAT_PAUSE_MS;
  state_unlock(o->cluster->dir);
  return true;
}

static void *job_release_main(void *arg) {
  struct own_drive *o = arg;
  if (o->runs) lanes_retire(o->runs->lanes, "it has been removed");
  log_info("drive", "%s (%s) has been removed: its disk may be taken out", own_name(o),
           own_path(o));
  state_lock(o->cluster->dir);
  o->job.action = DRIVE_ASK;
  state_unlock(o->cluster->dir);
  return nullptr;
}

static void *job_replace_main(void *arg) {
  struct own_drive *o = arg;
  if (job_finds_old_disk(o)) return job_main(o);
  struct drive_error e = {""};
  int err = job_replace(o, &e);
  state_lock(o->cluster->dir);
  if (err < 0) {
    error_words(&o->trouble, err,
                "its new disk cannot be used: %s. Mount another, and run `kofn drive replace %s`",
                e.text, own_name(o));
    o->trouble.denied = e.denied;
    log_error("drive", "%s stays out of service: %s", own_name(o), o->trouble.text);
    o->job.replace_due_ms = monotonic_ms() + FORMAT_PAUSE_MS;
  }
  o->job.action = DRIVE_ASK;
  state_unlock(o->cluster->dir);
  return nullptr;
}

int cluster_thread_start(pthread_t *thread, void *(*main)(void *), void *arg) {
  sigset_t old;
  thread_signals_block(&old);
  int err = -pthread_create(thread, nullptr, main, arg);
  thread_signals_restore(&old);
  return err;
}

/* The caller holds the state's lock, and no job of this drive runs. */
static void job_start(struct own_drive *o, enum drive_action action) {
  if (o->job.joinable) pthread_join(o->job.thread, nullptr);
  o->job.action = action;
  int err = cluster_thread_start(&o->job.thread,
                                 action == DRIVE_REPLACE   ? job_replace_main
                                 : action == DRIVE_RELEASE ? job_release_main
                                                           : job_main,
                                 o);
  o->job.joinable = err == 0;
  if (err == 0) return;
  o->job.action = DRIVE_ASK;
  error_words(&o->job.outcome, err, "cannot start a thread: %s", err_words(err));
}

/* The keeper checks at times that no operator knows, so one order may wait for a check. Even an
 * order to check does, because the one that runs may have begun before the cause was mended. */
void keeper_command(struct own_drive *o, enum drive_action action, struct drive_job_state *ret) {
  struct cluster *c = o->cluster;
  struct state_drive *known = state_drive(state_lock(c->dir), own_first_name(o), false);
  *ret = (struct drive_job_state){0};
  const bool checks = o->job.action == DRIVE_CHECK;
  const enum drive_action ordered = checks ? o->job.next : o->job.action;
  if (action != DRIVE_ASK && ordered != DRIVE_ASK && ordered != action) {
    error_words(&ret->failure, 0,
                "%s is being checked, compacted or replaced; try again when `kofn status` shows "
                "that this is over",
                own_name(o));
  } else if (action == DRIVE_COMPACT && o->trouble.text[0]) {
    ret->failure = o->trouble;
  } else {
    if (action != DRIVE_ASK && action != DRIVE_COMPACT && known)
      known->failures = known->failed_ms[0] = known->failed_ms[1] = 0;
    if (action != DRIVE_ASK && checks) o->job.next = action;
    if (action != DRIVE_ASK && o->job.action == DRIVE_ASK) job_start(o, action);
    ret->runs = o->job.action != DRIVE_ASK;
    if (!ret->runs) ret->failure = o->job.outcome;
  }
  ret->votes = o->lanes && drive_votes(lanes_drive(o->lanes));
  state_unlock(c->dir);
}

/* ---- the keeper's thread ---- */

static void keeper_release(struct own_drive *o) {
  const uint64_t now = monotonic_ms();
  struct drive_stats s = {0};
  if (o->idle.released) return;
  if (o->lanes) drive_stats_get(lanes_drive(o->lanes), &s);
  if (!o->idle.since_ms || s.bytes_read != o->idle.bytes_read) o->idle.since_ms = now;
  o->idle.bytes_read = s.bytes_read;
  state_lock(o->cluster->dir);
  if (now - o->idle.since_ms >= GONE_IDLE_MS && o->job.action == DRIVE_ASK) {
    own_say_gone(o);
    job_start(o, DRIVE_RELEASE);
  }
  state_unlock(o->cluster->dir);
}

/* A drive that is added again before it was closed just goes on. The caller holds the lock. */
static void keeper_admit(struct own_drive *o, struct incarnation *t) {
  if (o->idle.released) own_say_joining(o);
  memset(&o->idle, 0, sizeof o->idle);
  if (o->trouble.text[0] || !own_is_joining(o, *t)) return;
  t->admission = o->cluster->map->drives[o->drive].admission;
  state_touch(o->cluster->dir);
}

/* Where holes free nothing, only a compaction returns the free pages of an index. It is due once
 * the deletes have ended, if it is short and makes a full drive take objects again. */
static bool compaction_is_due(struct own_drive *o, uint64_t now) {
  struct drive_stats s = {0};
  if (o->lanes) drive_stats_get(lanes_drive(o->lanes), &s);
  if (o->compaction.untrimmed_mib != s.index_untrimmed_bytes >> 20)
    o->compaction.due_ms = MAX(o->compaction.due_ms, now + COMPACT_QUIET_MS);
  o->compaction.untrimmed_mib = s.index_untrimmed_bytes >> 20;
  return now >= o->compaction.due_ms && s.free_bytes < s.reserve_bytes &&
         s.free_bytes + s.index_untrimmed_bytes > s.reserve_bytes &&
         s.index_used_bytes < MIN(s.free_bytes / 4 * 3, COMPACT_BYTES_MAX);
}

static void keeper_consider(struct own_drive *o) {
  struct cluster *c = o->cluster;
  const uint64_t now = monotonic_ms();
  const bool compacts = compaction_is_due(o, now);
  struct state *s = state_lock(c->dir);
  const struct state_drive *known = state_drive(s, own_first_name(o), false);
  keeper_admit(o, &s->incarnations[o->drive]);
  if (incarnation_expire_order(&s->incarnations[o->drive], &o->order_watch, now))
    state_touch(c->dir);
  bool may = !own_is_joining(o, s->incarnations[o->drive]) && c->config->repair.check_after_ms &&
             !(known && known->failures >= OWN_FAILURES_MAX);
  if (may && o->trouble.text[0] && o->job.action == DRIVE_ASK && now >= o->job.due_ms)
    job_start(o, DRIVE_CHECK);
  if (o->job.action == DRIVE_ASK && now >= o->job.replace_due_ms && replace_is_wanted(o, s))
    job_start(o, DRIVE_REPLACE);
  if (compacts && !o->trouble.text[0] && o->job.action == DRIVE_ASK) {
    log_info("drive", "%s is full, and compacts its index to make room", own_name(o));
    o->compaction.due_ms = now + COMPACT_PAUSE_MS;
    job_start(o, DRIVE_COMPACT);
  }
  state_unlock(c->dir);
}

static void keeper_warn(struct own_drive *o) {
  struct drive_lanes *lanes = atomic_load(&o->lanes);
  struct drive_stats s = {0};
  if (lanes) drive_stats_get(lanes_drive(lanes), &s);
  if (!s.index_limit_bytes) return;
  unsigned percent = (unsigned)(s.index_used_bytes * 100 / s.index_limit_bytes);
  unsigned step = s.index_full ? 90 : percent >= 80 ? 80 : 0;
  if (step > o->said_index_percent)
    log_warn("drive",
             "%s: its index is %u %% full, and takes no new objects from 90 %% on: raise "
             "drive.index_map_bytes, delete objects, or free space in its index_path",
             own_name(o), step);
  if (step > o->said_index_percent || percent + 5 < o->said_index_percent)
    o->said_index_percent = step;
  if (s.full && !o->said_full && s.free_bytes >= s.reserve_bytes)
    log_warn("drive", "%s is full: its file system has no inodes left (`df -i %s`)", own_name(o),
             own_path(o));
  else if (s.full && !o->said_full)
    log_warn(
        "drive",
        "%s is full: it has %llu MiB free, and drive.reserve_bytes keeps %llu MiB for "
        "deletes%s. New objects get no chunk on it, so they have less redundancy or are refused",
        own_name(o), (unsigned long long)(s.free_bytes >> 20),
        (unsigned long long)(s.reserve_bytes >> 20),
        o->cluster->is_beside_minio ? " and for MinIO" : "");
  if (!s.full && o->said_full) log_info("drive", "%s has room again", own_name(o));
  o->said_full = s.full;
}

static void *keeper_main(void *arg) {
  struct cluster *c = arg;
  uv_mutex_lock(&c->keeper.mutex);
  while (!c->keeper.stop) {
    for (unsigned d = 0; d < c->map->drive_count; d++)
      if (c->map->drives[d].host != c->map->self) serials_write(&c->serials, d);
    for (struct own_drive *o = c->own; o < c->own + c->own_count; o++) {
      if (own_is_gone(o))
        keeper_release(o);
      else
        keeper_consider(o);
    }
    for (unsigned i = 0; i < c->own_count; i++) keeper_warn(&c->own[i]);
    clones_tick(c);
    (void)uv_cond_timedwait(&c->keeper.wake, &c->keeper.mutex, KEEPER_TICK_NS);
  }
  uv_mutex_unlock(&c->keeper.mutex);
  return nullptr;
}

int keeper_start(struct cluster *c) {
  int err = uv_mutex_init(&c->keeper.mutex);
  if (err == 0) err = uv_cond_init(&c->keeper.wake);
  if (err == 0) err = cluster_thread_start(&c->keeper.thread, keeper_main, c);
  c->keeper.runs = err == 0;
  return err;
}

/* It takes no lock, for the keeper may wait for a disk. A lost signal costs one tick. */
void keeper_wake(struct cluster *c) {
  uv_cond_signal(&c->keeper.wake);
}

void keeper_stop(struct cluster *c) {
  if (!c->keeper.runs) return;
  uv_mutex_lock(&c->keeper.mutex);
  c->keeper.stop = true;
  uv_cond_signal(&c->keeper.wake);
  uv_mutex_unlock(&c->keeper.mutex);
  pthread_join(c->keeper.thread, nullptr);
  uv_cond_destroy(&c->keeper.wake);
  uv_mutex_destroy(&c->keeper.mutex);
  for (unsigned i = 0; i < c->own_count; i++)
    if (c->own[i].job.joinable) pthread_join(c->own[i].job.thread, nullptr);
}
