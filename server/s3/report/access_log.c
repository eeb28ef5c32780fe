/* access_log.c: see access_log.h. */
#include "server/s3/report/access_log.h"

#include <ctype.h>
#include <stdio.h>

#define OPERATION_BYTES 96
#define LINE_BYTES_USUAL 1024

struct entry {
  struct s3_log_line *line;
  const struct s3 *s3;
  const struct http_request *req;
  const struct s3_op *op;
  const struct s3_log_subject *subject; /* NULL: the line is about the request itself */
  struct http_facts facts;
  const char *error_code;
  uint64_t total_ms;
};

static void word(struct entry *e, const char *name, const char *value) {
  s3_log_text(e->line, name, S3_LOG_WORD, slice_str(value ? value : ""));
}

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
static void entry_operation(struct entry *e) {
  const struct s3_route *route = e->op->route;
  char text[OPERATION_BYTES] = "";
  if (route) {
    struct slice method = strstr(route->name, "Copy") ? SLICE_LIT("COPY") : e->req->method_name;
    snprintf(text, sizeof text, "REST.%.*s.%s", (int)method.len, (const char *)method.data,
             resource_of(route));
    for (char *c = text; *c; c++) *c = (char)(*c == '-' ? '_' : toupper((unsigned char)*c));
  }
  word(e, "operation", e->req->method == HTTP_M_OPTIONS ? "REST.OPTIONS.PREFLIGHT" : text);
}

static void entry_request(struct entry *e) {
  const struct s3_op *op = e->op;
  const struct http_request *req = e->req;
  char ip[IP_TEXT_BYTES];
  word(e, "bucket_owner", e->subject ? e->subject->bucket->owner : op->bucket.owner);
  word(e, "bucket", e->subject ? e->subject->bucket->name : op->bucket_name);
  s3_log_time(e->line, "time", env_wall_ms(e->s3->objects->env) - e->total_ms);
  word(e, "remote_ip", ip_format(&req->origin.ip, ip));
  word(e, "requester", op->log.signed_in && op->identity ? op->identity->principal->name : nullptr);
  word(e, "request_id", req->id);
  if (e->subject) {
    word(e, "operation", e->subject->operation);
    s3_log_text(e->line, "key", S3_LOG_WORD, e->subject->key);
    s3_log_text(e->line, "request_uri", S3_LOG_QUOTED, (struct slice){nullptr, 0});
    return;
  }
  entry_operation(e);
  s3_log_text(e->line, "key", S3_LOG_WORD, op->key);
  s3_log_request(e->line, "request_uri", req->method_name, req->path, req->query,
                 e->facts.protocol);
}

static void entry_answer(struct entry *e) {
  const struct http_facts *f = &e->facts;
  const struct s3_log_subject *s = e->subject;
  bool has_size = s ? s->has_size : e->op->log.has_size;
  uint64_t size = s ? s->size : e->op->log.size;
  bool has_body = !s && f->body_bytes > 0 && e->req->method != HTTP_M_HEAD && f->status != 304;
  s3_log_number(e->line, "http_status", (uint64_t)f->status);
  word(e, "error_code", e->error_code);
  s3_log_number(e->line, "bytes_sent", has_body ? f->body_bytes : S3_LOG_NO_NUMBER);
  s3_log_number(e->line, "object_size", has_size ? size : S3_LOG_NO_NUMBER);
  s3_log_number(e->line, "total_time", e->total_ms);
  s3_log_number(e->line, "turn_around_time", s ? S3_LOG_NO_NUMBER : f->turn_around_ms);
}

static void entry_client(struct entry *e) {
  static const char *const signatures[] = {
      [S3_SCHEME_BASIC] = "Basic", [S3_SCHEME_V4] = "SigV4", [S3_SCHEME_V2] = "SigV2"};
  const struct http_request *req = e->req;
  enum s3_scheme form = e->op->log.form_scheme, scheme = form ? form : e->op->auth.scheme;
  char tls[16] = "";
  const struct slice version = s3_param(e->op, "versionId");
  const char *place = scheme ? "QueryString" : nullptr;
  const bool presigned = (scheme == S3_SCHEME_V4 && e->op->auth.v4.presigned) ||
                         (scheme == S3_SCHEME_V2 && e->op->auth.v2.presigned);
  if (!presigned && http_header_find(req, "authorization").data) place = "AuthHeader";
  if (form) place = "HtmlForm";
  if (req->origin.tls_version) snprintf(tls, sizeof tls, "TLSv1.%d", req->origin.tls_version % 10);
  s3_log_url(e->line, "referer", http_header_find(req, "referer"));
  s3_log_text(e->line, "user_agent", S3_LOG_QUOTED, http_header_find(req, "user-agent"));
  s3_log_text(e->line, "version_id", S3_LOG_WORD,
              e->subject     ? e->subject->version
              : version.data ? version
                             : e->op->import.version.id);
  word(e, "host_id", e->s3->objects->map->hosts[e->s3->objects->map->self].id);
  word(e, "signature_version", signatures[scheme]);
  word(e, "cipher_suite", req->origin.proxied ? nullptr : e->facts.tls_cipher);
  word(e, "authentication_type", place);
  s3_log_text(e->line, "host_header", S3_LOG_WORD, http_header_find(req, "host"));
  word(e, "tls_version", tls);
  word(e, "access_point_arn", nullptr);
  word(e, "acl_required", nullptr);
}

static void line_fill(const struct s3_outcome *o, bool reason, struct s3_log_line *line) {
  struct entry e = {.line = line,
                    .s3 = o->s3,
                    .req = o->req,
                    .op = o->op,
                    .subject = o->subject,
                    .facts = http_facts_of(o->req),
                    .error_code = o->error_code,
                    .total_ms = env_now_ms(o->s3->objects->env) - o->req->started_ms};
  e.facts.status = o->status;
  e.facts.body_bytes = o->body_bytes;
  line->w.max = S3_LOG_LINE_BYTES_MAX;
  byte_writer_reserve(&line->w, LINE_BYTES_USUAL);
  entry_request(&e);
  entry_answer(&e);
  entry_client(&e);
  if (reason && o->status == 403) {
    const char *words = o->words ? o->words : o->error_code;
    s3_log_text(line, "reason", S3_LOG_QUOTED,
                slice_str(o->op->log.reason ? o->op->log.reason : words));
  }
}

struct slice s3_access_line(const struct s3_outcome *o, bool reason, struct s3_log_line *line) {
  line_fill(o, reason, line);
  return s3_log_end(line);
}

struct slice s3_trace_line(const struct s3_outcome *o, struct s3_log_line *line) {
  const struct s3_identity *key = o->op->identity;
  line_fill(o, true, line);
  s3_log_text(line, "access_key", S3_LOG_WORD, slice_str(key ? key->access_key : ""));
  return s3_log_end(line);
}
