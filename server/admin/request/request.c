/* request.c: see request.h. */
#include "server/admin/request/request.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "server/http/query.h"
#include "server/xml/write.h"

void admin_answer_json(struct http_request *req, int status, json_t *doc) {
  char *text = doc ? json_dumps(doc, JSON_INDENT(1) | JSON_SORT_KEYS) : NULL;
  json_decref(doc);
  if (!text) {
    http_respond(req, 503, (struct slice){NULL, 0});
    return;
  }
  http_header_add(req, "Content-Type", "application/json");
  http_respond(req, status, slice_str(text));
  free(text);
}

void admin_answer_words(struct http_request *req, int status, const char *words) {
  admin_answer_json(req, status, json_pack("{s:s}", status < 400 ? "status" : "error", words));
}

json_t *admin_text(const char *text) {
  struct byte_writer utf8 = {.max = ADMIN_TEXT_BYTES_MAX};
  put_text_utf8(&utf8, text);
  json_t *string = json_stringn(utf8.data ? (const char *)utf8.data : "", utf8.len);
  byte_writer_free(&utf8);
  return string;
}

json_t *admin_words(const char *fmt, ...) {
  char text[4 * CONFIG_PATH_BYTES_MAX];
  va_list args;
  va_start(args, fmt);
  vsnprintf(text, sizeof text, fmt, args);
  va_end(args);
  return admin_text(text);
}

int admin_param(const struct http_request *req, const char *name, uint8_t *out, size_t cap,
                size_t *ret_len) {
  struct slice left = req->query, found, value;
  while (http_query_next(&left, &found, &value)) {
    if (!value.data || !slice_eq(found, slice_str(name))) continue;
    int len = http_percent_decode(value, out, cap - 1);
    if (len < 0) return len;
    out[len] = 0;
    *ret_len = (size_t)len;
    return 0;
  }
  return ERR_NOT_FOUND;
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
