/* sender.c: see sender.h.
 *
 *   the feed -> the change as JSON -> POST -> done
 *
 * The events of earlier levels come from the webhook's queue instead, and go first.
 *
 * A failure pauses the event, and the whole webhook too, which then gets one POST at a time. The
 * event that failed least goes first, so one that the receiver refuses holds up only its key. */
#include "server/notify/sender.h"

#include "config/base/log_limit.h"
#include "config/config.h"
#include "config/util/backoff.h"
#include "server/fetch/fetch.h"
#include "server/notify/drain.h"
#include "server/notify/message.h"
#include "storage/loop/wall_clock.h"
#include "storage/object/origin.h"

#define SENDER_TICK_MS 200
#define SENDER_PAUSE_MS_MIN 250
#define SENDER_YIELD_FAILURES 8 /* Then another host may try, in case the fault is this one's. */
#define SENDER_STOP_MS 1000     /* POSTs in progress get this long, to spare duplicates. */

/* One connection. It is free while it has neither a change nor an entry. */
struct slot {
  struct sender *sender;
  struct fetch_session *session;
  const struct feed_change *change;
  struct drain_entry *entry;
};

struct sender {
  struct object_layer *o;
  const struct config *config;
  const struct config_webhook *hook;
  struct config *pin; /* for `hook` */
  char authorization[sizeof "Bearer " + CONFIG_SECRET_BYTES_MAX];
  struct feed *feed;
  struct drain *drain;
  struct fiber_group deliveries;
  struct fiber_cond wake;

  bool feed_first, paused, closed;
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

static bool sender_serves(const struct sender *s) {
  return feed_serves(s->feed) || drain_serves(s->drain);
}

static void sender_weigh_lease(struct sender *s) {
  const bool yields =
      sender_serves(s) ? s->failures >= SENDER_YIELD_FAILURES : sender_now(s) < s->resume_ms;
  feed_yield(s->feed, yields || drain_is_elsewhere(s->drain));
  drain_yield(s->drain, yields);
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

static bool load_failed(const struct slot *slot, int err) {
  log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "notify",
              "cannot load an event for webhook %s: %s", slot->sender->hook->name, err_words(err));
  return slot->change && err == ERR_CORRUPT; /* A retry cannot repair a damaged note. */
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
  if (drain_holds(s->drain, c->bucket_name, c->key)) return false;
  _cleanup_free_ char *json = nullptr;
  const int err = notify_message(s->config, s->hook, c, &json);
  return err < 0 ? load_failed(slot, err) : post(slot, slice_str(json), c->failures > 0);
}

static _waits_ bool post_entry(struct slot *slot) {
  if (drop_if_old(slot->sender, drain_time_ms(slot->entry))) return true;
  _cleanup_(doc_copy_free) struct doc_copy body = {0};
  const int err = drain_read(slot->entry, &body);
  if (err == ERR_NO_SUCH_KEY) return true;
  return err < 0 ? load_failed(slot, err) : post(slot, body.text, drain_failures(slot->entry) > 0);
}

/* ---- the task ---- */

static _waits_ void deliver(void *arg) {
  struct slot *slot = arg;
  struct sender *s = slot->sender;
  if (slot->change && post_change(slot))
    feed_done(s->feed, slot->change);
  else if (slot->change)
    feed_retry(s->feed, slot->change, sender_pause_ms(s, slot->change->failures + 1));
  else if (post_entry(slot))
    drain_done(slot->entry);
  else
    drain_retry(slot->entry, sender_pause_ms(s, drain_failures(slot->entry) + 1));
  *slot = (struct slot){s, slot->session};
  sender_wake(s);
}

/* Returns a slot with the next event, or NULL if none may be sent now. */
static struct slot *sender_take(struct sender *s) {
  const unsigned width = s->failures ? 1 : s->hook->connections;
  if (s->paused || sender_now(s) < s->resume_ms || s->deliveries.count >= width) return nullptr;
  struct slot *slot = s->slots;
  while (slot->change || slot->entry) slot++;
  /* An old event that is refused again and again must not take every turn. */
  s->feed_first = !s->feed_first;
  if (s->feed_first) slot->change = feed_take(s->feed);
  if (!slot->change) slot->entry = drain_take(s->drain);
  if (!slot->change && !slot->entry) slot->change = feed_take(s->feed);
  return slot->change || slot->entry ? slot : nullptr;
}

static void sender_free(struct sender *s) {
  feed_close(s->feed);
  drain_close(s->drain);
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
  int err =
      feed_open(o, &(struct feed_args){consumer.text, hook->delay_ms, sender_wake, s}, &s->feed);
  s->drain = drain_open(o, hook, sender_wake, s);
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
  uint64_t oldest_ms = drain_serves(s->drain) ? drain_oldest_ms(s->drain) : UINT64_MAX;
  if (fed_ms) oldest_ms = MIN(oldest_ms, fed_ms);
  stats.sending = sender_serves(s);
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
