/* sigv2.c: see sigv2.h. */
#include "server/access/sigv2.h"

#include <stdlib.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/util/decimal.h"
#include "server/http/query.h"

#define SIGNED_NAMES_MAX 128 /* different signed parameters in one query */

/* The query parameters that are signed although they select no route. */
static const char *const modifiers[] = {"defaultObjectAcl",
                                        "partNumber",
                                        "response-cache-control",
                                        "response-content-disposition",
                                        "response-content-encoding",
                                        "response-content-language",
                                        "response-content-type",
                                        "response-expires",
                                        "select-type",
                                        "storageClass",
                                        "versionId"};

static enum sigv4_fault fault(struct sigv2 *a, enum sigv4_fault what, const char *words) {
  a->words = words;
  return what;
}

static struct slice header_find(const struct sigv4_request *r, const char *name) {
  return http_headers_find(r->headers, r->header_count, name);
}

enum sigv4_fault sigv2_parse_header(const struct sigv4_request *r, struct slice credentials,
                                    sigv2_sub_resource_fn sub_resource, struct sigv2 *a) {
  a->presigned = false;
  a->words = nullptr;
  a->sub_resource = sub_resource;
  size_t colon = credentials.len;
  while (colon > 0 && credentials.data[colon - 1] != ':') colon--;
  if (colon < 2)
    return fault(a, SIGV4_MALFORMED, "The header must be of the form AWS KEY:SIGNATURE.");
  a->access_key = slice_of(credentials.data, colon - 1);
  struct slice text = slice_of(credentials.data + colon, credentials.len - colon);
  if (base64_decode(text, a->signature, SHA1_LEN) != SHA1_LEN)
    return fault(a, SIGV4_MALFORMED, "The signature is not the base64 of 20 bytes.");
  struct slice amz_date = header_find(r, "x-amz-date"), date = header_find(r, "date");
  struct slice used = amz_date.data ? amz_date : date;
  a->date = amz_date.data ? SLICE_LIT("") : date;
  if (!used.data ||
      (http_date_parse(used, &a->wall_ms) < 0 && sigv4_timestamp_parse(used, &a->wall_ms) < 0) ||
      a->wall_ms == 0)
    return fault(a, SIGV4_NO_DATE, "A valid Date or x-amz-date header is required.");
  return SIGV4_OK;
}

static struct slice query_field(const struct sigv4_request *r, struct sigv2 *a, size_t *used,
                                const char *name) {
  return http_query_sole(r->query, name, a->text, sizeof a->text, used);
}

enum sigv4_fault sigv2_parse_query(const struct sigv4_request *r,
                                   sigv2_sub_resource_fn sub_resource, struct sigv2 *a) {
  size_t used = 0;
  uint64_t seconds = 0;
  a->presigned = true;
  a->words = nullptr;
  a->sub_resource = sub_resource;
  a->access_key = query_field(r, a, &used, "AWSAccessKeyId");
  a->date = query_field(r, a, &used, "Expires");
  struct slice signature = query_field(r, a, &used, "Signature");
  if (!a->access_key.data || !a->date.data || !signature.data)
    return fault(a, SIGV4_MALFORMED,
                 "Query-string authentication requires the Signature, Expires and AWSAccessKeyId "
                 "parameters");
  /* A plus that the client left bare means itself: base64 has it, a blank it has not. */
  if (base64_decode(signature, a->signature, SHA1_LEN) != SHA1_LEN)
    return fault(a, SIGV4_MALFORMED, "The signature is not the base64 of 20 bytes.");
  if (a->date.len > 15 || !parse_decimal(a->date, &seconds))
    return fault(a, SIGV4_MALFORMED, "Expires is not a number of seconds since 1970.");
  a->wall_ms = seconds * 1000;
  return SIGV4_OK;
}

enum sigv4_fault sigv2_time(struct sigv2 *a, uint64_t now) {
  if (a->presigned) {
    if (a->wall_ms <= now) return fault(a, SIGV4_EXPIRED, "Request has expired");
    return SIGV4_OK;
  }
  uint64_t apart = a->wall_ms > now ? a->wall_ms - now : now - a->wall_ms;
  if (apart > SIGV4_SKEW_MS)
    return fault(a, SIGV4_SKEWED,
                 "The difference between the request time and the server's time is too large.");
  return SIGV4_OK;
}

static int header_cmp(const void *a, const void *b) {
  const struct http_header *x = *(const struct http_header *const *)a;
  const struct http_header *y = *(const struct http_header *const *)b;
  int c = slice_cmp(x->name, y->name);
  return c != 0 ? c : (x > y) - (x < y); /* repeated ones in the order in which they came */
}

/* CloudFront adds x-amz-cf-id on the way, so the maker of a URL cannot have signed it. */
static bool is_signed(const struct sigv2 *a, struct slice name) {
  if (a->presigned && slice_eq(name, SLICE_LIT("x-amz-cf-id"))) return false;
  return sigv4_must_sign(name);
}

static void put_amz_headers(struct byte_writer *w, const struct sigv4_request *r,
                            const struct sigv2 *a) {
  const struct http_header *found[HTTP_HEADERS_MAX];
  unsigned count = 0;
  for (unsigned i = 0; i < r->header_count && count < HTTP_HEADERS_MAX; i++)
    if (is_signed(a, r->headers[i].name)) found[count++] = &r->headers[i];
  if (count > 1) qsort(found, count, sizeof(const struct http_header *), header_cmp);
  for (unsigned i = 0; i < count; i++) {
    bool again = i > 0 && slice_eq(found[i]->name, found[i - 1]->name);
    if (again) {
      w->len--; /* the line goes on */
      put_u8(w, ',');
    } else {
      put_bytes(w, found[i]->name);
      put_u8(w, ':');
    }
    put_bytes(w, found[i]->value);
    put_u8(w, '\n');
    if (w->failed) return;
  }
}

/* Returns the decoded name as a static string if the signature covers it, else NULL. */
static const char *signed_name(const struct sigv2 *a, struct slice raw) {
  uint8_t decoded[HTTP_QUERY_NAME_BYTES_MAX];
  int len = http_query_decode(raw, decoded, sizeof decoded);
  if (len < 0) return nullptr;
  struct slice name = slice_of(decoded, (size_t)len);
  for (size_t i = 0; i < ARRAY_LEN(modifiers); i++)
    if (slice_eq(name, slice_str(modifiers[i]))) return modifiers[i];
  return a->sub_resource(name);
}

/* Collects the signed names of a query in byte order, each once. Returns their number. */
static int signed_names(const struct sigv2 *a, struct slice query,
                        const char *names[SIGNED_NAMES_MAX]) {
  struct slice raw, value;
  int count = 0;
  while (http_query_next(&query, &raw, &value)) {
    const char *name = signed_name(a, raw);
    if (!name) continue;
    int at = 0;
    while (at < count && strcmp(names[at], name) < 0) at++;
    if (at < count && strcmp(names[at], name) == 0) continue;
    if (count == SIGNED_NAMES_MAX) return ERR_TOO_LARGE;
    for (int i = count++; i > at; i--) names[i] = names[i - 1];
    names[at] = name;
  }
  return count;
}

/* "?a&b=decoded", only what belongs to the resource. */
static bool put_resources(struct byte_writer *w, const struct sigv4_request *r,
                          const struct sigv2 *a) {
  const char *names[SIGNED_NAMES_MAX];
  int name_count = signed_names(a, r->query, names);
  if (name_count < 0) return false;
  for (int i = 0; i < name_count; i++) {
    unsigned count;
    struct slice raw = http_query_find(r->query, names[i], &count);
    if (count > 1) return false;
    put_u8(w, i == 0 ? '?' : '&');
    put_bytes(w, slice_str(names[i]));
    if (!raw.data || raw.len == 0) continue;
    _cleanup_free_ uint8_t *decoded = malloc(raw.len);
    int len = decoded ? http_query_decode(raw, decoded, raw.len) : ERR_TOO_LARGE;
    if (len < 0) return false;
    put_u8(w, '=');
    put_bytes(w, slice_of(decoded, (size_t)len));
  }
  return true;
}

bool sigv2_string_to_sign(const struct sigv4_request *r, const struct sigv2 *a, struct slice bucket,
                          struct byte_writer *w) {
  put_bytes(w, r->method);
  put_u8(w, '\n');
  put_bytes(w, header_find(r, "content-md5"));
  put_u8(w, '\n');
  put_bytes(w, header_find(r, "content-type"));
  put_u8(w, '\n');
  put_bytes(w, a->date);
  put_u8(w, '\n');
  put_amz_headers(w, r, a);
  if (bucket.data) {
    put_u8(w, '/');
    put_bytes(w, bucket);
  }
  put_bytes(w, r->path);
  return put_resources(w, r, a) && !w->failed;
}

static bool signed_as(const struct sigv4_request *r, const struct sigv2 *a, struct slice bucket,
                      struct slice secret) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = SIGV4_CANONICAL_BYTES_MAX};
  uint8_t made[SHA1_LEN] = {0};
  bool ok = sigv2_string_to_sign(r, a, bucket, &w);
  if (ok) hmac_sha1(secret, slice_of(w.data, w.len), made);
  return digest_equal(made, a->signature, SHA1_LEN) && ok;
}

bool sigv2_verify(const struct sigv4_request *r, const struct sigv2 *a, struct slice bucket,
                  struct slice secret) {
  if (signed_as(r, a, bucket, secret)) return true;
  /* botocore signs "/bucket/" for a bucket in the path and then asks for "/bucket". Its versions of
   * 2022 sign "/bucket?cors" as the path of a sub-resource. */
  uint8_t path[SIGV2_BUCKET_PATH_BYTES_MAX];
  size_t len = r->path.len;
  if (bucket.data || len < 2 || len + 1 + r->query.len > sizeof path ||
      memchr(r->path.data + 1, '/', len - 1))
    return false;
  memcpy(path, r->path.data, len);
  path[len] = '/';
  struct sigv4_request again = *r;
  again.path = slice_of(path, len + 1);
  if (signed_as(&again, a, bucket, secret)) return true;
  if (r->query.len == 0) return false;
  path[len] = '?';
  memcpy(path + len + 1, r->query.data, r->query.len);
  again.path = slice_of(path, len + 1 + r->query.len);
  return signed_as(&again, a, bucket, secret);
}
