/* fetch.c: see fetch.h. */
#include "server/fetch/fetch.h"

#include <signal.h>
#include <unistd.h>

#include "config/schema.h"
#include "config/trim.h"
#include "config/url.h"
#include "server/fetch/client.h"

#define IDLE_MS 1000 /* A server may serve only one connection at a time. */
#define STOP_POLL_MS 100
#define STALL_TICKS 30
#define HEADS_BYTES_MAX (64u << 10)  /* of one answer, with those of 1xx */
#define DROPPED_BYTES_MAX (1u << 20) /* Beyond it, a new connection is cheaper. */
#define TOKEN_BYTES_MAX (16u << 10)

struct fetch_session {
  struct env *env;
  struct http_client client;
  struct env_timer idle;
};

/* One request in progress. */
struct run {
  struct fetch_session *session;
  const struct fetch_request *request;
  struct fetch_answer *answer;
  uint64_t deadline_ms;
  int err; /* the first failure */
  bool step_done;
  struct fiber_cond step_ended;

  /* Opening a connection. */
  struct dial dial;
  int fd; /* negative unless a socket waits for the transfer */
  bool https;
  X509_STORE *trust;
  char *token;

  /* The transfer. */
  struct transfer transfer;
  CURLcode code;
  int status; /* It is set once the final head is whole. */
  size_t head_bytes, dropped_bytes;
};

static bool run_fail(struct run *r, int err, const char *lead, const char *words) {
  if (r->err < 0) return false;
  r->err = err;
  snprintf(r->answer->words, sizeof r->answer->words, "%s%s", lead, words);
  return false;
}

static void step_end(struct run *r) {
  r->step_done = true;
  fiber_cond_broadcast(&r->step_ended);
}

/* Waits for step_end. Returns false if the time runs out first, or if the transfer moves no byte
 * for `stall_ms`, unless that is 0. */
static _waits_ bool step_wait(struct run *r, uint64_t stall_ms) {
  const uint64_t tick_ms = stall_ms ? DIV_UP(stall_ms, STALL_TICKS) : FIBER_FOREVER;
  r->step_done = false;
  for (uint64_t now; !r->step_done && (now = env_now_ms(fiber_env())) < r->deadline_ms;) {
    if (stall_ms) transfer_watch(&r->transfer, tick_ms);
    if (stall_ms && r->transfer.silent_ms > stall_ms) break;
    const bool cancelled = fiber_cancelled();
    if (cancelled) {
      r->deadline_ms = MIN(r->deadline_ms, now + r->request->grace_ms);
      fiber_shield(true);
    }
    fiber_cond_wait(&r->step_ended, MIN(r->deadline_ms - now, tick_ms));
    if (cancelled) fiber_shield(false);
  }
  return r->step_done;
}

static void secret_free(char *text) {
  if (text) explicit_bzero(text, strlen(text));
  free(text);
}

/* ---- opening a connection, on a thread ---- */

/* The file is read anew each time, because Kubernetes replaces it. */
static bool token_read(struct run *r) {
  char *text = nullptr;
  size_t len = 0;
  const int err = value_read_file(r->request->token_file, TOKEN_BYTES_MAX, &text, &len);
  if (err < 0) return run_fail(r, ERR_CONFIG, "its token_file cannot be read: ", err_words(err));
  const struct slice token = trim(slice_of(text, len));
  bool good = token.len > 0;
  for (size_t i = 0; i < token.len; i++) good = good && token.data[i] > ' ' && token.data[i] <= '~';
  r->token = xmemdup(token.data, token.len);
  secret_free(text);
  return good || run_fail(r, ERR_CONFIG, "", "its token_file holds no token");
}

static int files_read(struct dial *dial) {
  struct run *r = container_of(dial, struct run, dial);
  if (r->request->token_file && !token_read(r)) return r->err;
  if (r->https && (r->answer->ca_fault = http_trust_load(r->request->ca_file, &r->trust)))
    run_fail(r, ERR_CONFIG, "its ca_file cannot be read: ", r->answer->ca_fault);
  else if (!libcurl_load())
    run_fail(r, FETCH_NO_LIBCURL, "", LIBCURL_MISSING);
  return r->err;
}

static void on_dialled(struct dial *dial, int fd) {
  struct run *r = container_of(dial, struct run, dial);
  r->fd = fd;
  if (fd >= 0 && r->request->connected) r->request->connected(r->request->connected_arg, fd);
  step_end(r);
}

static _waits_ bool run_open(struct run *r) {
  struct url url;
  if (url_parse(r->request->url, &url))
    return run_fail(r, -EHOSTUNREACH, "", dial_words(DIAL_UNKNOWN_NAME));
  r->https = url.https;
  r->dial = (struct dial){&r->session->client.route, on_dialled, files_read};
  int err = dial_start(&r->dial, fiber_env(), url.address);
  if (err == 0 && !step_wait(r, 0)) {
    dial_interrupt(&r->dial);
    const bool shielded = fiber_shield(true); /* The thread still uses `r`. */
    fiber_cond_wait(&r->step_ended, FIBER_FOREVER);
    fiber_shield(shielded);
    r->err = 0; /* The timeout is the cause of whatever the thread reports. */
    return run_fail(r, -ETIMEDOUT, "", TRANSFER_TIMED_OUT);
  }
  if (err == 0) err = r->fd;
  return err >= 0 ||
         run_fail(r, err == DIAL_UNKNOWN_NAME ? -EHOSTUNREACH : err, "", dial_words(err));
}

/* ---- what libcurl calls ---- */

static size_t on_head_line(char *line, size_t one, size_t len, void *arg) {
  struct run *r = arg;
  r->head_bytes += len;
  if (r->head_bytes > HEADS_BYTES_MAX)
    run_fail(r, ERR_INVALID, "", "its response headers are too long");
  if (r->err < 0) return 0;
  const long status = transfer_info(&r->transfer, CURLINFO_RESPONSE_CODE);
  if (len > 0 && (line[0] == '\r' || line[0] == '\n') && status >= 200) r->status = (int)status;
  return len;
}

static size_t on_body(char *bytes, size_t one, size_t len, void *arg) {
  struct run *r = arg;
  r->transfer.silent_ms = 0;
  if (r->request->answer_bytes_max)
    put_bytes(&r->answer->body, slice_of(bytes, len));
  else
    r->dropped_bytes += len;
  if (!r->answer->body.failed && r->dropped_bytes <= DROPPED_BYTES_MAX) return len;
  run_fail(r, ERR_TOO_LARGE, "", "its answer is too long");
  return 0;
}

static void on_ended(struct transfer *t, CURLcode code) {
  struct run *r = container_of(t, struct run, transfer);
  r->code = code;
  step_end(r);
}

/* ---- the transfer ---- */

static void header_add(struct transfer *t, const char *lead, const char *value) {
  char *line = nullptr;
  if (!value) return;
  if (asprintf(&line, "%s%s\n", lead, value) < 0) line = alloc_checked(nullptr);
  transfer_add_headers(t, slice_str(line));
  secret_free(line);
}

static void run_prepare(struct run *r) {
  const struct fetch_request *q = r->request;
  struct transfer *t = &r->transfer;
  transfer_open(t, q->url, r->trust);
  if (r->fd >= 0) transfer_give_socket(t, &r->dial, r->fd);
  r->fd = -1;
  transfer_add_headers(t, slice_str(q->headers ? q->headers : "Accept: */*\nUser-Agent: kofn\n"));
  header_add(t, "Content-Type: ", q->content_type);
  header_add(t, "Authorization: ", q->authorization);
  header_add(t, "Authorization: Bearer ", r->token);
  TRANSFER_SET(t, REQUEST_TARGET, q->target);
  TRANSFER_SET(t, CUSTOMREQUEST, q->method);
  if (q->method) {
    TRANSFER_SET(t, POSTFIELDSIZE, (long)q->body.len);
    TRANSFER_SET(t, POSTFIELDS, q->body.len ? (const char *)q->body.data : "");
  }
  TRANSFER_SET(t, HEADERFUNCTION, on_head_line);
  TRANSFER_SET(t, HEADERDATA, r);
  TRANSFER_SET(t, WRITEFUNCTION, on_body);
  TRANSFER_SET(t, WRITEDATA, r);
}

static int error_of(const struct transfer *t, CURLcode code) {
  switch (code) {
    case CURLE_PEER_FAILED_VERIFICATION:
      return transfer_info(t, CURLINFO_SSL_VERIFYRESULT) > X509_V_ERR_UNSPECIFIED
                 ? FETCH_UNTRUSTED
                 : FETCH_WRONG_NAME;
    case CURLE_SSL_CONNECT_ERROR:
      return FETCH_NO_TLS;
    case CURLE_OPERATION_TIMEDOUT:
      return -ETIMEDOUT;
    case CURLE_COULDNT_CONNECT:
    case CURLE_SEND_ERROR:
    case CURLE_RECV_ERROR:
    case CURLE_GOT_NOTHING:
    case CURLE_PARTIAL_FILE:
      return -ECONNRESET;
    default:
      return ERR_INVALID;
  }
}

static _waits_ void run_transfer(struct run *r) {
  struct transfer *t = &r->transfer;
  const struct fetch_request *q = r->request;
  const uint64_t stall_ms = q->stall_ms ? q->stall_ms : HTTP_CLIENT_TIMEOUT_S * UINT64_C(1000);
  run_prepare(r);
  r->code = CURLE_FAILED_INIT;
  if (transfer_start(t, &r->session->client, fiber_env(), on_ended) &&
      !step_wait(r, q->timeout_ms ? 0 : stall_ms))
    run_fail(r, -ETIMEDOUT, "", TRANSFER_TIMED_OUT);
  else if (r->code != CURLE_OK || !r->status)
    run_fail(r, error_of(t, r->code), "", transfer_words(t, r->code));
  r->answer->connected = transfer_info(t, CURLINFO_REQUEST_SIZE) > 0;
  transfer_close(t);
}

_waits_ int fetch(struct fetch_session *session, const struct fetch_request *request,
                  struct fetch_answer *ret_answer) {
  struct env *env = fiber_env();
  struct fetch_session single = {env}, *s = session ? session : &single;
  const uint64_t deadline_ms =
      request->timeout_ms ? env_now_ms(env) + request->timeout_ms : FIBER_FOREVER;
  struct run r = {s, request, ret_answer, deadline_ms, .fd = -1};
  *ret_answer = (struct fetch_answer){.body.max = request->answer_bytes_max};
  env_timer_stop(env, &s->idle);

  /* Only libcurl can tell whether the last request's connection is still usable. */
  const bool reuses = s->client.curl && !request->token_file;
  if (reuses) run_transfer(&r);
  if (!reuses || r.transfer.needs_socket) {
    r.err = 0;
    if (run_open(&r)) run_transfer(&r);
  }
  if (r.fd >= 0) close(r.fd);
  X509_STORE_free(r.trust);
  secret_free(r.token);

  const bool answered = r.status && (r.err == 0 || !request->answer_bytes_max);
  const bool failed = !answered || r.status >= 500;
  if (answered) snprintf(ret_answer->words, sizeof ret_answer->words, "it answers %d", r.status);
  s->client.route.turn += failed;
  if (failed || !session)
    http_client_close(&s->client);
  else
    env_timer_start(env, &s->idle, IDLE_MS);
  return answered ? r.status : r.err;
}

void fetch_answer_free(struct fetch_answer *answer) {
  if (answer->body.data) explicit_bzero(answer->body.data, answer->body.len);
  byte_writer_free(&answer->body);
}

static void session_idle(struct env_timer *t) {
  http_client_close(&container_of(t, struct fetch_session, idle)->client);
}

struct fetch_session *fetch_session_new(struct env *env) {
  const struct fetch_session session = {env, .idle.fire = session_idle};
  return xmemdup(&session, sizeof session);
}

void fetch_session_free(struct fetch_session *session) {
  env_timer_stop(session->env, &session->idle);
  http_client_close(&session->client);
  free(session);
}

/* ---- for commands ---- */

struct blocking {
  const struct fetch_request *request;
  const volatile int *stop;
  struct fetch_answer *answer;
  int status;
};

static _waits_ void blocking_fetch(void *arg) {
  struct blocking *b = arg;
  b->status = fetch(nullptr, b->request, b->answer);
}

static _waits_ void blocking_main(void *arg) {
  struct blocking *b = arg;
  struct fiber_group request = {0};
  fiber_spawn(&request, 1, blocking_fetch, b);
  while (request.count) {
    if (b->stop && *b->stop) fiber_group_cancel(&request);
    fiber_cond_wait(&request.member_ended, STOP_POLL_MS);
  }
}

int fetch_blocking(const struct fetch_request *request, const volatile int *stop,
                   struct fetch_answer *ret_answer) {
  uv_loop_t loop;
  struct env_uv *env;
  struct blocking b = {request, stop, ret_answer, uv_loop_init(&loop)};
  *ret_answer = (struct fetch_answer){0};
  if (b.status < 0) return b.status;
  b.status = env_uv_open(&loop, nullptr, 0, &env);
  if (b.status == 0) {
    const sighandler_t on_pipe = signal(SIGPIPE, SIG_IGN);
    env_uv_run_fiber(env, blocking_main, &b);
    signal(SIGPIPE, on_pipe);
    env_uv_close(env);
  }
  uv_run(&loop, UV_RUN_DEFAULT);
  uv_loop_close(&loop);
  return b.status;
}

const char *fetch_check_ca(const char *ca_file) {
  X509_STORE *trust = nullptr;
  const char *fault = ca_file ? http_trust_load(ca_file, &trust) : nullptr;
  X509_STORE_free(trust);
  return fault;
}
