/* sender.c: see sender.h.
 *
 *   the feed -> the change as JSON -> POST -> done
 *
 * The events of earlier levels come from the webhook's queue instead, and go first.
 *
 * A failure pauses the event, and the whole webhook too, which then gets one POST at a time. The
 * event that failed least goes first, so one that the receiver refuses holds up only its key. */
#include "server/notify/sender.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/log_limit.h"
#include "config/config.h"
#include "server/fetch/fetch.h"
#include "server/notify/drain.h"
#include "server/notify/message.h"

#define SENDER_TICK_MS 200
#define SENDER_PAUSE_MS_MIN 250
#define SENDER_YIELD_FAILURES 8 /* Then another host may try, in case the fault is this one's. */
#define SENDER_STOP_MS 1000     /* POSTs in progress get this long, to spare duplicates. */

/* A line is free while it has neither a change nor an entry. */
struct line {
  struct sender *sender;
  struct fetch *fetch;
  const struct feed_change *change;
  struct drain_entry *entry;
};

struct sender {
  struct object_layer *o;
  const struct config *config;
  const struct config_webhook *hook;
  char authorization[sizeof "Bearer " + CONFIG_SECRET_BYTES_MAX];
  struct feed *feed;
  struct drain *drain;
  struct env_timer tick;

  bool feed_first;
  unsigned posts;    /* in progress */
  unsigned failures; /* since the last success */
  uint64_t resume_ms;
  uint64_t stop_ms; /* not 0: the sender is stopping */
  struct sender_stats stats;
  struct line lines[];
};

static void sender_advance(void *arg);

static uint64_t sender_now(const struct sender *s) {
  return env_now_ms(s->o->env);
}

static uint64_t sender_pause_ms(const struct sender *s, unsigned failures) {
  return MIN((uint64_t)SENDER_PAUSE_MS_MIN << MIN(failures - 1, 20u), s->hook->pause_max_ms);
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

/* ---- the way of one event ---- */

static unsigned line_failures(const struct line *line) {
  return line->change ? line->change->failures : drain_failures(line->entry);
}

static void line_end(struct line *line, bool delivered) {
  struct sender *s = line->sender;
  const uint64_t pause_ms = sender_pause_ms(s, line_failures(line) + 1);
  s->posts--;
  if (line->change && delivered)
    feed_done(s->feed, TAKE(line->change));
  else if (line->change)
    feed_retry(s->feed, TAKE(line->change), pause_ms);
  else if (delivered)
    drain_done(TAKE(line->entry));
  else
    drain_retry(TAKE(line->entry), pause_ms);
}

static void sender_failed(struct sender *s, bool refused_again, const char *words) {
  s->stats.failures++;
  /* POSTs that fail together count once, and an event that is refused again tells nothing new. */
  if (s->failures == 0 || (!refused_again && sender_now(s) >= s->resume_ms)) s->failures++;
  s->resume_ms = sender_now(s) + sender_pause_ms(s, s->failures);
  log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, NULL, "notify", "events wait for webhook %s: %s",
              s->hook->name, words);
}

static void line_posted(void *arg, const struct fetch_answer *answer) {
  struct line *line = arg;
  struct sender *s = line->sender;
  const bool delivered = answer->status >= 200 && answer->status < 300;
  if (delivered) {
    s->stats.delivered++;
    s->failures = 0;
    s->resume_ms = 0;
  } else {
    sender_failed(s, answer->status > 0 && line_failures(line) > 0, answer->words);
  }
  line_end(line, delivered);
  sender_advance(s);
}

/* Posts the body, or ends the line after `err`. Trying again cannot mend a damaged note. */
static void line_post(struct line *line, int err, struct slice body) {
  const struct sender *s = line->sender;
  const struct fetch_request post = {.url = s->hook->url,
                                     .ca_file = s->hook->ca_file,
                                     .authorization = s->hook->secret ? s->authorization : NULL,
                                     .content_type = "application/json",
                                     .body = body,
                                     .timeout_ms = s->hook->timeout_ms};
  if (err == 0) err = fetch_start(line->fetch, &post, line_posted, line);
  if (err == 0) return;
  if (err != ERR_NO_SUCH_KEY)
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, NULL, "notify",
                "cannot load an event for webhook %s: %s", s->hook->name, err_words(err));
  line_end(line, err == (line->change ? ERR_CORRUPT : ERR_NO_SUCH_KEY));
}

static void line_read(void *arg, int err, struct slice body, const char *etag) {
  struct line *line = arg;
  line_post(line, err, body);
  sender_advance(line->sender);
}

static void line_start(struct line *line) {
  struct sender *s = line->sender;
  const struct feed_change *c = line->change;
  char *json = NULL;
  s->posts++;
  if (!c) {
    int err = drain_read(line->entry, line_read, line);
    if (err < 0) line_post(line, err, (struct slice){0});
  } else if (drain_holds(s->drain, c->bucket_name, c->key)) {
    line_end(line, false);
  } else {
    int err = notify_message(s->config, s->hook, c, &json);
    line_post(line, err, slice_str(json));
    free(json);
  }
}

/* ---- the task ---- */

/* The only place where deliveries start. */
static void sender_advance(void *arg) {
  struct sender *s = arg;
  if (s->stop_ms || sender_now(s) < s->resume_ms) return;
  while (s->posts < (s->failures ? 1 : s->hook->connections)) {
    struct line *line = s->lines;
    while (line->change || line->entry) line++;
    /* An old event that is refused again and again must not take every turn. */
    s->feed_first = !s->feed_first;
    if (s->feed_first) line->change = feed_take(s->feed);
    if (!line->change) line->entry = drain_take(s->drain);
    if (!line->change && !line->entry) line->change = feed_take(s->feed);
    if (!line->change && !line->entry) break;
    line_start(line);
  }
}

static void sender_free(struct sender *s) {
  env_timer_stop(s->o->env, &s->tick);
  feed_close(s->feed);
  drain_close(s->drain);
  for (unsigned i = 0; i < s->hook->connections; i++) fetch_free(s->lines[i].fetch);
  s->o->running--;
  explicit_bzero(s->authorization, sizeof s->authorization);
  free(s);
}

static void sender_tick(struct env_timer *t) {
  struct sender *s = container_of(t, struct sender, tick);
  env_timer_start(s->o->env, t, SENDER_TICK_MS);
  if (!s->stop_ms) {
    sender_weigh_lease(s);
    sender_advance(s);
  } else if (!s->posts) {
    sender_free(s);
  } else if (sender_now(s) >= s->stop_ms) {
    for (unsigned i = 0; i < s->hook->connections; i++) fetch_cancel(s->lines[i].fetch);
  }
}

/* A secret may be the header's whole value, such as "Bearer TOKEN". */
static bool has_scheme(const struct config_webhook *hook) {
  const char *secret = hook->secret, *blank = strchr(secret, ' ');
  if (blank && notify_is_minio(hook)) return blank == strrchr(secret, ' ');
  return strncasecmp(secret, "Bearer ", 7) == 0 ||
         (strncmp(secret, "Basic ", 6) == 0 && blank == strrchr(secret, ' '));
}

int sender_start(struct env_uv *env, struct object_layer *o, const struct config *config,
                 const struct config_webhook *hook, struct sender **ret_sender) {
  struct sender *s = calloc(1, sizeof *s + hook->connections * sizeof *s->lines);
  if (!s) return -ENOMEM;
  s->o = o;
  s->config = config;
  s->hook = hook;
  if (hook->secret)
    snprintf(s->authorization, sizeof s->authorization, "%s%s", has_scheme(hook) ? "" : "Bearer ",
             hook->secret);
  s->tick.fire = sender_tick;
  o->running++;
  const struct notify_consumer consumer = notify_consumer(hook->name);
  int err =
      feed_open(o, &(struct feed_args){consumer.text, hook->delay_ms, sender_advance, s}, &s->feed);
  s->drain = drain_open(o, hook, sender_advance, s);
  if (!s->drain) err = -ENOMEM;
  for (unsigned i = 0; err == 0 && i < hook->connections; i++) {
    s->lines[i] = (struct line){s, fetch_new(env)};
    if (!s->lines[i].fetch) err = -ENOMEM;
  }
  if (err < 0) {
    sender_free(s);
    return err;
  }
  env_timer_start(o->env, &s->tick, SENDER_TICK_MS);
  *ret_sender = s;
  return 0;
}

void sender_stop(struct sender *s) {
  if (!s) return;
  s->stop_ms = sender_now(s) + SENDER_STOP_MS;
  env_timer_start(s->o->env, &s->tick, 0);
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
