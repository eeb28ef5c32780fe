/* listen.c: opens listening sockets. SO_REUSEPORT gives every loop its own socket but hides that
 * another process has the port, so listen_probe first binds without it. */
#include "storage/loop/listen.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/config.h"
#include "storage/loop/pacing.h"

#define LISTEN_HOST_BYTES 256
#define RESERVED_MAX 4

static struct {
  pthread_mutex_t lock;
  unsigned count;
  struct reservation {
    const char *address;
    int fd;
  } list[RESERVED_MAX];
} reserved = {PTHREAD_MUTEX_INITIALIZER};

/* Translates an error of getaddrinfo into a kofn error. */
static int resolve_error(int gai) {
  if (gai == EAI_SYSTEM) return -errno;
  return gai == EAI_MEMORY ? -ENOMEM : -EADDRNOTAVAIL;
}

static int set_option(int fd, int level, int option, int value) {
  return setsockopt(fd, level, option, &value, sizeof value) < 0 ? -errno : 0;
}

/* Returns a socket bound to one address, or -errno. */
static int bind_one(const struct addrinfo *ai, bool reuse_port) {
  int fd = socket(ai->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return -errno;
  pacing_prepare(fd);
  /* SO_REUSEADDR: a restart must not wait for the last connections' TIME_WAIT. It does not let two
   * listeners share a port. */
  int err = set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);
  if (err == 0 && reuse_port) err = set_option(fd, SOL_SOCKET, SO_REUSEPORT, 1);
  if (err == 0 && ai->ai_family == AF_INET6) err = set_option(fd, IPPROTO_IPV6, IPV6_V6ONLY, 0);
  if (err == 0 && bind(fd, ai->ai_addr, ai->ai_addrlen) < 0) err = -errno;
  /* Two sockets may be bound to one port with SO_REUSEADDR as long as none listens. */
  if (err == 0 && listen(fd, LISTEN_BACKLOG) < 0) err = -errno;
  if (err == 0) return fd;
  close(fd);
  return err;
}

static int bind_address(const char *address, bool reuse_port) {
  char host[LISTEN_HOST_BYTES], service[8];
  uint16_t port;
  int err = config_parse_address(address, host, &port);
  if (err < 0) return err;
  snprintf(service, sizeof service, "%u", port);
  struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
  hints.ai_flags = AI_PASSIVE | AI_NUMERICSERV;
  struct addrinfo *all = NULL;
  int gai = getaddrinfo(host[0] ? host : NULL, service, &hints, &all);
  if (gai != 0) return resolve_error(gai);
  int fd = -EADDRNOTAVAIL;
  /* ":port" means all addresses. The IPv6 wildcard also accepts IPv4. */
  for (int pass = 0; pass < 2 && fd < 0; pass++) {
    for (struct addrinfo *ai = all; ai && fd < 0; ai = ai->ai_next) {
      bool first = host[0] || ai->ai_family == AF_INET6;
      if (first != (pass == 0)) continue;
      int got = bind_one(ai, reuse_port);
      if (got == -EADDRINUSE) {
        freeaddrinfo(all);
        return got;
      }
      if (got >= 0 || fd == -EADDRNOTAVAIL) fd = got;
    }
  }
  freeaddrinfo(all);
  return fd;
}

int listen_probe(const char *address) {
  int fd = bind_address(address, false);
  if (fd < 0) return fd;
  close(fd);
  return 0;
}

void listen_reserve(const char *address) {
  const int fd = reserved.count < RESERVED_MAX ? bind_address(address, false) : -1;
  if (fd >= 0) reserved.list[reserved.count++] = (struct reservation){address, fd};
}

void listen_unreserve(void) {
  while (reserved.count > 0) close(reserved.list[--reserved.count].fd);
}

/* The lock keeps other loops from binding until the reserved socket shares its port. */
static int take_or_bind(const char *address, bool reuse_port) {
  int fd = -1;
  pthread_mutex_lock(&reserved.lock);
  for (unsigned i = 0; i < reserved.count && fd < 0; i++) {
    if (strcmp(reserved.list[i].address, address) != 0) continue;
    fd = reserved.list[i].fd;
    reserved.list[i] = reserved.list[--reserved.count];
    if (reuse_port) set_option(fd, SOL_SOCKET, SO_REUSEPORT, 1);
  }
  pthread_mutex_unlock(&reserved.lock);
  return fd < 0 ? bind_address(address, reuse_port) : fd;
}

int listen_open_alone(const char *address) {
  return take_or_bind(address, false);
}

int listen_open(const char *address) {
  return take_or_bind(address, true);
}
