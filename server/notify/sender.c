/* sender.c: see sender.h.
 *
 *   the feed -> the change as JSON -> POST -> done
 *
 * Events that are left in the webhook's queue (queue.h) go first.
 *
 * A failure pauses the event, and the whole webhook too, which then gets one POST at a time. The
 * event that failed least goes first, so one that the receiver refuses holds up only its key. */
#include "server/notify/sender.h"

#include "config/base/log_limit.h"
#include "config/config.h"
#include "config/util/backoff.h"
#include "server/fetch/fetch.h"
#include "server/notify/message.h"
#include "server/notify/queue.h"
#include "storage/loop/wall_clock.h"
#include "storage/object/origin.h"

#define SENDER_TICK_MS 200
#define SENDER_PAUSE_MS_MIN 250
#define SENDER_YIELD_FAILURES 8 /* Then another host may try, in case the fault is this one's. */
#define SENDER_STOP_MS 1000     /* POSTs in progress get this long, to spare duplicates. */

/* One connection. It sends a change or makes a pass over the queue, or else it is free. */
struct slot {
  struct sender *sender;
  struct fetch_session *session;
  const struct feed_change *change;
  bool drains;
};

struct sender {
  struct object_layer *o;
  const struct config *config;
  const struct config_webhook *hook;
  struct config *pin; /* for `hook` */
  char authorization[sizeof "Bearer " + CONFIG_SECRET_BYTES_MAX];
  struct feed *feed;
  struct queue queue;
  uint64_t queue_due_ms; /* when its next pass may begin; UINT64_MAX during one */
  struct fiber_group deliveries;
  struct fiber_cond wake;

  bool paused, closed;
  unsigned failures; /* since the last success */
  uint64_t resume_ms;
  struct sender_stats stats;
  struct slot slots[];
};

static uint64_t sender_now(const struct sender *s) {
  return env_now_ms(s->o->env);
}

static uint64_t sender_pause_ms(const struct sender *s, unsigned failures) {
  return backoff_ms(SENDER_PAUSE_MS_MIN, s->hook->pause_max_ms, failures - 1);
}

static void sender_weigh_lease(struct sender *s) {
  const bool yields =
      feed_serves(s->feed) ? s->failures >= SENDER_YIELD_FAILURES : sender_now(s) < s->resume_ms;
  feed_yield(s->feed, yields);
}

static void sender_wake(void *arg) {
  struct sender *s = arg;
  fiber_cond_broadcast(&s->wake);
}

/* ---- one event: each of these returns whether the event is done ---- */

static _waits_ bool post(struct slot *slot, struct slice body, bool is_retry) {
  struct sender *s = slot->sender;
  const struct fetch_request request = {
      .url = s->hook->url,
      .method = "POST",
      .ca_file = s->hook->ca_file,
      .authorization = s->hook->secret ? s->authorization : nullptr,
      .content_type = "application/json",
      .body = body,
      .timeout_ms = s->hook->timeout_ms,
      .grace_ms = SENDER_STOP_MS};
  _cleanup_(fetch_answer_free) struct fetch_answer answer = {0};
  const int status = fetch(slot->session, &request, &answer);
  if (status >= 200 && status < 300) {
    s->stats.delivered++;
    s->failures = 0;
    s->resume_ms = 0;
    return true;
  }
  s->stats.failures++;
  /* POSTs that fail together count once, and an event that is refused again tells nothing new. */
  const bool refused_again = status > 0 && is_retry;
  if (s->failures == 0 || (!refused_again && sender_now(s) >= s->resume_ms)) s->failures++;
  s->resume_ms = sender_now(s) + sender_pause_ms(s, s->failures);
  log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "notify", "events wait for webhook %s: %s",
              s->hook->name, answer.words);
  return false;
}

static void load_failed(const struct sender *s, int err) {
  log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "notify",
              "cannot load an event for webhook %s: %s", s->hook->name, err_words(err));
}

static bool drop_if_old(struct sender *s, uint64_t time_ms) {
  const uint64_t limit_ms = s->hook->drop_after_ms;
  if (!limit_ms || wall_clock_sure_ms() < time_ms + limit_ms) return false;
  s->stats.dropped++;
  log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "notify",
              "dropping events of webhook %s that are older than its drop_after", s->hook->name);
  return true;
}

static _waits_ bool post_change(struct slot *slot) {
  const struct sender *s = slot->sender;
  const struct feed_change *c = slot->change;
  if (drop_if_old(slot->sender, c->time_ms)) return true;
  if (queue_holds(&s->queue, c->bucket_name, c->key)) return false;
  _cleanup_free_ char *json = nullptr;
  const int err = notify_message(s->config, s->hook, c, &json);
  if (err == 0) return post(slot, slice_str(json), c->failures > 0);
  load_failed(s, err);
  return err == ERR_CORRUPT; /* A retry cannot repair a damaged note. */
}

/* A queue_send_fn. */
static _waits_ int post_queued(void *arg, int err, struct slice body, uint64_t time_ms) {
  struct slot *slot = arg;
  struct sender *s = slot->sender;
  if (drop_if_old(s, time_ms)) return true;
  if (err < 0) {
    load_failed(s, err);
    return false;
  }
  if (fiber_sleep(s->resume_ms - MIN(s->resume_ms, sender_now(s))) < 0 || !feed_serves(s->feed))
    return ERR_CANCELLED;
  return post(slot, body, s->queue.passes > 0);
}

/* ---- the task ---- */

static _waits_ void deliver(void *arg) {
  struct slot *slot = arg;
  struct sender *s = slot->sender;
  if (slot->drains) {
    const int err = queue_drain(&s->queue, post_queued, slot);
    if (err < 0 && err != ERR_CANCELLED) load_failed(s, err);
    /* An event that is refused again and again must leave the feed its turn. */
    s->queue_due_ms =
        MAX(sender_now(s), s->resume_ms) + SENDER_TICK_MS + sender_pause_ms(s, s->queue.passes + 1);
  } else if (post_change(slot)) {
    feed_done(s->feed, slot->change);
  } else {
    feed_retry(s->feed, slot->change, sender_pause_ms(s, slot->change->failures + 1));
  }
  *slot = (struct slot){s, slot->session};
  sender_wake(s);
}

/* Returns a slot with the next event, or NULL if none may be sent now. */
static struct slot *sender_take(struct sender *s) {
  const unsigned width = s->failures ? 1 : s->hook->connections;
  if (s->paused || sender_now(s) < s->resume_ms || s->deliveries.count >= width) return nullptr;
  struct slot *slot = s->slots;
  while (slot->change || slot->drains) slot++;
  slot->drains =
      !queue_is_empty(&s->queue) && feed_serves(s->feed) && sender_now(s) >= s->queue_due_ms;
  if (slot->drains)
    s->queue_due_ms = UINT64_MAX;
  else if (s->queue.passes)
    slot->change = feed_take(s->feed);
  return slot->change || slot->drains ? slot : nullptr;
}

static void sender_free(struct sender *s) {
  feed_close(s->feed);
  queue_free(&s->queue);
  for (unsigned i = 0; i < s->hook->connections; i++) fetch_session_free(s->slots[i].session);
  explicit_bzero(s->authorization, sizeof s->authorization);
  config_unpin(&s->pin);
  free(s);
}

static _waits_ void sender_main(void *arg) {
  origin_set_background(true);
  struct sender *s = arg;
  while (fiber_cond_wait(&s->wake, SENDER_TICK_MS) != ERR_CANCELLED && !s->closed) {
    sender_weigh_lease(s);
    for (struct slot *slot; !fiber_cancelled() && (slot = sender_take(s));)
      fiber_spawn(&s->deliveries, s->hook->connections, deliver, slot);
  }
  fiber_join(&s->deliveries);
  sender_free(s);
}

/* A secret may be the header's whole value, such as "Bearer TOKEN". */
static bool has_scheme(const struct config_webhook *hook) {
  const char *secret = hook->secret, *blank = strchr(secret, ' ');
  if (blank && notify_is_minio(hook)) return blank == strrchr(secret, ' ');
  return strncasecmp(secret, "Bearer ", 7) == 0 ||
         (strncmp(secret, "Basic ", 6) == 0 && blank == strrchr(secret, ' '));
}

int sender_start(struct object_layer *o, const struct config *config,
                 const struct config_webhook *hook, struct sender **ret_sender) {
  struct sender *s = xcalloc(1, sizeof *s + hook->connections * sizeof *s->slots);
  s->o = o;
  s->config = config;
  s->hook = hook;
  s->pin = config_pin(config);
  if (hook->secret)
    snprintf(s->authorization, sizeof s->authorization, "%s%s", has_scheme(hook) ? "" : "Bearer ",
             hook->secret);
  for (unsigned i = 0; i < hook->connections; i++)
    s->slots[i] = (struct slot){s, fetch_session_new(o->env)};
  const struct notify_consumer consumer = notify_consumer(hook->name);
  s->queue = (struct queue){o, hook->name};
  const struct feed_args args = {consumer.text, hook->delay_ms, sender_wake, s,
                                 .always_served = true};
  int err = feed_open(o, &args, &s->feed);
  if (err == 0) err = fiber_start(o->env, nullptr, "webhook", sender_main, s);
  if (err < 0)
    sender_free(s);
  else
    *ret_sender = s;
  return err;
}

struct sender_stats sender_stats(const struct sender *s) {
  struct sender_stats stats = s->stats;
  const uint64_t wall_ms = env_wall_ms(s->o->env), fed_ms = feed_backlog(s->feed).oldest_ms;
  uint64_t oldest_ms = feed_serves(s->feed) && s->queue.oldest_ms ? s->queue.oldest_ms : UINT64_MAX;
  if (fed_ms) oldest_ms = MIN(oldest_ms, fed_ms);
  stats.sending = feed_serves(s->feed);
  stats.oldest_s = (wall_ms - MIN(oldest_ms, wall_ms)) / 1000;
  return stats;
}

bool sender_pause(struct sender *s) {
  if (!s->paused) fiber_group_cancel(&s->deliveries);
  s->paused = true;
  return s->deliveries.count == 0;
}

bool sender_close_if_paused(struct sender *s) {
  s->closed = s->paused;
  if (s->closed) sender_wake(s);
  return s->closed;
}
