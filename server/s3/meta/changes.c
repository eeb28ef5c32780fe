/* changes.c: see changes.h. */
#include "server/s3/meta/changes.h"

#include <errno.h>
#include <stdlib.h>

#include "config/base/log_limit.h"
#include "config/config.h"
#include "server/notify/message.h"
#include "server/s3/format/notification.h"
#include "server/s3/meta/compression.h"
#include "server/s3/meta/replication.h"
#include "server/s3/meta/settings_document.h"
#include "storage/object/bucket_cache.h"
#include "storage/object/put/note.h"
#include "storage/object/upload/upload.h"

/* Typed receivers take only an IP address, or the name that S3 gives for a change of its own. */
#define NO_CLIENT_ADDRESS "s3.amazonaws.com"
#define UNKNOWN_ADDRESS "0.0.0.0"
/* A note that is longer than FEED_NOTE_BYTES_MAX makes its row too large. */
#define NOTE_ROOM_BYTES (64u << 10)

static enum s3_event_type change_event(const struct s3_change *c, enum feed_kind kind) {
  if (kind != FEED_MARKER) return c->type;
  if (c->type == S3_EVENT_DELETE) return S3_EVENT_MARKER;
  return c->type == S3_EVENT_EXPIRED ? S3_EVENT_EXPIRED_MARKER : c->type;
}

static void detail_put(const struct s3_change *c, enum s3_event_type type, bool for_minio,
                       struct byte_writer *w) {
  const struct cluster_map *map = c->s3->objects->map;
  const struct s3_op *op = c->op;
  char address[IP_TEXT_BYTES];
  struct notify_detail d = {.type = type,
                            .versioned = c->bucket->versioning != VERSIONING_OFF,
                            .owner = slice_str(c->bucket->owner),
                            .host = slice_str(map->hosts[map->self].id),
                            .principal = slice_str(c->actor),
                            .address = SLICE_LIT(NO_CLIENT_ADDRESS)};
  if (op) {
    const struct ip *ip = &op->req->origin.ip;
    d.principal = slice_str(op->identity ? op->identity->principal->name : "kofn:anonymous");
    d.address = slice_str(ip_is_known(ip) ? ip_format(ip, address) : UNKNOWN_ADDRESS);
    d.request_id = slice_str(op->req->id);
  }
  if (op && for_minio) {
    d.access_key = slice_str(op->identity ? op->identity->access_key : nullptr);
    d.user_agent = http_header_find(op->req, "user-agent");
  }
  notify_detail_put(w, &d);
}

/* Adds the webhooks that a rule names for the change, and writes what their events say. */
static void want_events(const struct s3_change *c, enum feed_kind kind, struct byte_writer *wants,
                        struct byte_writer *detail) {
  const struct s3_notification *n = c->settings->notification;
  const enum s3_event_type type = change_event(c, kind);
  bool any = false, for_minio = false;
  for (unsigned i = 0; n && type != S3_EVENT_NONE && i < n->rule_count; i++) {
    const struct s3_notification_rule *rule = &n->rules[i];
    if (!s3_notification_matches(rule, type, c->key)) continue;
    const struct config_webhook *hook = notify_webhook(c->s3->config, rule->webhook);
    const struct notify_consumer consumer = notify_consumer(rule->webhook);
    /* The event is kept all the same, because other hosts may have a newer configuration. */
    if (!hook)
      log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "notify",
                  "bucket %s queues events for webhook %s, which this host's configuration lacks",
                  c->bucket->name, rule->webhook);
    feed_note_put_want(wants, &(struct feed_want){.consumer = slice_str(consumer.text),
                                                  .memo = slice_str(rule->id)});
    any = true;
    for_minio = for_minio || !hook || notify_is_minio(hook);
  }
  if (any) detail_put(c, type, for_minio, detail);
}

/* Adds each remote that has a target for the change. */
static void want_copies(const struct s3_change *c, enum feed_kind kind, struct byte_writer *wants) {
  const struct s3_replication *r = c->settings->replication;
  const char *wanted[S3_REPLICATION_TARGETS_MAX];
  unsigned count = 0;
  const bool replica = c->op && c->op->import.version.replica;
  if (!r) return;
  for (unsigned i = 0; i < r->target_count; i++) {
    /* A backup that omits replicas must count them. */
    const bool counts = r->targets[i].backup && kind == FEED_CREATED;
    if (replica && !counts && !s3_replication_passes_replicas(r, i)) continue;
    const char *remote = r->targets[i].remote;
    bool is_new = s3_replication_follows(r, i, kind, c->key);
    for (unsigned j = 0; j < count; j++) is_new = is_new && strcmp(wanted[j], remote) != 0;
    if (!is_new) continue;
    wanted[count++] = remote;
    const struct config_remote *known = s3_remote_find(c->s3->config, remote);
    if (!known)
      log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "replicate",
                  "bucket %s queues changes for remote %s, which this host's configuration lacks",
                  c->bucket->name, remote);
    const struct s3_remote_consumer consumer = s3_remote_consumer(remote);
    feed_note_put_want(
        wants, &(struct feed_want){slice_str(consumer.text), true, known ? known->queue_max : 0,
                                   slice_of(&c->settings->id, sizeof c->settings->id)});
  }
}

int s3_change_note(const struct s3_change *c, enum feed_kind kind, struct byte_writer *w,
                   struct slice *ret_bytes) {
  _cleanup_(byte_writer_free) struct byte_writer wants = {.max = NOTE_ROOM_BYTES};
  _cleanup_(byte_writer_free) struct byte_writer detail = {.max = NOTE_ROOM_BYTES};
  want_events(c, kind, &wants, &detail);
  want_copies(c, kind, &wants);
  if (wants.len > 0) {
    w->max = 2 * NOTE_ROOM_BYTES;
    feed_note_put(w, &(struct feed_note){.kind = kind,
                                         .in_register = c->in_register,
                                         .of_null = c->version && c->version->is_null,
                                         .bucket = bucket_identity(&c->bucket->uuid),
                                         .bucket_name = slice_str(c->bucket->name),
                                         .version_id = slice_str(c->version ? c->version->id : ""),
                                         .detail = slice_of(detail.data, detail.len)});
    put_bytes(w, slice_of(wants.data, wants.len));
  }
  if (wants.failed || detail.failed || w->failed) return -ENOMEM;
  *ret_bytes = slice_of(w->data, w->len);
  return 0;
}

/* A PUT may end long after its bucket has got a rule, and after the comparison that followed. */
struct renewal {
  struct s3_change change;
  enum feed_kind kind;
  struct object_put *put;
};

static void renewal_configured(void *arg, int err, struct s3_settings *settings) {
  struct renewal *r = arg;
  _cleanup_(byte_writer_free) struct byte_writer note = {0};
  struct slice bytes = {0};
  r->change.settings = settings;
  if (err == 0) err = s3_change_note(&r->change, r->kind, &note, &bytes);
  s3_settings_unref(settings);
  object_put_noted(r->put, err, bytes);
}

static void renewal_has_bucket(void *arg, int err, const struct bucket_info *info) {
  struct renewal *r = arg;
  if (err == 0 && !bucket_is_same(&info->uuid, &r->change.bucket->uuid)) err = ERR_NO_SUCH_BUCKET;
  if (err < 0)
    renewal_configured(r, err, nullptr);
  else
    s3_settings_get(r->change.s3, info, renewal_configured, r);
}

static bool renewal_begin(void *arg, struct object_put *put) {
  struct renewal *r = arg;
  struct object_layer *o = r->change.s3->objects;
  const struct slice name = slice_str(r->change.bucket->name);
  struct bucket_info now;
  /* This is decided only now, because a reload may add the first remote during the PUT. */
  if (r->change.s3->config->remote_count == 0) return false;
  if (bucket_cache_find_fresh(o, name, &now) && id128_eq(&now.settings, &r->change.settings->id))
    return false;
  r->put = put;
  bucket_lookup(o, name, false, renewal_has_bucket, r);
  return true;
}

int s3_change_put(struct s3_change change, const struct object_put_args *args, object_put_cb cb,
                  void *arg, struct object_put **ret_put) {
  _cleanup_(byte_writer_free) struct byte_writer note = {0};
  struct object_put_args noted = *args;
  noted.compression = s3_compression(change.settings);
  enum feed_kind kind = FEED_CREATED;
  if (args->kind == ROW_TOMB)
    kind = change.bucket->versioning == VERSIONING_OFF ? FEED_DELETED : FEED_MARKER;
  int err = s3_change_note(&change, kind, &note, &noted.note);
  if (err < 0) return err;
  struct renewal *r = malloc(sizeof *r);
  if (!r) return -ENOMEM;
  *r = (struct renewal){change, kind};
  err = object_put_start(change.s3->objects, &noted, cb, arg, ret_put);
  if (err < 0)
    free(r);
  else
    object_put_set_renew(*ret_put, renewal_begin, r);
  return err;
}

int s3_change_complete(struct s3_change change, const struct upload_complete_args *args,
                       upload_complete_cb cb, void *arg) {
  _cleanup_(byte_writer_free) struct byte_writer note = {0};
  struct upload_complete_args noted = *args;
  int err = s3_change_note(&change, FEED_CREATED, &note, &noted.note);
  return err < 0 ? err : upload_complete_start(change.s3->objects, &noted, cb, arg);
}
