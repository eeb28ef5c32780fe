/* event.c: see event.h. */
#include "server/s3/format/event.h"

#include <ctype.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>

#include "config/util/format.h"
#include "server/s3/format/long_name.h"
#include "server/xml/write.h"

#define USER_AGENT_BYTES_MAX 512u

static const struct {
  const char *name, *version;
} types[S3_EVENT_TYPES] = {
    [S3_EVENT_PUT] = {"s3:ObjectCreated:Put", "2.1"},
    [S3_EVENT_POST] = {"s3:ObjectCreated:Post", "2.1"},
    [S3_EVENT_COPY] = {"s3:ObjectCreated:Copy", "2.1"},
    [S3_EVENT_COMPLETE] = {"s3:ObjectCreated:CompleteMultipartUpload", "2.1"},
    [S3_EVENT_DELETE] = {"s3:ObjectRemoved:Delete", "2.1"},
    [S3_EVENT_MARKER] = {"s3:ObjectRemoved:DeleteMarkerCreated", "2.1"},
    [S3_EVENT_EXPIRED] = {"s3:LifecycleExpiration:Delete", "2.3"},
    [S3_EVENT_EXPIRED_MARKER] = {"s3:LifecycleExpiration:DeleteMarkerCreated", "2.3"},
    [S3_EVENT_TAGS_PUT] = {"s3:ObjectTagging:Put", "2.3"},
    [S3_EVENT_TAGS_DELETE] = {"s3:ObjectTagging:Delete", "2.3"},
    [S3_EVENT_ACL_PUT] = {"s3:ObjectAcl:Put", "2.3"},
};

unsigned s3_event_types(struct slice name) {
  bool star = name.len > 0 && name.data[name.len - 1] == '*';
  unsigned found = 0;
  for (unsigned i = 0; i < S3_EVENT_TYPES; i++) {
    const char *whole = types[i].name;
    size_t len = star ? (size_t)(strrchr(whole, ':') + 1 - whole) : strlen(whole);
    if (slice_eq(slice_of(name.data, name.len - star), slice_of(whole, len))) found |= 1u << i;
  }
  return found;
}

/* The key is encoded like a value of a form. */
static json_t *event_key(struct slice key, bool keep_slashes) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = 3 * key.len};
  for (size_t i = 0; i < key.len; i++) {
    if (key.data[i] == ' ')
      put_u8(&w, '+');
    else
      put_url(&w, slice_of(key.data + i, 1), keep_slashes);
  }
  return w.failed ? nullptr : json_stringn((const char *)w.data, w.len);
}

static json_t *event_object(const struct s3_event *e) {
  char own[ID128_HEX_LEN + 1] = "null", sequencer[ID128_HEX_LEN + 1];
  struct version order = version_of_id(&e->sequencer);
  snprintf(sequencer, sizeof sequencer, "%016" PRIX64 "%016" PRIX64, order.hlc, order.nonce);
  if (!e->version.is_null) id128_hex(&e->version.op_id, own);
  const char *id = e->version.id[0] ? e->version.id : own;
  json_t *size = e->etag ? json_integer((json_int_t)e->size) : nullptr;
  if (e->etag && !size) return nullptr;
  return json_pack("{so so* ss* ss* ss}", "key", event_key(e->key, true), "size", size, "eTag",
                   e->etag, "versionId", e->bucket->versioning == VERSIONING_OFF ? nullptr : id,
                   "sequencer", sequencer);
}

static json_t *event_bucket(const struct bucket_info *b) {
  return json_pack("{ss s{ss} ss+}", "name", b->name, "ownerIdentity", "principalId", b->owner,
                   "arn", "arn:aws:s3:::", b->name);
}

static json_t *event_time(uint64_t wall_ms) {
  return json_string(time_iso_ms(wall_ms).text);
}

static json_t *event_record(const struct s3_event *e, const char *rule_id) {
  json_t *s3 = json_pack("{ss ss so so}", "s3SchemaVersion", "1.0", "configurationId", rule_id,
                         "bucket", event_bucket(e->bucket), "object", event_object(e));
  json_t *response = json_pack("{ss ss}", "x-amz-request-id", e->request_id, "x-amz-id-2", e->host);
  return json_pack("{ss ss ss so ss s{ss} s{ss} so so}", "eventVersion", types[e->type].version,
                   "eventSource", "aws:s3", "awsRegion", e->region, "eventTime",
                   event_time(e->time_ms), "eventName", types[e->type].name + strlen("s3:"),
                   "userIdentity", "principalId", e->principal, "requestParameters",
                   "sourceIPAddress", e->address, "responseElements", response, "s3", s3);
}

static char *event_dump(json_t *message) {
  char *text = message ? json_dumps(message, JSON_COMPACT) : nullptr;
  json_decref(message);
  return text;
}

char *s3_event_json(const struct s3_event *e, const char *rule_id) {
  return event_dump(json_pack("{s[o]}", "Records", event_record(e, rule_id)));
}

/* ---- MinIO's form ---- */

/* Keys and headers may be any bytes. A question mark stands for each that is not UTF-8. */
static json_t *minio_text(const char *prefix, struct slice text) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = strlen(prefix) + text.len + 1};
  put_bytes(&w, slice_str(prefix));
  for (size_t at = 0; at < text.len;) {
    const unsigned len = utf8_sequence(slice_of(text.data + at, text.len - at));
    put_bytes(&w, len ? slice_of(text.data + at, len) : SLICE_LIT("?"));
    at += MAX(len, 1u);
  }
  return w.failed ? nullptr : json_stringn(w.len ? (const char *)w.data : "", w.len);
}

/* The user's own names are written like X-Amz-Meta-My-Name, and the others in lower case. */
static int minio_add_attr(json_t *metadata, struct attr attr) {
  _cleanup_(byte_writer_free) struct byte_writer name = {.max = attr.name.len + 1};
  const bool own = slice_starts_with(attr.name, SLICE_LIT("x-amz-meta-"));
  if (!own && !slice_starts_with(attr.name, SLICE_LIT("content-")) &&
      !slice_eq(attr.name, SLICE_LIT("cache-control")) &&
      !slice_eq(attr.name, SLICE_LIT("expires")))
    return 0;
  for (size_t i = 0; i < attr.name.len; i++) {
    const uint8_t c = attr.name.data[i] < 0x7f ? attr.name.data[i] : '?';
    put_u8(&name, own && (i == 0 || attr.name.data[i - 1] == '-') ? (uint8_t)toupper(c) : c);
  }
  put_u8(&name, 0);
  if (name.failed) return -1;
  return json_object_set_new(metadata, (const char *)name.data, minio_text("", attr.value));
}

static int minio_add_metadata(const struct s3_event *e, json_t *object) {
  json_t *metadata = json_object();
  int err = json_object_set_new(object, "userMetadata", metadata);
  for (unsigned i = 0; err == 0 && i < e->attr_count; i++)
    err = minio_add_attr(metadata, s3_long_name_unfold(e->attrs[i]));
  if (err < 0) return err;
  json_t *type = json_object_get(metadata, "content-type");
  return json_object_set_new(object, "contentType",
                             type ? json_incref(type) : json_string("binary/octet-stream"));
}

char *s3_event_json_minio(const struct s3_event *e, const char *rule_id) {
  char bucket[sizeof e->bucket->name + 1];
  snprintf(bucket, sizeof bucket, "%s/", e->bucket->name);
  const struct slice who = e->access_key.len ? e->access_key : slice_str(e->principal);
  const struct slice agent =
      slice_of(e->user_agent.data, MIN(e->user_agent.len, USER_AGENT_BYTES_MAX));
  const char *name = types[e->type].name;
  json_t *record = event_record(e, rule_id);
  json_t *object = json_object_get(json_object_get(record, "s3"), "object");
  json_t *more = json_pack(
      "{ss ss ss s{so} s{so ss ss} s{ss ss so}}", "eventVersion", "2.0", "eventSource", "minio:s3",
      "eventName", name, "userIdentity", "principalId", minio_text("", who), "requestParameters",
      "principalId", minio_text("", who), "region", e->region, "sourceIPAddress", e->address,
      "source", "host", e->address, "port", "", "userAgent", minio_text("", agent));
  if (json_object_update_new(record, more) < 0 ||
      json_object_set_new(object, "key", event_key(e->key, false)) < 0 ||
      (e->etag && minio_add_metadata(e, object) < 0))
    json_decref(TAKE(record));
  return event_dump(json_pack("{ss so s[o]}", "EventName", name, "Key", minio_text(bucket, e->key),
                              "Records", record));
}
