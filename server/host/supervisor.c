/* supervisor.c: the socket to systemd, and the watchdog's round through the workers' mailboxes. */
#include "server/host/supervisor.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/config.h"

#define MESSAGE_BYTES_MAX 512
#define BEATS_PER_PERIOD 4
#define BEAT_US_MIN 1000
#define CLOSE_DRIVES_MS 60000 /* what a stop may take after server.shutdown_grace */

struct probe {
  struct mail mail;
  bool pending; /* atomic: the worker has not yet taken the mail */
};

static struct {
  int fd;
  struct sockaddr_un address;
  socklen_t address_len;
  bool follows_terminal;
  uint64_t beat_us; /* 0: the thread does not run */
  pthread_t thread;
  pthread_mutex_t lock; /* for the members below */
  pthread_cond_t wake;
  bool closing;
  struct host *watched;
  struct probe *probes; /* one for each worker */
} supervisor = {.fd = -1, .lock = PTHREAD_MUTEX_INITIALIZER, .wake = PTHREAD_COND_INITIALIZER};

/* The socket is not connected, because systemd may bind the address anew. */
static int tell(const char *text) {
  if (supervisor.fd < 0) return 0;
  ssize_t sent = sendto(supervisor.fd, text, strlen(text), MSG_NOSIGNAL,
                        (const struct sockaddr *)&supervisor.address, supervisor.address_len);
  return sent < 0 ? -errno : 0;
}

static int socket_open(const char *name) {
  const size_t len = strlen(name);
  const struct timeval patience = {.tv_sec = 5};
  if (name[0] != '/' && name[0] != '@') return -EAFNOSUPPORT;
  if (len >= sizeof supervisor.address.sun_path) return -ENAMETOOLONG;
  supervisor.address.sun_family = AF_UNIX;
  memcpy(supervisor.address.sun_path, name, len + 1);
  if (name[0] == '@') supervisor.address.sun_path[0] = 0;
  supervisor.address_len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len);
  supervisor.fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (supervisor.fd < 0 ||
      setsockopt(supervisor.fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience) < 0)
    return -errno;
  return tell("STATUS=opening the drives");
}

/* ---- the watchdog ---- */

static void probe_deliver(struct mail *m) {
  __atomic_store_n(&container_of(m, struct probe, mail)->pending, false, __ATOMIC_RELEASE);
}

/* Returns whether all workers have answered the last round, and asks those that have again. */
static bool watchdog_round(const struct host *h) {
  bool all = true;
  for (unsigned i = 0; i < h->worker_count; i++) {
    struct probe *probe = &supervisor.probes[i];
    if (__atomic_exchange_n(&probe->pending, true, __ATOMIC_ACQ_REL)) {
      log_warn("server", "worker %u does not answer the watchdog", i);
      all = false;
      continue;
    }
    probe->mail.deliver = probe_deliver;
    mailbox_post(env_uv_mailbox(h->workers[i].env), &probe->mail);
  }
  return all;
}

static void *watchdog_thread(void *arg) {
  pthread_mutex_lock(&supervisor.lock);
  while (!supervisor.closing) {
    const bool alive = !supervisor.watched || watchdog_round(supervisor.watched);
    pthread_mutex_unlock(&supervisor.lock);
    if (alive) tell("WATCHDOG=1");
    struct timespec at;
    clock_gettime(CLOCK_MONOTONIC, &at);
    const uint64_t us = (uint64_t)at.tv_nsec / 1000 + supervisor.beat_us;
    at.tv_sec += (time_t)(us / 1000000);
    at.tv_nsec = (long)(us % 1000000 * 1000);
    pthread_mutex_lock(&supervisor.lock);
    if (!supervisor.closing)
      pthread_cond_clockwait(&supervisor.wake, &supervisor.lock, CLOCK_MONOTONIC, &at);
  }
  pthread_mutex_unlock(&supervisor.lock);
  return nullptr;
}

static uint64_t env_number(const char *name) {
  const char *text = getenv(name);
  return text ? strtoull(text, nullptr, 10) : 0;
}

static int watchdog_start(void) {
  const uint64_t period_us = env_number("WATCHDOG_USEC"), pid = env_number("WATCHDOG_PID");
  if (period_us == 0 || (pid != 0 && pid != (uint64_t)getpid())) return 0;
  supervisor.beat_us = MAX(period_us / BEATS_PER_PERIOD, BEAT_US_MIN);
  sigset_t all, before; /* Signals are for the main thread. */
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  int err = -pthread_create(&supervisor.thread, nullptr, watchdog_thread, nullptr);
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (err < 0) supervisor.beat_us = 0;
  return err;
}

static void watchdog_watch(struct host *h) {
  pthread_mutex_lock(&supervisor.lock);
  supervisor.watched = h;
  pthread_mutex_unlock(&supervisor.lock);
}

/* ---- the terminal ---- */

static int terminal_open(void) {
  return open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC);
}

static bool is_ignored(int signum) {
  struct sigaction action;
  return sigaction(signum, nullptr, &action) == 0 && action.sa_handler == SIG_IGN;
}

void supervisor_follow_terminal(void) {
  /* A script's background job stays in the foreground process group, but ignores SIGINT. */
  const int fd = is_ignored(SIGHUP) || is_ignored(SIGINT) ? -1 : terminal_open();
  if (fd < 0) return;
  supervisor.follows_terminal = tcgetpgrp(fd) == getpgrp();
  close(fd);
}

bool supervisor_terminal_closed(void) {
  if (!supervisor.follows_terminal) return false;
  const int fd = terminal_open();
  if (fd < 0) return errno == ENXIO || errno == EIO;
  close(fd);
  return false;
}

/* ---- the life of the host ---- */

void supervisor_open(void) {
  const char *name = getenv("NOTIFY_SOCKET");
  if (!name || !name[0]) return;
  int err = socket_open(name);
  if (err == 0) err = watchdog_start();
  if (err < 0) log_warn("server", "cannot report to NOTIFY_SOCKET %s: %s", name, err_words(err));
}

void supervisor_waiting(void) {
  tell("READY=1\nSTATUS=waiting for the other hosts");
}

void supervisor_moving(void) {
  tell("READY=1\nSTATUS=taking over MinIO's data");
}

void supervisor_forget(void) {
  if (supervisor.fd >= 0) close(supervisor.fd);
  supervisor.fd = -1;
  supervisor.beat_us = 0;
  pthread_mutex_init(&supervisor.lock, nullptr); /* The parent's watchdog may have held it. */
}

void supervisor_serving(struct host *h) {
  char text[MESSAGE_BYTES_MAX];
  if (supervisor.beat_us) supervisor.probes = calloc(h->worker_count, sizeof *supervisor.probes);
  if (supervisor.probes) watchdog_watch(h);
  snprintf(text, sizeof text, "READY=1\nSTATUS=serving S3 on %s", h->config->server.s3_listen);
  tell(text);
}

void supervisor_stopping(const struct host *h) {
  char text[MESSAGE_BYTES_MAX];
  watchdog_watch(nullptr);
  snprintf(text, sizeof text, "STOPPING=1\nSTATUS=stopping\nEXTEND_TIMEOUT_USEC=%llu",
           (h->config->server.shutdown_grace_ms + CLOSE_DRIVES_MS) * 1000ULL);
  tell(text);
}

void supervisor_close(void) {
  pthread_mutex_lock(&supervisor.lock);
  supervisor.closing = true;
  pthread_cond_signal(&supervisor.wake);
  pthread_mutex_unlock(&supervisor.lock);
  if (supervisor.beat_us) pthread_join(supervisor.thread, nullptr);
  free(TAKE(supervisor.probes));
  tell("STATUS=");
  if (supervisor.fd >= 0) close(supervisor.fd);
  supervisor.fd = -1;
}
