/* client.c: see client.h. */
#include "server/http/client.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/config.h"

#define CLIENT_HEAD_BYTES_MAX 16384
#define CLIENT_BUFFER_BYTES (256u << 10)
#define UNTIL_CLOSE UINT64_MAX

struct http_client {
  const struct http_address *to;
  const volatile int *stop;
  int fd;                           /* -1 while there is no connection */
  char buffer[CLIENT_BUFFER_BYTES]; /* the request's head, then the answer */
};

struct answer_head {
  int status;
  uint64_t length; /* of the body, or UNTIL_CLOSE */
  bool close_after;
  struct slice body_start; /* what arrived together with the head */
};

int http_address_parse(const char *text, struct http_address *ret_address) {
  char hostname[256], service[8];
  uint16_t port;
  if (strncmp(text, "http://", 7) == 0) text += 7;
  size_t len = strlen(text);
  if (len > 0 && text[len - 1] == '/') len--;
  struct http_address a = {.choice_count = 0};
  if (len >= sizeof a.text) return ERR_INVALID;
  memcpy(a.text, text, len);
  if (config_parse_address(a.text, hostname, &port) < 0 || port == 0) return ERR_INVALID;
  snprintf(service, sizeof service, "%u", port);
  struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *list = NULL;
  if (getaddrinfo(hostname[0] ? hostname : "127.0.0.1", service, &hints, &list) != 0)
    return -EHOSTUNREACH;
  for (struct addrinfo *i = list; i && a.choice_count < ARRAY_LEN(a.choices); i = i->ai_next) {
    memcpy(&a.choices[a.choice_count].at, i->ai_addr, i->ai_addrlen);
    a.choices[a.choice_count++].len = i->ai_addrlen;
  }
  freeaddrinfo(list);
  *ret_address = a;
  return 0;
}

/* ---- the connection ---- */

struct http_client *http_client_new(const struct http_address *to, const volatile int *stop) {
  struct http_client *c = malloc(sizeof *c);
  if (!c) return NULL;
  c->to = to;
  c->stop = stop;
  c->fd = -1;
  return c;
}

static void disconnect(struct http_client *c) {
  if (c->fd >= 0) close(c->fd);
  c->fd = -1;
}

void http_client_free(struct http_client *c) {
  if (!c) return;
  disconnect(c);
  explicit_bzero(c->buffer, sizeof c->buffer);
  free(c);
}

/* A blocking socket reports its timeout as EAGAIN, or as EINPROGRESS while it connects. */
static int socket_error(void) {
  return errno == EAGAIN || errno == EINPROGRESS ? -ETIMEDOUT : -errno;
}

static bool should_retry(const struct http_client *c) {
  return errno == EINTR && !(c->stop && *c->stop);
}

static int connect_to(struct http_client *c, const struct sockaddr_storage *at, socklen_t len) {
  const struct timeval limit = {.tv_sec = HTTP_CLIENT_TIMEOUT_S};
  const int on = 1;
  c->fd = socket(at->ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (c->fd < 0) return -errno;
  setsockopt(c->fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
  setsockopt(c->fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
  setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  if (connect(c->fd, (const struct sockaddr *)at, len) == 0) return 0;
  int err = socket_error();
  disconnect(c);
  return err;
}

int http_client_connect(struct http_client *c) {
  int err = c->fd >= 0 ? 0 : -EHOSTUNREACH;
  for (unsigned i = 0; i < c->to->choice_count && err < 0 && err != -EINTR; i++)
    err = connect_to(c, &c->to->choices[i].at, c->to->choices[i].len);
  return err;
}

/* ---- one request ---- */

static int send_request(struct http_client *c, const struct http_call *call) {
  assert(call->length == 0 || call->body.len > 0);
  int len = snprintf(c->buffer, CLIENT_HEAD_BYTES_MAX,
                     "%s %s HTTP/1.1\r\nHost: %s\r\n%sContent-Length: %" PRIu64 "\r\n\r\n",
                     call->method, call->path, c->to->text, call->headers, call->length);
  if (len < 0 || len >= CLIENT_HEAD_BYTES_MAX) return ERR_TOO_LARGE;
  size_t head_len = (size_t)len;
  for (uint64_t sent = 0; sent < head_len + call->length;) {
    size_t head_sent = (size_t)MIN(sent, head_len);
    uint64_t body_sent = sent - head_sent;
    struct iovec iov[2] = {{c->buffer + head_sent, head_len - head_sent}, {NULL, 0}};
    if (call->body.len > 0) {
      size_t at = (size_t)(body_sent % call->body.len);
      iov[1].iov_base = (void *)(uintptr_t)(call->body.data + at);
      iov[1].iov_len = (size_t)MIN(call->length - body_sent, call->body.len - at);
    }
    struct msghdr msg = {.msg_iov = iov, .msg_iovlen = ARRAY_LEN(iov)};
    ssize_t n = sendmsg(c->fd, &msg, MSG_NOSIGNAL);
    if (n < 0 && should_retry(c)) continue;
    if (n < 0) return socket_error();
    sent += (uint64_t)n;
  }
  return 0;
}

/* Reads into the buffer at `offset`. Returns the count, 0 at the end, or an error. */
static int receive(struct http_client *c, size_t offset, size_t cap) {
  for (;;) {
    ssize_t n = recv(c->fd, c->buffer + offset, cap, 0);
    if (n >= 0) return (int)n;
    if (!should_retry(c)) return socket_error();
  }
}

/* `start` is CRLF, the header's name and a colon. Returns NULL if the header is absent. */
static const char *header_value(const char *head, const char *start) {
  const char *at = strcasestr(head, start);
  if (!at) return NULL;
  at += strlen(start);
  return at + strspn(at, " \t");
}

static int read_head(struct http_client *c, bool no_body, struct answer_head *h) {
  char *head = c->buffer, *end = NULL;
  size_t got = 0;
  while (!end) {
    if (got == CLIENT_HEAD_BYTES_MAX) return ERR_INVALID;
    int n = receive(c, got, CLIENT_HEAD_BYTES_MAX - got);
    if (n < 0) return n;
    if (n == 0) return got > 0 ? ERR_INVALID : -ECONNRESET;
    got += (size_t)n;
    end = memmem(head, got, "\r\n\r\n", 4);
  }
  *end = 0;
  h->body_start = slice_of(end + 4, got - (size_t)(end + 4 - head));
  const char *space = strchr(head, ' ');
  long status = space ? strtol(space, NULL, 10) : 0;
  if (strncmp(head, "HTTP/1.", 7) != 0 || status < 200 || status > 599) return ERR_INVALID;
  if (header_value(head, "\r\ntransfer-encoding:")) return ERR_INVALID;
  const char *length = header_value(head, "\r\ncontent-length:");
  const char *connection = header_value(head, "\r\nconnection:");
  h->status = (int)status;
  h->length = length ? strtoull(length, NULL, 10) : UNTIL_CLOSE;
  if (no_body || status == 204 || status == 304) h->length = 0;
  h->close_after =
      h->length == UNTIL_CLOSE || (connection && strncasecmp(connection, "close", 5) == 0);
  return h->body_start.len > h->length ? ERR_INVALID : 0;
}

static int read_body(struct http_client *c, const struct answer_head *h, struct http_call *call) {
  call->answer_length = 0;
  for (struct slice piece = h->body_start;;) {
    if (call->answer) put_bytes(call->answer, piece);
    if (call->answer && call->answer->failed) return ERR_TOO_LARGE;
    call->answer_length += piece.len;
    if (call->answer_length == h->length) return 0;
    int n = receive(c, 0, (size_t)MIN(sizeof c->buffer, h->length - call->answer_length));
    if (n < 0) return n;
    if (n == 0) return h->length == UNTIL_CLOSE ? 0 : -ECONNRESET;
    piece = slice_of(c->buffer, (size_t)n);
  }
}

int http_client_call(struct http_client *c, struct http_call *call) {
  struct answer_head head = {0};
  int err = http_client_connect(c);
  if (err == 0) err = send_request(c, call);
  if (err == 0) err = read_head(c, strcmp(call->method, "HEAD") == 0, &head);
  if (err == 0) err = read_body(c, &head, call);
  if (err < 0 || head.close_after) disconnect(c);
  return err < 0 ? err : head.status;
}
