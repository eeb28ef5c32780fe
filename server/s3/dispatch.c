/* dispatch.c: from an HTTP request to its handler (the table is routes.c). */
#include "server/s3/dispatch.h"

#include <stdlib.h>

#include "config/config.h"
#include "server/http/token.h"
#include "server/s3/authorize/authorize.h"
#include "server/s3/bucket/handlers.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/format/cors.h"
#include "server/s3/format/empty_headers.h"
#include "server/s3/key/keys.h"
#include "server/s3/key_wait.h"
#include "server/s3/lenient.h"
#include "server/s3/meta/import.h"
#include "server/s3/request/answer.h"
#include "server/s3/request/limits.h"
#include "server/s3/request/op.h"
#include "server/s3/request/outcome.h"
#include "server/s3/request/virtual_host.h"
#include "server/s3/routes.h"
#include "server/s3/sts/sts.h"
#include "server/s3/understood.h"
#include "storage/object/bucket/move.h"

static enum s3_error route_key(struct s3_op *op, struct slice raw) {
  int len = http_percent_decode(raw, op->key_bytes, sizeof op->key_bytes);
  if (len == ERR_TOO_LARGE) return S3E_KEY_TOO_LONG;
  if (len < 0) return S3E_INVALID_URI;
  op->key = slice_of(op->key_bytes, (size_t)len);
  /* Keys are bytes to us; but a drive's index ends a key with a zero
   * (docs/internals/protocol.md 3). */
  return memchr(op->key_bytes, 0, (size_t)len) ? S3E_INVALID_URI : S3E_NONE;
}

/* Sets bucket_name and key from the path. */
static enum s3_error route_path(struct s3_op *op) {
  struct slice path = op->req->path;
  if (path.len == 0 || path.data[0] != '/') return S3E_INVALID_URI;
  struct slice rest = slice_of(path.data + 1, path.len - 1);
  if (op->host_bucket.data) return rest.len ? route_key(op, rest) : S3E_NONE;
  const struct slice bucket = http_cut(&rest, '/');
  uint8_t name[S3_BUCKET_NAME_MAX + 1];
  int len = http_percent_decode(bucket, name, S3_BUCKET_NAME_MAX);
  if (len == ERR_TOO_LARGE) return S3E_INVALID_BUCKET_NAME;
  if (len < 0) return S3E_INVALID_URI;
  if (len > 0 && !s3_bucket_name_valid(slice_of(name, (size_t)len))) return S3E_INVALID_BUCKET_NAME;
  memcpy(op->bucket_name, name, (size_t)len);
  op->bucket_name[len] = 0;
  if (rest.len == 0) return S3E_NONE;
  if (len == 0) return S3E_INVALID_BUCKET_NAME;
  return route_key(op, rest);
}

/* A copy or a restore leaves out the versions and locks that its target seems unable to hold. */
static bool needs_current(const struct s3_route *route) {
  return route->write || strcmp(route->name, "GetBucketVersioning") == 0 ||
         strcmp(route->name, "GetObjectLockConfiguration") == 0;
}

static void route_admit(struct s3_op *op) {
  s3_key_admit(op, op->route->run);
}

static void route_run(struct s3_op *op) {
  op->log.authorized = true;
  enum s3_error refused = s3_lenient_check(op);
  if (!refused) refused = s3_understood_in_bucket(op);
  if (!s3_answer_if_refused(op, refused)) s3_wait_for_keys(op, route_admit);
}

static void route_authorize(struct s3_op *op) {
  if (op->route->asks_itself)
    route_run(op);
  else
    s3_authorize(op, route_run);
}

static void route_bucket_found(void *arg, int err, const struct bucket_info *info) {
  struct s3_op *op = arg;
  if (s3_answer_if_gone(op)) return;
  if (err < 0) {
    const bool hidden =
        err == ERR_NO_SUCH_BUCKET &&
        !s3_may_know_missing_bucket(op, op->bucket_name, op->key, op->route->action);
    if (hidden)
      s3_op_note_reason(op, "the bucket does not exist, and no policy allows the request");
    s3_answer_error(op, hidden ? S3E_ACCESS_DENIED : s3_op_error(op, err, true));
    return;
  }
  op->bucket = *info;
  s3_key_need(op, route_authorize);
}

/* DeleteBucket also finds a bucket that another gateway left half deleted, and finishes the job. */
static void route_register_read(void *arg, int err, const struct bucket_row *row) {
  route_bucket_found(arg, err, err < 0 ? nullptr : &row->info);
}

static void route_read_register(struct s3_op *op) {
  if (bucket_move_read(op->s3->objects, slice_str(op->bucket_name), route_register_read, op) < 0)
    s3_answer_error(op, S3E_SLOW_DOWN);
}

static void s3_gone(struct http_request *req) {
  struct s3_op *op = req->user;
  op->gone = true;
  /* A cancelled write may take effect without saying so, and would then lack its event. Left alone,
   * it fails only if its body is not whole. */
  if (op->running.put && !op->settings->notification) object_put_cancel(op->running.put);
  if (op->running.get) object_get_cancel(op->running.get);
  if (op->running.list) object_list_cancel(op->running.list);
  if (op->running.cancel) op->running.cancel(op);
}

/* Continues once the caller is known. */
static void route_request(struct s3_op *op, bool lenient) {
  op->log.signed_in = true;
  if (!s3_limits_admit_user(op)) return;
  const enum s3_error bad_path = route_path(op);
  bool parsed = (lenient ? s3_lenient_finish(op) : s3_params_parse(op)) == 0;
  op->req->header_count = s3_empty_drop(op->req->headers, op->req->header_count);
  enum s3_error refused = s3_payload_begin(op);
  if (!refused) refused = bad_path;
  if (s3_answer_if_refused(op, refused)) return;
  enum s3_error e = parsed ? s3_route_find(op) : S3E_INVALID_URI;
  if (!e && op->route->run) e = s3_import_read(op);
  if (e)
    s3_answer_refusal(op, e);
  else if (!op->route->run)
    s3_answer_not_offered(op);
  else if (op->route->run == s3_bucket_head)
    bucket_lookup_anew(op->s3->objects, slice_str(op->bucket_name), route_bucket_found, op);
  else if (op->route->run == s3_bucket_delete)
    route_read_register(op);
  else if (op->route->lookup)
    bucket_lookup(op->s3->objects, slice_str(op->bucket_name), needs_current(op->route),
                  route_bucket_found, op);
  else
    route_authorize(op);
}

static void route_authenticated(struct s3_op *op) {
  route_request(op, false);
}

static void route_authenticated_leniently(struct s3_op *op) {
  route_request(op, true);
}

static void route_authenticate(struct s3_op *op, enum dialect dialect) {
  const bool lenient = s3_behaviour(dialect)->is_lenient;
  /* A request that fails to sign in is not reported under its bucket and key. */
  op->key = (struct slice){nullptr, 0};
  if (!op->host_bucket.data) op->bucket_name[0] = 0;
  if (lenient) s3_lenient_begin(op);
  s3_authenticate(op, lenient ? route_authenticated_leniently : route_authenticated);
}

static void route_dialect_found(void *arg, int err, const struct bucket_info *info) {
  struct s3_op *op = arg;
  if (s3_answer_if_gone(op)) return;
  if (err < 0 && err != ERR_NO_SUCH_BUCKET)
    s3_answer_error(op, s3_op_error(op, err, true));
  else
    route_authenticate(op, err == 0 ? info->dialect : op->s3->config->server.dialect);
}

/* Looks the bucket up before authentication only if its dialect decides how to read the request. */
static void route_begin(struct s3_op *op) {
  if (route_path(op) || !s3_lenient_matters(op))
    route_authenticate(op, DIALECT_AWS);
  else if (!op->bucket_name[0])
    route_authenticate(op, op->s3->config->server.dialect);
  else
    bucket_lookup(op->s3->objects, slice_str(op->bucket_name), false, route_dialect_found, op);
}

static void route_preflight(struct s3_op *op) {
  if (!s3_answer_if_refused(op, route_path(op))) s3_preflight(op);
}

/* Reports a request that never became an op. */
static void s3_refused(void *arg, const struct http_request *req, int status, const char *code,
                       const char *message, uint64_t body_len) {
  static const struct s3_op no_op;
  struct s3_outcome o = {arg, req, &no_op, status, body_len, code, message};
  if (o.s3->ended) o.s3->ended(&o);
}

/* Returns NULL after it has answered. */
static struct s3_op *s3_op_begin(struct s3 *s3, struct http_request *req) {
  struct s3_op *op = calloc(1, sizeof *op);
  STAT_ADD(s3->stats.requests, 1);
  if (!op) {
    http_header_add(req, "Retry-After", "1");
    s3_refused(s3, req, 503, s3_error_code(S3E_SLOW_DOWN), "out of memory", 0);
    http_respond(req, 503, (struct slice){nullptr, 0});
    return nullptr;
  }
  STAT_ADD(s3->running, 1);
  op->s3 = s3;
  op->req = req;
  op->log.started_ns = s3_op_clock_ns();
  op->body.max = S3_XML_BODY_BYTES_MAX;
  op->details.max = S3_ANSWER_BYTES_MAX;
  req->user = op;
  req->gone = s3_gone;
  op->source = &req->body;
  return op;
}

void s3_handle_as(struct s3 *s3, struct http_request *req, struct s3_identity *key) {
  struct s3_op *op = s3_op_begin(s3, req);
  if (!op || !s3_limits_admit_address(op)) return;
  op->identity = s3_identity_ref(key);
  op->is_relayed = true;
  op->auth.scheme = S3_SCHEME_BASIC;
  op->auth.access_key = slice_str(key->access_key);
  route_authenticated(op);
}

static void given_route_authenticated(struct s3_op *op) {
  op->log.signed_in = true;
  if (!s3_limits_admit_user(op)) return;
  enum s3_error refused = s3_params_parse(op) < 0 ? S3E_INVALID_URI : s3_payload_begin(op);
  if (!s3_answer_if_refused(op, refused)) op->route->run(op);
}

void s3_handle_route(struct s3 *s3, struct http_request *req, const struct s3_route *route) {
  struct s3_op *op = s3_op_begin(s3, req);
  if (!op) return;
  op->route = route;
  if (s3_limits_admit_address(op)) s3_authenticate(op, given_route_authenticated);
}

void s3_handle_unready(struct s3 *s3, struct http_request *req, const char *words) {
  struct s3_op *op = s3_op_begin(s3, req);
  if (op) s3_answer_error_words(op, S3E_UNAVAILABLE, words);
}

void s3_handle(void *arg, struct http_request *req) {
  struct s3 *s3 = arg;
  /* A page must be able to read errors too. A browser's cache needs the Vary on every answer. */
  req->review_arg = s3->config->server.cors_origins;
  if (req->review_arg) req->review = s3_cors_open_answer;
  struct s3_op *op = s3_op_begin(s3, req);
  if (!op) return;
  op->host_bucket =
      s3_host_bucket(http_header_find(req, "host"), s3->config->server.domain, op->bucket_name);
  if (!s3_limits_admit_address(op)) return;
  if (req->method == HTTP_M_OPTIONS)
    route_preflight(op);
  else if (s3_sts_is_meant(op))
    s3_wait_for_keys(op, s3_sts_handle);
  else
    s3_wait_for_keys(op, route_begin);
}

static void s3_describe(void *arg, int status, const char *code, const char *message,
                        const char *request_id, struct byte_writer *body) {
  struct slice none = {nullptr, 0};
  s3_error_body(body, code, message, none, request_id, none);
}

void s3_close(struct s3 *s3) {
  s3_settings_cache_free(&s3->settings_cache);
}

struct http_handler s3_handler(struct s3 *s3) {
  s3->sub_resource = s3_route_sub_resource;
  return (struct http_handler){s3_handle, s3_describe, s3, s3_refused};
}
