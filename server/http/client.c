/* client.c: see client.h. */
#include "server/http/client.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/config.h"
#include "server/http/chunked.h"
#include "server/http/pem.h"

#define CLIENT_HEAD_BYTES_MAX 16384
#define CLIENT_HEADS_MAX 32 /* of one answer */
#define CLIENT_BUFFER_BYTES (256u << 10)
#define CLIENT_HEAD_START_MS 250
#define CLIENT_LOOK_MS 25 /* how soon a client that connects sees *stop */
#define UNTIL_CLOSE UINT64_MAX

struct http_client {
  const struct http_address *to;
  const volatile int *stop;
  SSL_CTX *tls; /* NULL: plain HTTP */
  SSL *ssl;
  const char *tls_fault;
  int fd;                           /* -1 while there is no connection */
  char buffer[CLIENT_BUFFER_BYTES]; /* the request's head, then the answer */
};

struct answer_head {
  int status;
  uint64_t length; /* of the body, or UNTIL_CLOSE */
  bool chunked, close_after;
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
  size_t of_family[2] = {0}; /* One family must not crowd out the other. */
  for (struct addrinfo *i = list; i; i = i->ai_next) {
    if (++of_family[i->ai_family == AF_INET6] > ARRAY_LEN(a.choices) / 2) continue;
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
  c->tls = NULL;
  c->ssl = NULL;
  c->tls_fault = NULL;
  c->fd = -1;
  return c;
}

static void disconnect(struct http_client *c) {
  SSL_free(TAKE(c->ssl));
  if (c->fd >= 0) close(c->fd);
  c->fd = -1;
}

void http_client_free(struct http_client *c) {
  if (!c) return;
  disconnect(c);
  SSL_CTX_free(c->tls);
  explicit_bzero(c->buffer, sizeof c->buffer);
  free(c);
}

/* A blocking socket reports its timeout as EAGAIN. */
static int socket_error(void) {
  return errno == EAGAIN ? -ETIMEDOUT : -errno;
}

static bool should_retry(const struct http_client *c) {
  return errno == EINTR && !(c->stop && *c->stop);
}

/* ---- connecting ----
 *
 * A machine that is off answers nothing. As in RFC 8305, each address therefore gets only a head
 * start, and the first connection that stands wins. */

struct race {
  struct pollfd tries[HTTP_ADDRESS_CHOICES_MAX]; /* The fd is -1 once a try has ended. */
  unsigned begun, running;
  uint64_t next_ms; /* when the next address gets its try */
  int err;          /* of the try that failed last */
};

static uint64_t now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static void race_begin_try(struct race *r, const struct http_address *to) {
  const unsigned i = (to->first + r->begun) % to->choice_count;
  const struct sockaddr *at = (const struct sockaddr *)&to->choices[i].at;
  int fd = socket(at->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd >= 0 && (connect(fd, at, to->choices[i].len) == 0 || errno == EINPROGRESS)) {
    r->running++;
    r->next_ms = now_ms() + CLIENT_HEAD_START_MS;
  } else {
    r->err = -errno;
    if (fd >= 0) close(fd);
    fd = -1;
  }
  r->tries[r->begun++] = (struct pollfd){.fd = fd, .events = POLLOUT};
}

/* Returns the socket of a try that has connected, or -EAGAIN. */
static int race_collect(struct race *r) {
  for (struct pollfd *t = r->tries; t < r->tries + r->begun; t++) {
    if (t->fd < 0 || !t->revents) continue;
    int fd = t->fd, failure = 0;
    socklen_t len = sizeof failure;
    if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &failure, &len) < 0) failure = errno;
    t->fd = -1;
    r->running--;
    if (!failure) return fd;
    close(fd);
    r->err = -failure;
    r->next_ms = 0;
  }
  return -EAGAIN;
}

int http_address_connect(const struct http_address *to, const volatile int *stop) {
  struct race r = {.err = -EHOSTUNREACH};
  const uint64_t end_ms = now_ms() + HTTP_CLIENT_TIMEOUT_S * UINT64_C(1000);
  int result = -EAGAIN;
  while (result == -EAGAIN) {
    if (stop && __atomic_load_n(stop, __ATOMIC_RELAXED)) {
      result = -EINTR;
    } else if (r.begun < to->choice_count && now_ms() >= r.next_ms) {
      race_begin_try(&r, to);
    } else if (r.running == 0 || now_ms() >= end_ms) {
      result = r.running ? -ETIMEDOUT : r.err;
      break;
    } else if (poll(r.tries, r.begun, CLIENT_LOOK_MS) >= 0) {
      result = race_collect(&r);
    } else if (errno != EINTR) {
      result = -errno;
    }
  }
  for (unsigned i = 0; i < r.begun; i++)
    if (r.tries[i].fd >= 0) close(r.tries[i].fd);
  return result;
}

static int tcp_connect(struct http_client *c) {
  const struct timeval limit = {.tv_sec = HTTP_CLIENT_TIMEOUT_S};
  const int on = 1, fd = http_address_connect(c->to, c->stop);
  if (fd < 0) return fd;
  setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
  setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  c->fd = fd;
  return fcntl(fd, F_SETFL, 0) < 0 ? -errno : 0; /* It blocks from here on. */
}

int http_client_use_tls(struct http_client *c, const char *ca_file) {
  assert(!c->tls && c->fd < 0);
  c->tls = SSL_CTX_new(TLS_client_method());
  if (!c->tls || !SSL_CTX_set_min_proto_version(c->tls, TLS1_2_VERSION)) return -ENOMEM;
  SSL_CTX_set_verify(c->tls, SSL_VERIFY_PEER, NULL);
  /* As with curl, the file may hold any certificate of the chain. */
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(c->tls), X509_V_FLAG_PARTIAL_CHAIN);
  if (ca_file)
    c->tls_fault = pem_trust(SSL_CTX_get_cert_store(c->tls), ca_file);
  else if (!SSL_CTX_set_default_verify_paths(c->tls))
    c->tls_fault = "holds no certificate in PEM form";
  return c->tls_fault ? ERR_INVALID : 0;
}

const char *http_client_tls_fault(const struct http_client *c) {
  return c->tls_fault ? c->tls_fault : "the connection ended";
}

/* Turns a result of OpenSSL into that of a system call: a count, or -1 and errno. */
static int tls_result(struct http_client *c, int result) {
  if (result > 0) return result;
  const int of_socket = errno, kind = SSL_get_error(c->ssl, result);
  c->tls_fault = ERR_reason_error_string(ERR_peek_error());
  ERR_clear_error();
  if (kind == SSL_ERROR_ZERO_RETURN) return 0;
  errno = kind == SSL_ERROR_SSL || of_socket == 0 ? EPROTO : of_socket;
  return -1;
}

static int tls_connect(struct http_client *c) {
  char name[256];
  uint16_t port;
  if (config_parse_address(c->to->text, name, &port) < 0 || !name[0]) return ERR_INVALID;
  c->ssl = SSL_new(c->tls);
  if (!c->ssl || !SSL_set_fd(c->ssl, c->fd)) return -ENOMEM;
  bool is_address = X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(c->ssl), name);
  if (!is_address && (!SSL_set1_host(c->ssl, name) || !SSL_set_tlsext_host_name(c->ssl, name)))
    return ERR_INVALID;
  int result = tls_result(c, SSL_connect(c->ssl));
  if (result > 0) return 0;
  long verdict = SSL_get_verify_result(c->ssl);
  if (verdict == X509_V_OK) return result == 0 ? -EPROTO : socket_error();
  c->tls_fault = X509_verify_cert_error_string(verdict);
  return -EKEYREJECTED;
}

int http_client_connect(struct http_client *c) {
  int err = c->fd >= 0 ? 0 : tcp_connect(c);
  if (err == 0 && c->tls && !c->ssl) err = tls_connect(c);
  if (err < 0) disconnect(c);
  return err;
}

/* ---- one request ---- */

static ssize_t send_some(struct http_client *c, struct iovec iov[2]) {
  const struct msghdr msg = {.msg_iov = iov, .msg_iovlen = 2};
  if (!c->ssl) return sendmsg(c->fd, &msg, MSG_NOSIGNAL);
  if (iov->iov_len == 0) iov++;
  return tls_result(c, SSL_write(c->ssl, iov->iov_base, (int)MIN(iov->iov_len, INT32_MAX)));
}

static int send_request(struct http_client *c, const struct http_call *call) {
  assert(call->length == 0 || call->body.len > 0);
  int len =
      snprintf(c->buffer, CLIENT_HEAD_BYTES_MAX,
               "%s %s HTTP/1.1\r\nHost: %s\r\n%sContent-Length: %" PRIu64 "\r\n\r\n", call->method,
               call->path, call->host ? call->host : c->to->text, call->headers, call->length);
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
    ssize_t n = send_some(c, iov);
    if (n == 0) return -EPIPE;
    if (n < 0 && should_retry(c)) continue;
    if (n < 0) return socket_error();
    sent += (uint64_t)n;
  }
  return 0;
}

/* Reads into the buffer at `offset`. Returns the count, 0 at the end, or an error. */
static int receive(struct http_client *c, size_t offset, size_t cap) {
  for (;;) {
    ssize_t n = c->ssl ? tls_result(c, SSL_read(c->ssl, c->buffer + offset, (int)cap))
                       : recv(c->fd, c->buffer + offset, cap, 0);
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

/* Reads one head, which begins with the bytes of *rest, to the front of the buffer as a string.
 * Returns its status, and leaves in *rest what came behind it. */
static int read_status(struct http_client *c, struct slice *rest) {
  char *head = c->buffer, *end;
  size_t got = rest->len;
  if (got > 0) memmove(head, rest->data, got);
  while (!(end = memmem(head, got, "\r\n\r\n", 4))) {
    if (got == CLIENT_HEAD_BYTES_MAX) return ERR_INVALID;
    int n = receive(c, got, CLIENT_HEAD_BYTES_MAX - got);
    if (n < 0) return n;
    if (n == 0) return got > 0 ? ERR_INVALID : -ECONNRESET;
    got += (size_t)n;
  }
  *end = 0;
  *rest = slice_of(end + 4, got - (size_t)(end + 4 - head));
  const char *space = strchr(head, ' ');
  long status = space ? strtol(space, NULL, 10) : 0;
  if (strncmp(head, "HTTP/1.", 7) != 0 || status < 100 || status > 599) return ERR_INVALID;
  return (int)status;
}

static int read_head(struct http_client *c, bool no_body, struct answer_head *h) {
  const char *head = c->buffer;
  int status = 0;
  for (unsigned i = 0; status < 200; i++) { /* A server may send a 1xx unasked. */
    status = i < CLIENT_HEADS_MAX ? read_status(c, &h->body_start) : ERR_INVALID;
    if (status < 0) return status;
  }
  h->status = status;
  const char *coding = header_value(head, "\r\ntransfer-encoding:");
  if (coding && strncasecmp(coding, "chunked", 7) != 0) return ERR_INVALID;
  const char *length = header_value(head, "\r\ncontent-length:");
  const char *connection = header_value(head, "\r\nconnection:");
  h->length = length && !coding ? strtoull(length, NULL, 10) : UNTIL_CLOSE;
  if (no_body || status == 204 || status == 304) h->length = 0;
  h->chunked = coding && h->length > 0;
  h->close_after = head[7] == '0' || (h->length == UNTIL_CLOSE && !h->chunked) ||
                   (connection && strncasecmp(connection, "close", 5) == 0);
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

static int read_chunks(struct http_client *c, struct slice piece, struct http_call *call) {
  struct http_chunked chunks = {0};
  call->answer_length = 0;
  while (chunks.state != HTTP_CHUNK_DONE) {
    uint8_t bytes[4096];
    size_t len;
    if (piece.len == 0) {
      int n = receive(c, 0, sizeof c->buffer);
      if (n <= 0) return n < 0 ? n : -ECONNRESET;
      piece = slice_of(c->buffer, (size_t)n);
    }
    if (http_chunked_decode(&chunks, &piece, bytes, sizeof bytes, &len) < 0) return ERR_INVALID;
    if (call->answer) put_bytes(call->answer, slice_of(bytes, len));
    if (call->answer && call->answer->failed) return ERR_TOO_LARGE;
    call->answer_length += len;
  }
  return piece.len > 0 ? ERR_INVALID : 0;
}

int http_client_call(struct http_client *c, struct http_call *call) {
  struct answer_head head = {0};
  int err = http_client_connect(c);
  if (err == 0) err = send_request(c, call);
  if (err == 0) err = read_head(c, strcmp(call->method, "HEAD") == 0, &head);
  if (err == 0)
    err = head.chunked ? read_chunks(c, head.body_start, call) : read_body(c, &head, call);
  if (err < 0 || head.close_after) disconnect(c);
  return err < 0 ? err : head.status;
}
