/* kofn-replay.c: sends prepared HTTP requests cheaply, and prints the result as JSON.
 *
 *   kofn-replay PLAN BLOB TLS CONNECTIONS SECONDS ADDRESS PORT...
 *
 * BLOB holds all bytes. Each line of PLAN is one request:
 *   FLAGS STATUS LENGTH PROOF COUNT OFFSET SIZE [OFFSET SIZE ...]
 * It consists of COUNT pieces of BLOB, of which the first is the head. The answer must have STATUS
 * and, unless they are -1, a body of LENGTH bytes that begins as BLOB does at PROOF. A body without
 * PROOF must not hold an <Error>.
 *
 * The clock starts when the program has said "connected" and its standard input has ended.
 * With SECONDS 0 the plan runs once, else again and again for so long. One thread serves all
 * connections, with one request at a time on each. Certificates are not checked. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <unistd.h>

#include "tests/bench/load_tls.h"

#define MIN(a, b) ((a) < (b) ? (a) : (b))
#define CONNS_MAX 1024
#define RECORD 16384
#define PROOF_BYTES 32
#define SILENCE_MS 120000
#define AGAIN (-2)

enum { WAITS_FOR_ALL = 1, EXPECTS_CONTINUE = 2 };

struct piece {
  size_t offset, size;
};
struct request {
  int flags, status, count;
  long length, proof;
  struct piece *pieces;
};

struct conn {
  int fd, port, piece, status;
  SSL *ssl;
  uint32_t events;
  const struct request *r; /* NULL while idle */
  size_t sent, record_len, in_len, in_room, head_len;
  long left; /* of the answer's body; -1: it comes in chunks */
  bool sending, held, closes;
  char record[RECORD], *in;
};

static struct request *plan;
static struct conn conns[CONNS_MAX];
static size_t plan_len, taken, done, errors, bytes;
static const char *blob, *address;
static char error_text[300], sink[1 << 18];
static SSL_CTX *tls;
static int epoll_fd, conn_count, busy;
static double seconds, begin, last_done;

static void die(const char *what) {
  fprintf(stderr, "kofn-replay: %s: %s\n", what, strerror(errno));
  exit(2);
}

static double now(void) {
  struct timespec t;
  clock_gettime(CLOCK_MONOTONIC, &t);
  return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static long number(const char *text) {
  return strtol(text, nullptr, 10);
}

static void watch(struct conn *c, uint32_t events) {
  struct epoll_event e = {.events = events, .data.ptr = c};
  if (c->events != events &&
      epoll_ctl(epoll_fd, c->events ? EPOLL_CTL_MOD : EPOLL_CTL_ADD, c->fd, &e))
    die("epoll_ctl");
  c->events = events;
}

static void dial(struct conn *c) {
  struct sockaddr_in a = {
      .sin_family = AF_INET, .sin_port = htons(c->port), .sin_addr.s_addr = inet_addr(address)};
  c->fd = socket(AF_INET, SOCK_STREAM, 0);
  if (c->fd < 0 || connect(c->fd, (struct sockaddr *)&a, sizeof a)) die("connect");
  setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
  if (tls) {
    c->ssl = SSL_new(tls);
    SSL_set_fd(c->ssl, c->fd);
    SSL_set_connect_state(c->ssl);
    if (SSL_connect(c->ssl) != 1) die("handshake");
  }
  fcntl(c->fd, F_SETFL, O_NONBLOCK);
}

static void hang_up(struct conn *c) {
  SSL_free(c->ssl);
  if (c->fd >= 0) close(c->fd);
  c->ssl = nullptr, c->fd = -1, c->events = 0;
}

static void finish(struct conn *c, const char *error) {
  if (error && errors++ == 0) {
    const char *code = c->in_len ? memmem(c->in, c->in_len, "<Code>", 6) : nullptr;
    snprintf(error_text, sizeof error_text, "%s (status %d) %.160s", error, c->status,
             code ? code : "");
    for (char *p = error_text; *p; p++)
      if (*p == '"' || *p == '\\' || *p < 32) *p = ' ';
  }
  last_done = now();
  if (!error) done++;
  if (error || c->closes) hang_up(c);
  c->r = nullptr;
  busy--;
}

static long tls_result(struct conn *c, int n) {
  int why = n > 0 ? 0 : SSL_get_error(c->ssl, n);
  if (why != SSL_ERROR_WANT_READ && why != SSL_ERROR_WANT_WRITE)
    return n > 0 ? n : (ERR_clear_error(), -1);
  watch(c, why == SSL_ERROR_WANT_READ ? EPOLLIN : EPOLLOUT);
  return AGAIN;
}

static long plain_result(struct conn *c, long n, uint32_t events) {
  if (n >= 0 || errno != EAGAIN) return n > 0 ? n : -1;
  watch(c, events);
  return AGAIN;
}

static void advance(struct conn *c, size_t n) {
  for (c->sent += n; c->piece < c->r->count && c->sent >= c->r->pieces[c->piece].size; c->piece++)
    c->sent -= c->r->pieces[c->piece].size;
}

static long send_plain(struct conn *c, int end) {
  struct iovec v[64];
  size_t count = 0, skip = c->sent;
  for (int i = c->piece; i < end && count < 64; i++, skip = 0)
    v[count++] =
        (struct iovec){(char *)blob + c->r->pieces[i].offset + skip, c->r->pieces[i].size - skip};
  long n = plain_result(c, sendmsg(c->fd, &(struct msghdr){.msg_iov = v, .msg_iovlen = count}, 0),
                        EPOLLOUT);
  if (n > 0) advance(c, (size_t)n);
  return n;
}

/* Small pieces are gathered, so that records are full. */
static long send_tls(struct conn *c, int end) {
  const struct piece *p = &c->r->pieces[c->piece];
  if (!c->record_len && p->size - c->sent >= RECORD) {
    long n = tls_result(c, SSL_write(c->ssl, blob + p->offset + c->sent, RECORD));
    if (n > 0) advance(c, (size_t)n);
    return n;
  }
  while (c->piece < end && c->record_len < RECORD) {
    p = &c->r->pieces[c->piece];
    size_t n = MIN(p->size - c->sent, RECORD - c->record_len);
    memcpy(c->record + c->record_len, blob + p->offset + c->sent, n);
    c->record_len += n;
    advance(c, n);
  }
  long n = tls_result(c, SSL_write(c->ssl, c->record, (int)c->record_len));
  if (n > 0) c->record_len = 0;
  return n;
}

static void send_more(struct conn *c) {
  int end = c->held ? 1 : c->r->count;
  while (c->piece < end || c->record_len) {
    long n = tls ? send_tls(c, end) : send_plain(c, end);
    if (n == AGAIN) return;
    if (n < 0) return finish(c, "the connection broke in the request");
  }
  c->sending = false;
  watch(c, EPOLLIN);
}

/* Returns whether the final head is there. */
static bool parse_head(struct conn *c) {
  char *end = strstr(c->in, "\r\n\r\n");
  if (!end) return false;
  size_t len = (size_t)(end - c->in) + 4;
  c->status = (int)number(c->in + 9);
  if (c->status == 100) {
    memmove(c->in, c->in + len, (c->in_len -= len) + 1);
    c->held = false, c->sending = true;
    return false;
  }
  c->left = 0;
  for (char *line = strstr(c->in, "\r\n"); line < end; line = strstr(line + 2, "\r\n")) {
    if (!strncasecmp(line + 2, "content-length:", 15)) c->left = number(line + 17);
    if (!strncasecmp(line + 2, "transfer-encoding:", 18)) c->left = -1;
    if (!strncasecmp(line + 2, "connection: close", 17)) c->closes = true;
  }
  c->head_len = len;
  return true;
}

static const char *verdict(const struct conn *c) {
  const char *body = c->in + c->head_len;
  size_t len = c->in_len - c->head_len;
  if (c->status != c->r->status) return "another status";
  if (c->r->proof >= 0)
    return memcmp(body, blob + c->r->proof, MIN(len, PROOF_BYTES)) ? "other bytes" : nullptr;
  return c->status < 300 && memmem(body, len, "<Error>", 7) ? "an error in the body" : nullptr;
}

static void receive(struct conn *c) {
  for (;;) {
    bool drops = c->head_len && c->r->proof >= 0 && c->status < 300 &&
                 c->in_len >= c->head_len + PROOF_BYTES;
    if (c->in_room < c->in_len + sizeof sink &&
        !(c->in = realloc(c->in, c->in_room = 2 * c->in_len + 2 * sizeof sink)))
      die("memory");
    char *to = drops ? sink : c->in + c->in_len;
    size_t room = c->head_len ? sizeof sink - 1 : RECORD;
    long n = tls ? tls_result(c, SSL_read(c->ssl, to, (int)room))
                 : plain_result(c,
                                drops ? recv(c->fd, nullptr, (size_t)c->left, MSG_TRUNC)
                                      : recv(c->fd, to, room, 0),
                                EPOLLIN);
    if (n == AGAIN) return;
    if (n < 0) return finish(c, "the connection broke in the answer");
    if (!drops) c->in[c->in_len += (size_t)n] = '\0';
    if (!c->head_len) {
      if (!parse_head(c)) {
        if (c->sending) return send_more(c);
        continue;
      }
      if (c->status == c->r->status && c->r->length >= 0 && c->left != c->r->length)
        return finish(c, "another length");
      n = (long)(c->in_len - c->head_len);
    }
    bytes += (size_t)n;
    if (c->left < 0 ? !memcmp(c->in + c->in_len - 7, "\r\n0\r\n\r\n", 7) : (c->left -= n) <= 0)
      return finish(c, verdict(c));
  }
}

static void start_requests(void) {
  for (struct conn *c = conns; c < conns + conn_count && busy < conn_count; c++) {
    if (c->r) continue;
    const struct request *r = &plan[taken % plan_len];
    if (errors || (seconds ? now() > begin + seconds : taken == plan_len) ||
        (r->flags & WAITS_FOR_ALL && busy))
      return;
    taken++, busy++;
    if (c->fd < 0) dial(c);
    c->r = r, c->sending = true, c->held = r->flags & EXPECTS_CONTINUE, c->closes = false;
    c->sent = c->record_len = c->in_len = c->head_len = 0, c->piece = c->status = 0;
    send_more(c);
  }
}

static void read_plan(const char *path) {
  FILE *f = fopen(path, "r");
  struct request r;
  size_t room = 0;
  while (f &&
         fscanf(f, "%d %d %ld %ld %d", &r.flags, &r.status, &r.length, &r.proof, &r.count) == 5) {
    if (plan_len == room) plan = realloc(plan, (room = 2 * room + 64) * sizeof r);
    if (!plan || !(r.pieces = calloc((size_t)r.count, sizeof *r.pieces))) die("memory");
    for (int i = 0; i < r.count; i++)
      if (fscanf(f, "%zu %zu", &r.pieces[i].offset, &r.pieces[i].size) != 2) die(path);
    plan[plan_len++] = r;
  }
  if (!plan_len) die(path);
  fclose(f);
}

int main(int argc, char **argv) {
  errno = EINVAL;
  if (argc < 8 || (conn_count = (int)number(argv[4])) < 1 || conn_count > CONNS_MAX)
    die("PLAN BLOB TLS CONNECTIONS SECONDS ADDRESS PORT...");
  signal(SIGPIPE, SIG_IGN);
  read_plan(argv[1]);
  int fd = open(argv[2], O_RDONLY);
  if ((blob = mmap(nullptr, (size_t)lseek(fd, 0, SEEK_END), PROT_READ, MAP_SHARED | MAP_POPULATE,
                   fd, 0)) == MAP_FAILED)
    die(argv[2]);
  if (number(argv[3]) && !(tls = load_tls_context())) die("TLS");
  seconds = strtod(argv[5], nullptr);
  address = argv[6];
  epoll_fd = epoll_create1(0);
  for (int i = 0; i < conn_count; i++) {
    conns[i].port = (int)number(argv[7 + i % (argc - 7)]);
    dial(&conns[i]);
  }
  puts("connected");
  fflush(stdout);
  getchar();

  begin = last_done = now();
  for (start_requests(); busy; start_requests()) {
    struct epoll_event events[256];
    int n = epoll_wait(epoll_fd, events, 256, SILENCE_MS);
    if (n == 0) errno = ETIMEDOUT, die("no answer");
    for (int i = 0; i < n; i++) {
      struct conn *c = events[i].data.ptr;
      if (!c->r)
        hang_up(c);
      else if (c->sending)
        send_more(c);
      else
        receive(c);
    }
  }
  printf("{\"requests\": %zu, \"received\": %zu, \"seconds\": %.6f, \"error\": \"%s\"}\n", done,
         bytes, last_done - begin, error_text);
  return errors > 0;
}
