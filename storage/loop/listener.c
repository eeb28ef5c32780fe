/* listener.c: see listener.h. */
#include "storage/loop/listener.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/base/fd_limit.h"
#include "config/base/log_limit.h"
#include "storage/loop/listen.h"
#include "storage/loop/pacing.h"

/* Hands one connection to the owner. Returns -EAGAIN when none is waiting. */
static int accept_one(struct listener *l) {
  int fd = l->offered_fd;
  l->offered_fd = -1;
  if (fd < 0) fd = FD_OPEN(accept4(l->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC));
  if (fd < 0) return errno == EINTR || errno == ECONNABORTED ? 0 : -errno;
  pacing_choose(fd, PACING_NEAR_US);
  int err = l->for_clients ? fd_admit(&fd, FD_CLIENT) : 0;
  if (err == 0) err = l->accepted(l, fd);
  if (err < 0) l->offered_fd = fd;
  return err;
}

/* The socket stays readable during a shortage, so polling it would spin. */
static void pause_accepting(struct listener *l, int err) {
  if (err == -EMFILE || err == -ENFILE)
    fd_limit_note(err, l->action);
  else
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, NULL, "server", "cannot %s: %s", l->action,
                err_words(err));
  listener_pause(l, LISTENER_PAUSE_MS);
}

static void on_readable(uv_poll_t *poll, int status, int events) {
  struct listener *l = container_of(poll, struct listener, poll);
  int err = status;
  for (unsigned i = 0; i < LISTENER_ACCEPTS_PER_TURN && err == 0 && l->open; i++)
    err = accept_one(l);
  if (err < 0 && err != -EAGAIN) pause_accepting(l, err);
}

static void on_pause_over(struct env_timer *timer) {
  struct listener *l = container_of(timer, struct listener, pause);
  /* A connection that was accepted already causes no event, so the listener looks at once. */
  on_readable(&l->poll, uv_poll_start(&l->poll, UV_READABLE, on_readable), UV_READABLE);
}

int listener_start(struct listener *l, struct env_uv *env, const char *address) {
  int fd = l->alone ? listen_open_alone(address) : listen_open(address);
  if (fd < 0) return fd;
  int err = uv_poll_init(env_uv_loop(env), &l->poll, fd);
  if (err < 0) {
    close(fd);
    return err;
  }
  l->env = env_uv_env(env);
  l->pause = (struct env_timer){.fire = on_pause_over};
  l->open = true;
  l->fd = fd;
  l->offered_fd = -1;
  snprintf(l->action, sizeof l->action, "accept a connection on %s", address);
  err = uv_poll_start(&l->poll, UV_READABLE, on_readable);
  if (err < 0) pause_accepting(l, err);
  return 0;
}

void listener_pause(struct listener *l, uint64_t ms) {
  uv_poll_stop(&l->poll);
  env_timer_start(l->env, &l->pause, ms);
}

void listener_flush(struct listener *l) {
  for (unsigned i = 0; i < SOMAXCONN && l->open; i++)
    if (accept_one(l) < 0) break;
}

static void on_closed(uv_handle_t *handle) {
  struct listener *l = container_of(handle, struct listener, poll);
  l->closed(l);
}

void listener_close(struct listener *l) {
  if (!l->open) return;
  l->open = false;
  env_timer_stop(l->env, &l->pause);
  uv_close((uv_handle_t *)&l->poll, on_closed);
  close(l->fd);
  if (l->offered_fd >= 0) close(l->offered_fd);
  l->fd = l->offered_fd = -1;
}

int listener_port(const struct listener *l) {
  union {
    struct sockaddr_in6 v6;
    struct sockaddr_in v4;
    struct sockaddr any;
  } own;
  memset(&own, 0, sizeof own);
  socklen_t len = sizeof own;
  if (getsockname(l->fd, &own.any, &len) < 0) return -errno;
  return ntohs(own.any.sa_family == AF_INET6 ? own.v6.sin6_port : own.v4.sin_port);
}
