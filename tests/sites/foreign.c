/* foreign.c: see foreign.h. It checks no signatures, and answers the stories without its bad
 * habits, so that they see what it really holds. */
#include "tests/sites/foreign.h"

#include "config/base/hex.h"
#include "server/http/http.h"
#include "server/http/query.h"
#include "server/xml/write.h"
#include "tests/sites/client.h"
#include "tests/sites/wire.h"

#define BUCKETS_MAX 8
#define PARTS_MAX 4

bool foreign_habits[HABITS];
unsigned foreign_denials, foreign_key_lag;
struct text foreign_dead_keys;

/* A version or an upload. */
struct object {
  struct list link;
  struct text key, id, etag, type;
  struct text metadata; /* header lines */
  uint64_t time_ms;
  bool marker, tagged;
  struct byte_writer bytes, parts[PARTS_MAX];
  unsigned part_count;
};

static struct store_bucket {
  struct text name;
  bool versioned;
  struct list objects, uploads; /* by key, and then newest first */
} buckets[BUCKETS_MAX];
#define FOR_OBJECTS(o, list)                                                  \
  for (struct object *o = (struct object *)(list)->next; (void *)o != (list); \
       o = (struct object *)o->link.next)

static struct env *store_env;

struct call {
  struct http_request *req;
  bool of_product;
  struct store_bucket *bucket;
  struct text key;
  struct slice body;
  struct byte_writer out;
};

static struct slice bytes_of(const struct byte_writer *w) {
  return slice_of(w->data, w->len);
}

static bool shows(const struct call *c, enum habit habit) {
  return c->of_product && foreign_habits[habit];
}

static bool strikes(const struct call *c, enum habit habit, double p) {
  return shows(c, habit) && world.faulty && chance(p);
}

static struct text decoded(struct slice raw) {
  struct text t = {""};
  SIM_CHECK(http_percent_decode(raw, (uint8_t *)t.s, sizeof t.s - 1) >= 0);
  return t;
}

static bool has(const struct call *c, const char *name) {
  unsigned count;
  http_query_find(c->req->query, name, &count);
  return count > 0;
}

static struct text param(const struct call *c, const char *name) {
  return decoded(http_query_find(c->req->query, name, &(unsigned){0}));
}

static struct text header(const struct call *c, const char *name) {
  return decoded(http_header_find(c->req, name));
}

#define SAY(c, ...) put_bytes(&(c)->out, slice_str(text(__VA_ARGS__).s))

static int refuse(struct call *c, int status, const char *code) {
  c->out.len = 0;
  SAY(c, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, code);
  return status;
}

/* ---- what it holds ---- */

static struct store_bucket *bucket_find(const char *name) {
  for (unsigned i = 0; i < BUCKETS_MAX; i++)
    if (strcmp(buckets[i].name.s, name) == 0) return &buckets[i];
  return nullptr;
}

/* An empty id means the newest. */
static struct object *object_find(struct list *list, const char *key, const char *id) {
  FOR_OBJECTS(o, list) {
    if (strcmp(o->key.s, key) == 0 && (!id[0] || strcmp(o->id.s, id) == 0)) return o;
  }
  return nullptr;
}

static void object_drop(struct object *o) {
  if (!o) return;
  list_remove(&o->link);
  byte_writer_free(&o->bytes);
  for (unsigned i = 0; i < PARTS_MAX; i++) byte_writer_free(&o->parts[i]);
  free(o);
}

static struct object *object_new(const struct call *c) {
  struct object *o = xcalloc(1, sizeof *o);
  o->bytes.max = BODY_BYTES_MAX;
  for (unsigned i = 0; i < PARTS_MAX; i++) o->parts[i].max = BODY_BYTES_MAX;
  o->key = c->key;
  for (unsigned i = 0; i < c->req->header_count; i++) {
    const struct http_header *h = &c->req->headers[i];
    if (!slice_starts_with(h->name, SLICE_LIT("x-amz-meta-"))) continue;
    o->metadata = text("%s%.*s: %.*s\r\n", o->metadata.s, (int)h->name.len, h->name.data,
                       (int)h->value.len, h->value.data);
  }
  o->type = header(c, "content-type");
  o->tagged = header(c, "x-amz-tagging").s[0];
  return o;
}

/* Ids fall, so that a list can go on after a version that is gone. */
static void object_insert(struct list *list, struct object *o) {
  static unsigned id = 999999;
  struct list *next = list->next;
  while (next != list && strcmp(((struct object *)next)->key.s, o->key.s) < 0) next = next->next;
  list_push_back(next, &o->link);
  o->id = text("v%u", id--);
  o->time_ms = env_wall_ms(store_env);
  if (foreign_habits[HABIT_WHOLE_SECONDS]) o->time_ms -= o->time_ms % 1000;
}

static struct text etag_of(struct slice bytes) {
  const uint64_t random = sim_random(OUTSIDE);
  return md5_hex(foreign_habits[HABIT_OPAQUE_ETAGS] ? slice_of(&random, sizeof random) : bytes);
}

static void etag_tell(struct call *c, const char *etag) {
  http_header_addf(c->req, "ETag", "\"%s\"", etag);
  if (foreign_habits[HABIT_OPAQUE_ETAGS])
    http_header_add(c->req, "x-amz-server-side-encryption", "aws:kms");
}

static void object_tell(struct call *c, const struct object *o) {
  if (c->bucket->versioned) http_header_add(c->req, "x-amz-version-id", o->id.s);
  if (o->marker)
    http_header_add(c->req, "x-amz-delete-marker", "true");
  else
    etag_tell(c, o->etag.s);
}

static void object_store(struct call *c, struct object *o) {
  if (!c->bucket->versioned) object_drop(object_find(&c->bucket->objects, o->key.s, ""));
  object_insert(&c->bucket->objects, o);
  if (!c->bucket->versioned) o->id = text("null");
  object_tell(c, o);
  TRACE("  foreign: %s/%s gets %s as %s", c->bucket->name.s, o->key.s,
        o->marker ? "a marker" : header(c, "x-amz-meta-serial").s, o->id.s);
}

bool foreign_flip(const char *bucket, const char *key) {
  struct object *o = object_find(&bucket_find(bucket)->objects, key, "");
  if (o && o->bytes.len) o->bytes.data[o->bytes.len / 2] ^= 1;
  return o && o->bytes.len;
}

/* ---- buckets ---- */

static void key_write(struct call *c, const char *element, const struct object *o, bool raw) {
  (has(c, "encoding-type") && !raw ? xml_text_url : xml_text)(&c->out, element,
                                                              slice_str(o->key.s));
}

static void entry_write(struct call *c, const struct object *o, bool versions, bool latest) {
  const char *element = !versions ? "Contents" : o->marker ? "DeleteMarker" : "Version";
  xml_open(&c->out, element, nullptr);
  key_write(c, "Key", o, false);
  if (versions) xml_text(&c->out, "VersionId", slice_str(o->id.s));
  if (versions) xml_bool(&c->out, "IsLatest", latest);
  xml_time(&c->out, "LastModified", o->time_ms);
  if (!o->marker) SAY(c, "<ETag>\"%s\"</ETag><Size>%zu</Size>", o->etag.s, o->bytes.len);
  xml_close(&c->out, element);
}

static int objects_list(struct call *c, bool versions) {
  const char *root = versions ? "ListVersionsResult" : "ListBucketResult", *previous = "";
  const struct text prefix = param(c, "prefix"), after_id = param(c, "version-id-marker");
  const struct text after = param(c, versions ? "key-marker" : "continuation-token");
  unsigned long room = has(c, "max-keys") ? strtoul(param(c, "max-keys").s, nullptr, 10) : 1000;
  const struct object *last = nullptr;
  bool truncated = false;
  if (shows(c, HABIT_SHORT_PAGES) && room > 3) room = 1 + below(3);
  xml_open(&c->out, root, XML_S3_NAMESPACE);
  FOR_OBJECTS(o, &c->bucket->objects) {
    const bool latest = strcmp(previous, o->key.s) != 0;
    const int order = strcmp(o->key.s, after.s);
    previous = o->key.s;
    if (order < 0 || (order == 0 && (!after_id.s[0] || strcmp(o->id.s, after_id.s) <= 0))) continue;
    if (!slice_starts_with(slice_str(o->key.s), slice_str(prefix.s))) continue;
    if (!versions && (!latest || o->marker)) continue;
    truncated = room-- == 0;
    if (truncated) break;
    entry_write(c, o, versions, latest);
    last = o;
  }
  xml_bool(&c->out, "IsTruncated", truncated);
  if (has(c, "encoding-type")) SAY(c, "<EncodingType>url</EncodingType>");
  if (truncated && last && versions) {
    key_write(c, "NextKeyMarker", last, shows(c, HABIT_RAW_MARKERS));
    xml_text(&c->out, "NextVersionIdMarker", slice_str(last->id.s));
  } else if (truncated && last) {
    key_write(c, "NextContinuationToken", last, true);
  }
  xml_close(&c->out, root);
  return 200;
}

static int uploads_list(struct call *c) {
  SAY(c, "<ListMultipartUploadsResult><IsTruncated>false</IsTruncated>");
  FOR_OBJECTS(o, &c->bucket->uploads) {
    if (!slice_starts_with(slice_str(o->key.s), slice_str(param(c, "prefix").s))) continue;
    SAY(c, "<Upload><Key>%s</Key><UploadId>%s</UploadId><Initiated>%s</Initiated></Upload>",
        o->key.s, o->id.s, date_text(o->time_ms).s);
  }
  SAY(c, "</ListMultipartUploadsResult>");
  return 200;
}

static int bucket_serve(struct call *c) {
  if (has(c, "list-type")) return objects_list(c, false);
  if (has(c, "uploads")) return uploads_list(c);
  if (!c->req->query.len) return 200;
  if (shows(c, HABIT_NO_VERSIONING) && (has(c, "versions") || c->req->method == HTTP_M_PUT))
    return refuse(c, 501, "NotImplemented");
  if (has(c, "versions")) return objects_list(c, true);
  if (!has(c, "versioning")) return refuse(c, 501, "NotImplemented");
  c->bucket->versioned |= c->req->method == HTTP_M_PUT;
  SAY(c, "<VersioningConfiguration>%s</VersioningConfiguration>",
      c->bucket->versioned ? "<Status>Enabled</Status>" : "");
  return 200;
}

static int buckets_list(struct call *c) {
  SAY(c, "<ListAllMyBucketsResult><Buckets>");
  for (unsigned i = 0; i < BUCKETS_MAX && buckets[i].name.s[0]; i++)
    SAY(c, "<Bucket><Name>%s</Name></Bucket>", buckets[i].name.s);
  SAY(c, "</Buckets></ListAllMyBucketsResult>");
  return 200;
}

/* ---- objects ---- */

/* Returns 0 if the write may go ahead. */
static int condition_check(struct call *c) {
  const struct object *o = object_find(&c->bucket->objects, c->key.s, "");
  const struct text match = header(c, "if-match");
  const bool exists = o && !o->marker, if_absent = header(c, "if-none-match").s[0];
  if (shows(c, HABIT_IGNORES_CONDITIONS) || (!match.s[0] && !if_absent)) return 0;
  if (shows(c, HABIT_REFUSES_CONDITIONS))
    return if_absent ? refuse(c, 501, "NotImplemented") : refuse(c, 412, "PreconditionFailed");
  if (!if_absent && !exists) return refuse(c, 404, "NoSuchKey");
  const bool holds = if_absent ? !exists : strstr(match.s, o->etag.s) != nullptr;
  return holds ? 0 : refuse(c, 412, "PreconditionFailed");
}

static int upload_complete(struct call *c, struct object *o) {
  uint8_t sums[PARTS_MAX][MD5_LEN];
  const int refusal = condition_check(c);
  if (refusal) return refusal;
  if (strikes(c, HABIT_LATE_ERRORS, 0.5)) return refuse(c, 200, "InternalError");
  for (unsigned i = 0; i < o->part_count; i++) {
    put_bytes(&o->bytes, bytes_of(&o->parts[i]));
    SIM_CHECK(hex_decode(slice_str(md5_hex(bytes_of(&o->parts[i])).s), sums[i], MD5_LEN) == 0);
  }
  o->etag = text("%s-%u", etag_of(slice_of(sums, o->part_count * sizeof *sums)).s, o->part_count);
  list_remove(&o->link);
  object_store(c, o);
  SAY(c, "<CompleteMultipartUploadResult><ETag>\"%s\"</ETag></CompleteMultipartUploadResult>",
      o->etag.s);
  return 200;
}

static int upload_serve(struct call *c) {
  if (has(c, "uploads")) {
    struct object *made = object_new(c);
    object_insert(&c->bucket->uploads, made);
    SAY(c, "<InitiateMultipartUploadResult><UploadId>%s</UploadId></InitiateMultipartUploadResult>",
        made->id.s);
    return 200;
  }
  struct object *o = object_find(&c->bucket->uploads, c->key.s, param(c, "uploadId").s);
  if (!o) return refuse(c, 404, "NoSuchUpload");
  if (c->req->method == HTTP_M_POST) return upload_complete(c, o);
  if (c->req->method == HTTP_M_DELETE) {
    object_drop(o);
    return 204;
  }
  const unsigned number = (unsigned)strtoul(param(c, "partNumber").s, nullptr, 10);
  if (number < 1 || number > PARTS_MAX) return refuse(c, 400, "InvalidArgument");
  o->part_count = MAX(o->part_count, number);
  o->parts[number - 1].len = 0;
  put_bytes(&o->parts[number - 1], c->body);
  etag_tell(c, etag_of(c->body).s);
  return 200;
}

static int object_read(struct call *c, const struct object *o) {
  const struct text range = header(c, "range"), match = header(c, "if-match");
  const unsigned long part = o->part_count ? strtoul(param(c, "partNumber").s, nullptr, 10) : 0;
  size_t from = 0, end = o->bytes.len;
  char date[30], *dash;
  if (match.s[0] && !strstr(match.s, o->etag.s)) return refuse(c, 412, "PreconditionFailed");
  if (part > o->part_count) return refuse(c, 416, "InvalidPartNumber");
  if (part) {
    for (unsigned i = 1; i < part; i++) from += o->parts[i - 1].len;
    end = from + o->parts[part - 1].len;
    http_header_addf(c->req, "x-amz-mp-parts-count", "%u", o->part_count);
  } else if (range.s[0]) {
    from = strtoul(range.s + strlen("bytes="), &dash, 10);
    if (dash[1]) end = MIN(end, strtoul(dash + 1, nullptr, 10) + 1);
    if (from >= end) return refuse(c, 416, "InvalidRange");
  }
  http_date_format(o->time_ms, date);
  http_header_add(c->req, "Last-Modified", date);
  http_header_add(c->req, "Content-Type", o->type.s[0] ? o->type.s : "binary/octet-stream");
  put_bytes(&c->req->out, slice_str(o->metadata.s));
  if (o->tagged) http_header_add(c->req, "x-amz-tagging-count", "1");
  if (end == 0) return 200;
  put_bytes(&c->out, slice_of(o->bytes.data + from, end - from));
  if (!part && !range.s[0]) return 200;
  http_header_addf(c->req, "Content-Range", "bytes %zu-%zu/%zu", from, end - 1, o->bytes.len);
  return 206;
}

/* The stories use only one tag. */
static int tags_serve(struct call *c, struct object *o) {
  if (c->req->method != HTTP_M_GET) o->tagged = strstr((const char *)c->body.data, "<Tag>");
  SAY(c, "<Tagging><TagSet>%s</TagSet></Tagging>",
      o->tagged ? "<Tag><Key>t</Key><Value>1</Value></Tag>" : "");
  return 200;
}

static int object_serve(struct call *c) {
  const enum http_method method = c->req->method;
  struct object *o = object_find(&c->bucket->objects, c->key.s, param(c, "versionId").s);
  if (method > HTTP_M_HEAD && c->of_product && foreign_denials)
    return refuse(c, 403, "AccessDenied");
  if (has(c, "uploads") || has(c, "uploadId")) return upload_serve(c);
  if (has(c, "acl") || has(c, "attributes")) return refuse(c, 501, "NotImplemented");
  if (method <= HTTP_M_HEAD || has(c, "tagging")) {
    if (!o) return refuse(c, 404, has(c, "versionId") ? "NoSuchVersion" : "NoSuchKey");
    object_tell(c, o);
    if (o->marker && has(c, "versionId")) return refuse(c, 405, "MethodNotAllowed");
    if (o->marker) return refuse(c, 404, "NoSuchKey");
    return has(c, "tagging") ? tags_serve(c, o) : object_read(c, o);
  }
  const int refusal = condition_check(c);
  if (refusal) return refusal;
  if (method == HTTP_M_DELETE && (has(c, "versionId") || !c->bucket->versioned)) {
    object_drop(o);
    return 204;
  }
  o = object_new(c);
  o->marker = method == HTTP_M_DELETE;
  o->etag = etag_of(c->body);
  put_bytes(&o->bytes, c->body);
  object_store(c, o);
  return o->marker ? 204 : 200;
}

/* ---- requests ---- */

static bool key_is_unknown(const struct call *c) {
  if (c->of_product && foreign_key_lag) return foreign_key_lag--;
  const struct text signature = header(c, "authorization");
  const char *id = strchr(signature.s, '=');
  return id && strstr(foreign_dead_keys.s, text("%.*s/", (int)strcspn(id + 1, "/"), id + 1).s);
}

static int call_serve(struct call *c) {
  struct text path = decoded(c->req->path);
  const struct text md5 = header(c, "content-md5");
  char *key = path.s + 1;
  const char *name = strsep(&key, "/");
  if (!http_header_count(c->req, "authorization")) return refuse(c, 403, "AccessDenied");
  if (key_is_unknown(c)) return refuse(c, 403, "InvalidAccessKeyId");
  if (strikes(c, HABIT_THROTTLES, 0.15)) return refuse(c, 503, "SlowDown");
  if (md5.s[0] && strcmp(md5.s, md5_base64(c->body).s) != 0) return refuse(c, 400, "BadDigest");
  if (!name[0]) return buckets_list(c);
  c->key = text("%s", key ? key : "");
  for (char *twice; shows(c, HABIT_FOLDS_SLASHES) && (twice = strstr(c->key.s, "//"));)
    memmove(twice, twice + 1, strlen(twice));
  c->bucket = bucket_find(name);
  if (!c->bucket && !c->key.s[0] && c->req->method == HTTP_M_PUT) {
    c->bucket = bucket_find("");
    SIM_CHECK(c->bucket);
    c->bucket->name = text("%s", name);
    list_init(&c->bucket->objects);
    list_init(&c->bucket->uploads);
  }
  if (!c->bucket) return refuse(c, 404, "NoSuchBucket");
  return c->key.s[0] ? object_serve(c) : bucket_serve(c);
}

static void body_done(void *wait, int err, size_t len) {
  fiber_done(wait, err);
}

static _waits_ void request_serve(void *arg) {
  struct http_request *req = arg;
  _cleanup_free_ uint8_t *body = xcalloc(req->body.length + 1, 1);
  struct call c = {req, .body = {body, req->body.length}, .out.max = BODY_BYTES_MAX};
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  if (req->has_body) req->body.ops->read(&req->body, body, c.body.len, body_done, &wait);
  if (req->has_body && fiber_await(&wait, 0) < 0) {
    http_reset(req);
    return;
  }
  c.of_product = http_header_count(req, "user-agent") > 0;
  int status = call_serve(&c);
  if (req->method > HTTP_M_HEAD && strikes(&c, HABIT_LOSES_ANSWERS, 0.25)) {
    COUNT(lost_answers);
    status = chance(0.5) ? 0 : refuse(&c, 500, "InternalError");
  }
  if (status)
    http_respond(req, status, bytes_of(&c.out));
  else
    http_reset(req);
  byte_writer_free(&c.out);
}

static void request_handle(void *arg, struct http_request *req) {
  SIM_CHECK(fiber_start(store_env, nullptr, "foreign", request_serve, req) == 0);
}

static void refusal_describe(void *arg, int status, const char *code, const char *message,
                             const char *request_id, struct byte_writer *body) {}

void foreign_open(void) {
  static const char *const names[HABITS] = {
      "no_versioning", "opaque_etags",  "short_pages",        "whole_seconds",
      "own_clock",     "throttles",     "loses_answers",      "late_errors",
      "raw_markers",   "folds_slashes", "ignores_conditions", "refuses_conditions"};
  const struct http_limits limits = {60 * SECOND_MS, 60 * SECOND_MS, 60 * SECOND_MS, 4096};
  struct process *p = process_open_outside();
  struct http_server *server;
  for (unsigned i = 0; i < HABITS; i++) {
    foreign_habits[i] = chance(0.3) || biased(names[i]);
    if (foreign_habits[i]) TRACE("the foreign store has the habit %s", names[i]);
  }
  if (foreign_habits[HABIT_OWN_CLOCK]) p->gw->host->skew_ms = (int64_t)below(600000) - 300000;
  TRACE("its clock is %lld ms off", (long long)p->gw->host->skew_ms);
  store_env = &p->gw->env.env;
  SIM_CHECK(http_server_start(process_loop(p), text(":%d", S3_PORT).s, &wire_transport,
                              &(struct http_handler){request_handle, refusal_describe}, &limits,
                              &server) == 0);
}
