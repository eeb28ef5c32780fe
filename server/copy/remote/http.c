/* http.c: the transport to a store on another machine, with libcurl; see transport.h.
 *
 *   the queue -> a transfer on an idle connection, or else: dial -> a transfer on the new one
 *
 * An attempt rests while its caller has no room or no bytes, and while the limit of bandwidth gives
 * it no credit. One timer hands out that credit in turn, and ends attempts that have stalled. */
#include <unistd.h>

#include "config/url.h"
#include "server/copy/remote/sign.h"
#include "server/copy/remote/transport.h"
#include "server/copy/remote/uplink.h"
#include "server/fetch/client.h"

#define URL_TEXT_BYTES_MAX (64u << 10)
#define CONNECT_MS_MAX 10000
#define STREAM_BUFFER_BYTES (256L << 10)
#define EXPECT_BYTES_MIN (1u << 20) /* For less, a refused body costs less than a round trip. */
#define TICK_LIMITED_MS 10
#define TICK_MS 250
#define OFF_LINE_MS 2000 /* A body that is stuck for so long holds up no other. */
#define NO_ANSWER "it closes the connection without an answer"
#define BURST_MS 50
/* The code of SSL_R_WRONG_VERSION_NUMBER, which libcurl passes on only inside its message. */
#define OPENSSL_NOT_TLS ":0A00010B:"

struct http_remote {
  struct remote_writable base;
  struct http_client client;
  struct url url;
  bool virtual_host, insecure;
  struct signer signer;
  char *texts[3]; /* the access key, its secret and the token */
  X509_STORE *trust;
  uint64_t stall_ms;
  struct list attempts;
  struct env_timer tick;
  uint64_t watched_ms;
  uint64_t signs_of_life; /* It grows with each good answer, and while a body advances. */

  unsigned connections, running, running_uploads;
  struct uplink uplink;
  struct list queue; /* the attempts that have not begun */
  struct env_timer admit;

  uint64_t bytes_per_second, filled_ms;
  uint64_t budget;    /* in thousandths of a byte */
  struct list hungry; /* the attempts that wait for credit */
};

struct attempt {
  struct http_remote *remote;
  struct remote_call *call;
  struct transfer transfer;
  struct list link, hungry_link;
  struct dial dial;
  struct uplink_body body;
  uint64_t credit, acked_bytes;
  uint64_t signs_of_life; /* of the remote, when this attempt last saw one */
  size_t body_sent;
  size_t taken; /* of the bytes that libcurl will offer again */
  bool is_upload, running, resting, sent;
};

static struct env *env_of(const struct http_remote *r) {
  return r->base.remote.env;
}

/* ---- the limit of bandwidth ---- */

static void budget_fill(struct http_remote *r) {
  const uint64_t now = env_now_ms(env_of(r));
  r->budget += MIN(now - r->filled_ms, BURST_MS) * r->bytes_per_second;
  r->budget = MIN(r->budget, MAX(BURST_MS * r->bytes_per_second, 1000));
  r->filled_ms = now;
}

static void budget_grant(struct http_remote *r, struct attempt *a, uint64_t bytes) {
  bytes = MIN(bytes, r->budget / 1000);
  r->budget -= bytes * 1000;
  a->credit += bytes;
}

/* Returns how many of `len` bytes may move now. An attempt that gets none is woken later. */
static size_t attempt_allowance(struct attempt *a, size_t len) {
  struct http_remote *r = a->remote;
  if (!r->bytes_per_second) return len;
  if (!a->credit && list_empty(&r->hungry)) {
    budget_fill(r);
    budget_grant(r, a, len);
  }
  if (!a->credit && !list_linked(&a->hungry_link)) list_push_back(&r->hungry, &a->hungry_link);
  return MIN(len, a->credit);
}

static void attempt_moved(struct attempt *a, size_t len) {
  a->credit -= MIN(a->credit, len);
  a->transfer.silent_ms = 0;
}

/* ---- what libcurl calls ---- */

/* libcurl repeats a request by itself if a connection that was kept turns out to be closed. */
static int on_request(void *arg, char *peer, char *local, int peer_port, int local_port) {
  struct attempt *a = arg;
  if (a->sent) {
    snprintf(a->transfer.error, sizeof a->transfer.error, NO_ANSWER);
    return CURL_PREREQFUNC_ABORT;
  }
  a->sent = true;
  return CURL_PREREQFUNC_OK;
}

static size_t on_head_line(char *line, size_t one, size_t len, void *arg) {
  struct attempt *a = arg;
  size_t end = len;
  attempt_moved(a, 0);
  while (end > 0 && (line[end - 1] == '\r' || line[end - 1] == '\n')) end--;
  const char *colon = memchr(line, ':', end);
  if (slice_starts_with(slice_of(line, end), SLICE_LIT("HTTP/"))) {
    const long status = transfer_info(&a->transfer, CURLINFO_RESPONSE_CODE);
    remote_got_status(a->call, status >= 200 ? (int)status : 0);
  } else if (colon) {
    const size_t name_len = (size_t)(colon - line);
    remote_got_header(a->call, slice_of(line, name_len), slice_of(colon + 1, end - name_len - 1));
  }
  return a->call->answer_headers.failed ? 0 : len;
}

/* libcurl knows only all or nothing, so after a pause it offers again what was taken already. */
static size_t on_answer_bytes(char *bytes, size_t one, size_t len, void *arg) {
  struct attempt *a = arg;
  while (a->taken < len) {
    const size_t offered = attempt_allowance(a, len - a->taken);
    const size_t taken = remote_got_bytes(a->call, slice_of(bytes + a->taken, offered));
    attempt_moved(a, taken);
    a->taken += taken;
    if (offered == 0 || taken < offered) {
      a->resting = true;
      return CURL_WRITEFUNC_PAUSE;
    }
  }
  a->taken -= len;
  return len;
}

static uint64_t body_length(const struct remote_call *call) {
  return call->give ? call->give_length : call->body.len;
}

static size_t on_body_wanted(char *bytes, size_t one, size_t len, void *arg) {
  struct attempt *a = arg;
  struct remote_call *call = a->call;
  len = MIN(len, body_length(call) - a->body_sent);
  if (len == 0) return 0;
  len = attempt_allowance(a, len);
  if (len > 0 && call->give) {
    len = call->give(call, (uint8_t *)bytes, len);
    call->streamed = call->streamed || len > 0;
  } else if (len > 0) {
    memcpy(bytes, call->body.data + a->body_sent, len);
  }
  attempt_moved(a, len);
  a->body_sent += len;
  if (len == 0) a->resting = true;
  return len > 0 ? len : CURL_READFUNC_PAUSE;
}

/* ---- one attempt ---- */

static void http_admit_later(struct http_remote *r) {
  if (list_empty(&r->queue))
    env_timer_stop(env_of(r), &r->admit);
  else if (!r->admit.armed)
    env_timer_start(env_of(r), &r->admit, 0);
}

static void attempt_end(struct attempt *a, int err, const char *words) {
  struct http_remote *r = a->remote;
  dial_abandon(&a->dial);
  transfer_close(&a->transfer);
  list_remove(&a->link);
  list_remove(&a->hungry_link);
  r->budget += a->credit * 1000;
  r->running -= a->running;
  r->running_uploads -= a->running && a->is_upload;
  uplink_count(&r->uplink, &a->body, false);
  if (list_empty(&r->attempts)) env_timer_stop(env_of(r), &r->tick);
  http_admit_later(r);
  remote_got_end(a->call, err, words);
  free(a);
}

/* If the whole store is silent, the queued attempts fail too, instead of timing out one by one. */
static void attempt_time_out(struct attempt *a) {
  struct http_remote *r = a->remote;
  if (a->signs_of_life == r->signs_of_life) {
    list_foreach_safe(it, &r->queue) {
      attempt_end(container_of(it, struct attempt, link), -ECONNREFUSED, TRANSFER_TIMED_OUT);
    }
  }
  transfer_avoid_address(&a->transfer);
  attempt_end(a, a->sent ? ERR_TIMEOUT : -ECONNREFUSED, TRANSFER_TIMED_OUT);
}

static void attempt_fail_to_connect(struct attempt *a, int err) {
  char words[REMOTE_WORDS_BYTES];
  snprintf(words, sizeof words, "cannot connect to %.200s: %.80s", a->remote->url.address,
           dial_words(err));
  attempt_end(a, -ECONNREFUSED, words);
}

static void attempt_dial(struct attempt *a) {
  struct http_remote *r = a->remote;
  const struct slice bucket = a->call->bucket;
  char address[2 * HTTP_ADDRESS_TEXT_BYTES];
  if (r->virtual_host && bucket.len)
    snprintf(address, sizeof address, "%.*s.%s", (int)MIN(bucket.len, 255), bucket.data,
             r->url.address);
  else
    snprintf(address, sizeof address, "%s", r->url.address);
  const char *local = strcasestr(address, ".localhost:"); /* RFC 6761, 6.3 */
  transfer_close(&a->transfer);
  const int err = dial_start(&a->dial, env_of(r), local ? local + 1 : address);
  if (err < 0) attempt_fail_to_connect(a, err);
}

/* One error among good answers is no reason to give up all connections. */
static void attempt_judge_address(struct attempt *a, CURLcode code) {
  struct http_remote *r = a->remote;
  const int status = a->call->status;
  if (status && (status < 500 || status == 501 || status == 507))
    r->signs_of_life++;
  else if (a->signs_of_life == r->signs_of_life && r->client.route.address.choice_count > 1)
    transfer_avoid_address(&a->transfer);
  if (code == CURLE_OK && status < 300 && a->body_sent > a->acked_bytes)
    uplink_delivered(&r->uplink, a->body_sent - a->acked_bytes, env_now_ms(env_of(r)));
}

static void attempt_ended(struct transfer *t, CURLcode code) {
  struct attempt *a = container_of(t, struct attempt, transfer);
  if (t->needs_socket && !a->sent) {
    attempt_dial(a);
    return;
  }
  attempt_judge_address(a, code);
  int err = a->sent ? ERR_PEER_DOWN : -ECONNREFUSED;
  if (code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE ||
      code == CURLE_UNSUPPORTED_PROTOCOL || code == CURLE_URL_MALFORMAT ||
      strstr(t->error, OPENSSL_NOT_TLS))
    err = ERR_REFUSED;
  if (code == CURLE_OK && a->call->status)
    attempt_end(a, 0, nullptr);
  else
    attempt_end(a, err, t->needs_socket ? NO_ANSWER : transfer_words(t, code));
}

static void attempt_wake(struct attempt *a) {
  if (!a->resting) return;
  a->resting = false;
  attempt_moved(a, 0);
  if (libcurl.easy_pause(a->transfer.easy, CURLPAUSE_CONT) != CURLE_OK)
    attempt_end(a, ERR_PEER_DOWN, "the connection has broken");
}

static bool attempt_sign(struct attempt *a, struct slice target, struct byte_writer *lines) {
  struct http_remote *r = a->remote;
  const struct remote_caller *caller = a->call->caller;
  if (caller && !caller->access_key) return !lines->failed;
  r->signer.access_key = caller ? caller->access_key : r->texts[0];
  r->signer.secret_key = caller ? caller->secret_key : r->texts[1];
  r->signer.session_token = caller ? nullptr : r->texts[2];
  return sign_request(&r->signer, remote_method_name(a->call->method), target,
                      env_wall_ms(env_of(r)), lines);
}

/* Objects go without a SHA-256, which would cost more than all else. They have their MD5. */
static bool attempt_open(struct attempt *a) {
  struct http_remote *r = a->remote;
  const struct remote_call *call = a->call;
  const bool in_host = r->virtual_host && call->bucket.len;
  _cleanup_(byte_writer_free) struct byte_writer url = {.max = URL_TEXT_BYTES_MAX},
                                                 lines = {nullptr};
  put_bytes(&url, slice_str(r->url.https ? "https://" : "http://"));
  const size_t host_at = url.len;
  if (in_host) put_bytes(&url, call->bucket);
  if (in_host) put_u8(&url, '.');
  put_bytes(&url, slice_str(r->url.authority));
  const size_t target_at = url.len;
  remote_call_target(call, !in_host, &url);
  put_u8(&url, 0);
  if (url.failed) return false;
  remote_headers_add(&lines, SLICE_LIT("host"), slice_of(url.data + host_at, target_at - host_at));
  remote_headers_add(&lines, SLICE_LIT("x-amz-content-sha256"),
                     slice_str(body_length(call) ? SIGV4_UNSIGNED_PAYLOAD : SIGV4_EMPTY_SHA256));
  if (call->headers.len) put_bytes(&lines, slice_of(call->headers.data, call->headers.len));
  if (!attempt_sign(a, slice_of(url.data + target_at, url.len - target_at - 1), &lines))
    return false;
  if (!remote_headers_find(slice_of(lines.data, lines.len), "user-agent").data)
    put_bytes(&lines, SLICE_LIT("user-agent:kofn/" KOFN_VERSION "\n"));
  if (call->accepts_gzip) put_bytes(&lines, SLICE_LIT("accept-encoding:gzip\n"));
  if (body_length(call) >= EXPECT_BYTES_MIN) put_bytes(&lines, SLICE_LIT("Expect: 100-continue\n"));
  transfer_open(&a->transfer, (const char *)url.data, r->trust);
  transfer_add_headers(&a->transfer, slice_of(lines.data, lines.len));
  return !lines.failed;
}

static bool attempt_start(struct attempt *a) {
  const struct remote_call *call = a->call;
  struct transfer *t = &a->transfer;
  TRANSFER_SET(t, CUSTOMREQUEST, remote_method_name(call->method));
  if (call->method == REMOTE_HEAD) TRANSFER_SET(t, NOBODY, 1L);
  if (call->method == REMOTE_PUT || call->method == REMOTE_POST) {
    TRANSFER_SET(t, UPLOAD, 1L);
    TRANSFER_SET(t, INFILESIZE_LARGE, (curl_off_t)body_length(call));
    TRANSFER_SET(t, READFUNCTION, on_body_wanted);
    TRANSFER_SET(t, READDATA, a);
  }
  if (call->take) TRANSFER_SET(t, BUFFERSIZE, STREAM_BUFFER_BYTES);
  if (call->give) TRANSFER_SET(t, UPLOAD_BUFFERSIZE, STREAM_BUFFER_BYTES);
  if (a->remote->insecure) {
    TRANSFER_SET(t, SSL_VERIFYPEER, 0L);
    TRANSFER_SET(t, SSL_VERIFYHOST, 0L);
  }
  TRANSFER_SET(t, TCP_KEEPALIVE, 1L);
  TRANSFER_SET(t, CONNECTTIMEOUT_MS, (long)CONNECT_MS_MAX);
  TRANSFER_SET(t, PREREQFUNCTION, on_request);
  TRANSFER_SET(t, PREREQDATA, a);
  TRANSFER_SET(t, HEADERFUNCTION, on_head_line);
  TRANSFER_SET(t, HEADERDATA, a);
  TRANSFER_SET(t, WRITEFUNCTION, on_answer_bytes);
  TRANSFER_SET(t, WRITEDATA, a);
  return transfer_start(t, &a->remote->client, env_of(a->remote), attempt_ended);
}

/* `fd` is the socket of the attempt's dial, or -1 to use an idle connection. */
static void attempt_send(struct attempt *a, int fd) {
  if (!attempt_open(a)) {
    if (fd >= 0) close(fd);
    attempt_end(a, ERR_TOO_LARGE, nullptr);
    return;
  }
  if (fd >= 0) {
    transfer_give_socket(&a->transfer, &a->dial, fd);
    TRANSFER_SET(&a->transfer, FRESH_CONNECT, 1L);
  }
  if (!attempt_start(a)) attempt_end(a, -ENOMEM, nullptr);
}

static void attempt_dialled(struct dial *dial, int fd) {
  struct attempt *a = container_of(dial, struct attempt, dial);
  if (fd < 0)
    attempt_fail_to_connect(a, fd);
  else
    attempt_send(a, fd);
}

static void attempt_watch(struct attempt *a) {
  struct http_remote *r = a->remote;
  struct transfer *t = &a->transfer;
  const uint64_t acked = transfer_watch(t, a->resting ? 0 : TICK_MS);
  const bool sends = a->body_sent < a->body.bytes || t->socket.sending;
  a->acked_bytes += acked;
  if (acked) a->signs_of_life = ++r->signs_of_life;
  uplink_delivered(&r->uplink, acked, env_now_ms(env_of(r)));
  uplink_count(&r->uplink, &a->body, sends && t->silent_ms < OFF_LINE_MS);
  if (t->silent_ms > (a->dial.job ? MIN(r->stall_ms, CONNECT_MS_MAX) : r->stall_ms))
    attempt_time_out(a);
}

/* ---- the transport ---- */

static void http_tick_later(struct http_remote *r) {
  if (!r->tick.armed && !list_empty(&r->attempts))
    env_timer_start(env_of(r), &r->tick, r->bytes_per_second ? TICK_LIMITED_MS : TICK_MS);
}

static void http_tick(struct env_timer *t) {
  struct http_remote *r = container_of(t, struct http_remote, tick);
  const uint64_t share = MAX(r->bytes_per_second * TICK_LIMITED_MS / 1000 / 4, 1024);
  budget_fill(r);
  while (r->budget >= 1000 && !list_empty(&r->hungry)) {
    struct attempt *a = container_of(list_pop_front(&r->hungry), struct attempt, hungry_link);
    budget_grant(r, a, share);
    attempt_wake(a);
  }
  const uint64_t now = env_now_ms(env_of(r));
  if (!r->bytes_per_second || now - r->watched_ms >= TICK_MS) {
    r->watched_ms = now;
    list_foreach_safe(it, &r->attempts) attempt_watch(container_of(it, struct attempt, link));
    http_admit_later(r);
  }
  http_tick_later(r);
}

static bool http_admits(struct http_remote *r, const struct attempt *a) {
  if (!r->connections) return true;
  if (a->call->timeout_ms) return r->running <= r->connections;
  /* Uploads can take hours, so they leave a connection to lists, probes and deletions. */
  if (a->is_upload && r->running_uploads >= MAX(r->connections - 1, 1)) return false;
  return r->running < r->connections && uplink_admits(&r->uplink, &a->body, env_now_ms(env_of(r)));
}

/* Begins the queued attempts for which there is room, oldest first. */
static void http_admit(struct env_timer *t) {
  struct http_remote *r = container_of(t, struct http_remote, admit);
  list_foreach_safe(it, &r->queue) {
    struct attempt *a = container_of(it, struct attempt, link);
    if (!http_admits(r, a)) continue;
    list_remove(&a->link);
    list_push_back(&r->attempts, &a->link);
    a->running = true;
    a->signs_of_life = r->signs_of_life;
    r->running++;
    r->running_uploads += a->is_upload;
    uplink_count(&r->uplink, &a->body, true);
    http_tick_later(r);
    attempt_send(a, -1);
  }
}

static void http_start(struct remote *remote, struct remote_call *call) {
  struct http_remote *r = container_of(remote, struct http_remote, base.remote);
  struct attempt *a = xcalloc(1, sizeof *a);
  a->remote = r;
  a->call = call;
  a->dial = (struct dial){&r->client.route, attempt_dialled};
  a->body = (struct uplink_body){body_length(call), call->give != nullptr};
  a->is_upload = call->key.len && a->body.bytes;
  call->transport = a;
  list_push_back(&r->queue, &a->link);
  if (http_admits(r, a)) http_admit(&r->admit);
}

static void http_resume(struct remote *remote, struct remote_call *call) {
  attempt_wake(call->transport);
}

static void http_cancel(struct remote *remote, struct remote_call *call) {
  attempt_end(call->transport, ERR_CANCELLED, nullptr);
}

static void http_close(struct remote *remote) {
  struct http_remote *r = container_of(remote, struct http_remote, base.remote);
  assert(list_empty(&r->attempts) && list_empty(&r->queue));
  http_client_close(&r->client);
  X509_STORE_free(r->trust);
  for (size_t i = 0; i < ARRAY_LEN(r->texts); i++) {
    if (r->texts[i]) explicit_bzero(r->texts[i], strlen(r->texts[i]));
    free(r->texts[i]);
  }
  explicit_bzero(&r->signer, sizeof r->signer);
  free(r);
}

static int refuse(char *words, const char *what, const char *fault) {
  snprintf(words, REMOTE_WORDS_BYTES, "%s%s", what, fault);
  return ERR_CONFIG;
}

static int http_configure(struct http_remote *r, const struct remote_config *config, char *words) {
  const char *fault =
      strchr(config->url, '@') ? "must not hold a key" : url_parse(config->url, &r->url);
  if (!fault && strcmp(r->url.target, "/") != 0) fault = "must have no path";
  if (fault) return refuse(words, "the URL ", fault);
  if (config->ca_file || r->url.https) fault = http_trust_load(config->ca_file, &r->trust);
  if (fault) return refuse(words, "the CA file cannot be read: ", fault);
  char *region = r->base.remote.region;
  const char *named = config->region && config->region[0] ? config->region : "us-east-1";
  if (strlen(named) >= sizeof r->base.remote.region)
    return refuse(words, "the region ", "is too long");
  memcpy(region, named, strlen(named) + 1);
  if (!libcurl_load()) return refuse(words, "", LIBCURL_MISSING);

  const bool token = config->session_token && config->session_token[0];
  r->signer.region = region;
  r->texts[0] = alloc_checked(strdup(config->access_key));
  r->texts[1] = alloc_checked(strdup(config->secret_key));
  if (token) r->texts[2] = alloc_checked(strdup(config->session_token));
  return 0;
}

int remote_open_writable(struct env *env, const struct remote_config *config,
                         char words[REMOTE_WORDS_BYTES], struct remote_writable **ret_remote) {
  static const struct remote_ops ops = {http_start, http_resume, http_cancel, http_close};
  struct http_remote *r = xcalloc(1, sizeof *r);
  r->base.remote.ops = &ops;
  r->base.remote.env = env;
  r->base.remote.patience_ms =
      config->patience_ms ? config->patience_ms : REMOTE_PATIENCE_MS_DEFAULT;
  r->insecure = config->insecure;
  r->virtual_host = config->virtual_host;
  r->stall_ms = config->stall_ms ? config->stall_ms : REMOTE_STALL_MS_DEFAULT;
  r->bytes_per_second = MIN(config->bytes_per_second, (uint64_t)1 << 50);
  r->tick.fire = http_tick;
  r->admit.fire = http_admit;
  r->connections = r->client.kept_max = config->connections;
  list_init(&r->queue);
  list_init(&r->attempts);
  list_init(&r->hungry);
  const int err = http_configure(r, config, words);
  if (err < 0) {
    http_close(&r->base.remote);
    return err;
  }
  words[0] = 0;
  *ret_remote = &r->base;
  return 0;
}
