/* request.c: see request.h. */
#include "server/copy/store/request.h"

#include "codec/lanes/hash.h"
#include "config/util/format.h"
#include "server/http/query.h"
#include "server/s3/history/history.h"

void request_add_time(const struct copy_store *s, struct remote_call *call) {
  if (s->traits.history)
    remote_call_header(call, S3_HISTORY_AT,
                       slice_str(s->at_ms ? time_iso_ms(s->at_ms).text : "now"));
}

struct remote_call request_for(const struct copy_object *o) {
  struct remote_call call = {.key = o->key};
  const struct slice id = o->listed && o->listed->stored_id.len ? o->listed->stored_id : o->id;
  if (o->store->traits.versioned) remote_call_param(&call, "versionId", id);
  request_add_time(o->store, &call);
  return call;
}

void request_add_number(struct remote_call *call, const char *param, unsigned number) {
  char text[16];
  snprintf(text, sizeof text, "%u", number);
  remote_call_param(call, param, slice_str(text));
}

void request_add_md5(struct remote_call *call, const uint8_t md5[MD5_LEN]) {
  char text[CHECKSUM_TEXT_MAX + 1];
  base64_encode(md5, MD5_LEN, text);
  remote_call_header(call, "content-md5", slice_str(text));
}

void request_set_body(struct remote_call *call, struct slice body) {
  struct lane_hash md5;
  uint8_t sum[MD5_LEN];
  lane_hash_begin(&md5, LANE_MD5);
  if (body.len) lane_hash_update(&md5, body.data, body.len);
  lane_hash_end(&md5, sum);
  request_add_md5(call, sum);
  call->body = body;
}

_waits_ bool request_send(const struct copy_store *s, enum remote_method method,
                          struct remote_call *call) {
  call->bucket = s->bucket;
  call->head_only = method == REMOTE_HEAD;
  if (method == REMOTE_GET || method == REMOTE_HEAD) return await_remote_read(s->arg, call);
  INVARIANT(s->is_target && s->writable);
  return await_remote_write(s->writable, method, call);
}

/* Returns the name of the call's first parameter without a value, such as "tagging". */
static struct slice subresource_of(const struct remote_call *call) {
  struct slice query = written(&call->query);
  for (struct slice name, value; query.len && http_query_next(&query, &name, &value);)
    if (!value.len) return name;
  return SLICE_LIT("");
}

/* Returns why the version can never be copied, or NULL. */
static const char *permanent_reason(const struct copy_store *s, const struct remote_call *call) {
  static const char *const limits[] = {"MetadataTooLarge",        "InvalidTag",
                                       "KeyTooLongError",         "EntityTooLarge",
                                       "XMinioInvalidObjectName", "XMinioInvalidResourceName",
                                       "InvalidObjectName"};
  for (size_t i = 0; s->is_target && i < ARRAY_LEN(limits); i++)
    if (code_is(call, limits[i])) return "the target cannot hold it";
  return !s->is_target && code_is(call, "InvalidObjectState") ? WHY_ARCHIVED : nullptr;
}

enum outcome request_failure(const struct copy_store *s, const struct remote_call *call,
                             char *why) {
  const char *side = s->is_target ? "target" : "source", *reason = permanent_reason(s, call);
  if (reason) return explain(OUTCOME_UNSUPPORTED, why, "%s; the %s: %s", reason, side, call->words);
  if (remote_call_ok(call))
    return explain(OUTCOME_FAILED, why, "the %s: its answer cannot be understood", side);
  const bool lost_race = call->status == 404 || call->status == 409 || call->status == 412;
  enum outcome outcome = OUTCOME_FAILED;
  if (remote_call_may_pass(call) && call->status == 0) outcome = OUTCOME_UNREACHABLE;
  if (!remote_call_may_pass(call) && s->is_target && call->status >= 400 && !lost_race)
    outcome = OUTCOME_DENIED;
  if (call->status != 403 || (call->code[0] && !code_is(call, "AccessDenied")))
    return explain(outcome, why, "the %s: %s", side, call->words);
  /* A 403 does not say which right is missing, so the message names the request. */
  const struct slice resource = subresource_of(call);
  const bool imports = remote_headers_find(written(&call->headers), "x-kofn-import-time").data;
  return explain(outcome, why, "the %s: %s (to %s %s%s%.*s%s)", side, call->words,
                 remote_method_name(call->method), call->key.len ? "KEY" : "BUCKET",
                 resource.len ? "?" : "", (int)resource.len, (const char *)resource.data,
                 imports ? ", which needs kofn:ImportObject" : "");
}

enum outcome request_outcome(const struct copy_store *s, const struct remote_call *call,
                             char *why) {
  const enum outcome failure = request_failure(s, call, why);
  if (call->err == 0 && call->status == 404 && !code_is(call, "NoSuchBucket"))
    return s->is_target ? OUTCOME_NO_COPY : OUTCOME_GONE;
  /* The remote has not retried these calls. */
  return remote_call_may_pass(call) && (call->once || call->streamed) ? OUTCOME_STALE : failure;
}
