/* drain.c: see drain.h.
 *
 *   list -> window -> (ripe, and the first of its key) -> taken -> done -> remove
 *
 * The window holds the names at the front of the queue, so memory does not grow with a backlog.
 *
 * A list is no snapshot: it may show an entry and miss one that was written just before. An entry
 * is therefore ripe only after a second list, begun `delay` after the first had shown it, or if its
 * time was closed before the list began. An entry is removed before the next of its key is sent, so
 * that a crash repeats at most the last event of each key. */
#include "server/notify/drain.h"

#include <stdio.h>

#include "config/config.h"

#define DRAIN_TICK_MS 200
#define DRAIN_WATCH_MS 2000 /* between the lists of a host without the lease */
#define DRAIN_LATE_MS \
  10000 /* Hosts may go on adding for so long after this one has LEVEL_HOLDERS. */
#define DRAIN_REST_MS 30000 /* between the looks at an empty queue after that */
#define DRAIN_PAGE 1000     /* With as many ripe entries in the window, no list begins. */
#define DRAIN_REMOVALS_MAX 256
#define DRAIN_REMOVAL_PAUSE_MS 1000

struct drain_entry {
  struct list link;
  struct drain *drain;
  struct queue_place place;
  unsigned ahead; /* earlier entries of the same key */
  unsigned failures;
  uint64_t seen_ms, due_ms;
  bool ripe, busy, delivered;
};

struct drain {
  char name[CONFIG_NAME_BYTES_MAX + 1]; /* a copy, because a drain outlives drain_close */
  uint64_t delay_ms;
  struct queue queue;
  struct lease lease;
  struct env_timer tick;
  void (*ready)(void *arg);
  void *arg;
  bool yields, closing;
  uint64_t late_ms; /* until when it expects entries although it has LEVEL_HOLDERS */

  struct list window; /* of entries, by place */
  unsigned ripe_count, removals;
  struct queue_place passed; /* Each entry up to here is delivered or in the window. */
  uint64_t newest_ms;        /* the latest time of an entry that was in the window */
  struct {
    bool pending;
    bool whole; /* The last one has reached the end of the queue. */
    uint64_t begun_ms, closed_ms;
  } list;
};

static uint64_t drain_now(const struct drain *d) {
  return env_now_ms(d->queue.o->env);
}

static bool drain_is_old(const struct drain *d) {
  return object_layer_level(d->queue.o) < LEVEL_HOLDERS;
}

static bool drain_is_late(const struct drain *d) {
  return !drain_is_old(d) && drain_now(d) < d->late_ms;
}

/* ---- the window ---- */

static struct drain_entry *entry_of(struct list *link) {
  return container_of(link, struct drain_entry, link);
}

static bool entry_same_key(const struct drain_entry *a, const struct drain_entry *b) {
  return memcmp(a->place.key_hash, b->place.key_hash, sizeof a->place.key_hash) == 0;
}

static int window_insert(struct drain *d, struct list *before, const struct queue_place *place) {
  struct drain_entry *e = malloc(sizeof *e);
  if (!e) return -ENOMEM;
  *e = (struct drain_entry){.drain = d, .place = *place, .seen_ms = drain_now(d)};
  list_foreach(it, &d->window) {
    struct drain_entry *other = entry_of(it);
    if (entry_same_key(e, other)) (queue_place_cmp(&other->place, place) < 0 ? e : other)->ahead++;
  }
  list_push_back(before, &e->link);
  d->newest_ms = MAX(d->newest_ms, load_be64(place->time_ms));
  return 0;
}

static void window_drop(struct drain *d, struct drain_entry *e) {
  for (struct list *it = e->link.next; it != &d->window; it = it->next)
    if (entry_same_key(e, entry_of(it))) entry_of(it)->ahead--;
  d->ripe_count -= e->ripe;
  list_remove(&e->link);
  free(e);
}

static void window_pass(struct drain *d, const struct queue_place *place) {
  if (queue_place_cmp(place, &d->passed) > 0) d->passed = *place;
}

/* Forgets what another host has delivered. */
static void window_follow(struct drain *d) {
  struct queue_place done = queue_place_at(d->lease.text.marks[QUEUE_DONE]);
  window_pass(d, &done);
  list_foreach_safe(it, &d->window) {
    if (queue_place_cmp(&entry_of(it)->place, &done) > 0) break;
    if (!entry_of(it)->busy) window_drop(d, entry_of(it));
  }
}

static uint64_t window_oldest_ms(const struct drain *d) {
  return list_empty(&d->window) ? UINT64_MAX : load_be64(entry_of(d->window.next)->place.time_ms);
}

/* Draws the conclusions from a list that has shown all entries up to `end`. */
static void window_ripen(struct drain *d, const struct queue_place *end) {
  struct queue_place closed = queue_place_at(d->list.closed_ms);
  window_pass(d, queue_place_cmp(end, &closed) < 0 ? end : &closed);
  list_foreach(it, &d->window) {
    struct drain_entry *e = entry_of(it);
    if (queue_place_cmp(&e->place, end) > 0) break;
    bool waited = d->list.begun_ms > e->seen_ms + d->delay_ms;
    if (e->ripe || (!waited && queue_place_cmp(&e->place, &closed) > 0)) continue;
    e->ripe = true;
    d->ripe_count++;
  }
}

static void window_listed(void *arg, const struct object_list_result *r) {
  struct drain *d = arg;
  struct queue_place place = d->passed;
  struct list *at = d->window.next;
  d->list.pending = false;
  if (r->err < 0) return;
  for (unsigned i = 0; i < r->count; i++) {
    if (queue_place_parse(&d->queue, r->items[i].key, &place) < 0) continue;
    while (at != &d->window && queue_place_cmp(&entry_of(at)->place, &place) < 0) at = at->next;
    bool known = at != &d->window && queue_place_cmp(&entry_of(at)->place, &place) == 0;
    if (!known && window_insert(d, at, &place) < 0) return;
  }
  if (!r->truncated) place = queue_place_at(UINT64_MAX);
  window_ripen(d, &place);
  d->list.whole = !r->truncated;
  if (!d->closing) d->ready(d->arg);
}

static void window_list(struct drain *d) {
  uint64_t quiet_ms = drain_now(d) - MAX(d->list.begun_ms, d->lease.changed_ms);
  if (d->list.pending || !d->lease.known || d->ripe_count >= DRAIN_PAGE) return;
  if (!lease_held(&d->lease) && !drain_is_late(d) && quiet_ms < DRAIN_WATCH_MS) return;
  d->list.begun_ms = drain_now(d);
  d->list.closed_ms = d->lease.text.marks[QUEUE_CLOSED];
  d->list.pending = queue_list(&d->queue, &d->passed, DRAIN_PAGE, window_listed, d) == 0;
}

/* ---- the way of one entry ---- */

struct drain_entry *drain_take(struct drain *d) {
  const uint64_t now = drain_now(d);
  struct drain_entry *best = nullptr;
  if (!lease_held(&d->lease) || d->removals >= DRAIN_REMOVALS_MAX) return nullptr;
  list_foreach(it, &d->window) {
    struct drain_entry *e = entry_of(it);
    if (!e->ripe || e->busy || e->delivered || e->ahead > 0 || e->due_ms > now) continue;
    if (!best || e->failures < best->failures) best = e;
    if (best->failures == 0) break;
  }
  if (best) best->busy = true;
  return best;
}

_waits_ int drain_read(const struct drain_entry *e, struct doc_copy *ret_body) {
  return queue_read(&e->drain->queue, &e->place, ret_body);
}

uint64_t drain_time_ms(const struct drain_entry *e) {
  return load_be64(e->place.time_ms);
}

unsigned drain_failures(const struct drain_entry *e) {
  return e->failures;
}

void drain_retry(struct drain_entry *e, uint64_t pause_ms) {
  e->busy = false;
  e->failures++;
  e->due_ms = drain_now(e->drain) + pause_ms;
}

static void entry_removed(void *arg, const struct object_put_result *r) {
  struct drain_entry *e = arg;
  struct drain *d = e->drain;
  d->removals--;
  if (r->err < 0)
    drain_retry(e, DRAIN_REMOVAL_PAUSE_MS);
  else
    window_drop(d, e);
  if (!d->closing) d->ready(d->arg);
}

void drain_done(struct drain_entry *e) {
  e->busy = e->delivered = true;
  if (queue_remove(&e->drain->queue, &e->place, entry_removed, e) < 0)
    drain_retry(e, DRAIN_REMOVAL_PAUSE_MS);
  else
    e->drain->removals++;
}

/* ---- the task ---- */

static bool drain_wants_lease(const struct drain *d) {
  if (!list_empty(&d->window)) return !d->yields;
  /* The cursor still has to pass the last tombstones. */
  return lease_held(&d->lease) && d->lease.text.marks[QUEUE_DONE] <= d->newest_ms;
}

static void drain_work(struct drain *d) {
  const uint64_t wall_ms = env_wall_ms(d->queue.o->env);
  if (drain_is_old(d)) d->late_ms = drain_now(d) + DRAIN_LATE_MS;
  window_follow(d);
  d->lease.marks[QUEUE_CLOSED] = wall_ms - MIN(wall_ms, (uint64_t)QUEUE_OPEN_MS);
  d->lease.marks[QUEUE_DONE] = MIN(window_oldest_ms(d), load_be64(d->passed.time_ms));
  lease_tick(&d->lease, drain_wants_lease(d));
  window_list(d);
  list_foreach(it, &d->window) {
    struct drain_entry *e = entry_of(it);
    if (e->delivered && !e->busy && e->due_ms <= drain_now(d)) drain_done(e);
  }
  if (!list_empty(&d->window)) d->ready(d->arg);
}

static void drain_tick(struct env_timer *t) {
  struct drain *d = container_of(t, struct drain, tick);
  struct object_layer *o = d->queue.o;
  const bool idle = !d->removals && !d->list.pending && !d->lease.pending;
  if (d->closing && idle) {
    list_foreach_safe(it, &d->window) free(entry_of(it));
    o->running--;
    free(d);
    return;
  }
  const uint64_t now = drain_now(d);
  const bool rests = idle && !drain_is_old(d) && now >= d->late_ms && d->list.whole &&
                     list_empty(&d->window) && !drain_wants_lease(d) &&
                     now < d->list.begun_ms + DRAIN_REST_MS;
  env_timer_start(o->env, t, rests ? DRAIN_REST_MS : DRAIN_TICK_MS);
  if (!rests && !d->closing) drain_work(d);
}

struct drain *drain_open(struct object_layer *o, const struct config_webhook *hook,
                         void (*ready)(void *arg), void *arg) {
  struct drain *d = xcalloc(1, sizeof *d);
  *d =
      (struct drain){.delay_ms = hook->delay_ms,
                     .queue = {o, d->name},
                     .lease = {o, &queue_cursors, d->name},
                     .tick.fire = drain_tick,
                     .ready = ready,
                     .arg = arg,
                     .newest_ms = env_wall_ms(o->env)}; /* The last run may have left tombstones. */
  snprintf(d->name, sizeof d->name, "%s", hook->name);
  list_init(&d->window);
  o->running++;
  env_timer_start(o->env, &d->tick, 0);
  return d;
}

void drain_close(struct drain *d) {
  d->closing = true;
  env_timer_start(d->queue.o->env, &d->tick, 0);
}

void drain_yield(struct drain *d, bool yields) {
  d->yields = yields;
}

bool drain_serves(const struct drain *d) {
  return lease_held(&d->lease) && (drain_is_old(d) || !list_empty(&d->window));
}

bool drain_is_elsewhere(const struct drain *d) {
  return !lease_held(&d->lease) && (!d->list.whole || !list_empty(&d->window));
}

bool drain_holds(const struct drain *d, struct slice bucket, struct slice key) {
  struct drain_entry like;
  if (!d->list.whole) return true;
  if (list_empty(&d->window)) return false;
  queue_place_key(&like.place, bucket, key);
  list_foreach(it, &d->window) if (entry_same_key(&like, entry_of(it))) return true;
  return false;
}

uint64_t drain_oldest_ms(const struct drain *d) {
  return window_oldest_ms(d);
}
