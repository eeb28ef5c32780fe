/* cors.c: see cors.h. The rules stay the tree that they were read as. */
#include "server/s3/format/cors.h"

#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/words.h"
#include "server/http/token.h"
#include "server/identity/policy/policy.h"
#include "server/xml/read.h"

#define CORS_HEADERS_ASKED_MAX 64

struct s3_cors {
  struct xml_doc doc;
};

/* At most one '*'. */
static bool one_star(struct slice s) {
  const uint8_t *star = s.len ? memchr(s.data, '*', s.len) : nullptr;
  if (!star) return s.len > 0;
  size_t rest = (size_t)(s.data + s.len - star - 1);
  return !memchr(star + 1, '*', rest);
}

static bool header_text(struct slice s) {
  for (size_t i = 0; i < s.len; i++)
    if (!http_is_value(s.data[i])) return false;
  return s.len > 0;
}

static int rule_check(const struct xml_node *rule) {
  unsigned origins = 0, verbs = 0;
  for (const struct xml_node *n = xml_child(rule, nullptr); n; n = xml_next(n, nullptr)) {
    struct slice text = xml_trimmed(n);
    bool fine = false;
    uint64_t seconds;
    if (xml_is(n, "AllowedOrigin")) {
      fine = one_star(text) && header_text(text);
      origins++;
    } else if (xml_is(n, "AllowedMethod")) {
      fine = words_have("GET PUT POST DELETE HEAD", text);
      verbs++;
    } else if (xml_is(n, "AllowedHeader")) {
      fine = one_star(text) && header_text(text);
    } else if (xml_is(n, "ExposeHeader")) {
      fine = header_text(text) && !memchr(text.data, '*', text.len);
    } else if (xml_is(n, "MaxAgeSeconds")) {
      fine = xml_number(text, INT32_MAX, &seconds) == 0;
    } else {
      fine = xml_is(n, "ID") && text.len <= 255;
    }
    if (!fine) return ERR_INVALID;
  }
  return origins && verbs ? 0 : ERR_INVALID;
}

int s3_cors_parse(struct slice xml, struct s3_cors **ret_cors) {
  struct s3_cors *cors = calloc(1, sizeof *cors);
  unsigned count = 0;
  if (!cors) return -ENOMEM;
  int err = xml_read_root(xml, S3_CORS_ELEMENTS_MAX, "CORSConfiguration", &cors->doc);
  const struct xml_node *rule = err == 0 ? xml_child(cors->doc.root, nullptr) : nullptr;
  for (; rule && err == 0; rule = xml_next(rule, nullptr), count++)
    err = xml_is(rule, "CORSRule") ? rule_check(rule) : ERR_INVALID;
  if (err == 0 && (count == 0 || count > S3_CORS_RULES_MAX)) err = ERR_INVALID;
  if (err < 0) {
    s3_cors_free(cors);
    return err;
  }
  *ret_cors = cors;
  return 0;
}

void s3_cors_free(struct s3_cors *cors) {
  if (!cors) return;
  xml_doc_free(&cors->doc);
  free(cors);
}

void s3_cors_write(const struct s3_cors *cors, struct byte_writer *w) {
  xml_write_tree(w, cors->doc.root);
}

/* ---- deciding ---- */

static bool lower_like(struct slice pattern, struct slice text) {
  uint8_t a[256], b[256];
  if (pattern.len > sizeof a || text.len > sizeof b) return false;
  for (size_t i = 0; i < pattern.len; i++) a[i] = http_lower(pattern.data[i]);
  for (size_t i = 0; i < text.len; i++) b[i] = http_lower(text.data[i]);
  return policy_like(slice_of(a, pattern.len), slice_of(b, text.len));
}

static const struct xml_node *allowed(const struct xml_node *rule, const char *name,
                                      struct slice text, bool any_case) {
  const struct xml_node *n = xml_child(rule, name);
  for (; n; n = xml_next(n, name)) {
    struct slice pattern = xml_trimmed(n);
    if (any_case ? lower_like(pattern, text) : policy_like(pattern, text)) return n;
  }
  return nullptr;
}

static bool headers_allowed(const struct xml_node *rule, struct slice asked) {
  unsigned count = 0;
  while (asked.len > 0) {
    struct slice name = http_trim(http_cut(&asked, ','));
    if (++count > CORS_HEADERS_ASKED_MAX) return false;
    if (name.len > 0 && !allowed(rule, "AllowedHeader", name, true)) return false;
  }
  return true;
}

static void add_joined(struct http_request *req, const char *header, const struct xml_node *rule,
                       const char *name) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = S3_CORS_BYTES_MAX};
  const struct xml_node *n = xml_child(rule, name);
  for (; n; n = xml_next(n, name)) {
    if (w.len > 0) put_bytes(&w, SLICE_LIT(", "));
    put_bytes(&w, xml_trimmed(n));
  }
  if (w.len > 0 && !w.failed)
    http_header_add_slice(req, slice_str(header), slice_of(w.data, w.len));
}

/* The names that were asked for, as S3 writes them: in lower case, with a comma and a space. */
static void add_asked(struct http_request *req, struct slice asked) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = HTTP_HEAD_BYTES_MAX};
  while (asked.len > 0) {
    struct slice name = http_trim(http_cut(&asked, ','));
    if (name.len > 0 && w.len > 0) put_bytes(&w, SLICE_LIT(", "));
    for (size_t i = 0; i < name.len; i++) put_u8(&w, http_lower(name.data[i]));
  }
  if (w.len > 0 && !w.failed)
    http_header_add_slice(req, SLICE_LIT("Access-Control-Allow-Headers"), slice_of(w.data, w.len));
}

static void add_origin(struct http_request *req, struct slice pattern) {
  bool any = slice_eq(pattern, SLICE_LIT("*"));
  http_header_add_slice(req, SLICE_LIT("Access-Control-Allow-Origin"),
                        any ? SLICE_LIT("*") : http_header_find(req, "origin"));
  if (!any) http_header_add(req, "Access-Control-Allow-Credentials", "true");
}

static void cors_headers(const struct xml_node *rule, const struct xml_node *origin,
                         struct http_request *req, bool preflight) {
  struct slice asked = http_header_find(req, "access-control-request-headers");
  add_origin(req, xml_trimmed(origin));
  add_joined(req, "Access-Control-Allow-Methods", rule, "AllowedMethod");
  if (preflight) add_asked(req, asked);
  add_joined(req, "Access-Control-Expose-Headers", rule, "ExposeHeader");
  struct slice age = xml_child_text(rule, "MaxAgeSeconds");
  if (age.len > 0) http_header_add_slice(req, SLICE_LIT("Access-Control-Max-Age"), age);
}

bool s3_cors_answer(const struct s3_cors *cors, struct http_request *req, bool preflight) {
  struct slice origin = http_header_find(req, "origin");
  struct slice method = http_header_find(req, "access-control-request-method");
  if (req->review == s3_cors_open_answer) req->review = nullptr;
  if (!origin.data) return false;
  if (!method.data) method = req->method_name;
  http_header_add(req, "Vary",
                  "Origin, Access-Control-Request-Headers, Access-Control-Request-Method");
  const struct xml_node *rule = xml_child(cors->doc.root, "CORSRule");
  for (; rule; rule = xml_next(rule, "CORSRule")) {
    const struct xml_node *by = allowed(rule, "AllowedOrigin", origin, false);
    struct slice asked = http_header_find(req, "access-control-request-headers");
    if (!by || !allowed(rule, "AllowedMethod", method, false)) continue;
    if (preflight && !headers_allowed(rule, asked)) continue;
    cors_headers(rule, by, req, preflight);
    return true;
  }
  return false;
}

/* ---- buckets without rules ---- */

/* Returns the first pattern that matches, or an empty slice. */
static struct slice open_pattern(const char *origins, const struct http_request *req) {
  struct slice pattern, origin = {nullptr, 0};
  if (origins) origin = http_header_find(req, "origin");
  while (origin.data && words_next(&origins, &pattern)) {
    if (pattern.data[pattern.len - 1] == '/') pattern.len--; /* as copied from a browser */
    if (lower_like(pattern, origin)) return pattern;
  }
  return (struct slice){nullptr, 0};
}

bool s3_cors_open_to(const char *origins, const struct http_request *req) {
  return open_pattern(origins, req).len > 0;
}

/* As with a rule, "*" does not let a page use what the browser remembers of a sign-in. */
void s3_cors_open_answer(struct http_request *req, const void *origins) {
  const struct slice pattern = open_pattern(origins, req);
  http_header_add(req, "Vary", "Origin, Access-Control-Request-Headers");
  if (pattern.len == 0) return;
  add_origin(req, pattern);
  if (req->method == HTTP_M_OPTIONS) {
    http_header_add(req, "Access-Control-Allow-Methods", "GET, PUT, POST, DELETE, HEAD");
    add_asked(req, http_header_find(req, "access-control-request-headers"));
  } else {
    /* With credentials, a browser takes "*" for a name. */
    http_header_add(req, "Access-Control-Expose-Headers",
                    "ETag, Location, Date, Accept-Ranges, Content-Range, Content-Encoding, "
                    "Content-Disposition, x-amz-request-id, x-amz-version-id, *");
  }
}
