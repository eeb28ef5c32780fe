/* access_log.c: see access_log.h. */
#include "server/s3/report/access_log.h"

#include <ctype.h>
#include <stdio.h>

#define LINE_BYTES_USUAL 1024

/* The fields that a record lacks. */
struct details {
  const char *owner, *signature, *cipher, *place;
  struct slice referer;
  uint64_t turn_around_ms;
  char tls[16];
};

static const char *resource_of(const struct s3_route *route) {
  static const char *const plain[] = {
      [S3_ON_SERVICE] = "SERVICE", [S3_ON_BUCKET] = "BUCKET", [S3_ON_OBJECT] = "OBJECT"};
  static const struct {
    const char *in_name, *resource;
  } special[] = {{"UploadPart", "PART"},
                 {"ListParts", "UPLOAD"},
                 {"CompleteMultipart", "UPLOAD"},
                 {"AbortMultipart", "UPLOAD"},
                 {"PostObject", "OBJECT"},
                 {"DeleteObjects", "MULTI_OBJECT_DELETE"},
                 {"ObjectTagging", "OBJECT_TAGGING"},
                 {"ListObjectVersions", "BUCKETVERSIONS"},
                 {"PolicyStatus", "POLICY_STATUS"},
                 {"BucketPolicy", "BUCKETPOLICY"},
                 {"BucketLogging", "LOGGING_STATUS"}};
  for (size_t i = 0; i < ARRAY_LEN(special); i++)
    if (strstr(route->name, special[i].in_name)) return special[i].resource;
  return route->param ? route->param : plain[route->on];
}

/* A request that was refused before it had a route has no operation. */
static struct slice operation_of(const struct s3_outcome *o, char *text, size_t cap) {
  const struct s3_route *route = o->op->route;
  if (o->subject) return slice_str(o->subject->operation);
  if (o->req->method == HTTP_M_OPTIONS) return SLICE_LIT("REST.OPTIONS.PREFLIGHT");
  if (!route) return SLICE_LIT("");
  if (route->on == S3_ON_OBJECT && !route->param && !route->header) { /* the usual ones, quickly */
    if (o->req->method == HTTP_M_GET) return SLICE_LIT("REST.GET.OBJECT");
    if (o->req->method == HTTP_M_HEAD) return SLICE_LIT("REST.HEAD.OBJECT");
    if (o->req->method == HTTP_M_PUT) return SLICE_LIT("REST.PUT.OBJECT");
  }
  struct slice method = strstr(route->name, "Copy") ? SLICE_LIT("COPY") : o->req->method_name;
  snprintf(text, cap, "REST.%.*s.%s", (int)method.len, (const char *)method.data,
           resource_of(route));
  for (char *c = text; *c; c++) *c = (char)(*c == '-' ? '_' : toupper((unsigned char)*c));
  return slice_str(text);
}

void s3_record_fill(struct s3_record *r, const struct s3_outcome *o) {
  const struct s3_op *op = o->op;
  const struct http_request *req = o->req;
  const struct s3_log_subject *s = o->subject;
  const struct s3_identity *key = op->identity;
  const struct object_layer *objects = o->s3->objects;
  const bool has_body = !s && o->body_bytes > 0 && req->method != HTTP_M_HEAD && o->status != 304;
  const struct slice version = s ? s->version : s3_param(op, "versionId");
  const uint64_t total_ms = env_now_ms(objects->env) - req->started_ms;
  *r = (struct s3_record){
      .time_ms = env_wall_ms(objects->env) - total_ms,
      .total_ms = total_ms,
      .bytes_sent = has_body ? o->body_bytes : S3_LOG_NO_NUMBER,
      .size = s ? s->size : op->log.size,
      .status = o->status,
      .ip = req->origin.ip,
      .signed_in = op->log.signed_in,
      .bucket = slice_str(s ? s->bucket->name : op->bucket_name),
      .key = s ? s->key : op->key,
      .version = s || version.data ? version : op->import.version.id,
      .user = slice_str(key ? key->principal->name : nullptr),
      .access_key = key ? slice_str(key->access_key) : op->log.refused_key,
      .parent_key = slice_str(key ? key->parent_key : nullptr),
      .request_id = slice_str(req->id),
      .error_code = slice_str(o->error_code),
      .reason = slice_str(o->status != 403 ? nullptr : op->log.reason ?: o->words ?: o->error_code),
      .method = req->method_name,
      .path = s ? SLICE_LIT("") : req->path,
      .query = s ? SLICE_LIT("") : req->query,
      .user_agent = http_header_find(req, "user-agent"),
      .host_header = http_header_find(req, "host"),
      .host_id = objects->map->hosts[objects->map->self].id,
      .protocol = http_facts_of(req).protocol};
  if (!(s ? s->has_size : op->log.has_size)) r->size = S3_LOG_NO_NUMBER;
  r->operation = operation_of(o, r->operation_text, sizeof r->operation_text);
}

static void details_fill(struct details *d, const struct s3_outcome *o) {
  static const char *const signatures[] = {
      [S3_SCHEME_BASIC] = "Basic", [S3_SCHEME_V4] = "SigV4", [S3_SCHEME_V2] = "SigV2"};
  const struct s3_op *op = o->op;
  const struct http_request *req = o->req;
  const struct http_facts facts = http_facts_of(req);
  enum s3_scheme form = op->log.form_scheme, scheme = form ? form : op->auth.scheme;
  const bool presigned = s3_auth_is_presigned(&op->auth);
  *d = (struct details){.owner = o->subject ? o->subject->bucket->owner : op->bucket.owner,
                        .signature = signatures[scheme],
                        .cipher = req->origin.proxied ? nullptr : facts.tls_cipher,
                        .place = scheme ? "QueryString" : nullptr,
                        .referer = http_header_find(req, "referer"),
                        .turn_around_ms = o->subject ? S3_LOG_NO_NUMBER : facts.turn_around_ms};
  if (!presigned && http_header_find(req, "authorization").data) d->place = "AuthHeader";
  if (form) d->place = "HtmlForm";
  if (req->origin.tls_version)
    snprintf(d->tls, sizeof d->tls, "TLSv1.%d", req->origin.tls_version % 10);
}

static void word(struct s3_log_line *l, const char *name, struct slice value) {
  s3_log_text(l, name, S3_LOG_WORD, value);
}

struct slice s3_access_line(const struct s3_record *r, const struct s3_outcome *o, bool whole,
                            struct s3_log_line *l) {
  const struct slice none = {0};
  struct details d = {.turn_around_ms = S3_LOG_NO_NUMBER};
  char ip[IP_TEXT_BYTES];
  if (o) details_fill(&d, o);
  l->w.max = S3_LOG_LINE_BYTES_MAX;
  byte_writer_reserve(&l->w, LINE_BYTES_USUAL);
  word(l, "bucket_owner", slice_str(d.owner));
  word(l, "bucket", r->bucket);
  s3_log_time(l, "time", r->time_ms);
  word(l, "remote_ip", slice_str(ip_format(&r->ip, ip)));
  word(l, "requester", r->signed_in ? r->user : none);
  word(l, "request_id", r->request_id);
  word(l, "operation", r->operation);
  word(l, "key", r->key);
  s3_log_request(l, "request_uri", r->method, r->path, r->query, r->protocol);
  s3_log_number(l, "http_status", (uint64_t)r->status);
  word(l, "error_code", r->error_code);
  s3_log_number(l, "bytes_sent", r->bytes_sent);
  s3_log_number(l, "object_size", r->size);
  s3_log_number(l, "total_time", r->total_ms);
  /* The clock is read for it later than for the total. */
  if (d.turn_around_ms != S3_LOG_NO_NUMBER) d.turn_around_ms = MIN(d.turn_around_ms, r->total_ms);
  s3_log_number(l, "turn_around_time", d.turn_around_ms);
  s3_log_url(l, "referer", d.referer);
  s3_log_text(l, "user_agent", S3_LOG_QUOTED, r->user_agent);
  word(l, "version_id", r->version);
  word(l, "host_id", slice_str(r->host_id));
  word(l, "signature_version", slice_str(d.signature));
  word(l, "cipher_suite", slice_str(d.cipher));
  word(l, "authentication_type", slice_str(d.place));
  word(l, "host_header", r->host_header);
  word(l, "tls_version", slice_str(d.tls));
  word(l, "access_point_arn", none);
  word(l, "acl_required", none);
  if (!whole) return s3_log_end(l);
  s3_log_text(l, "reason", S3_LOG_QUOTED, r->reason);
  word(l, "access_key", r->access_key);
  word(l, "parent_key", r->parent_key);
  return s3_log_end(l);
}
