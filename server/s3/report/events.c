/* events.c: see events.h. Fields that may be long stand last, because a long line is cut. */
#include "server/s3/report/events.h"

#include <inttypes.h>
#include <stdio.h>

#define NUMBER_BYTES 24
#define FIELDS_MAX 16
#define DRIVES_TEXT_BYTES 400
#define HEADERS_TEXT_BYTES (16u << 10)
#define UNKNOWN_KEY_BYTES_SHOWN 4u /* People swap the key and its secret. */

/* A line about one request, and the texts that its fields point to. */
struct request_line {
  struct log_event event;
  struct log_field fields[FIELDS_MAX];
  char ip[IP_TEXT_BYTES], status[NUMBER_BYTES];
};

static void line_add(struct request_line *l, const char *name, struct slice value) {
  if (l->event.field_count < FIELDS_MAX)
    l->fields[l->event.field_count++] = (struct log_field){name, value};
}

static const struct s3_identity *signer_of(const struct s3_op *op) {
  return op->log.signed_in ? op->identity : nullptr;
}

static void line_begin(struct request_line *l, enum log_level level, const char *message,
                       const struct s3_outcome *o) {
  const struct s3_identity *signer = signer_of(o->op);
  l->event = (struct log_event){level, "s3", message, l->fields, 0};
  snprintf(l->status, sizeof l->status, "%d", o->status);
  line_add(l, "request", slice_str(o->req->id));
  line_add(l, "operation", slice_str(o->op->route ? o->op->route->name : nullptr));
  line_add(l, "status", slice_str(l->status));
  line_add(l, "code", slice_str(o->error_code));
  line_add(l, "user", slice_str(signer ? signer->principal->name : nullptr));
  line_add(l, "access_key", slice_str(signer ? signer->access_key : nullptr));
  line_add(l, "from", slice_str(ip_format(&o->req->origin.ip, l->ip)));
  line_add(l, "bucket", slice_str(o->op->bucket_name));
}

/* Returns whether a line may be logged. If some were skipped before it, it writes their number. */
static bool budget_take(struct s3_budget *b, unsigned max, char skipped[NUMBER_BYTES]) {
  uint64_t now_ms = s3_op_clock_ns() / 1000000;
  if (now_ms - b->since_ms >= S3_EVENTS_WINDOW_MS) {
    b->since_ms = now_ms;
    b->spent = 0;
  }
  if (b->spent == max) {
    b->skipped++;
    return false;
  }
  if (b->skipped) snprintf(skipped, NUMBER_BYTES, "%" PRIu64, b->skipped);
  b->skipped = 0;
  b->spent++;
  return true;
}

/* ---- errors ---- */

void s3_events_sign_in(struct s3_events *e, const char *what, const struct http_request *req,
                       struct slice access_key, bool known, const char *reason) {
  char ip[IP_TEXT_BYTES], skipped[NUMBER_BYTES] = "";
  STAT_ADD(e->sign_ins_failed, 1);
  if (!budget_take(&e->sign_ins, S3_EVENTS_SIGN_INS_MAX, skipped)) return;
  if (!known) access_key.len = MIN(access_key.len, (size_t)UNKNOWN_KEY_BYTES_SHOWN);
  const struct log_field fields[] = {{"request", slice_str(req->id)},
                                     {"from", slice_str(ip_format(&req->origin.ip, ip))},
                                     {known ? "access_key" : "access_key_start", access_key},
                                     {"reason", slice_str(reason)},
                                     {"skipped", slice_str(skipped)}};
  log_write(&(struct log_event){LOG_WARN, what, "sign-in failed", fields, ARRAY_LEN(fields)});
}

static bool drive_is_away(const struct object_layer *o, unsigned d) {
  return !o->peers[d]->up || o->peers[d]->suspect;
}

static bool drive_is_full(const struct object_layer *o, unsigned d) {
  return o->full_ms[d] != 0;
}

static struct slice drives_text(const struct object_layer *o,
                                bool (*named)(const struct object_layer *o, unsigned d),
                                char out[DRIVES_TEXT_BYTES]) {
  size_t len = 0;
  out[0] = 0;
  for (unsigned d = 0; d < o->map->drive_count && len < DRIVES_TEXT_BYTES; d++) {
    if (o->map->drives[d].gone || !named(o, d)) continue;
    len += (size_t)snprintf(out + len, DRIVES_TEXT_BYTES - len, "%s%s", len ? "," : "",
                            o->map->drives[d].name);
  }
  return slice_str(out);
}

/* An answer that began with a 2xx can still fail: a GET, a slow copy, a key of DeleteObjects. */
static bool broke_late(const struct s3_outcome *o) {
  int cause = o->op->log.cause;
  return o->status < 300 && cause < 0 && s3_error_status(s3_error_of(cause, false)) >= 500;
}

void s3_events_error(struct s3_events *e, const struct s3_outcome *o) {
  const struct s3_op *op = o->op;
  char away[DRIVES_TEXT_BYTES], full[DRIVES_TEXT_BYTES], skipped[NUMBER_BYTES] = "";
  struct request_line l;
  if (op->log.sign_in_failed && o->status < 500) {
    s3_events_sign_in(e, "s3", o->req, op->auth.access_key, op->identity != nullptr, o->error_code);
    return;
  }
  bool late = broke_late(o), failed = late || o->status >= 500;
  bool at_will = o->status == 501 || op->log.throttled || !op->req;
  if (late) STAT_ADD(e->answers_broken, 1);
  if (!failed && (o->status < 400 || !log_wants(LOG_DEBUG))) return;
  if (failed && at_will && !budget_take(&e->refusals, S3_EVENTS_REFUSALS_MAX, skipped)) return;
  if (failed)
    line_begin(&l, at_will ? LOG_WARN : LOG_ERROR, "request failed", o);
  else
    line_begin(&l, LOG_DEBUG, "request refused", o);
  line_add(&l, "cause", slice_str(op->log.cause ? err_words(op->log.cause) : o->words));
  if (failed && !at_will) {
    line_add(&l, "drives_away", drives_text(o->s3->objects, drive_is_away, away));
    line_add(&l, "drives_full", drives_text(o->s3->objects, drive_is_full, full));
  }
  line_add(&l, "skipped", slice_str(skipped));
  line_add(&l, "key", op->key);
  log_write(&l.event);
}

/* ---- the audit ---- */

static bool changes_rules(const struct s3_op *op) {
  static const char *const names[] = {"CreateBucket", "DeleteBucket",       "PutBucketVersioning",
                                      "PutObjectAcl", "PutObjectRetention", "PutObjectLegalHold"};
  for (size_t i = 0; i < ARRAY_LEN(names); i++)
    if (strcmp(op->route->name, names[i]) == 0) return true;
  return op->route->setting != nullptr;
}

/* Writes the headers that grant a right, or set or bypass a lock. */
static void audit_headers(const struct http_request *req, struct byte_writer *w) {
  static const char *const starts[] = {"x-amz-acl",     "x-amz-grant-",
                                       "x-amz-object-", "x-amz-bucket-object-lock-",
                                       "x-amz-bypass-", "x-kofn-import-"};
  for (unsigned h = 0; h < req->header_count; h++) {
    for (size_t i = 0; i < ARRAY_LEN(starts); i++) {
      if (!slice_starts_with(req->headers[h].name, slice_str(starts[i]))) continue;
      if (w->len) put_bytes(w, SLICE_LIT("; "));
      put_bytes(w, req->headers[h].name);
      put_bytes(w, SLICE_LIT(": "));
      put_bytes(w, req->headers[h].value);
    }
  }
}

/* Such requests can be a bucket's whole traffic, so only the audit file gets them. */
static bool touches_rights(const struct s3_op *op) {
  if (op->import.on) return !op->log.authorized || strcmp(op->route->name, "UploadPart") != 0;
  return op->log.acl.len > 0 || http_header_find(op->req, "x-amz-bypass-governance-retention").data;
}

/* A catalog may ask for a key for each query, so only the audit file gets these too. */
static void audit_issue(struct s3_logs *logs, const struct s3_outcome *o) {
  struct request_line l;
  line_begin(&l, LOG_AUDIT, "issued a temporary key", o);
  line_add(&l, "issued_key", o->op->log.issued_key);
  line_add(&l, "issued_to", o->op->log.issued_to);
  s3_logs_audit(logs, &l.event);
}

void s3_events_audit(struct s3_logs *logs, const struct s3_outcome *o) {
  const struct s3_op *op = o->op;
  if (!op->route) return;
  if (logs->audit && op->log.issued_key.data) audit_issue(logs, o);
  bool rules = changes_rules(op), done = o->status < 300 && !o->error_code;
  if (!rules && !(logs->audit && touches_rights(op))) return;
  /* A write that fails on the drives, or whose client has left, may still take effect. */
  bool open = op->log.authorized && o->status >= 499 && o->status != 501;
  bool denied = o->status == 403 && signer_of(op);
  if (!done && !open && !denied) return;
  _cleanup_(byte_writer_free) struct byte_writer headers = {.max = HEADERS_TEXT_BYTES};
  struct request_line l;
  audit_headers(o->req, &headers);
  line_begin(&l, LOG_AUDIT, done ? "changed" : denied ? "denied" : "perhaps changed", o);
  line_add(&l, "key", op->key);
  const struct slice version = s3_param(op, "versionId");
  line_add(&l, "version", version.data ? version : op->import.version.id);
  line_add(&l, "acl", op->log.acl);
  line_add(&l, "headers", slice_of(headers.data, headers.len));
  line_add(&l, "document", op->whole_body.verified);
  if (rules) log_write(&l.event);
  s3_logs_audit(logs, &l.event);
}
