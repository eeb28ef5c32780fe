/* inner.c: see inner.h. out.c has the other half, where an answer is turned aside. */
#include "server/http/inner.h"

#include <errno.h>
#include <stdlib.h>

#include "server/http/conn.h"

#define INNER_BODY_BYTES_MAX (16u << 20)

static void inner_write(struct sink *sink, const struct slice *slices, unsigned count, sink_cb cb,
                        void *arg) {
  struct http_exchange *ex = http_exchange_of(container_of(sink, struct http_request, sink));
  for (unsigned i = 0; i < count; i++) ex->sent_out += slices[i].len;
  ex->inner->write(ex->inner, slices, count, cb, arg);
}

int http_inner_open(struct http_inner *inner, const struct http_request *outer,
                    struct slice target) {
  static const char *const inherited[] = {"cookie", "host", "user-agent"};
  static const struct sink_ops sink_ops = {.write = inner_write};
  struct http_exchange *ex = calloc(1, sizeof *ex + target.len);
  if (!ex) return -ENOMEM;
  struct http_request *req = &ex->req;
  const uint8_t *copy = memcpy(ex + 1, target.data, target.len);
  const uint8_t *mark = memchr(copy, '?', target.len);
  ex->inner = inner;
  req->started_ms = http_server_now(outer->conn->server);
  req->method = HTTP_M_GET;
  req->method_name = SLICE_LIT("GET");
  req->target = slice_of(copy, target.len);
  req->path = slice_of(copy, mark ? (size_t)(mark - copy) : target.len);
  if (mark) req->query = slice_of(mark + 1, target.len - req->path.len - 1);
  req->sink.ops = &sink_ops;
  inner->req = req;
  inner->status = 0;
  inner->body = (struct byte_writer){.max = INNER_BODY_BYTES_MAX};
  ex->tls_cipher = http_exchange_of(outer)->tls_cipher;
  req->conn = outer->conn;
  req->origin = outer->origin;
  memcpy(req->id, outer->id, sizeof req->id);
  for (size_t i = 0; i < ARRAY_LEN(inherited); i++) {
    const struct http_header header = {slice_str(inherited[i]),
                                       http_header_find(outer, inherited[i])};
    if (header.value.data) req->headers[req->header_count++] = header;
  }
  return 0;
}

struct slice http_inner_header(const struct http_inner *inner, const char *name) {
  const struct byte_writer *out = &inner->req->out;
  const size_t len = strlen(name);
  for (size_t at = 0, end = 0; end < out->len; end++) {
    if (out->data[end] != '\r') continue;
    const struct slice line = slice_of(out->data + at, end - at);
    if (slice_starts_with(line, slice_str(name)) && line.len >= len + 2 && line.data[len] == ':')
      return slice_of(line.data + len + 2, line.len - len - 2);
    at = end + 2;
  }
  return (struct slice){nullptr, 0};
}

void http_inner_cancel(struct http_inner *inner) {
  if (inner->req && inner->req->gone) inner->req->gone(inner->req);
}

void http_inner_close(struct http_inner *inner) {
  if (!inner->req) return;
  byte_writer_free(&inner->req->out);
  byte_writer_free(&inner->body);
  free(http_exchange_of(inner->req));
  inner->req = nullptr;
}
