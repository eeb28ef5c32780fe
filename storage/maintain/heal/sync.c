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
 * refuse that round before they are read (docs/internals/repair.md, docs/internals/moves.md). A run
 * that loses its sources begins again. */
#include "config/base/invariant.h"
#include "config/base/log_limit.h"
#include "storage/await/layout.h"
#include "storage/maintain/heal/heal.h"
#include "storage/maintain/task/guard.h"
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
  struct object_layer *o;
  struct walk walk;
  struct round installs; /* by drive */
  struct sync_task *kept;
  const struct cluster_map *map;
  const struct placement *placement;
  struct bucket_pools pools;
  unsigned self;
  bool rejoins;
  bool loss_is_accepted;
  bool wipes;        /* It has yet to set its chunks aside. */
  bool has_old_rows; /* which a rejoin would erase */
  int former;        /* the drive whose slots this tranche gives it, or -1 */
  bool may_scrub;    /* it stays in a drop, and has not been scrubbed lately */
  bool former_answered;
  bool misses_one;               /* a drive in use has not answered, and is not given up */
  bool clones;                   /* the former drive is the only source */
  bool owes;                     /* the former drive owes a compare, which this one inherits */
  bool sources[MAP_DRIVES_MAX];  /* the drives that have taken part in every step */
  bool arriving[MAP_DRIVES_MAX]; /* no source for the slots of this tranche */
  bool written_off[MAP_DRIVES_MAX];
  struct version highest;
  uint64_t pages;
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

/* With two copies of the system pool, a register that was being written stays undecided until both
 * drives vote. A drive that rejoins can then no more wait for it than one that is written off. */
static bool sync_is_missed(const struct sync *s, unsigned drive) {
  return s->written_off[drive] ||
         (drive == s->self && s->rejoins && !MUTANT(REJOIN_AWAITS_ITSELF) &&
          s->placement->n[MAP_POOL_SYSTEM] == 2);
}

/* Returns true if the cluster cannot wait for some drives, and all the rest are sources. */
static bool sync_has_all_survivors(const struct sync *s) {
  bool used[MAP_DRIVES_MAX], any = false;
  layout_drives_used(s->placement, used);
  for (unsigned d = 0; d < s->map->drive_count; d++) {
    if (used[d] && !sync_is_missed(s, d) && !s->sources[d]) return false;
    any = any || (used[d] && sync_is_missed(s, d));
  }
  return any;
}

/* R - 1 others and a former drive that has not heard of the tranche could answer old reads. */
static bool sync_covers(const struct sync *s, unsigned pool, unsigned part) {
  const struct placement *p = s->placement;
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
  return count + MUTANT(FENCE_WITH_NEWCOMER) >= mp->q &&
         (mp->q > mp->d || status == PLACED_OUT || s->rejoins);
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

/* The steps below return NULL, or the words for the log that say why the run has failed. */
static const char *sync_check_sources(const struct sync *s) {
  return sync_is_covered(s) ? nullptr : heal_reason_words(HEAL_FEW_DRIVES);
}

static _waits_ const char *sync_maintain(struct sync *s, uint64_t epoch,
                                         struct maintain_request maintain) {
  const int err = local_maintain(s->walk.local, epoch, maintain).err;
  return err < 0 ? err_words(err) : nullptr;
}

/* ---- the fence: the sources refuse older rounds ---- */

/* Sends each source the epoch that it has answered with, which is 0 at first. */
static _waits_ const char *sync_install(struct sync *s, uint32_t tranche) {
  struct round *rd = &s->installs;
  for (unsigned d = 0; d < rd->count; d++) {
    const uint32_t opened = (uint32_t)rd->calls[d].call.reply.install.opened;
    struct peer_request req = {.verb = PEER_INSTALL, .epoch = epoch_in_tranche(opened, tranche)};
    if (s->sources[d]) round_send(rd, d, s->o->peers[d], &req);
  }
  round_wait(rd);
  for (unsigned d = 0; d < rd->count; d++) {
    s->sources[d] = s->sources[d] && rd->calls[d].call.reply.err == 0;
    s->misses_one |= !s->sources[d] && s->o->used[d] && s->placement->drives[d].status == PLACED_IN;
  }
  s->former_answered = !s->rejoins && s->former >= 0 && s->sources[s->former];
  s->clones = s->former_answered && s->kept->tranche_spoiled != s->placement->tranche &&
              rd->calls[s->former].call.reply.install.intact;
  return sync_check_sources(s);
}

static _waits_ const char *sync_open_epochs(struct sync *s) {
  const char *why = sync_install(s, 0);
  if (why) return why;
  /* This run lists the buckets in the new epochs, whether or not a PONG has told of them. */
  for (unsigned d = 0; d < s->map->drive_count; d++)
    if (s->sources[d])
      s->o->peers[d]->epoch = (uint32_t)s->installs.calls[d].call.reply.install.opened;
  if (!MUTANT(NO_EPOCH_GRACE)) fiber_sleep(s->walk.runner->options.epoch_grace_ms);
  return nullptr;
}

static _waits_ const char *sync_retire(struct sync *s) {
  const char *why = sync_install(s, s->placement->tranche);
  for (unsigned d = 0; d < s->map->drive_count; d++)
    if (s->clones ? (int)d == s->former : s->sources[d])
      version_raise(&s->highest, &s->installs.calls[d].call.reply.install.highest);
  return why;
}

/* ---- the copy ---- */

static _waits_ const char *sync_list_buckets(struct sync *s) {
  int err = bucket_pools_load(&s->pools, s->o);
  if (err < 0 && sync_has_all_survivors(s)) err = bucket_pools_salvage(&s->pools, s->sources);
  return err < 0 ? "the buckets cannot be listed" : nullptr;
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
static void sync_feed(struct sync *s, const struct peer_work *e) {
  struct peer_request req = {.row = e->row, .repair = {.op = REPAIR_FEED, .missing = e->missing}};
  if (e->missing != FEED_COPY_OF_GAP) {
    req.partition = (uint16_t)placement_partition(&e->bucket, e->key);
    if (!sync_wants(s, e->pool, req.partition) ||
        !sync_gives(s, e->pool, req.partition, s->walk.source->drive))
      return;
  }
  walk_repair(&s->walk, e, req);
}

/* A drive that cannot read a row is a source only if it must be. */
static void sync_unreadable(struct sync *s, const struct peer_work *e) {
  struct peer_request req = {.repair = {.op = REPAIR_BLANK, .may_be_mark = e->doubted}};
  s->sources[s->walk.source->drive] = false;
  if (s->clones) s->kept->tranche_spoiled = s->placement->tranche;
  if (s->clones || sync_is_covered(s) || sync_awaits_former(s)) return;
  s->sources[s->walk.source->drive] = true;
  walk_repair(&s->walk, e, req);
}

static void sync_record(struct sync *s, struct peer_work *e) {
  struct walk *w = &s->walk;
  struct peer_request req = {
      .row = e->row,
      .repair = {.op = REPAIR_BUCKET, .missing = e->missing, .bucket_state = e->bucket_state}};
  if (e->type == RECORD_BUCKET) {
    w->result.failed += !bucket_pools_learn(&s->pools, e);
    walk_repair(w, e, req);
    return;
  }
  req.partition = (uint16_t)placement_partition(&e->bucket, e->key);
  if (!bucket_pools_fill(&s->pools, e) || !sync_wants(s, e->pool, req.partition) ||
      !sync_gives(s, e->pool, req.partition, w->source->drive))
    return;
  req.slot = (uint8_t)placement_slot_of(s->placement, e->pool, req.partition, s->self);
  req.repair.op = REPAIR_UPLOAD;
  req.repair.upload_is_over = e->chosen;
  if (e->type == RECORD_UPLOAD) {
    walk_repair(w, e, req);
  } else if (!e->row.len) {
    sync_unreadable(s, e);
  } else if (s->rejoins || !s->placement->resize || !MUTANT(RESIZE_UNCOPIED)) {
    req.repair.op = e->chosen ? REPAIR_COPY : s->clones && !e->doubted ? REPAIR_VOTE : REPAIR_DOUBT;
    if (e->chosen || !MUTANT(SYNC_FLAGS_ONLY)) walk_repair(w, e, req);
  }
}

/* A drive that stays in a drop has rows of its own. An unreadable one may be in the way. */
static _waits_ const char *sync_store_failed(struct sync *s) {
  const struct maintain_request scrub = {.op = MAINTAIN_SCRUB_START, .scrub_flags = SCRUB_HURRIES};
  if (s->may_scrub) {
    s->kept->scrub_again_ms = env_now_ms(s->o->env) + s->o->purge_after_ms;
    sync_maintain(s, 0, scrub);
  }
  return "it could not store a metadata record";
}

/* A source that fails is dropped if the others suffice. A copy can take hours, so one silent moment
 * of a source that it needs must not undo it. */
static _waits_ const char *sync_copy_page(struct sync *s) {
  struct walk *w = &s->walk;
  bool *is_source = &s->sources[w->source->drive];
  const size_t cursor_len = w->cursor_len;
  for (unsigned retries = 0;; retries++) {
    for (struct peer_work e; walk_next(w, &e);) {
      if (e.type == RECORD_FEED)
        sync_feed(s, &e);
      else
        sync_record(s, &e);
    }
    if (w->result.failed) return sync_store_failed(s);
    struct drive_activity *activity = activity_of(w->local);
    s->pages += w->err == 0;
    activity->copied_pages = MAX(activity->copied_pages, s->pages);
    if (w->err == 0) return nullptr;
    const bool transient = *is_source && (w->err == ERR_TIMEOUT || w->err == ERR_PEER_DOWN);
    *is_source = false;
    const char *why = sync_check_sources(s);
    if (!why || !transient || retries == SYNC_PAGE_RETRIES) return why;
    *is_source = true;
    w->cursor_len = cursor_len;
    fiber_sleep(SYNC_RETRY_MS);
  }
}

static _waits_ const char *sync_copy_list(struct sync *s, unsigned list) {
  s->walk.req.work.list = list;
  const char *why = sync_copy_page(s);
  while (!why && s->walk.cursor_len) why = sync_copy_page(s);
  return why;
}

static _waits_ const char *sync_copy(struct sync *s) {
  struct walk *w = &s->walk;
  w->req.work.slots = slice_of(s->partitions, partition_count);
  for (unsigned d = 0; d < s->map->drive_count; d++) {
    if (!sync_aim(s, d)) continue;
    w->source = s->o->peers[d];
    const char *why = sync_copy_list(s, WORK_ALL);
    if (!why && w->err == 0 && !MUTANT(FEED_UNCOPIED)) why = sync_copy_list(s, WORK_FEED);
    if (why) return why;
  }
  if (s->clones) { /* The former drive may have lost its rows, and come back, between two pages. */
    const struct peer_request req = {.verb = PEER_INSTALL, .epoch = w->req.epoch};
    const struct peer_reply reply = drive_ask(s->o, w->source, &req);
    if (reply.err < 0 || !reply.install.intact) s->sources[s->former] = false;
  }
  return nullptr;
}

/* ---- the run ---- */

static _waits_ const char *sync_vote(struct sync *s) {
  INVARIANT(!s->walk.result.failed && !s->walk.cursor_len); /* The drive has stored every row. */
  struct maintain_request maintain = {
      .op = s->rejoins ? MAINTAIN_JOIN : MAINTAIN_ARRIVE,
      .vote = {.floor = s->highest, .owes_compare = s->owes || (!s->clones && s->former >= 0)}};
  /* A drive that stays in a drop has all its promises. */
  if (!s->rejoins && s->placement->resize == RESIZE_DROP) maintain.vote.floor = (struct version){0};
  const char *why = sync_check_sources(s);
  if (why || (why = sync_maintain(s, s->walk.req.epoch, maintain))) return why;
  if (s->rejoins)
    log_info("heal",
             "%s has copied all metadata and is back in service; its chunks are rebuilt next",
             s->walk.local->name);
  else
    log_info("move",
             "%s has copied the metadata for rebalancing step %u; the chunks are copied next",
             s->walk.local->name, s->placement->tranche);
  return nullptr;
}

static _waits_ const char *sync_rejoin(struct sync *s) {
  const char *why = sync_check_sources(s);
  if (why) return why;
  /* A drive that has lost its index has forgotten which tranches it has retired. If the register is
   * among what is lost, the layout that the remaining hosts have told each other stands for it. */
  const int err = await_layout_confirm(s->o);
  const bool survivors = sync_is_missed(s, s->self) && sync_has_all_survivors(s);
  if (err < 0 && (err == ERR_CONFLICT || !survivors)) return "the newest layout is not known";
  if (s->has_old_rows && !guard_allows(s->walk.local, ERASE_ALL_ROWS))
    return "it may hold the only copy of some data";

  bool fences = survivors; /* A drive without a slot needs no fence. */
  for (unsigned d = 0; !fences && d < s->map->drive_count; d++) fences = sync_aim(s, d);
  if (fences) {
    why = sync_open_epochs(s);
    if (!why) why = sync_retire(s);
    /* A drive that has seen a newer tranche has refused this one. */
    if (!why && err < 0 && !sync_has_all_survivors(s)) why = "the newest layout is not known";
    if (!why) why = sync_list_buckets(s);
  }
  if (s->wipes || s->loss_is_accepted)
    guard_note_wipe(s->walk.local, s->has_old_rows || s->loss_is_accepted);
  if (!why) why = sync_maintain(s, 0, (struct maintain_request){.op = MAINTAIN_WIPE});
  if (why) return why;
  scrub_forget_pools(s->walk.local); /* The new index may give a scrub the same number again. */
  log_info("heal", "%s is copying its metadata from its peers", s->walk.local->name);
  why = sync_copy(s);
  return why ? why : sync_vote(s);
}

static _waits_ const char *sync_arrive(struct sync *s) {
  const struct placement *p = s->placement;
  if (s->former < 0 && !p->resize) return sync_vote(s);
  if (s->kept->tranche_awaited != p->tranche) fiber_sleep(s->walk.runner->options.tranche_grace_ms);
  s->kept->tranche_awaited = p->tranche;
  const char *why = sync_retire(s);
  /* The list of buckets may need the very slots that a tranche of the system pool moves. */
  if (!why && !p->moves[MAP_POOL_SYSTEM]) why = sync_list_buckets(s);
  if (!why) why = sync_copy(s);
  return why ? why : sync_vote(s);
}

static void sync_read_poll(struct sync *s, const struct state_poll *c) {
  const struct placement *p = s->placement;
  for (unsigned d = 0; d < s->map->drive_count; d++) {
    s->sources[d] = state_poll_votes(c, d);
    s->written_off[d] = state_poll_written_off(c, d);
    s->arriving[d] = p->drives[d].arriving && c->drives[d].state.arrived < p->tranche;
  }
  for (unsigned pool = 0; pool < p->pool_count && !p->resize; pool++)
    for (unsigned part = 0; p->moves[pool] && part < partition_count; part++)
      if (sync_gains(p, pool, part, s->self)) s->former = p->moves[pool][part].former;
  s->owes = s->former >= 0 && (c->drives[s->former].state.scrub.flags & SCRUB_OWED);
}

static bool sync_must_rejoin(const struct peer_state *state) {
  return state->vote_state != VOTE_STATE_VOTING;
}

static bool sync_is_due(struct task *task, const struct peer_state *state) {
  const struct placement *p = task->runner->o->placement;
  return sync_must_rejoin(state) ||
         (p->drives[task->local->peer->drive].arriving && state->arrived < p->tranche);
}

static _waits_ struct task_result sync_run(struct task *task, const struct peer_state *state) {
  struct object_layer *o = task->runner->o;
  const struct placement *p = placement_hold(o->placement);
  _cleanup_free_ struct sync *s = xcalloc(1, sizeof *s + partition_count);
  s->o = o;
  s->walk = walk_of(task->local, WORK_ALL, SYNC_WIDTH);
  s->walk.req.epoch = epoch_in_tranche(PLACEMENT_EPOCH_FIRST, p->tranche);
  s->installs = round_of(o, o->map->drive_count);
  s->kept = container_of(task, struct sync_task, task);
  s->map = o->map;
  s->placement = p;
  s->self = task->local->peer->drive;
  s->rejoins = sync_must_rejoin(state);
  s->loss_is_accepted = state->vote_state == VOTE_STATE_WRITTEN_OFF;
  s->wipes = state->vote_state == VOTE_STATE_LOST;
  s->has_old_rows = s->wipes && state->rows;
  s->former = -1;
  s->may_scrub = !s->rejoins && p->resize == RESIZE_DROP && !(state->scrub.flags & SCRUB_HURRIES) &&
                 env_now_ms(o->env) >= s->kept->scrub_again_ms;
  sync_read_poll(s, task->runner->poll);

  const char *why = s->rejoins ? sync_rejoin(s) : sync_arrive(s);
  if (why && !fiber_cancelled())
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "heal", "%s cannot copy %s yet: %s",
                task->local->name,
                s->rejoins ? "what it has lost" : "the metadata of its new partitions", why);
  if (!why) activity_of(task->local)->copied_pages = 0;
  round_free(&s->installs);
  bucket_pools_free(&s->pools);
  placement_free(p);
  return (struct task_result){!why, s->walk.result.failed, why, why ? SYNC_RETRY_MS : 0};
}

const struct task_type task_sync = {.name = "sync",
                                    .scope = TASK_OF_DRIVE,
                                    .exclusive = true,
                                    .size = sizeof(struct sync_task),
                                    .is_due = sync_is_due,
                                    .run = sync_run};
