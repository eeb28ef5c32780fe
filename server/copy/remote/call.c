/* call.c: the attempts of a call; see remote.h and transport.h.
 *
 * The transport only records what arrives and wakes the caller's fiber, which makes every call into
 * the transport. So the transport is never called from inside its own callbacks. */
#include "config/base/invariant.h"
#include "config/util/backoff.h"
#include "server/copy/remote/transport.h"
#include "server/http/token.h"
#include "server/xml/read.h"

#define PAUSE_FIRST_MS 20
#define PAUSE_MAX_MS 5000
#define RETRY_AFTER_S_MAX 30
#define ERROR_BYTES_MAX (64u << 10)
#define ERROR_ELEMENTS_MAX 64

static bool status_is_good(const struct remote_call *call) {
  return call->status >= 200 && call->status < 300;
}

/* Returns true if the store wants another region than it was given. */
static bool call_learn_region(struct remote_call *call, struct slice region) {
  struct remote *remote = call->remote;
  if (!region.len || region.len >= sizeof remote->region) return false;
  for (size_t i = 0; i < region.len; i++)
    if (!http_is_token(region.data[i])) return false;
  memcpy(remote->region, region.data, region.len);
  remote->region[region.len] = 0;
  return call->attempts == 1; /* Calls that began together all have to learn it. */
}

/* A redirect is never followed, because only the operator chooses where requests go. */
static void call_explain_redirect(struct remote_call *call, struct slice region,
                                  const struct xml_node *error) {
  struct slice endpoint = error ? xml_child_text(error, "Endpoint") : SLICE_LIT("");
  if (!endpoint.len) endpoint = SLICE_LIT("of that region");
  snprintf(call->words, sizeof call->words,
           "it answers %d: the bucket is in the region %.*s, and needs the endpoint %.*s",
           call->status, (int)MIN(region.len, 63), region.data, (int)MIN(endpoint.len, 160),
           endpoint.data);
}

/* Fills in `code` and `words`. Returns true if the call is to be signed anew. */
static bool call_read_error(struct remote_call *call) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  struct slice code = remote_call_answer(call, "x-minio-error-code"), message = {nullptr, 0};
  struct slice region = remote_call_answer(call, "x-amz-bucket-region");
  /* The completion of an upload can fail after it has answered 200. */
  if (status_is_good(call) && call->method != REMOTE_POST) return false;
  struct slice body = slice_of(call->answer.data, call->answer.len);
  while (body.len && body.data[0] <= ' ') body.data++, body.len--;
  if (xml_read(body, ERROR_ELEMENTS_MAX, &doc) == 0 && xml_is(doc.root, "Error")) {
    code = xml_child_text(doc.root, "Code");
    message = xml_child_text(doc.root, "Message");
    if (!code.len) code = SLICE_LIT("InternalError");
    if (!region.len) region = xml_child_text(doc.root, "Region");
  }
  if (code.len) snprintf(call->code, sizeof call->code, "%.*s", (int)code.len, code.data);
  snprintf(call->words, sizeof call->words, "it answers %d%s%s%s%.*s", call->status,
           code.len ? " " : "", call->code, message.len ? ": " : "", (int)MIN(message.len, 200),
           message.len ? (const char *)message.data : "");
  if (call->status / 100 == 3 && region.len) call_explain_redirect(call, region, doc.root);
  return call->status == 400 && call_learn_region(call, region);
}

static bool call_was_not_done(const struct remote_call *call) {
  return call->err == -ECONNREFUSED ||
         (call->err == 0 && (call->status == 429 || strncmp(call->code, "SlowDown", 8) == 0));
}

static uint64_t call_pause_ms(const struct remote_call *call) {
  const uint64_t most = backoff_ms(PAUSE_FIRST_MS, PAUSE_MAX_MS, call->attempts);
  uint64_t chance = 0, asked_s = 0;
  env_random(call->remote->env, &chance, sizeof chance);
  if (xml_number(remote_call_answer(call, "retry-after"), UINT32_MAX, &asked_s) < 0) asked_s = 0;
  return MIN(asked_s, RETRY_AFTER_S_MAX) * 1000 + backoff_jitter(most, chance);
}

/* A store that has gone away uses up the patience once, not once for each call. */
static bool call_has_patience(struct remote_call *call) {
  struct remote *remote = call->remote;
  const uint64_t now = env_now_ms(remote->env) + 1; /* never 0 */
  if (!call->failing_since_ms) call->failing_since_ms = now;
  if (!call->status && !remote->silent_since_ms) remote->silent_since_ms = now;
  uint64_t since = call->failing_since_ms;
  if (remote->silent_since_ms) since = MIN(since, remote->silent_since_ms);
  return now - since < remote->patience_ms;
}

/* Returns how long the call may still take. */
static uint64_t time_left_ms(uint64_t deadline_ms) {
  return fiber_cancelled() ? 0 : deadline_ms - MIN(deadline_ms, env_now_ms(fiber_env()));
}

static _waits_ void call_attempt(struct remote_call *call, uint64_t deadline_ms) {
  struct remote *remote = call->remote;
  remote_got_status(call, 0);
  call->code[0] = call->words[0] = 0;
  call->attempts++;
  call->err = call->query.failed || call->headers.failed ? ERR_TOO_LARGE : 0;
  if (call->err < 0) return;
  call->in_transport = true;
  call->resumed = false;
  remote->ops->start(remote, call);
  while (call->in_transport && call->err == 0 && time_left_ms(deadline_ms) > 0) {
    if (call->resumed) {
      call->resumed = false;
      remote->ops->resume(remote, call);
    } else {
      fiber_cond_wait(&call->changed, time_left_ms(deadline_ms));
    }
  }
  if (!call->in_transport) return;
  call->cancelled = call->err == 0;
  remote->ops->cancel(remote, call);
  const bool shielded = fiber_shield(true);
  while (call->in_transport) fiber_cond_wait(&call->changed, FIBER_FOREVER);
  fiber_shield(shielded);
}

static _waits_ bool call_run(struct remote *remote, enum remote_method method,
                             struct remote_call *call) {
  INVARIANT(!call->in_transport);
  const uint64_t deadline_ms =
      call->timeout_ms ? env_now_ms(remote->env) + call->timeout_ms : FIBER_FOREVER;
  call->remote = remote;
  call->changed = (struct fiber_cond){0}; /* The caller may have moved the struct. */
  call->method = method;
  call->cancelled = call->streamed = false;
  call->attempts = 0;
  call->failing_since_ms = 0;
  while (!call->cancelled) {
    call_attempt(call, deadline_ms);
    if (call->status) remote->silent_since_ms = 0;
    call->in_doubt |= call->cancelled;
    if (call->cancelled) break;
    const bool sign_anew = call->err == 0 && call_read_error(call);
    call->in_doubt |= remote_call_may_pass(call) && !call_was_not_done(call);
    const bool retry = remote_call_may_pass(call) && (!call->once || call_was_not_done(call)) &&
                       call_has_patience(call);
    if (call->streamed || !(retry || sign_anew)) break;
    const uint64_t pause_ms = sign_anew ? 0 : call_pause_ms(call),
                   left_ms = time_left_ms(deadline_ms);
    call->cancelled = fiber_sleep(MIN(pause_ms, left_ms)) < 0 || pause_ms >= left_ms;
  }
  if (call->cancelled) call->err = ERR_CANCELLED;
  if (call->err == ERR_TOO_LARGE)
    snprintf(call->words, sizeof call->words, "the request or its answer is too long");
  else if (call->cancelled && call->timeout_ms && !fiber_cancelled() && !call->words[0])
    snprintf(call->words, sizeof call->words, "it does not answer in time");
  else if (call->err < 0 && !call->words[0])
    snprintf(call->words, sizeof call->words, "%s", err_words(call->err));
  return remote_call_ok(call);
}

/* ---- for the transport ---- */

void remote_got_status(struct remote_call *call, int status) {
  call->status = status;
  byte_writer_free(&call->answer_headers);
  byte_writer_free(&call->answer);
  call->answer_headers = (struct byte_writer){nullptr};
  call->answer = (struct byte_writer){.max = ERROR_BYTES_MAX};
  if (status_is_good(call))
    call->answer.max =
        call->answer_bytes_max ? call->answer_bytes_max : REMOTE_ANSWER_BYTES_DEFAULT;
}

void remote_got_header(struct remote_call *call, struct slice name, struct slice value) {
  uint64_t length = 0;
  remote_headers_add(&call->answer_headers, name, value);
  if (!call->take && call->method == REMOTE_GET && http_slice_is(name, "content-length") &&
      xml_number(http_trim(value), call->answer.max, &length) == 0)
    byte_writer_reserve(&call->answer, length);
}

size_t remote_got_bytes(struct remote_call *call, struct slice bytes) {
  if (call->cancelled || call->err < 0 || bytes.len == 0) return 0;
  if (call->take && status_is_good(call)) {
    const size_t taken = call->take(call, bytes.data, bytes.len);
    call->streamed = call->streamed || taken > 0;
    return taken;
  }
  put_bytes(&call->answer, bytes);
  if (!call->answer.failed) return bytes.len;
  call->err = ERR_TOO_LARGE;
  fiber_cond_broadcast(&call->changed);
  return 0;
}

void remote_got_end(struct remote_call *call, int err, const char *words) {
  if (call->answer_headers.failed) call->err = ERR_TOO_LARGE;
  if (call->err == 0) call->err = err;
  if (call->status >= 300) call->err = 0; /* A refusal counts even if it is cut short. */
  if (words) snprintf(call->words, sizeof call->words, "%s", words);
  call->in_transport = false;
  call->transport = nullptr;
  fiber_cond_broadcast(&call->changed);
}

/* ---- for the caller ---- */

bool remote_call_ok(const struct remote_call *call) {
  return call->err == 0 && status_is_good(call) && !call->code[0];
}

bool remote_call_may_pass(const struct remote_call *call) {
  static const char *const codes[] = {"InternalError",      "SlowDown",
                                      "ServiceUnavailable", "RequestTimeout",
                                      "OperationAborted",   "ConditionalRequestConflict"};
  if (call->err < 0)
    return call->err != ERR_CANCELLED && call->err != ERR_TOO_LARGE && call->err != ERR_REFUSED;
  for (size_t i = 0; i < ARRAY_LEN(codes); i++)
    if (code_is(call, codes[i])) return true;
  return call->status == 408 || call->status == 429 ||
         (call->status >= 500 && call->status != 501 && call->status != 507);
}

void remote_call_reset(struct remote_call *call) {
  INVARIANT(!call->in_transport);
  byte_writer_free(&call->query);
  byte_writer_free(&call->headers);
  byte_writer_free(&call->answer_headers);
  byte_writer_free(&call->answer);
  *call = (struct remote_call){.err = 0};
}

void remote_resume(struct remote_call *call) {
  if (!call->in_transport) return;
  call->resumed = true;
  fiber_cond_broadcast(&call->changed);
}

_waits_ bool await_remote_read(struct remote *remote, struct remote_call *call) {
  return call_run(remote, call->head_only ? REMOTE_HEAD : REMOTE_GET, call);
}

_waits_ bool await_remote_write(struct remote_writable *remote, enum remote_method method,
                                struct remote_call *call) {
  return call_run(&remote->remote, method, call);
}

int remote_open(struct env *env, const struct remote_config *config, char words[REMOTE_WORDS_BYTES],
                struct remote **ret_remote) {
  struct remote_writable *writable = nullptr;
  const int err = remote_open_writable(env, config, words, &writable);
  if (err == 0) *ret_remote = remote_of(writable);
  return err;
}

struct remote *remote_of(struct remote_writable *writable) {
  return writable ? &writable->remote : nullptr;
}

const char *remote_region(const struct remote *remote) {
  return remote->region;
}

void remote_close(struct remote *remote) {
  if (remote) remote->ops->close(remote);
}
