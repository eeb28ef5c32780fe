/* events.c: see events.h. */
#include "server/s3/meta/events.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/log_limit.h"
#include "server/notify/queue.h"
#include "server/s3/format/notification.h"
#include "storage/object/quorum/stamp.h"

/* Typed receivers take only an IP address, or the name that S3 gives for a change of its own. */
#define NO_CLIENT_ADDRESS "s3.amazonaws.com"
#define UNKNOWN_ADDRESS "0.0.0.0"

/* The result of the change, and who gets it. One of the three callbacks is set. */
struct outcome {
  object_put_cb put_next;
  struct object_put_result put;
  object_kill_cb kill_next;
  struct object_kill_result kill;
  object_amend_cb amend_next;
  void *arg;
};

struct announcement {
  struct s3_change change;
  struct object_version version;
  struct outcome outcome;
  unsigned pending;
  int err;
};

static const struct config_webhook *webhook_find(const struct config *config, const char *name) {
  for (unsigned i = 0; i < config->webhook_count; i++)
    if (strcmp(config->webhooks[i].name, name) == 0) return &config->webhooks[i];
  return NULL;
}

static bool change_is_wanted(const struct s3_change *c) {
  for (unsigned i = 0; c->rules && i < c->rules->rule_count; i++)
    if (s3_notification_matches(&c->rules->rules[i], c->type, c->key)) return true;
  return false;
}

static void outcome_report(struct outcome *out, const struct s3_change *c, int err) {
  if (err < 0) {
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, NULL, "notify",
                "cannot queue an event of bucket %s: %s", c->bucket->name, err_words(err));
    err = out->put.err = out->kill.err = ERR_UNKNOWN_OUTCOME;
  }
  if (out->put_next) out->put_next(out->arg, &out->put);
  if (out->kill_next) out->kill_next(out->arg, &out->kill);
  if (out->amend_next) out->amend_next(out->arg, err);
}

static void announce_queued(void *arg, int err) {
  struct announcement *a = arg;
  if (err < 0) a->err = err;
  if (--a->pending > 0) return;
  outcome_report(&a->outcome, &a->change, a->err);
  free(a);
}

static int announce_to(struct announcement *a, const struct s3_notification_rule *rule,
                       const struct s3_event *event) {
  const struct s3 *s3 = a->change.s3;
  const struct config_webhook *hook = webhook_find(s3->config, rule->webhook);
  /* The event is kept all the same, because other hosts may have a newer configuration. */
  if (!hook)
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, NULL, "notify",
                "bucket %s queues events for webhook %s, which this host's configuration lacks",
                event->bucket->name, rule->webhook);
  const bool minio = hook && strcmp(hook->format, "minio") == 0;
  char *json = minio ? s3_event_json_minio(event, rule->id) : s3_event_json(event, rule->id);
  if (!json) return -ENOMEM;
  struct queue_event entry = {slice_str(event->bucket->name), event->key, event->sequencer,
                              slice_str(json)};
  int err = queue_add(&(struct queue){s3->objects, rule->webhook}, &entry, announce_queued, a);
  free(json);
  if (err == 0) a->pending++;
  return err;
}

static void announce_stamped(void *arg, int err, const struct id128 *sequencer) {
  struct announcement *a = arg;
  const struct s3_change *c = &a->change;
  const struct object_layer *o = c->s3->objects;
  char address[IP_TEXT_BYTES], request_id[sizeof(uint64_t) * 2 + 1];
  assert(c->rules);
  struct version order = version_of_id(sequencer);
  snprintf(request_id, sizeof request_id, "%016" PRIX64, order.hlc ^ order.nonce);
  struct s3_event event = {.type = c->type,
                           .bucket = c->bucket,
                           .key = c->key,
                           .version = a->version,
                           .sequencer = *sequencer,
                           .time_ms = env_wall_ms(o->env),
                           .etag = c->type <= S3_EVENT_COMPLETE ? a->outcome.put.etag : NULL,
                           .size = a->outcome.put.size,
                           .region = c->s3->config->server.region,
                           .host = o->map->hosts[o->map->self].id,
                           .principal = c->actor ? c->actor : "kofn:lifecycle",
                           .address = NO_CLIENT_ADDRESS,
                           .request_id = request_id};
  if (c->op) {
    event.principal = c->op->identity ? c->op->identity->principal->name : "kofn:anonymous";
    const struct ip *ip = &c->op->req->origin.ip;
    event.address = ip_is_known(ip) ? ip_format(ip, address) : UNKNOWN_ADDRESS;
    event.request_id = c->op->req->id;
    event.attrs = c->op->write.attrs;
    event.attr_count = c->op->write.attr_count;
    event.access_key = slice_str(c->op->identity ? c->op->identity->access_key : NULL);
    event.user_agent = http_header_find(c->op->req, "user-agent");
  }
  for (unsigned i = 0; err == 0 && i < c->rules->rule_count; i++)
    if (s3_notification_matches(&c->rules->rules[i], c->type, c->key))
      err = announce_to(a, &c->rules->rules[i], &event);
  announce_queued(a, err);
}

static void announce(const struct s3_change *c, const struct object_version *version,
                     struct outcome *outcome) {
  struct announcement *a = malloc(sizeof *a);
  if (!a) {
    outcome_report(outcome, c, -ENOMEM);
    return;
  }
  *a = (struct announcement){.change = *c, .version = *version, .outcome = *outcome, .pending = 1};
  if (outcome->put_next) {
    announce_stamped(a, 0, &version->op_id);
    return;
  }
  int err = object_stamp_start(c->s3->objects, c->bucket, c->key, announce_stamped, a);
  if (err < 0) announce_queued(a, err);
}

void s3_announce_put(struct s3_change change, const struct object_put_result *result,
                     object_put_cb next, void *arg) {
  if (change.rules && change.bucket->versioning != VERSIONING_OFF) {
    if (change.type == S3_EVENT_DELETE) change.type = S3_EVENT_MARKER;
    if (change.type == S3_EVENT_EXPIRED) change.type = S3_EVENT_EXPIRED_MARKER;
  }
  struct object_version version = {!result->keep, result->op_id};
  const struct slice foreign = change.op ? change.op->import.version.id : (struct slice){0};
  if (foreign.len) memcpy(version.id, foreign.data, foreign.len);
  if (result->err == 0 && change_is_wanted(&change))
    announce(&change, &version, &(struct outcome){.put_next = next, .put = *result, .arg = arg});
  else
    next(arg, result);
}

void s3_announce_kill(struct s3_change change, const struct object_version *version,
                      bool absent_counts, const struct object_kill_result *result,
                      object_kill_cb next, void *arg) {
  bool done = result->err == 0 || (absent_counts && result->err == ERR_NO_SUCH_VERSION);
  if (done && change_is_wanted(&change))
    announce(&change, version, &(struct outcome){.kill_next = next, .kill = *result, .arg = arg});
  else
    next(arg, result);
}

void s3_announce_amend(struct s3_change change, const struct object_version *version,
                       object_amend_cb next, void *arg) {
  if (change_is_wanted(&change))
    announce(&change, version, &(struct outcome){.amend_next = next, .arg = arg});
  else
    next(arg, 0);
}

/* ---- the bucket setting ---- */

static enum s3_error notification_check(const struct s3 *s3, const struct s3_notification *n,
                                        char words[S3_NOTIFICATION_WORDS_BYTES]) {
  for (unsigned i = 0; i < n->rule_count; i++) {
    if (webhook_find(s3->config, n->rules[i].webhook)) continue;
    snprintf(words, S3_NOTIFICATION_WORDS_BYTES,
             "Rule %u: the server's configuration has no webhook named '%s'.", i + 1,
             n->rules[i].webhook);
    return S3E_INVALID_ARGUMENT;
  }
  if (n->rule_count == 0 || object_layer_level(s3->objects) >= LEVEL_REPAIR) return S3E_NONE;
  snprintf(words, S3_NOTIFICATION_WORDS_BYTES,
           "Notifications begin when all hosts run a release that sends them.");
  return S3E_NOT_IMPLEMENTED;
}

static void notification_say_unsent(const struct s3_op *op, const struct s3_notification *n) {
  for (const struct s3_notification_rule *r = n->rules; r < n->rules + n->rule_count; r++)
    if (r->unsent.len > 0)
      log_warn("notify", "bucket %s: reads make no events, so rule %s is kept without %.*s",
               op->bucket_name, r->id, (int)r->unsent.len, (const char *)r->unsent.data);
}

enum s3_error s3_notification_take(struct s3_op *op, struct slice body, struct byte_writer *w) {
  struct s3_notification *n;
  char *words = op->state = calloc(1, S3_NOTIFICATION_WORDS_BYTES);
  int err = words ? s3_notification_parse(body, words, &n) : -ENOMEM;
  if (err == -ENOMEM) return S3E_SLOW_DOWN;
  enum s3_error refused = err == ERR_CORRUPT ? S3E_MALFORMED_XML : S3E_INVALID_ARGUMENT;
  if (err == 0) {
    refused = notification_check(op->s3, n, words);
    if (!refused && n->rule_count > 0) s3_notification_write(n, w);
    if (!refused) notification_say_unsent(op, n);
    s3_notification_free(n);
  }
  if (refused)
    op->refusal = words;
  else
    free(TAKE(op->state)); /* The handler needs it next. */
  return refused;
}
