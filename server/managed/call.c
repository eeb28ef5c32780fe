/* call.c: see call.h. A message is a u32 length and so many bytes of JSON. */
#include "server/managed/call.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>

#include "config/base/alloc.h"
#include "config/util/clock.h"
#include "server/fetch/connect.h"
#include "server/json/member.h"
#include "storage/net/frame.h"
#include "storage/net/psk_tls.h"

#define MESSAGE_BYTES_MAX (16u << 20)
#define SERVE_MS 10000 /* for the request, and again for the answer */

struct line {
  int fd; /* does not block */
  uint64_t deadline_ms;
  struct psk_tls *tls;
};

static void line_close(struct line *l) {
  if (l->fd >= 0) close(l->fd);
  psk_tls_free(l->tls);
}

struct call_key call_key_of(struct slice secret) {
  struct call_key key;
  hmac_sha256(secret, SLICE_LIT("kofn call key"), key.bytes);
  hmac_sha256(secret, SLICE_LIT("kofn call id"), key.id);
  return key;
}

/* ---- bytes ---- */

static int line_wait(const struct line *l, short events) {
  const uint64_t now_ms = monotonic_ms();
  if (now_ms >= l->deadline_ms) return ERR_TIMEOUT;
  poll(&(struct pollfd){l->fd, events}, 1, (int)(l->deadline_ms - now_ms));
  return 0;
}

/* Sends or receives from `least` to `most` bytes, and returns their count. */
static ssize_t line_move(const struct line *l, short way, uint8_t *data, size_t least,
                         size_t most) {
  size_t done = 0;
  while (done < least) {
    const int err = line_wait(l, way);
    if (err < 0) return err;
    const ssize_t n = way == POLLIN ? recv(l->fd, data + done, most - done, 0)
                                    : send(l->fd, data + done, most - done, MSG_NOSIGNAL);
    if (n == 0) return -ECONNRESET;
    if (n < 0 && errno != EAGAIN && errno != EINTR) return -errno;
    done += (size_t)MAX(n, 0);
  }
  return (ssize_t)done;
}

static int line_move_all(const struct line *l, short way, void *data, size_t len) {
  return (int)MIN(line_move(l, way, data, len, len), 0);
}

static int tls_flush(const struct line *l) {
  size_t len;
  _cleanup_free_ uint8_t *out = psk_tls_output_take(l->tls, &len);
  return line_move_all(l, POLLOUT, out, len);
}

/* Returns -EAGAIN once TLS has more input. */
static int tls_feed(const struct line *l) {
  const int err = tls_flush(l);
  if (err < 0) return err;
  uint8_t *room = alloc_checked(psk_tls_input_room(l->tls));
  const ssize_t n = line_move(l, POLLIN, room, 1, PSK_TLS_INPUT_BYTES);
  psk_tls_input_add(l->tls, (size_t)MAX(n, 0));
  return n < 0 ? (int)n : -EAGAIN;
}

static int tls_start(struct line *l, enum hello_role role, const struct call_key *key) {
  int err = psk_tls_new(role, key->bytes, &l->tls);
  if (err < 0) return err;
  while ((err = psk_tls_shake(l->tls)) == -EAGAIN && (err = tls_feed(l)) == -EAGAIN) continue;
  return err;
}

static int tls_read(const struct line *l, uint8_t *data, size_t len) {
  for (size_t done = 0, n = 0; done < len; done += n) {
    int err = psk_tls_read(l->tls, data + done, len - done, &n);
    if (err == -EAGAIN) n = 0, err = tls_feed(l);
    if (err < 0 && err != -EAGAIN) return err;
  }
  return 0;
}

/* ---- messages ---- */

static int message_send(const struct line *l, const json_t *message) {
  _cleanup_free_ char *text = alloc_checked(json_dumps(message, JSON_COMPACT));
  const size_t len = strlen(text);
  uint8_t head[sizeof(uint32_t)];
  store_be32(head, (uint32_t)len);
  int err = psk_tls_write(l->tls, slice_of(head, sizeof head));
  for (size_t at = 0; err == 0 && at < len; at += PSK_TLS_RECORD_BYTES)
    err = psk_tls_write(l->tls, slice_of(text + at, MIN(len - at, PSK_TLS_RECORD_BYTES)));
  return err < 0 ? err : tls_flush(l);
}

static int message_receive(const struct line *l, json_t **ret_message) {
  uint8_t head[sizeof(uint32_t)];
  int err = tls_read(l, head, sizeof head);
  if (err < 0) return err;
  const uint32_t len = load_be32(head);
  if (len > MESSAGE_BYTES_MAX) return ERR_TOO_LARGE;
  _cleanup_free_ uint8_t *text = xcalloc(len, 1);
  err = tls_read(l, text, len);
  if (err < 0) return err;
  *ret_message = json_loadb((const char *)text, len, 0, nullptr);
  return *ret_message ? 0 : ERR_PROTOCOL;
}

/* ---- the caller ---- */

/* Reads the host's HELLO, which shows that the connection stands. */
static int hello_skip(const struct line *l) {
  uint8_t head[FRAME_HEADER_BYTES];
  struct frame_header h;
  const char *why;
  int err = line_move_all(l, POLLIN, head, sizeof head);
  if (err == 0) err = frame_header_decode(head, &h, &why);
  if (err != 0) return err;
  _cleanup_free_ uint8_t *meta = xcalloc(h.meta_len, 1);
  return line_move_all(l, POLLIN, meta, h.meta_len);
}

static int line_connect(struct line *l, const char *address) {
  _cleanup_free_ struct http_address *to = xcalloc(1, sizeof *to);
  int err = http_address_parse(address, to);
  for (unsigned i = 0; i < to->choice_count && (i == 0 || err < 0); i++) {
    const struct sockaddr *at = (const struct sockaddr *)&to->choices[i].at;
    if (l->fd >= 0) close(l->fd);
    l->fd = socket(at->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    const bool begun =
        l->fd >= 0 && (connect(l->fd, at, to->choices[i].len) == 0 || errno == EINPROGRESS);
    /* An address that drops packets leaves time for the others. */
    const uint64_t now_ms = monotonic_ms(), left_ms = l->deadline_ms - MIN(now_ms, l->deadline_ms);
    err = begun ? hello_skip(&(struct line){l->fd, now_ms + left_ms / (to->choice_count - i)})
                : -errno;
  }
  return err;
}

static int call_try(const char *address, struct slice secret, const json_t *request,
                    uint64_t deadline_ms, json_t **ret_answer) {
  _cleanup_(line_close) struct line l = {-1, deadline_ms};
  _cleanup_(byte_writer_free) struct byte_writer frame = {0};
  const struct call_key key = call_key_of(secret);
  uint8_t known = 0;
  frame_begin(&frame, FRAME_CALL);
  put_bytes(&frame, slice_of(key.id, sizeof key.id));
  int err = frame_end(&frame, FRAME_CALL, 0, 0);
  if (err == 0) err = line_connect(&l, address);
  if (err == 0) err = line_move_all(&l, POLLOUT, frame.data, frame.len);
  if (err == 0) err = line_move_all(&l, POLLIN, &known, 1);
  if (err == 0) err = known == 1 ? tls_start(&l, HELLO_CONNECTOR, &key) : ERR_REFUSED;
  if (err == 0) err = message_send(&l, request);
  return err < 0 ? err : message_receive(&l, ret_answer);
}

int call_make(const char *address, struct hello_secrets secrets, const json_t *request,
              unsigned timeout_ms, json_t **ret_answer, struct config_error *e) {
  const uint64_t deadline_ms = monotonic_ms() + timeout_ms;
  json_auto_t *answer = nullptr;
  int err = call_try(address, secrets.secret, request, deadline_ms, &answer);
  if (err == ERR_REFUSED && secrets.second_secret.len)
    err = call_try(address, secrets.second_secret, request, deadline_ms, &answer);
  if (err < 0)
    return reason_write(err, e->text, sizeof e->text, "no answer from %.300s: %s", address,
                        err == ERR_REFUSED     ? "it has another cluster secret"
                        : err == ERR_PROTOCOL  ? "that is not kofn's peer port"
                        : err == -EHOSTUNREACH ? "its name is unknown, or there is no route to it"
                                               : err_words(err));
  if (text_or_null(answer, "error")) return config_refuse(e, "%s", text_of(answer, "error"));
  *ret_answer = TAKE(answer);
  return 0;
}

/* ---- the host ---- */

void call_serve(int fd, const struct call_key *key, call_answer_fn *answer, void *arg) {
  _cleanup_(line_close) struct line l = {fd, monotonic_ms() + SERVE_MS};
  json_auto_t *request = nullptr;
  if (line_move_all(&l, POLLOUT, &(uint8_t){key != nullptr}, 1) < 0 || !key ||
      tls_start(&l, HELLO_LISTENER, key) < 0 || message_receive(&l, &request) < 0)
    return;
  json_auto_t *reply = answer(arg, request);
  l.deadline_ms = monotonic_ms() + SERVE_MS;
  if (reply) message_send(&l, reply);
}
