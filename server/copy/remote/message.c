/* message.c: the target and the headers of a call, as text. It does no I/O. */
#include "server/copy/remote/transport.h"
#include "server/http/token.h"
#include "server/xml/write.h"

#define QUERY_BYTES_MAX (32u << 10)
#define HEADERS_BYTES_MAX (128u << 10)

const char *remote_method_name(enum remote_method method) {
  static const char *const names[] = {"GET", "HEAD", "PUT", "POST", "DELETE"};
  return names[method];
}

bool remote_headers_next(struct slice *lines, struct slice *ret_name, struct slice *ret_value) {
  const uint8_t *end = lines->len ? memchr(lines->data, '\n', lines->len) : nullptr;
  const uint8_t *colon = end ? memchr(lines->data, ':', (size_t)(end - lines->data)) : nullptr;
  if (!colon) return false;
  *ret_name = slice_of(lines->data, (size_t)(colon - lines->data));
  *ret_value = slice_of(colon + 1, (size_t)(end - colon - 1));
  *lines = slice_of(end + 1, lines->len - (size_t)(end + 1 - lines->data));
  return true;
}

struct slice remote_headers_find(struct slice lines, const char *name) {
  const struct slice wanted = slice_str(name);
  for (struct slice found, value; remote_headers_next(&lines, &found, &value);)
    if (slice_eq(found, wanted)) return value;
  return (struct slice){nullptr, 0};
}

/* A store's text ends up in headers to another store, so it must not be able to add a line. */
void remote_headers_add(struct byte_writer *lines, struct slice name, struct slice value) {
  if (!lines->max) lines->max = HEADERS_BYTES_MAX;
  value = http_trim(value);
  uint8_t *to = put_space(lines, name.len + value.len + 2);
  if (!to) return;
  for (size_t i = 0; i < name.len; i++)
    *to++ = http_is_token(name.data[i]) ? http_lower(name.data[i]) : '-';
  *to++ = ':';
  for (size_t i = 0; i < value.len; i++) *to++ = http_is_value(value.data[i]) ? value.data[i] : ' ';
  *to = '\n';
}

void remote_call_header(struct remote_call *call, const char *name, struct slice value) {
  remote_headers_add(&call->headers, slice_str(name), value);
}

struct slice remote_call_answer(const struct remote_call *call, const char *name) {
  return remote_headers_find(slice_of(call->answer_headers.data, call->answer_headers.len), name);
}

void remote_call_param(struct remote_call *call, const char *name, struct slice value) {
  call->query.max = QUERY_BYTES_MAX;
  if (call->query.len) put_u8(&call->query, '&');
  put_bytes(&call->query, slice_str(name));
  put_u8(&call->query, '=');
  put_url(&call->query, value, false);
}

void remote_call_target(const struct remote_call *call, bool with_bucket, struct byte_writer *w) {
  put_u8(w, '/');
  if (with_bucket) put_url(w, call->bucket, false);
  if (with_bucket && call->key.len) put_u8(w, '/');
  put_url(w, call->key, true);
  if (call->query.len == 0) return;
  put_u8(w, '?');
  put_bytes(w, slice_of(call->query.data, call->query.len));
}
