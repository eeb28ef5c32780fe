/* message.c: see message.h. */
#include "server/notify/message.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/log_limit.h"
#include "config/config.h"
#include "server/notify/queue.h"
#include "storage/object/feed/change.h"

#define FIELD_BYTES_MAX 512u

struct notify_consumer notify_consumer(const char *webhook) {
  struct notify_consumer name;
  snprintf(name.text, sizeof name.text, NOTIFY_CONSUMER_PREFIX "%.*s", CONFIG_NAME_BYTES_MAX,
           webhook);
  return name;
}

const struct config_webhook *notify_webhook(const struct config *config, const char *name) {
  for (unsigned i = 0; i < config->webhook_count; i++)
    if (strcmp(config->webhooks[i].name, name) == 0) return &config->webhooks[i];
  return nullptr;
}

bool notify_is_minio(const struct config_webhook *hook) {
  return hook && strcmp(hook->format, "minio") == 0;
}

void notify_detail_put(struct byte_writer *w, const struct notify_detail *d) {
  const struct slice fields[] = {d->owner,      d->host,       d->principal, d->address,
                                 d->request_id, d->access_key, d->user_agent};
  put_u8(w, (uint8_t)d->type);
  put_u8(w, d->versioned);
  for (size_t i = 0; i < ARRAY_LEN(fields); i++)
    put_str16(w, slice_of(fields[i].data, MIN(fields[i].len, FIELD_BYTES_MAX)));
}

static const char *text_of(struct slice s, char *out, size_t size) {
  const size_t len = MIN(s.len, size - 1);
  if (len) memcpy(out, s.data, len);
  out[len] = 0;
  return out;
}
#define TEXT_OF(s, out) text_of(s, out, sizeof(out))

int notify_message(const struct config *config, const struct config_webhook *hook,
                   const struct feed_change *c, char **ret_json) {
  char host[FIELD_BYTES_MAX + 1], principal[FIELD_BYTES_MAX + 1], address[FIELD_BYTES_MAX + 1];
  char request_id[FIELD_BYTES_MAX + 1], rule[FIELD_BYTES_MAX + 1], etag[ETAG_BYTES_MAX + 1];
  struct attr attrs[ATTR_COUNT_MAX];
  struct bucket_info bucket = {0};
  struct byte_reader r = byte_reader_of(c->detail);
  struct s3_event e = {.type = get_u8(&r),
                       .bucket = &bucket,
                       .key = c->key,
                       .version = c->version,
                       .sequencer = c->sequencer,
                       .time_ms = c->time_ms,
                       .region = config->server.region,
                       .attrs = attrs};
  bucket.versioning = get_u8(&r) ? VERSIONING_ENABLED : VERSIONING_OFF;
  TEXT_OF(c->bucket_name, bucket.name);
  TEXT_OF(get_str16(&r), bucket.owner);
  e.host = TEXT_OF(get_str16(&r), host);
  e.principal = TEXT_OF(get_str16(&r), principal);
  e.address = TEXT_OF(get_str16(&r), address);
  e.request_id = TEXT_OF(get_str16(&r), request_id);
  e.access_key = get_str16(&r);
  e.user_agent = get_str16(&r);
  if (r.failed || e.type >= S3_EVENT_TYPES) return ERR_CORRUPT;
  const struct version order = version_of_id(&c->sequencer);
  if (!request_id[0])
    snprintf(request_id, sizeof request_id, "%016" PRIX64, order.hlc ^ order.nonce);
  if (c->kind == FEED_CREATED && c->row) {
    e.etag = TEXT_OF(c->row->etag, etag);
    e.size = c->row->size;
    for (size_t at = 0;
         e.attr_count < ATTR_COUNT_MAX && row_attr(c->row, &at, &attrs[e.attr_count]);)
      e.attr_count++;
  }
  TEXT_OF(c->memo, rule);
  char *json = notify_is_minio(hook) ? s3_event_json_minio(&e, rule) : s3_event_json(&e, rule);
  if (!json) return -ENOMEM;
  *ret_json = json;
  return 0;
}

/* ---- below LEVEL_HOLDERS ---- */

struct announcement {
  struct object_layer *o;
  void (*cb)(void *arg, int err);
  void *arg;
  int err;
  /* These borrow from the caller's row, so they are valid only until the first wait. */
  struct feed_change change;
  struct slice wants, webhook;
};

static _waits_ void announce_to_webhook(void *arg) {
  struct announcement *a = arg;
  const struct config *config = a->o->announce_config;
  char name[CONFIG_NAME_BYTES_MAX + 1];
  _cleanup_free_ char *json = nullptr;
  struct queue_place place = {.sequencer = a->change.sequencer};
  queue_place_key(&place, a->change.bucket_name, a->change.key);
  int err =
      notify_message(config, notify_webhook(config, TEXT_OF(a->webhook, name)), &a->change, &json);
  if (err == 0) err = queue_add(&(struct queue){a->o, name}, place, slice_str(json));
  if (err < 0) a->err = err;
}

static _waits_ void announce(void *arg) {
  struct announcement a = *(struct announcement *)arg;
  const struct slice prefix = SLICE_LIT(NOTIFY_CONSUMER_PREFIX);
  struct fiber_group webhooks = {0};
  for (struct feed_want want; a.err == 0 && feed_note_next(&a.wants, &want);) {
    if (!slice_starts_with(want.consumer, prefix)) continue;
    a.change.memo = want.memo;
    a.webhook = slice_of(want.consumer.data + prefix.len, want.consumer.len - prefix.len);
    if (fiber_start(a.o->env, &webhooks, "event", announce_to_webhook, &a) < 0)
      a.err = ERR_SLOW_DOWN;
  }
  fiber_shield(true);
  fiber_sleep(0); /* The callback must not run inside notify_announce. */
  fiber_join(&webhooks);
  if (a.err < 0)
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "notify", "cannot queue an event: %s",
                err_words(a.err));
  a.cb(a.arg, a.err);
}

int notify_announce(struct object_layer *o, struct slice key, const struct row *row,
                    void (*cb)(void *arg, int err), void *arg) {
  struct announcement a = {o, cb, arg};
  const int err = feed_change_of(key, row, &a.change, &a.wants);
  return err < 0 ? err : fiber_start(o->env, nullptr, "event", announce, &a);
}
