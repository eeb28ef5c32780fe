/* listen.c: see listen.h. A socket for each loop would need SO_REUSEPORT, and then any process of
 * the same user that sets it too, as MinIO does, would get a share of the connections. */
#include "storage/loop/listen.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/list.h"
#include "config/config.h"
#include "storage/loop/pacing.h"

#define LISTEN_HOST_BYTES 256
#define TTL_MAX 255

struct port {
  struct list link;
  int fd;
  unsigned users;
  pid_t claimed_by; /* or 0; a child process inherits the list */
  char address[];
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct list ports = {&ports, &ports};

/* Translates an error of getaddrinfo into a kofn error. */
static int resolve_error(int gai) {
  if (gai == EAI_SYSTEM) return -errno;
  return gai == EAI_MEMORY ? -ENOMEM : -EADDRNOTAVAIL;
}

static int set_option(int fd, int level, int option, int value) {
  return setsockopt(fd, level, option, &value, sizeof value) < 0 ? -errno : 0;
}

/* With TTL_MAX a socket ignores ordinary clients' SYNs, which they send again; 0 ends that. */
static void set_min_ttl(int fd, int ttl) {
  set_option(fd, IPPROTO_IP, IP_MINTTL, ttl);
  set_option(fd, IPPROTO_IPV6, IPV6_MINHOPCOUNT, ttl);
}

/* Returns a socket bound to one address, or -errno. It takes no connection until it is used,
 * because a claim or a probe would reset it. */
static int bind_one(const struct addrinfo *ai, bool reuse_port) {
  int fd = socket(ai->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return -errno;
  pacing_prepare(fd);
  set_min_ttl(fd, TTL_MAX);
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
  struct addrinfo *all = nullptr;
  int gai = getaddrinfo(host[0] ? host : nullptr, service, &hints, &all);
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

/* ---- the list of ports; callers hold the lock ---- */

static struct port *port_add(const char *address, int fd) {
  struct port *p = xcalloc(1, sizeof *p + strlen(address) + 1);
  p->fd = fd;
  memcpy(p->address, address, strlen(address) + 1);
  list_push_back(&ports, &p->link);
  return p;
}

static void port_free(struct port *p) {
  list_remove(&p->link);
  close(p->fd);
  free(p);
}

static struct port *port_find(const char *address) {
  const char *number = strrchr(address, ':');
  if (!number || strcmp(number, ":0") == 0) return nullptr;
  list_foreach(it, &ports) {
    struct port *p = container_of(it, struct port, link);
    if (strcmp(p->address, address) == 0) return p;
  }
  return nullptr;
}

/* Stops listening but stays bound, so that clients and health checks are refused and do not hang.
 * The socket must have listened: until then, Linux lets others with SO_REUSEADDR bind unchecked. */
static void port_refuse(const struct port *p) {
  set_option(p->fd, SOL_SOCKET, SO_REUSEADDR, 0);
  shutdown(p->fd, SHUT_RD);
}

static int port_listen(const struct port *p) {
  set_min_ttl(p->fd, 0);
  int err = set_option(p->fd, SOL_SOCKET, SO_REUSEADDR, 1);
  if (err == 0 && listen(p->fd, LISTEN_BACKLOG) < 0) err = -errno;
  return err;
}

/* ---- claims and uses ---- */

int listen_claim(const char *address, bool overlaps) {
  const int fd = bind_address(address, overlaps);
  if (fd < 0) return fd;
  pthread_mutex_lock(&lock);
  struct port *p = port_add(address, fd);
  p->claimed_by = getpid();
  port_refuse(p);
  pthread_mutex_unlock(&lock);
  return 0;
}

void listen_early(const char *address) {
  pthread_mutex_lock(&lock);
  const struct port *p = port_find(address);
  if (p) port_listen(p); /* listen_open tries again, and reports an error. */
  pthread_mutex_unlock(&lock);
}

void listen_release_all(void) {
  pthread_mutex_lock(&lock);
  list_foreach_safe(it, &ports) port_free(container_of(it, struct port, link));
  pthread_mutex_unlock(&lock);
}

int listen_open(const char *address) {
  pthread_mutex_lock(&lock);
  struct port *p = port_find(address);
  int result = p ? port_listen(p) : bind_address(address, false);
  if (result >= 0) {
    if (!p) p = port_add(address, result);
    set_min_ttl(p->fd, 0);
    p->users++;
    result = p->fd;
  }
  pthread_mutex_unlock(&lock);
  return result;
}

void listen_close(int fd) {
  pthread_mutex_lock(&lock);
  list_foreach_safe(it, &ports) {
    struct port *p = container_of(it, struct port, link);
    if (p->fd != fd || --p->users > 0) continue;
    if (p->claimed_by == getpid())
      port_refuse(p);
    else
      port_free(p);
  }
  pthread_mutex_unlock(&lock);
}
