/* cluster.c: opens, formats and closes this host's drives (see cluster.h). */
#include "storage/cluster/cluster.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/log.h"
#include "config/base/next_step.h"
#include "config/base/random.h"
#include "config/cluster_members.h"
#include "config/config.h"
#include "config/util/clock.h"
#include "config/util/state_file.h"
#include "storage/cluster/founding.h"
#include "storage/cluster/impl.h"
#include "storage/cluster/stored.h"
#include "storage/drive/store/spin_up.h"
#include "storage/loop/env_uv.h"

/* ---- the first start of this host's own drives ---- */

/* `step` is what has failed, such as "record the first start". */
static int record_failed(const struct cluster *c, int err, const char *step,
                         struct drive_error *e) {
  const char *dir = c->config->server.state_dir;
  return error_words(e, err, "cannot %s in state directory %s: %s", step, dir,
                     next_file_error(err, dir).text);
}

void cluster_name_state(const struct cluster *c, struct state *s) {
  snprintf(s->cluster_name, sizeof s->cluster_name, "%s", c->map->name);
  snprintf(s->host_id, sizeof s->host_id, "%s", self_first_id(c));
  free(s->canonical);
  s->canonical = xmemdup(c->canonical, strlen(c->canonical));
}

int cluster_record_init(struct cluster *c, const struct id128 *id, struct drive_error *e) {
  struct state *s = state_lock(c->dir);
  cluster_name_state(c, s);
  s->init_id = *id;
  state_unlock(c->dir);
  const int err = state_save(c->dir);
  return err < 0 ? record_failed(c, err, "record the first start", e) : 0;
}

int cluster_format_drive(struct own_drive *o, const struct id128 *cluster_id, uint64_t term,
                         struct slice table, struct drive_error *e) {
  struct cluster *c = o->cluster;
  struct drive_identity id = {.cluster_id = *cluster_id, .epoch = PLACEMENT_EPOCH_FIRST};
  random_fill(&id.drive_id, sizeof id.drive_id);
  id.newcomer = term > 0;
  if (id.newcomer) term_put(&id.drive_id, term);
  snprintf(id.cluster_name, sizeof id.cluster_name, "%s", c->map->name);
  snprintf(id.host_id, sizeof id.host_id, "%s", self_first_id(c));
  snprintf(id.drive_name, sizeof id.drive_name, "%s", own_first_name(o));
  memcpy(id.map_digest, c->map_digest, SHA256_LEN);
  placement_digest(table, id.table_digest);
  const int err =
      drive_format(own_path(o), &id, c->canonical, table, own_options(o).index_map_bytes, e);
  if (err < 0) {
    if (!e->text[0])
      error_words(e, err, "cannot format drive directory %s: %s", own_path(o), err_words(err));
    return err;
  }
  o->state = DRIVE_FORMATTED;
  o->identity = id;
  log_info("cluster", "formatted %s as drive %s", own_path(o), own_name(o));
  return 0;
}

static int format_all(struct cluster *c, const struct id128 *id, struct drive_error *e) {
  struct placement *placement = nullptr;
  _cleanup_free_ uint8_t *table = nullptr;
  size_t table_len = 0;
  int err = founding_table(id, c->first, &placement);
  if (err == 0) err = placement_encode(placement, c->map, &table, &table_len);
  placement_free(placement);
  if (err < 0) return error_words(e, err, "cannot build the placement table: %s", err_words(err));
  for (unsigned i = 0; err == 0 && i < c->own_count; i++)
    if (c->own[i].state == DRIVE_EMPTY)
      err = cluster_format_drive(&c->own[i], id, 0, slice_of(table, table_len), e);
  return err;
}

static void note_first_sizes(struct cluster *c) {
  const struct config *s = c->config;
  c->founder = true;
  for (const struct config_host *h = s->hosts; h < s->hosts + s->host_count; h++) {
    const int host = cluster_map_match_host(c->map, h);
    for (unsigned i = 0; host >= 0 && i < h->drive_count; i++) {
      const int d = cluster_map_match_drive(c->map, (unsigned)host, h->drives[i].name);
      if (d >= 0 && h->drives[i].size_bytes != UINT64_MAX)
        c->first_sizes[d] = h->drives[i].size_bytes;
    }
  }
}

int cluster_format_own(struct cluster *c, struct drive_error *e) {
  struct state *s = state_lock(c->dir);
  struct id128 id = s->init_id;
  state_unlock(c->dir);
  int err = format_all(c, &id, e);
  if (err < 0) return err;
  if (founded_even(&id)) note_first_sizes(c);
  s = state_lock(c->dir);
  s->cluster_id = id;
  s->init_id = (struct id128){{0}};
  /* The coordinator formats last, so it knows that no host is still empty. */
  s->initialising = c->map->self != COORDINATOR_HOST;
  state_unlock(c->dir);
  err = state_save(c->dir);
  if (err < 0) return record_failed(c, err, "record the first start", e);
  log_info("cluster", "cluster %s is initialised on this host, id %s", c->map->name,
           id_words(&id).text);
  return 0;
}

/* ---- into service ---- */

/* The opening of one drive. That takes a hard disk some seeks and flushes, so the drives open side
 * by side. Only the first opens alone, because the others are compared with its slot table. */
struct opening {
  struct own_drive *own;
  struct drive_options options;
  pthread_t thread;
  bool has_thread, conflict;
  int err;
  struct drive_error why;
};

static void *opening_main(void *arg) {
  struct opening *p = arg;
  p->err = own_open(p->own, p->options, &p->conflict, &p->why);
  return nullptr;
}

/* Returns false for a drive that has failed before, and waits for its check. */
static bool opening_begin(struct opening *p, struct own_drive *o, enum config_switch rotational,
                          bool alone) {
  struct cluster *c = o->cluster;
  const struct state_drive *known = state_drive(state_lock(c->dir), own_first_name(o), false);
  if (known && known->failed[0]) own_say_failed(o, known);
  state_unlock(c->dir);
  if (!o->trouble.text[0] && c->serials.failed[o->drive]) {
    own_record_failed(o, "it failed while its host could not save its state", false);
    keeper_postpone(o, 0);
  }
  p->options = own_options(o);
  p->options.rotational = rotational;
  if (o->trouble.text[0]) return false;
  p->own = o;
  p->has_thread = !alone && cluster_thread_start(&p->thread, opening_main, p) == 0;
  if (!p->has_thread) opening_main(p);
  return true;
}

/* Keeps a drive that did not open out of service. Returns true if it waits for its check. */
static bool opening_failed(struct own_drive *o, int err, struct drive_error why) {
  o->trouble = why;
  if (err != ERR_DRIVE_FAILED && err != ERR_CORRUPT && err != -EUCLEAN && err != -ENOENT &&
      err != DRIVE_INDEX_AWAY)
    return false;
  size_t path_len = strlen(own_path(o)); /* the log line already names the path */
  bool prefixed = strncmp(why.text, own_path(o), path_len) == 0 && why.text[path_len] == ':';
  own_record_failed(o, prefixed ? why.text + path_len + 2 : why.text, why.denied);
  keeper_postpone(o, 0);
  return true;
}

/* Returns an error only for an operator's mistake. */
static int openings_run(struct cluster *c, unsigned *failed, struct drive_error *e) {
  const char *paths[MAP_DRIVES_MAX];
  enum config_switch rotational[MAP_DRIVES_MAX];
  _cleanup_free_ struct opening *all = xcalloc(c->own_count, sizeof *all);
  for (unsigned i = 0; i < c->own_count; i++)
    paths[i] = c->own[i].trouble.text[0] ? nullptr : own_path(&c->own[i]);
  spin_up_drives(paths, c->own_count, c->config->drive.rotational, rotational);
  for (unsigned i = 0; i < c->own_count; i++) {
    if (!paths[i])
      keeper_postpone(&c->own[i], c->config->repair.check_after_ms);
    else if (!opening_begin(&all[i], &c->own[i], rotational[i], !c->table))
      ++*failed;
    else if (!all[i].has_thread && all[i].conflict)
      break;
  }
  int err = 0;
  for (struct opening *p = all; p < all + c->own_count; p++) {
    if (p->has_thread) pthread_join(p->thread, nullptr);
    if (p->err < 0 && !p->conflict) *failed += opening_failed(p->own, p->err, p->why);
    if (!p->conflict || err < 0) continue;
    err = p->err;
    *e = p->why;
  }
  return err;
}

/* A host whose drives have all failed or are empty must run to check or replace them. It builds the
 * first slot table again. Its peers compare the digest, and so does drive.id if there is one. */
bool table_without_index(struct cluster *c, const struct own_drive *o) {
  _cleanup_free_ uint8_t *table = nullptr;
  size_t len = 0;
  if (!c->table && founding_table(&c->id, c->first, &c->table) < 0) return false;
  if (placement_encode(c->table, c->first, &table, &len) < 0) return false;
  placement_digest(slice_of(table, len), c->table_digest);
  c->epoch = c->table->epoch;
  return o->state != DRIVE_FORMATTED ||
         memcmp(c->table_digest, o->identity.table_digest, SHA256_LEN) == 0;
}

/* The other hosts hear of a new address in HELLO, because this one still reaches them. */
static void announce_address(const struct cluster *c, struct state *s) {
  const char *address = config_self(c->config)->address;
  struct host_move *move = &s->moves[c->map->self];
  const bool moved = s->address[0] && strcmp(s->address, address) != 0;
  snprintf(s->address, sizeof s->address, "%s", address);
  if (!moved) return;
  const uint64_t now = wall_clock_ms();
  move->ordered_ms = MAX(now, move->ordered_ms + 1);
  memcpy(move->address, s->address, sizeof move->address);
}

/* Returns true if this start changes nothing in the state but the boot counters. */
static bool start_is_routine(const struct cluster *c, struct state *s) {
  for (const struct own_drive *o = c->own; o < c->own + c->own_count; o++) {
    if (!o->open) continue;
    const struct state_drive *known = state_drive(s, own_first_name(o), false);
    if (!known || !id128_eq(&known->id, &drive_identity_of(o->open)->drive_id)) return false;
  }
  return id128_eq(&s->cluster_id, &c->id) &&
         strcmp(s->address, config_self(c->config)->address) == 0;
}

/* Saves the drive ids and boot counters before the first HELLO, because peers will remember
 * them. A state file without a spare may wait for room: each boot is a transaction, so the serials
 * expose every restored drive that the boot counters would. */
static int remember_drives(struct cluster *c, struct drive_error *e) {
  struct state *s = state_lock(c->dir);
  const bool may_wait = start_is_routine(c, s);
  /* The process may have stopped after formatting and before recording it. */
  if (!id128_is_zero(&s->init_id)) s->initialising = c->map->self != COORDINATOR_HOST;
  /* A host that has lost its state cannot tell a joining drive from a disk that is not mounted. */
  for (unsigned i = 0; id128_is_zero(&s->cluster_id) && i < c->own_count; i++)
    s->incarnations[c->own[i].drive].admission = c->map->drives[c->own[i].drive].admission;
  announce_address(c, s);
  s->cluster_id = c->id;
  s->init_id = (struct id128){{0}};
  cluster_name_state(c, s);
  int err = 0;
  for (unsigned i = 0; err == 0 && i < c->own_count; i++)
    if (c->own[i].open) err = own_remember(&c->own[i], s);
  state_unlock(c->dir);
  if (err == 0) err = serials_save(&c->serials, c->config->server.state_dir);
  if (err == 0) {
    err = state_save(c->dir);
    if (may_wait && err_is_full_disk(err)) err = 0;
  }
  return err < 0 ? record_failed(c, err, "record the boot counters", e) : 0;
}

static int open_drives(struct cluster *c, struct drive_error *e) {
  const struct own_drive *formatted = c->own;
  unsigned usable = 0, failed = 0;
  for (const struct own_drive *o = c->own; o < c->own + c->own_count; o++)
    if (o->state == DRIVE_FORMATTED && !o->trouble.text[0]) formatted = o;
  /* cluster_check lets a host come so far without a drive only if it waits for new disks. */
  const bool waits = formatted->trouble.text[0];
  if (!waits) c->id = formatted->identity.cluster_id;
  int err = serials_open(&c->serials, c->config->server.state_dir, &c->id);
  if (err < 0)
    return error_words(e, err, "state directory %s: cannot open `serials`: %s",
                       c->config->server.state_dir,
                       next_file_error(err, c->config->server.state_dir).text);
  err = openings_run(c, &failed, e);
  if (err < 0) return err;
  for (unsigned i = 0; i < c->own_count; i++) usable += c->own[i].open != nullptr;
  if (usable || ((failed || waits) && table_without_index(c, formatted))) return 0;
  *e = formatted->trouble;
  return ERR_CONFIG;
}

static void start_without(struct own_drive *o) {
  const struct drive_error why = o->trouble;
  if (own_is_gone(o)) return;
  if (own_is_joining(o, cluster_incarnation(o->cluster, o->drive))) {
    own_say_joining(o);
    return;
  }
  if (!strstr(why.text, "`kofn "))
    error_words(&o->trouble, 0,
                "%s. Run `kofn drive check %s` when that is fixed, or `kofn drive replace %s` for "
                "a new disk",
                why.text, own_name(o), own_name(o));
  o->trouble.denied = why.denied;
  log_error("cluster", "starting without %s: %s", own_name(o), o->trouble.text);
}

/* Opens the drives, remembers their boot counters durably, starts their lanes. */
static int cluster_serve(struct cluster *c, struct drive_error *e) {
  struct state *s = state_lock(c->dir);
  c->gated = false;
  s->upgrade_pending |= s->level < CLUSTER_LEVEL;
  s->level = MAX(s->level, CLUSTER_LEVEL);
  level_review(c, s, 0);
  if (level_offered(s) == CLUSTER_LEVEL)
    log_warn("cluster", ROLLBACK_VARIABLE " keeps the way back to 0.5.0, so nothing is compressed");
  c->id = s->cluster_id;
  bandwidth_restore(c, s);
  if (s->compare_pending) runs_request_compare(&c->runs);
  for (unsigned d = 0; d < c->map->drive_count; d++) incarnation_raise(c, s, d, 0);
  state_unlock(c->dir);
  int err = open_drives(c, e);
  if (err == 0) err = remember_drives(c, e);
  for (struct own_drive *o = c->own; err == 0 && o < c->own + c->own_count; o++) {
    if (o->open)
      err = own_serve(o, e);
    else
      start_without(o);
  }
  if (err < 0) return err;
  state_lock(c->dir);
  if (!c->placement) c->placement = placement_hold(c->table);
  c->boot = BOOT_FORMATTED;
  state_unlock(c->dir);
  err = keeper_start(c);
  if (err == 0) err = layouts_start(c);
  return err < 0 ? error_words(e, err, "cannot start a thread: %s", err_words(err)) : 0;
}

/* The file numbers the members in its own way, so a joining host starts over with the cluster's. */
static int meet_hosts(struct cluster *c, const int *stop, struct drive_error *e) {
  int err = 0;
  for (bool empty = true; err == 0 && empty;) {
    err = bootstrap_run(c, stop, e);
    if (err != -EAGAIN) return err;
    err = members_settle(c);
    if (err == ERR_NOT_FOUND && c->older.met) err = members_settle_older(c);
    c->older.met = false;
    if (err < 0)
      return error_words(
          e, err, "cannot load the cluster's membership: %s; see `kofn cluster status` on a member",
          err_words(err));
    err = cluster_check(c, &empty, e);
  }
  return err;
}

int cluster_first_start(struct cluster *c, const int *stop, struct drive_error *ret_error) {
  int err = 0;
  struct state *s = state_lock(c->dir);
  struct id128 id = s->init_id;
  state_unlock(c->dir);
  if (c->map->host_count > 1) {
    err = meet_hosts(c, stop, ret_error);
  } else {
    if (id128_is_zero(&id)) {
      random_fill(&id, sizeof id);
      founding_mark(&id);
      err = cluster_record_init(c, &id, ret_error);
    }
    if (err == 0) err = cluster_format_own(c, ret_error);
  }
  return err < 0 ? err : cluster_serve(c, ret_error);
}

/* ---- open and close ---- */

static struct cluster *cluster_new(const struct config *s, const struct cluster_map *map) {
  struct cluster *c = xcalloc(1, sizeof *c);
  if (uv_mutex_init(&c->layouts.mutex) < 0 || uv_cond_init(&c->layouts.wake) < 0)
    alloc_checked(nullptr);
  c->config = s;
  c->file = map;
  c->own = xcalloc(MAP_DRIVES_MAX, sizeof *c->own);
  c->bandwidth = BANDWIDTH_UNSET;
  serials_init(&c->serials, map);
  c->started_ms = monotonic_ms();
  cluster_policy_init(c);
  clones_init(c);
  return c;
}

static void upgrade_warn(const char *words) {
  log_warn("cluster", "upgrade: %s", words);
}

int cluster_open(const struct config *s, const struct cluster_map *map, unsigned drive_readers,
                 struct cluster **ret_cluster, struct drive_error *ret_error) {
  struct cluster *c = cluster_new(s, map);
  bool first_start = false;
  int err = 0;
  ret_error->text[0] = 0;
  c->drive_readers = drive_readers;
  if (!s->server.state_dir) err = error_words(ret_error, ERR_CONFIG, "server.state_dir is not set");
  if (err == 0) err = state_dir_open(s->server.state_dir, &c->dir, ret_error);
  if (err == 0) knock_drives(config_self(s), c->silent);
  if (err == 0 && members_open(c) < 0) err = error_words(ret_error, -ENOMEM, "out of memory");
  if (err == 0) err = cluster_check(c, &first_start, ret_error);
  if (err == 0 && !first_start) err = gate_check(c, upgrade_warn, ret_error);
  if (err == 0 && !first_start && !c->gated) err = cluster_serve(c, ret_error);
  if (err < 0) {
    cluster_close(c);
    return err;
  }
  *ret_cluster = c;
  return 0;
}

int stored_check_start(const struct config *s, const struct cluster_map *file,
                       void (*warn)(const char *words), struct config_error *ret_error) {
  struct cluster *c = cluster_new(s, file);
  struct drive_error e = {""};
  bool first_start = false;
  c->dry_run = true;
  int err = state_dir_read(s->server.state_dir, &c->dir, &e);
  if (err == 0 && members_open(c) < 0) err = error_words(&e, -ENOMEM, "out of memory");
  if (err == 0) err = cluster_check(c, &first_start, &e);
  if (err == 0 && !first_start) err = gate_check(c, warn, &e);
  cluster_close(c);
  if (err < 0)
    snprintf(ret_error->text, sizeof ret_error->text, "%.*s", (int)sizeof ret_error->text - 1,
             e.text);
  return err;
}

void cluster_close(struct cluster *c) {
  if (!c) return;
  layouts_stop(c);
  keeper_stop(c);
  for (unsigned i = 0; i < c->own_count; i++) own_close(&c->own[i]);
  layouts_close(c);
  serials_close(&c->serials);
  runs_close(&c->runs);
  state_dir_close(c->dir);
  placement_free(c->table);
  free(c->own);
  free(c->config_summary);
  members_close(c);
  free(c);
}

/* ---- queries ---- */

bool cluster_ready(const struct cluster *c) {
  return c->boot == BOOT_FORMATTED;
}
const struct placement *cluster_placement(const struct cluster *c) {
  return c->table;
}
const uint64_t *cluster_first_sizes(const struct cluster *c) {
  return c->founder ? c->first_sizes : nullptr;
}
struct hello_policy *cluster_policy(struct cluster *c) {
  return &c->policy;
}
bool cluster_upgrade_is_pending(struct cluster *c) {
  const bool pending = state_lock(c->dir)->upgrade_pending;
  state_unlock(c->dir);
  return pending;
}

void cluster_upgrade_done(struct cluster *c) {
  state_lock(c->dir)->upgrade_pending = false;
  state_touch(c->dir);
  state_unlock(c->dir);
}

const struct id128 *cluster_id(const struct cluster *c) {
  return &c->id;
}

struct own_drive *own_find(const struct cluster *c, unsigned drive) {
  for (unsigned i = 0; i < c->own_count; i++)
    if (c->own[i].drive == drive) return &c->own[i];
  return nullptr;
}

struct drive_lanes *cluster_lanes(struct cluster *c, uint16_t drive) {
  struct own_drive *o = own_find(c, drive);
  return o ? o->lanes : nullptr;
}

struct drive_disks cluster_drive_disks(struct cluster *c, uint16_t drive) {
  struct own_drive *o = own_find(c, drive);
  return o ? (struct drive_disks){o->space, o->disk, o->index_disk} : (struct drive_disks){};
}

const char *cluster_drive_trouble(struct cluster *c, uint16_t drive) {
  struct own_drive *o = own_find(c, drive);
  if (!o) return "";
  static thread_local struct drive_error copy;
  state_lock(c->dir);
  copy = o->trouble;
  state_unlock(c->dir);
  const struct drive *d = o->lanes ? lanes_drive(o->lanes) : nullptr;
  if (copy.text[0] || !d || drive_votes(d)) return copy.text;
  return drive_failed(d) ? drive_failure(d) : err_words(ERR_NO_VOTE);
}

const char *cluster_drive_risk(const struct cluster *c, uint16_t drive) {
  const struct own_drive *o = own_find(c, drive);
  const struct file_system_risk *risk = o ? o->risk : nullptr;
  return risk ? risk->words : "";
}
