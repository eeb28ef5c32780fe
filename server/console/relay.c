/* relay.c: hands a request of the console to S3, and makes the answer harmless.
 *
 * The path ends in "!" and the type that the page wants to show. That ending also keeps a browser
 * from resolving the keys "." and "..". The table below alone decides the answer's type, so stored
 * bytes never become a page, a script or a style of the console's origin. */
#include "server/console/op.h"
#include "server/http/token.h"
#include "server/s3/dispatch.h"

#define INERT "default-src 'none'; frame-ancestors 'self'"
#define SANDBOX INERT "; sandbox"

static const struct shown {
  const char *name, *type, *policy;
} types[] = {
    {"", "application/octet-stream", SANDBOX},
    {"png", "image/png", SANDBOX},
    {"jpeg", "image/jpeg", SANDBOX},
    {"gif", "image/gif", SANDBOX},
    {"webp", "image/webp", SANDBOX},
    {"avif", "image/avif", SANDBOX},
    {"mp4", "video/mp4", SANDBOX},
    {"webm", "video/webm", SANDBOX},
    {"pdf", "application/pdf", INERT}, /* Browsers do not start their viewer in a sandbox. */
};

/* A browser acts on no header of an object or a bucket except these. */
static bool relay_passes(struct slice line) {
  static const char *const starts[] = {
      "x-amz-", "etag:", "last-modified:", "content-range:", "accept-ranges:", "retry-after:"};
  for (size_t i = 0; i < ARRAY_LEN(starts); i++)
    if (http_slice_is(slice_of(line.data, MIN(line.len, strlen(starts[i]))), starts[i]))
      return true;
  return false;
}

static void relay_review(struct http_request *req, const void *arg) {
  const struct shown *shown = arg;
  struct byte_writer sent = req->out;
  req->out = (struct byte_writer){.failed = sent.failed};
  http_header_add(req, "Content-Type", shown->type);
  http_header_add(req, "Content-Disposition", shown->name[0] ? "inline" : "attachment");
  http_header_add(req, "Content-Security-Policy", shown->policy);
  http_header_add(req, "X-Content-Type-Options", "nosniff");
  http_header_add(req, "Cross-Origin-Resource-Policy", "same-origin");
  http_header_add(req, "Referrer-Policy", "no-referrer");
  http_header_add(req, "Cache-Control", "no-store");
  for (size_t at = 0, end = 0; end < sent.len; end++) {
    if (sent.data[end] != '\n') continue;
    const struct slice line = slice_of(sent.data + at, end + 1 - at);
    if (!relay_passes(line)) put_bytes(&req->out, SLICE_LIT("X-Stored-"));
    put_bytes(&req->out, line);
    at = end + 1;
  }
  byte_writer_free(&sent);
}

/* The page sends an empty Cache-Control where the browser would add one that an object then
 * keeps. */
static void cache_control_drop(struct http_request *req) {
  unsigned kept = 0;
  for (unsigned i = 0; i < req->header_count; i++)
    if (req->headers[i].value.len || !http_slice_is(req->headers[i].name, "cache-control"))
      req->headers[kept++] = req->headers[i];
  req->header_count = kept;
}

struct admin_reply console_relay(struct console *c, struct http_request *req,
                                 struct s3_identity *key) {
  const uint8_t *mark = memrchr(req->path.data, '!', req->path.len);
  for (size_t i = 0; mark && i < ARRAY_LEN(types); i++) {
    const size_t len = (size_t)(mark - req->path.data);
    if (!slice_eq(slice_of(mark + 1, req->path.len - len - 1), slice_str(types[i].name))) continue;
    req->path.len = len;
    req->out.len = 0; /* The review must find S3's headers alone. */
    req->review = relay_review;
    req->review_arg = &types[i];
    cache_control_drop(req);
    s3_handle_as(&c->worker->s3, req, key);
    return ADMIN_ANSWERED;
  }
  return admin_message(400, "the console does not show that type");
}
