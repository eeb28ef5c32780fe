/* sender.c: see sender.h.
 *
 *   list -> window -> (ripe, and the first of its key) -> read -> POST -> remove
 *
 * The window holds the names at the front of the queue, so memory does not grow with a backlog.
 *
 * A list is no snapshot: it may show an entry and miss one that was written just before. An entry
 * is therefore ripe only after a second list, begun `delay` after the first had shown it, or if its
 * time was closed before the list began. An entry is removed before the next of its key is sent, so
 * that a crash repeats at most the last event of each key.
 *
 * A failure pauses the entry, and the whole webhook too, which then gets one POST at a time. The
 * entry that failed least goes first, so one that the receiver refuses holds up only its key. */
#include "server/notify/sender.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/log_limit.h"
#include "server/fetch/fetch.h"
#include "server/notify/lease.h"

#define SENDER_TICK_MS 200
#define SENDER_WATCH_MS 2000 /* between the lists of a host without the lease */
#define SENDER_PAGE 1000     /* With as many ripe entries in the window, no list begins. */
#define SENDER_REMOVALS_MAX 256
#define SENDER_PAUSE_MS_MIN 250
#define SENDER_YIELD_FAILURES 8 /* Then another host may try, in case the fault is this one's. */
#define SENDER_STOP_MS 1000     /* POSTs in progress get this long, to spare duplicates. */

struct entry {
  struct list link;
  struct sender *sender;
  struct queue_place place;
  unsigned ahead; /* earlier entries of the same key */
  unsigned failures;
  uint64_t seen_ms, due_ms;
  bool ripe, busy, delivered;
};

struct line {
  struct fetch *fetch;
  struct entry *entry; /* NULL: the line is free */
};

struct sender {
  const struct config_webhook *hook;
  char authorization[sizeof "Bearer " + CONFIG_SECRET_BYTES_MAX];
  struct queue queue;
  struct lease lease;
  struct env_timer tick;

  struct list window; /* of entries, by place */
  unsigned ripe_count;
  struct queue_place passed; /* Each entry up to here is delivered or in the window. */
  uint64_t newest_ms;        /* the latest time of an entry that was in the window */
  struct {
    bool pending;
    uint64_t begun_ms, closed_ms;
  } list;

  unsigned posts, removals; /* in progress */
  unsigned failures;        /* since the last success */
  uint64_t resume_ms;
  uint64_t stop_ms; /* not 0: the sender is stopping */
  struct sender_stats stats;
  struct line lines[];
};

static void sender_advance(struct sender *s);

static uint64_t sender_now(const struct sender *s) {
  return env_now_ms(s->queue.o->env);
}

static uint64_t sender_pause_end(const struct sender *s, unsigned failures) {
  uint64_t pause_ms = (uint64_t)SENDER_PAUSE_MS_MIN << MIN(failures - 1, 20u);
  return sender_now(s) + MIN(pause_ms, s->hook->pause_max_ms);
}

/* ---- the window ---- */

static struct entry *entry_of(struct list *link) {
  return container_of(link, struct entry, link);
}

static bool entry_same_key(const struct entry *a, const struct entry *b) {
  return memcmp(a->place.key_hash, b->place.key_hash, sizeof a->place.key_hash) == 0;
}

static int window_insert(struct sender *s, struct list *before, const struct queue_place *place) {
  struct entry *e = malloc(sizeof *e);
  if (!e) return -ENOMEM;
  *e = (struct entry){.sender = s, .place = *place, .seen_ms = sender_now(s)};
  list_foreach(it, &s->window) {
    struct entry *other = entry_of(it);
    if (entry_same_key(e, other)) (queue_place_cmp(&other->place, place) < 0 ? e : other)->ahead++;
  }
  list_push_back(before, &e->link);
  s->newest_ms = MAX(s->newest_ms, load_be64(place->time_ms));
  return 0;
}

static void window_drop(struct sender *s, struct entry *e) {
  for (struct list *it = e->link.next; it != &s->window; it = it->next)
    if (entry_same_key(e, entry_of(it))) entry_of(it)->ahead--;
  s->ripe_count -= e->ripe;
  list_remove(&e->link);
  free(e);
}

static void window_pass(struct sender *s, const struct queue_place *place) {
  if (queue_place_cmp(place, &s->passed) > 0) s->passed = *place;
}

/* Forgets what another host has delivered. */
static void window_follow(struct sender *s) {
  struct queue_place done = queue_place_at(s->lease.cursor.done_ms);
  window_pass(s, &done);
  list_foreach_safe(it, &s->window) {
    if (queue_place_cmp(&entry_of(it)->place, &done) > 0) break;
    if (!entry_of(it)->busy) window_drop(s, entry_of(it));
  }
}

static uint64_t window_oldest_ms(const struct sender *s) {
  return list_empty(&s->window) ? UINT64_MAX : load_be64(entry_of(s->window.next)->place.time_ms);
}

/* Draws the conclusions from a list that has shown all entries up to `end`. */
static void window_ripen(struct sender *s, const struct queue_place *end) {
  struct queue_place closed = queue_place_at(s->list.closed_ms);
  window_pass(s, queue_place_cmp(end, &closed) < 0 ? end : &closed);
  list_foreach(it, &s->window) {
    struct entry *e = entry_of(it);
    if (queue_place_cmp(&e->place, end) > 0) break;
    bool waited = s->list.begun_ms > e->seen_ms + s->hook->delay_ms;
    if (e->ripe || (!waited && queue_place_cmp(&e->place, &closed) > 0)) continue;
    e->ripe = true;
    s->ripe_count++;
  }
}

static void window_listed(void *arg, const struct object_list_result *r) {
  struct sender *s = arg;
  struct queue_place place = s->passed;
  struct list *at = s->window.next;
  s->list.pending = false;
  if (r->err < 0) return;
  for (unsigned i = 0; i < r->count; i++) {
    if (queue_place_parse(&s->queue, r->items[i].key, &place) < 0) continue;
    while (at != &s->window && queue_place_cmp(&entry_of(at)->place, &place) < 0) at = at->next;
    bool known = at != &s->window && queue_place_cmp(&entry_of(at)->place, &place) == 0;
    if (!known && window_insert(s, at, &place) < 0) return;
  }
  if (!r->truncated) place = queue_place_at(UINT64_MAX);
  window_ripen(s, &place);
  sender_advance(s);
}

static void window_list(struct sender *s) {
  uint64_t quiet_ms = sender_now(s) - MAX(s->list.begun_ms, s->lease.changed_ms);
  if (s->list.pending || !s->lease.known || s->ripe_count >= SENDER_PAGE) return;
  if (!lease_held(&s->lease) && quiet_ms < SENDER_WATCH_MS) return;
  s->list.begun_ms = sender_now(s);
  s->list.closed_ms = s->lease.cursor.closed_ms;
  s->list.pending = queue_list(&s->queue, &s->passed, SENDER_PAGE, window_listed, s) == 0;
}

/* Returns the entry to deliver next, or NULL. */
static struct entry *window_next(struct sender *s) {
  uint64_t now = sender_now(s);
  struct entry *best = NULL;
  list_foreach(it, &s->window) {
    struct entry *e = entry_of(it);
    if (!e->ripe || e->busy || e->ahead > 0 || e->due_ms > now) continue;
    if (s->failures == 0) return e;
    if (!best || e->failures < best->failures) best = e;
  }
  return best;
}

/* ---- the way of one entry ---- */

static void entry_pause(struct entry *e) {
  e->busy = false;
  e->due_ms = sender_pause_end(e->sender, ++e->failures);
}

static void entry_removed(void *arg, const struct object_put_result *r) {
  struct entry *e = arg;
  struct sender *s = e->sender;
  s->removals--;
  if (r->err < 0)
    entry_pause(e);
  else
    window_drop(s, e);
  sender_advance(s);
}

static void entry_remove(struct entry *e) {
  e->delivered = true;
  if (queue_remove(&e->sender->queue, &e->place, entry_removed, e) < 0)
    entry_pause(e);
  else
    e->sender->removals++;
}

static void sender_failed(struct sender *s, bool refused_again, const char *words) {
  s->stats.failures++;
  /* POSTs that fail together count once, and an event that is refused again tells nothing new. */
  if (s->failures == 0 || (!refused_again && sender_now(s) >= s->resume_ms)) s->failures++;
  s->resume_ms = sender_pause_end(s, s->failures);
  log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, NULL, "notify", "events wait for webhook %s: %s",
              s->hook->name, words);
}

static void entry_posted(void *arg, const struct fetch_answer *answer) {
  struct line *line = arg;
  struct entry *e = TAKE(line->entry);
  struct sender *s = e->sender;
  s->posts--;
  if (answer->status >= 200 && answer->status < 300) {
    s->stats.delivered++;
    s->failures = 0;
    s->resume_ms = 0;
    entry_remove(e);
  } else {
    sender_failed(s, answer->status > 0 && e->failures > 0, answer->words);
    entry_pause(e);
  }
  sender_advance(s);
}

static void entry_read(void *arg, int err, struct slice body, const char *etag) {
  struct line *line = arg;
  struct sender *s = line->entry->sender;
  const struct fetch_request post = {.url = s->hook->url,
                                     .ca_file = s->hook->ca_file,
                                     .authorization = s->hook->secret ? s->authorization : NULL,
                                     .content_type = "application/json",
                                     .body = body,
                                     .timeout_ms = s->hook->timeout_ms};
  if (err == 0) err = fetch_start(line->fetch, &post, entry_posted, line);
  if (err == 0) return;
  s->posts--;
  if (err == ERR_NO_SUCH_KEY) { /* It was delivered since it was listed. */
    window_drop(s, TAKE(line->entry));
  } else {
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, NULL, "notify",
                "cannot load an event for webhook %s: %s", s->hook->name, err_words(err));
    entry_pause(TAKE(line->entry));
  }
  sender_advance(s);
}

static void entry_start(struct sender *s, struct entry *e) {
  struct line *line = s->lines;
  while (line->entry) line++;
  e->busy = true;
  if (e->delivered) {
    entry_remove(e);
  } else if (queue_read(&s->queue, &e->place, entry_read, line) < 0) {
    entry_pause(e);
  } else {
    line->entry = e;
    s->posts++;
  }
}

/* ---- the task ---- */

/* The only place where deliveries start. */
static void sender_advance(struct sender *s) {
  if (s->stop_ms || !lease_held(&s->lease) || sender_now(s) < s->resume_ms) return;
  unsigned posts_max = s->failures ? 1 : s->hook->connections;
  while (s->posts < posts_max && s->removals < SENDER_REMOVALS_MAX) {
    struct entry *e = window_next(s);
    if (!e) break;
    entry_start(s, e);
  }
}

static bool sender_wants_lease(const struct sender *s) {
  bool held = lease_held(&s->lease);
  /* The cursor still has to pass the last tombstones. */
  if (list_empty(&s->window)) return held && s->lease.cursor.done_ms <= s->newest_ms;
  return held ? s->failures < SENDER_YIELD_FAILURES : sender_now(s) >= s->resume_ms;
}

static void sender_free(struct sender *s) {
  env_timer_stop(s->queue.o->env, &s->tick);
  list_foreach_safe(it, &s->window) free(entry_of(it));
  for (unsigned i = 0; i < s->hook->connections; i++) fetch_free(s->lines[i].fetch);
  s->queue.o->running--;
  explicit_bzero(s->authorization, sizeof s->authorization);
  free(s);
}

static void sender_tick(struct env_timer *t) {
  struct sender *s = container_of(t, struct sender, tick);
  env_timer_start(s->queue.o->env, t, SENDER_TICK_MS);
  if (!s->stop_ms) {
    window_follow(s);
    lease_tick(&s->lease, sender_wants_lease(s),
               MIN(window_oldest_ms(s), load_be64(s->passed.time_ms)));
    window_list(s);
    sender_advance(s);
  } else if (!s->posts && !s->removals && !s->list.pending && !s->lease.pending) {
    sender_free(s);
  } else if (sender_now(s) >= s->stop_ms) {
    for (unsigned i = 0; i < s->hook->connections; i++) fetch_cancel(s->lines[i].fetch);
  }
}

/* A secret may be the header's whole value, such as "Bearer TOKEN". */
static bool has_scheme(const struct config_webhook *hook) {
  const char *secret = hook->secret, *blank = strchr(secret, ' ');
  if (blank && strcmp(hook->format, "minio") == 0) return blank == strrchr(secret, ' ');
  return strncasecmp(secret, "Bearer ", 7) == 0 ||
         (strncmp(secret, "Basic ", 6) == 0 && blank == strrchr(secret, ' '));
}

int sender_start(struct env_uv *env, struct object_layer *o, const struct config_webhook *hook,
                 struct sender **ret_sender) {
  struct sender *s = calloc(1, sizeof *s + hook->connections * sizeof *s->lines);
  if (!s) return -ENOMEM;
  s->hook = hook;
  if (hook->secret)
    snprintf(s->authorization, sizeof s->authorization, "%s%s", has_scheme(hook) ? "" : "Bearer ",
             hook->secret);
  s->queue = (struct queue){o, hook->name};
  s->lease.queue = &s->queue;
  s->tick.fire = sender_tick;
  s->newest_ms = env_wall_ms(o->env); /* The last run may have left tombstones. */
  list_init(&s->window);
  o->running++;
  for (unsigned i = 0; i < hook->connections; i++) {
    s->lines[i].fetch = fetch_new(env);
    if (s->lines[i].fetch) continue;
    sender_free(s);
    return -ENOMEM;
  }
  env_timer_start(o->env, &s->tick, SENDER_TICK_MS);
  *ret_sender = s;
  return 0;
}

void sender_stop(struct sender *s) {
  if (!s) return;
  s->stop_ms = sender_now(s) + SENDER_STOP_MS;
  env_timer_start(s->queue.o->env, &s->tick, 0);
}

struct sender_stats sender_stats(const struct sender *s) {
  struct sender_stats stats = s->stats;
  uint64_t wall_ms = env_wall_ms(s->queue.o->env);
  stats.sending = lease_held(&s->lease);
  if (stats.sending) stats.oldest_s = (wall_ms - MIN(window_oldest_ms(s), wall_ms)) / 1000;
  return stats;
}
