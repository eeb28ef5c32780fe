/* sync.c: gives a drive the rows of slots in which it may not vote yet.
 *
 *   rejoin:  the newest layout -> INSTALL opens an epoch -> pause -> INSTALL retires the older ones
 *              -> the drive forgets its rows -> it copies those of R others -> it votes
 *   arrive:  pause -> INSTALL retires the older tranches -> it copies the rows of the slots' former
 *              drive, or else those of R others -> it votes in the new slots
 *
 * In a tranche that changes the N of the system pool, no drive has a former one to copy. A gained
 * slot copies R others. In a drop, every drive that stays copies a majority, itself included.
 *
 * Fewer than R are enough where a person has written off all the rest.
 *
 * A sleeping gateway may still count a vote of the slot's earlier holder, so the sources must
 * refuse that round before they are read (docs/repair.md, docs/moves.md). A run that loses its
 * sources begins again. */
#include <errno.h>

#include "config/base/err.h"
#include "config/base/log_limit.h"
#include "config/base/sim_mutant.h"
#include "storage/maintain/heal/heal.h"
#include "storage/object/doc/layout.h"
#include "storage/protocol/feed/entry.h"

#define SYNC_RETRY_MS 1000
#define SYNC_PAGE_RETRIES 10
#define SYNC_WIDTH 512

struct sync_task {
  struct task task;
  uint32_t tranche_awaited; /* the gateways have had their time to hear of this tranche */
  uint32_t tranche_spoiled; /* the former drive of this tranche has an unreadable row */
  uint64_t scrub_again_ms;  /* it starts no further scrub before this monotonic time */
};

struct sync {
  struct walk walk;
  struct sync_task *kept;
  const struct cluster_map *map;
  const struct placement *placement;
  struct bucket_pools pools;
  struct bucket_names names;
  bool named; /* the buckets were looked for without a quorum */
  unsigned self;
  bool rejoins;
  int former;     /* the drive whose slots this tranche gives it, or -1 */
  bool may_scrub; /* it stays in a drop, and has not been scrubbed lately */
  bool former_answered;
  bool misses_one;               /* a drive in use has not answered, and is not given up */
  bool clones;                   /* the former drive is the only source */
  bool owes;                     /* the former drive owes a compare, which this one inherits */
  bool sources[MAP_DRIVES_MAX];  /* the drives that have taken part in every step */
  bool arriving[MAP_DRIVES_MAX]; /* no source for the slots of this tranche */
  bool written_off[MAP_DRIVES_MAX];
  unsigned source, page_retries;
  struct version highest;
  uint8_t partitions[];
};

/* ---- which drive is a source of which partition ---- */

static bool sync_gains(const struct placement *p, unsigned pool, unsigned part, unsigned drive) {
  slots_foreach(i, placement_filling(p, pool, part)) {
    if (placement_slots(p, pool, part)[i] == drive) return true;
  }
  return false;
}

static bool sync_wants(const struct sync *s, unsigned pool, unsigned part) {
  const struct placement *p = s->placement;
  if (pool >= p->pool_count || !placement_is_open(p, pool)) return false;
  return s->rejoins ? placement_slot_of(p, pool, part, s->self) >= 0
                    : sync_gains(p, pool, part, s->self);
}

static bool sync_holds(const struct sync *s, unsigned pool, unsigned part, unsigned drive) {
  if (!s->sources[drive] || placement_slot_of(s->placement, pool, part, drive) < 0) return false;
  /* Its own rows tell a drive which chunks it lacks under its new slot number. */
  if (placement_leaving(s->placement, pool)) return drive != s->self || !s->rejoins;
  return drive != s->self && !(s->arriving[drive] && sync_gains(s->placement, pool, part, drive));
}

static unsigned sync_holders(const struct sync *s, unsigned pool, unsigned part) {
  unsigned count = 0;
  for (unsigned i = 0; i < s->placement->n[pool]; i++)
    count += sync_holds(s, pool, part, placement_slots(s->placement, pool, part)[i]);
  return count;
}

/* Returns the former drive of a slot whose new drive cannot give its rows, or -1. */
static int sync_stand_in(const struct sync *s, unsigned pool, unsigned part) {
  const struct placement *p = s->placement;
  const struct slot_move *move = placement_move(p, pool, part);
  if (!move || p->resize || !placement_arriving(p, pool, part)) return -1;
  return sync_holds(s, pool, part, placement_slots(p, pool, part)[move->slot]) ? -1 : move->former;
}

static bool sync_gives(const struct sync *s, unsigned pool, unsigned part, unsigned drive) {
  if (!s->sources[drive]) return false;
  if (s->clones) return (int)drive == s->former;
  return sync_holds(s, pool, part, drive) || ((int)drive == sync_stand_in(s, pool, part) &&
                                              sync_holders(s, pool, part) < s->map->pools[pool].r);
}

/* Returns true if the partition has lost drives for good, and all the rest are sources. */
static bool sync_has_survivors(const struct sync *s, unsigned pool, unsigned part) {
  const int former = sync_stand_in(s, pool, part);
  bool any = former >= 0 && s->written_off[former];
  if (former >= 0 && !any && !s->sources[former]) return false;
  for (unsigned i = 0; i < s->placement->n[pool]; i++) {
    unsigned d = placement_slots(s->placement, pool, part)[i];
    if (!s->written_off[d] && !s->sources[d]) return false;
    any = any || s->written_off[d];
  }
  return any;
}

/* Returns true if the cluster has lost drives for good, and all the rest are sources. */
static bool sync_has_all_survivors(const struct sync *s) {
  bool used[MAP_DRIVES_MAX], any = false;
  layout_drives_used(s->placement, used);
  for (unsigned d = 0; d < s->walk.round.count; d++) {
    if (used[d] && !s->written_off[d] && !s->sources[d]) return false;
    any = any || (used[d] && s->written_off[d]);
  }
  return any;
}

/* R - 1 others and a former drive that has not heard of the tranche could answer old reads. */
static bool sync_covers(const struct sync *s, unsigned pool, unsigned part) {
  const struct placement *p = s->placement;
  const struct object_layer *o = s->walk.local->runner->o;
  const struct map_pool *mp = &s->map->pools[pool];
  unsigned count = sync_holders(s, pool, part);
  if (sync_has_survivors(s, pool, part)) return true;
  if (count + (p->resize == RESIZE_GAIN && MUTANT(GAIN_ON_OLD_R)) < mp->r) return false;
  if (!sync_gains(p, pool, part, s->self) || !p->drives[s->self].arriving) return true;
  /* Only a majority stops the reads of the old N. In a gain, R is that many already. */
  if (p->resize == RESIZE_DROP) return count + s->rejoins >= mp->q || MUTANT(DROP_ON_R);
  if (p->resize) return true;
  unsigned status = p->drives[s->former].status;
  if (s->sources[s->former] || status == PLACED_DESTROYED || MUTANT(FENCE_ON_R)) return true;
  /* Where Q chunks leave no spare, only the former drive can tell whether a write was chosen. */
  const unsigned quorum = object_layer_quorum(o, pool);
  return count + MUTANT(FENCE_WITH_NEWCOMER) >= quorum &&
         (quorum > mp->d || status == PLACED_OUT || s->rejoins);
}

static bool sync_is_covered(const struct sync *s) {
  if (s->clones) return s->sources[s->former];
  for (unsigned pool = 0; pool < s->placement->pool_count; pool++)
    for (unsigned part = 0; part < partition_count; part++)
      if (sync_wants(s, pool, part) && !sync_covers(s, pool, part)) return false;
  return true;
}

/* Notes the partitions to read from a drive. Returns false if there are none. */
static bool sync_aim(struct sync *s, unsigned drive) {
  bool any = false;
  memset(s->partitions, WORK_NO_SLOT, partition_count);
  for (unsigned pool = 0; s->sources[drive] && pool < s->placement->pool_count; pool++) {
    for (unsigned part = 0; part < partition_count; part++) {
      if (!sync_wants(s, pool, part) || !sync_gives(s, pool, part, drive)) continue;
      s->partitions[part] = 0;
      any = true;
    }
  }
  return any;
}

static void sync_confirmed(void *arg, int err);
static void sync_opened(void *arg);
static void sync_retire(void *arg);
static void sync_retired(void *arg);
static void sync_loaded(void *arg, int err);
static void sync_named(struct bucket_names *names, int err);
static void sync_wiped(void *arg);
static void sync_copy(struct sync *s);
static void sync_copy_next(struct walk *w);
static bool sync_entry(struct walk *w, struct peer_work *e);
static void sync_copied(struct sync *s);
static void sync_cloned(void *arg);
static void sync_vote(struct sync *s);
static void sync_voted(void *arg);
static void sync_end(struct sync *s, const char *why);

/* ---- the start ---- */

/* These two return true if the run goes on, and end it otherwise. */
static bool sync_has_sources(struct sync *s) {
  if (sync_is_covered(s)) return true;
  sync_end(s, heal_reason_words(HEAL_FEW_DRIVES));
  return false;
}

static bool sync_step_passed(struct sync *s) {
  int err = round_reply(&s->walk.round, 0)->err;
  if (err < 0) sync_end(s, err_words(err));
  return err >= 0;
}

static void sync_levelled(void *arg) {
  if (sync_step_passed(arg)) sync_end(arg, NULL);
}

static void sync_read_poll(struct sync *s, const struct state_poll *c) {
  const struct placement *p = s->placement;
  for (unsigned d = 0; d < s->walk.round.count; d++) {
    s->sources[d] = state_poll_votes(c, d);
    s->written_off[d] = state_poll_written_off(c, d);
    s->arriving[d] = p->drives[d].arriving && c->drives[d].state.arrived < p->tranche;
  }
  for (unsigned pool = 0; pool < p->pool_count && !p->resize; pool++)
    for (unsigned part = 0; p->moves[pool] && part < partition_count; part++)
      if (sync_gains(p, pool, part, s->self)) s->former = p->moves[pool][part].former;
  s->owes = s->former >= 0 && (c->drives[s->former].state.scrub.flags & SCRUB_OWED);
}

static void sync_consider(struct task *task, const struct peer_state *state) {
  const struct local_drive *local = task->local;
  struct runner *r = local->runner;
  const struct placement *p = r->o->placement;
  const struct placed_drive *placed = &p->drives[local->peer->drive];
  bool rejoins = state->vote_state != VOTE_STATE_VOTING || state->level < LEVEL_REPAIR;
  if (!rejoins && (!placed->arriving || state->arrived >= p->tranche)) return;
  struct sync *s = walk_new(task, sizeof *s + partition_count);
  if (!s) return;
  s->kept = container_of(task, struct sync_task, task);
  s->map = r->o->map;
  s->placement = placement_hold(p);
  s->self = local->peer->drive;
  s->rejoins = rejoins;
  s->former = -1;
  s->may_scrub = !rejoins && p->resize == RESIZE_DROP && !(state->scrub.flags & SCRUB_HURRIES) &&
                 env_now_ms(r->o->env) >= s->kept->scrub_again_ms;
  s->walk.req.epoch = epoch_in_tranche(PLACEMENT_EPOCH_FIRST, p->tranche);
  sync_read_poll(s, r->poll);
  if (state->level < LEVEL_REPAIR) {
    walk_maintain(&s->walk, (struct maintain_request){.op = MAINTAIN_LEVEL}, sync_levelled);
  } else if (!rejoins && s->former < 0 && !p->resize) {
    sync_vote(s);
  } else if (!rejoins) {
    round_sleep(&s->walk.round,
                s->kept->tranche_awaited == p->tranche ? 0 : r->options.tranche_grace_ms,
                sync_retire);
    s->kept->tranche_awaited = p->tranche;
  } else if (sync_has_sources(s) && layout_confirm_start(r->o, sync_confirmed, s) < 0) {
    sync_confirmed(s, -ENOMEM);
  }
}

/* ---- the fence: the sources refuse older rounds ---- */

/* Sends each source the epoch that it has answered with, which is 0 at first. */
static void sync_install(struct sync *s, uint32_t tranche, void (*done)(void *)) {
  struct round *rd = &s->walk.round;
  for (unsigned d = 0; d < rd->count; d++) {
    struct peer_request req = {
        .verb = PEER_INSTALL,
        .epoch = epoch_in_tranche((uint32_t)round_reply(rd, d)->install.opened, tranche)};
    if (s->sources[d]) round_ask(rd, d, rd->runner->o->peers[d], &req);
  }
  round_wait(rd, done);
}

static bool sync_installed(struct sync *s) {
  for (unsigned d = 0; d < s->walk.round.count; d++) {
    s->sources[d] = s->sources[d] && round_reply(&s->walk.round, d)->err == 0;
    s->misses_one |= !s->sources[d] && s->walk.local->runner->o->used[d] &&
                     s->placement->drives[d].status == PLACED_IN;
  }
  s->former_answered = !s->rejoins && s->former >= 0 && s->sources[s->former];
  s->clones = s->former_answered && s->kept->tranche_spoiled != s->placement->tranche &&
              round_reply(&s->walk.round, (unsigned)s->former)->install.intact;
  return sync_has_sources(s);
}

/* A drive that has lost its index has forgotten which tranches it has retired. If the register is
 * among what is lost, the layout that the remaining hosts have told each other stands for it. */
static void sync_confirmed(void *arg, int err) {
  struct sync *s = arg;
  bool any = false;
  for (unsigned d = 0; !any && d < s->walk.round.count; d++) any = sync_aim(s, d);
  const bool survivors = s->written_off[s->self] && sync_has_all_survivors(s);
  if (err < 0 && (err == ERR_CONFLICT || !survivors))
    sync_end(s, "the newest layout is not known");
  else if (!any && !survivors) /* It has no slot. */
    sync_loaded(s, 0);
  else
    sync_install(s, 0, sync_opened);
}

static void sync_opened(void *arg) {
  struct sync *s = arg;
  struct round *rd = &s->walk.round;
  if (!sync_installed(s)) return;
  /* This run lists the buckets in the new epochs, whether or not a PONG has told of them. */
  for (unsigned d = 0; d < rd->count; d++) {
    struct peer *peer = rd->runner->o->peers[d];
    if (s->sources[d]) peer->epoch = (uint32_t)round_reply(rd, d)->install.opened;
  }
  round_sleep(rd, rd->runner->options.epoch_grace_ms, sync_retire);
}

static void sync_retire(void *arg) {
  struct sync *s = arg;
  sync_install(s, s->placement->tranche, sync_retired);
}

static void sync_retired(void *arg) {
  struct sync *s = arg;
  struct round *rd = &s->walk.round;
  if (!sync_installed(s)) return;
  for (unsigned d = 0; d < rd->count; d++)
    if (s->clones ? (int)d == s->former : s->sources[d])
      version_raise(&s->highest, &round_reply(rd, d)->install.highest);
  /* The list of buckets may need the very slots that a tranche of the system pool moves. */
  bool system = !s->rejoins && s->placement->moves[MAP_POOL_SYSTEM];
  if (system || !bucket_pools_load(&s->pools, rd->runner->o, sync_loaded, s)) sync_loaded(s, 0);
}

/* ---- the list of buckets, and the wipe ---- */

static void sync_loaded(void *arg, int err) {
  struct sync *s = arg;
  if (err < 0 && !s->named && sync_has_all_survivors(s)) {
    s->named = true;
    bucket_names_load(&s->names, s->walk.local->runner->o, s->sources, sync_named);
    return;
  }
  if (err < 0)
    sync_end(s, "the buckets cannot be listed");
  else if (s->rejoins)
    walk_maintain(&s->walk, (struct maintain_request){.op = MAINTAIN_WIPE}, sync_wiped);
  else
    sync_copy(s);
}

static void sync_named(struct bucket_names *names, int err) {
  bucket_pools_take(&container_of(names, struct sync, names)->pools, names, err);
}

static void sync_wiped(void *arg) {
  struct sync *s = arg;
  if (!sync_step_passed(s)) return;
  scrub_forget_pools(s->walk.local); /* The new index may give a scrub the same number again. */
  log_info("heal", "%s is copying its rows from its peers", s->walk.local->name);
  sync_copy(s);
}

/* ---- the copy ---- */

static void sync_copy(struct sync *s) {
  struct walk *w = &s->walk;
  w->req.work.slots = slice_of(s->partitions, partition_count);
  w->width = SYNC_WIDTH;
  w->entry = sync_entry;
  w->page_done = sync_copy_next;
  sync_copy_next(w);
}

static void sync_page_again(void *arg) {
  struct walk *w = arg;
  w->cursor_len = w->req.work.cursor.len;
  walk_page(w);
}

/* A copy can take hours, so one silent moment of a source that it needs must not undo it. Returns
 * true if the run goes on without that source. */
static bool sync_page_failed(struct sync *s) {
  struct walk *w = &s->walk;
  bool *is_source = &s->sources[w->source->drive];
  bool may_pass = *is_source && (w->err == ERR_TIMEOUT || w->err == ERR_PEER_DOWN);
  *is_source = false;
  if (!may_pass || s->page_retries == SYNC_PAGE_RETRIES || sync_is_covered(s))
    return sync_has_sources(s);
  *is_source = true;
  s->page_retries++;
  round_sleep(&w->round, SYNC_RETRY_MS, sync_page_again);
  return false;
}

static void sync_unstored(void *arg) {
  sync_end(arg, "it could not store a row");
}

static void sync_copy_next(struct walk *w) {
  struct sync *s = container_of(w, struct sync, walk);
  if (w->failed) {
    /* A drive that stays in a drop has rows of its own. An unreadable one may be in the way. */
    if (s->may_scrub) {
      const struct object_layer *o = w->local->runner->o;
      s->kept->scrub_again_ms = env_now_ms(o->env) + o->purge_after_ms;
      walk_maintain(
          w, (struct maintain_request){.op = MAINTAIN_SCRUB_START, .scrub_flags = SCRUB_HURRIES},
          sync_unstored);
    } else {
      sync_unstored(s);
    }
    return;
  }
  if (w->err == ERR_INVALID && w->req.work.list == WORK_FEED) w->err = 0; /* an earlier release */
  if (w->err < 0 && !sync_page_failed(s)) return;
  s->page_retries = 0;
  if (!w->cursor_len && w->err == 0 && w->req.work.list == WORK_ALL && !MUTANT(FEED_UNCOPIED)) {
    w->req.work.list = WORK_FEED;
  } else if (!w->cursor_len) {
    w->req.work.list = WORK_ALL;
    while (s->source < w->round.count && !sync_aim(s, s->source)) s->source++;
    if (s->source == w->round.count) {
      sync_copied(s);
      return;
    }
    w->source = w->local->runner->o->peers[s->source++];
  }
  walk_page(w);
}

/* A copy of an unreadable row counts as a second row that may have been acknowledged, and may never
 * be cleared up. A former drive that is only silent can still tell, and while N changes any
 * holder can. */
static bool sync_awaits_former(const struct sync *s) {
  if (MUTANT(ROT_COPIED_EARLY)) return false;
  if (s->rejoins || s->former_answered) return false;
  return s->former < 0 ? s->misses_one : s->placement->drives[s->former].status == PLACED_IN;
}

/* An entry names its pool, because its bucket may have moved or gone. A gap has no partition. */
static bool sync_feed(struct sync *s, const struct peer_work *e) {
  struct peer_request req = {.row = e->row, .repair = {.op = REPAIR_FEED, .missing = e->missing}};
  if (e->missing != FEED_COPY_OF_GAP) {
    req.partition = (uint16_t)placement_partition(&e->bucket, e->key);
    if (!sync_wants(s, e->pool, req.partition) ||
        !sync_gives(s, e->pool, req.partition, s->walk.source->drive))
      return false;
  }
  return walk_repair(&s->walk, e, req);
}

static bool sync_entry(struct walk *w, struct peer_work *e) {
  struct sync *s = container_of(w, struct sync, walk);
  if (e->type == RECORD_FEED) return sync_feed(s, e);
  struct peer_request req = {
      .row = e->row,
      .repair = {.op = REPAIR_BUCKET, .missing = e->missing, .bucket_state = e->bucket_state}};
  if (e->type == RECORD_BUCKET) {
    w->failed += !bucket_pools_learn(&s->pools, e);
    return walk_repair(w, e, req);
  }
  req.partition = (uint16_t)placement_partition(&e->bucket, e->key);
  if (!bucket_pools_fill(&s->pools, e) || !sync_wants(s, e->pool, req.partition) ||
      !sync_gives(s, e->pool, req.partition, w->source->drive))
    return false;
  req.slot = (uint8_t)placement_slot_of(s->placement, e->pool, req.partition, s->self);
  req.repair.op = REPAIR_UPLOAD;
  req.repair.upload_is_over = e->chosen;
  if (e->type == RECORD_UPLOAD) return walk_repair(w, e, req);
  if (!e->row.len) { /* A drive that cannot read a row is a source only if it must be. */
    s->sources[w->source->drive] = false;
    if (s->clones) s->kept->tranche_spoiled = s->placement->tranche;
    if (s->clones || sync_is_covered(s) || sync_awaits_former(s)) return false;
    s->sources[w->source->drive] = true;
    return walk_repair(
        w, e, (struct peer_request){.repair = {.op = REPAIR_BLANK, .may_be_mark = e->doubted}});
  }
  if (!s->rejoins && s->placement->resize && MUTANT(RESIZE_UNCOPIED)) return false;
  req.repair.op = e->chosen ? REPAIR_COPY : s->clones && !e->doubted ? REPAIR_VOTE : REPAIR_DOUBT;
  return (e->chosen || !MUTANT(SYNC_FLAGS_ONLY)) && walk_repair(w, e, req);
}

/* ---- the vote ---- */

/* The former drive may have lost its rows, and have come back, between two pages. */
static void sync_copied(struct sync *s) {
  struct walk *w = &s->walk;
  if (!s->clones) {
    sync_vote(s);
    return;
  }
  round_ask(&w->round, 0, w->source,
            &(struct peer_request){.verb = PEER_INSTALL, .epoch = w->req.epoch});
  round_wait(&w->round, sync_cloned);
}

static void sync_cloned(void *arg) {
  struct sync *s = arg;
  const struct peer_reply *reply = round_reply(&s->walk.round, 0);
  if (reply->err < 0 || !reply->install.intact) s->sources[s->former] = false;
  sync_vote(s);
}

static void sync_vote(struct sync *s) {
  struct maintain_request maintain = {
      .op = s->rejoins ? MAINTAIN_JOIN : MAINTAIN_ARRIVE,
      .vote = {.floor = s->highest, .owes_compare = s->owes || (!s->clones && s->former >= 0)}};
  /* A drive that stays in a drop has all its promises. */
  if (!s->rejoins && s->placement->resize == RESIZE_DROP) maintain.vote.floor = (struct version){0};
  if (sync_has_sources(s)) walk_maintain_tranche(&s->walk, s->walk.req.epoch, maintain, sync_voted);
}

static void sync_voted(void *arg) {
  struct sync *s = arg;
  if (!sync_step_passed(s)) return;
  if (s->rejoins)
    log_info("heal", "%s has all rows and votes again; its chunks follow", s->walk.local->name);
  else
    log_info("move", "%s votes in its slots of wave %u; their chunks follow", s->walk.local->name,
             s->placement->tranche);
  sync_end(s, NULL);
}

static void sync_end(struct sync *s, const char *why) {
  const struct local_drive *local = s->walk.local;
  if (why && !local->runner->stopping)
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, NULL, "heal", "%s cannot copy %s yet: %s",
                local->name, s->rejoins ? "what it has lost" : "its new slots", why);
  byte_writer_free(&s->pools.sorted);
  bucket_names_close(&s->names);
  placement_free(s->placement);
  s->walk.changed = !why;
  s->walk.error = why;
  walk_end(&s->walk, why ? SYNC_RETRY_MS : 0);
}

const struct task_type task_sync = {.name = "sync",
                                    .scope = TASK_OF_DRIVE,
                                    .exclusive = true,
                                    .size = sizeof(struct sync_task),
                                    .consider = sync_consider};
