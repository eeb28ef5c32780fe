/* message.c: see message.h. */
#include "server/notify/message.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "config/base/err.h"
#include "config/config.h"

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
