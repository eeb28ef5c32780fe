/* connect.c: see connect.h. */
#include "server/fetch/connect.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/url.h"
#include "config/util/clock.h"

#define HEAD_START_MS 250
#define STOP_POLL_MS 25

int http_address_parse(const char *text, struct http_address *ret_address) {
  struct url url;
  char service[8];
  if (!url_parse_address(text, nullptr, &url) || url.https) return ERR_INVALID;
  const char *hostname = url.hostname;
  struct http_address a = {.choice_count = 0};
  snprintf(a.text, sizeof a.text, "%s", url.address);
  snprintf(service, sizeof service, "%u", url.port);
  struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *list = nullptr;
  int failure = getaddrinfo(hostname[0] ? hostname : "127.0.0.1", service, &hints, &list);
  if (failure && strcasecmp(hostname, "localhost") == 0) /* /etc/hosts may be missing. */
    failure = getaddrinfo(nullptr, service, &hints, &list);
  if (failure) return -EHOSTUNREACH;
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

static void race_begin_try(struct race *r, const struct http_address *to) {
  const unsigned i = (to->first + r->begun) % to->choice_count;
  const struct sockaddr *at = (const struct sockaddr *)&to->choices[i].at;
  int fd = socket(at->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd >= 0 && (connect(fd, at, to->choices[i].len) == 0 || errno == EINPROGRESS)) {
    r->running++;
    r->next_ms = monotonic_ms() + HEAD_START_MS;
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
  const uint64_t end_ms = monotonic_ms() + HTTP_CLIENT_TIMEOUT_S * UINT64_C(1000);
  int result = -EAGAIN;
  while (result == -EAGAIN) {
    if (stop && __atomic_load_n(stop, __ATOMIC_RELAXED)) {
      result = -EINTR;
    } else if (r.begun < to->choice_count && monotonic_ms() >= r.next_ms) {
      race_begin_try(&r, to);
    } else if (r.running == 0 || monotonic_ms() >= end_ms) {
      result = r.running ? -ETIMEDOUT : r.err;
      break;
    } else if (poll(r.tries, r.begun, STOP_POLL_MS) >= 0) {
      result = race_collect(&r);
    } else if (errno != EINTR) {
      result = -errno;
    }
  }
  for (unsigned i = 0; i < r.begun; i++)
    if (r.tries[i].fd >= 0) close(r.tries[i].fd);
  return result;
}
