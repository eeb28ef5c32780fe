/* request.c: see request.h. */
#include "server/admin/request/request.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/hex.h"
#include "config/base/invariant.h"
#include "server/http/query.h"
#include "server/xml/write.h"

struct admin_reply admin_json(int status, json_t *doc) {
  return (struct admin_reply){status, doc};
}

struct admin_reply admin_message(int status, const char *fmt, ...) {
  char *text;
  va_list args;
  va_start(args, fmt);
  const int len = vasprintf(&text, fmt, args);
  va_end(args);
  if (len < 0) return admin_json(status, nullptr);
  json_t *string = json_string(text);
  if (!string) string = admin_text(text);
  free(text);
  return admin_json(status, json_pack("{s:o}", status < 400 ? "status" : "error", string));
}

struct admin_reply admin_coded(int status, const char *code, const char *text) {
  return admin_json(status, json_pack("{s:o, s:s}", "error", admin_text(text), "code", code));
}

struct admin_reply admin_error(int status, int err) {
  return admin_message(status, "%s", err_words(err));
}

void admin_send(struct http_request *req, struct admin_reply reply) {
  INVARIANT(reply.status != ADMIN_CONTINUE.status);
  if (reply.status == ADMIN_ANSWERED.status) return;
  _cleanup_free_ char *text = json_dumps(reply.doc, JSON_INDENT(1) | JSON_SORT_KEYS);
  json_decref(reply.doc);
  if (text) http_header_add(req, "Content-Type", "application/json");
  http_respond(req, text ? reply.status : 503, slice_str(text));
}

static void body_read_done(void *arg, int err, size_t len) {
  struct fiber_wait *wait = arg;
  *(size_t *)wait->result = len;
  fiber_done(wait, err);
}

_waits_ int admin_body_read(struct http_request *req, size_t bytes_max, struct slice *body) {
  /* One more byte shows that the body is too long, or else stays NUL. */
  const size_t cap = (req->has_body ? (size_t)MIN(bytes_max, req->body.length) : 0) + 1;
  uint8_t *data = calloc(1, cap);
  if (!data) return -ENOMEM;
  *body = slice_of(data, 0);
  if (!req->has_body) return 0;
  struct fiber_wait wait = FIBER_WAIT(&body->len);
  req->body.ops->read(&req->body, data, cap, body_read_done, &wait);
  const int err = fiber_await(&wait, 0);
  if (err < 0) body->len = cap; /* Any of it may have been written. */
  return err < 0 ? err : body->len == cap ? ERR_TOO_LARGE : 0;
}

void admin_body_free(struct slice *body) {
  if (body->data) explicit_bzero((void *)body->data, body->len);
  free((void *)body->data);
}

json_t *admin_text(const char *text) {
  _cleanup_(byte_writer_free) struct byte_writer utf8 = {.max = ADMIN_TEXT_BYTES_MAX};
  put_text_utf8(&utf8, text);
  return json_stringn(utf8.data ? (const char *)utf8.data : "", utf8.len);
}

json_t *admin_words(const char *fmt, ...) {
  char text[4 * CONFIG_PATH_BYTES_MAX];
  va_list args;
  va_start(args, fmt);
  vsnprintf(text, sizeof text, fmt, args);
  va_end(args);
  return admin_text(text);
}

int admin_param(const struct http_request *req, const char *name, void *out, size_t cap,
                size_t *ret_len) {
  struct slice left = req->query, found, value;
  while (http_query_next(&left, &found, &value)) {
    if (!value.data || !slice_eq(found, slice_str(name))) continue;
    int len = http_percent_decode(value, out, cap - 1);
    if (len < 0) return ERR_INVALID;
    ((char *)out)[len] = 0;
    if (ret_len) *ret_len = (size_t)len;
    return 0;
  }
  return ERR_NOT_FOUND;
}

int admin_param_hex(const struct http_request *req, const char *name, void *out, size_t cap,
                    size_t *ret_len) {
  _cleanup_free_ char *hex = xcalloc(2 * cap + 1, 1);
  size_t len = 0;
  int err = admin_param(req, name, hex, 2 * cap + 1, &len);
  if (err == 0) err = hex_decode(slice_of(hex, len), out, len / 2);
  if (err == 0) *ret_len = len / 2;
  return err;
}

int admin_param_text(const struct http_request *req, const char *name, char *out, size_t cap) {
  size_t len = 0;
  int err = admin_param(req, name, out, cap, &len);
  if (err == 0 && strlen(out) != len) err = ERR_INVALID;
  if (err < 0) out[0] = 0;
  return err;
}

bool admin_param_is_true(const struct http_request *req, const char *name) {
  char value[8];
  return admin_param_text(req, name, value, sizeof value) == 0 && strcmp(value, "true") == 0;
}

void admin_audit(struct worker *w, const struct http_request *req, const char *message,
                 const struct admin_change *change) {
  char ip[IP_TEXT_BYTES];
  const struct log_field fields[] = {{"request", slice_str(req->id)},
                                     {"operation", slice_str(change->operation)},
                                     {"caller", slice_str(req->caller)},
                                     {"from", slice_str(ip_format(&req->origin.ip, ip))},
                                     {"subject", change->subject},
                                     {"of_user", slice_str(change->of_user)},
                                     {"document", slice_str(change->document)}};
  const struct log_event e = {LOG_AUDIT, "admin", message, fields, ARRAY_LEN(fields)};
  log_write(&e);
  s3_logs_audit(&w->host->logs, &e);
}
