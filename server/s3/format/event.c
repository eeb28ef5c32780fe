/* event.c: see event.h. */
#include "server/s3/format/event.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <time.h>

#include "server/xml/write.h"

#define TIME_TEXT_BYTES 48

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

/* The key is encoded like a value of a form, but keeps its slashes. */
static json_t *event_key(struct slice key) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = 3 * key.len};
  for (size_t i = 0; i < key.len; i++) {
    if (key.data[i] == ' ')
      put_u8(&w, '+');
    else
      put_url(&w, slice_of(key.data + i, 1), true);
  }
  return w.failed ? NULL : json_stringn((const char *)w.data, w.len);
}

static json_t *event_object(const struct s3_event *e) {
  char id[ID128_HEX_LEN + 1] = "null", sequencer[ID128_HEX_LEN + 1];
  struct version order = version_of_id(&e->sequencer);
  snprintf(sequencer, sizeof sequencer, "%016" PRIX64 "%016" PRIX64, order.hlc, order.nonce);
  if (!e->version.is_null) id128_hex(&e->version.op_id, id);
  json_t *size = e->etag ? json_integer((json_int_t)e->size) : NULL;
  if (e->etag && !size) return NULL;
  return json_pack("{so so* ss* ss* ss}", "key", event_key(e->key), "size", size, "eTag", e->etag,
                   "versionId", e->bucket->versioning == VERSIONING_OFF ? NULL : id, "sequencer",
                   sequencer);
}

static json_t *event_bucket(const struct bucket_info *b) {
  return json_pack("{ss s{ss} ss+}", "name", b->name, "ownerIdentity", "principalId", b->owner,
                   "arn", "arn:aws:s3:::", b->name);
}

static json_t *event_time(uint64_t wall_ms) {
  time_t seconds = (time_t)(wall_ms / 1000);
  struct tm tm;
  char date[TIME_TEXT_BYTES];
  strftime(date, sizeof date, "%Y-%m-%dT%H:%M:%S", gmtime_r(&seconds, &tm));
  return json_sprintf("%s.%03uZ", date, (unsigned)(wall_ms % 1000));
}

char *s3_event_json(const struct s3_event *e, const char *rule_id) {
  json_t *s3 = json_pack("{ss ss so so}", "s3SchemaVersion", "1.0", "configurationId", rule_id,
                         "bucket", event_bucket(e->bucket), "object", event_object(e));
  json_t *response = json_pack("{ss ss}", "x-amz-request-id", e->request_id, "x-amz-id-2", e->host);
  json_t *message = json_pack(
      "{s[{ss ss ss so ss s{ss} s{ss} so so}]}", "Records", "eventVersion", types[e->type].version,
      "eventSource", "aws:s3", "awsRegion", e->region, "eventTime", event_time(e->time_ms),
      "eventName", types[e->type].name + strlen("s3:"), "userIdentity", "principalId", e->principal,
      "requestParameters", "sourceIPAddress", e->address, "responseElements", response, "s3", s3);
  char *text = message ? json_dumps(message, JSON_COMPACT) : NULL;
  json_decref(message);
  return text;
}
