/* multi.c: see multi.h. Source: libcurl's manual, curl_multi_socket_action. */
#include "server/copy/remote/multi.h"

#include <stdlib.h>

#define CONNECTIONS_KEPT_MAX 512L

struct socket {
  uv_poll_t poll;
  struct multi *multi;
  curl_socket_t fd;
  struct list link;
};

static void multi_act(struct multi *m, curl_socket_t fd, int events) {
  int count = 0;
  libcurl.multi_socket_action(m->curl, fd, events, &count);
  for (const CURLMsg *message; (message = libcurl.multi_info_read(m->curl, &count));) {
    char *arg = NULL;
    libcurl.easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, &arg);
    m->ended(arg, message->data.result);
  }
}

static void socket_ready(uv_poll_t *poll, int status, int events) {
  const struct socket *s = container_of(poll, struct socket, poll);
  /* After an error libcurl is to try the socket: an answer may have come before the reset. */
  if (status < 0) events = UV_READABLE | UV_WRITABLE;
  multi_act(
      s->multi, s->fd,
      (events & UV_READABLE ? CURL_CSELECT_IN : 0) | (events & UV_WRITABLE ? CURL_CSELECT_OUT : 0));
}

static void socket_closed(uv_handle_t *handle) {
  free(container_of(handle, struct socket, poll));
}

static void socket_drop(struct socket *s) {
  list_remove(&s->link);
  uv_close((uv_handle_t *)&s->poll, socket_closed);
}

/* A socket that cannot be watched makes its transfer stall, and the transport then ends it. */
static int on_socket(CURL *easy, curl_socket_t fd, int what, void *arg, void *known) {
  struct multi *m = arg;
  struct socket *s = known;
  if (what == CURL_POLL_REMOVE) {
    if (s) socket_drop(s);
    return 0;
  }
  if (!s) {
    s = calloc(1, sizeof *s);
    if (!s || uv_poll_init_socket(env_uv_loop(m->env), &s->poll, fd) < 0) {
      free(s);
      return 0;
    }
    s->multi = m;
    s->fd = fd;
    list_push_back(&m->sockets, &s->link);
    libcurl.multi_assign(m->curl, fd, s);
  }
  uv_poll_start(&s->poll,
                (what & CURL_POLL_IN ? UV_READABLE : 0) | (what & CURL_POLL_OUT ? UV_WRITABLE : 0),
                socket_ready);
  return 0;
}

static void multi_due(struct env_timer *t) {
  multi_act(container_of(t, struct multi, timer), CURL_SOCKET_TIMEOUT, 0);
}

static int on_timer(CURLM *curl, long ms, void *arg) {
  struct multi *m = arg;
  if (ms < 0)
    env_timer_stop(env_uv_env(m->env), &m->timer);
  else
    env_timer_start(env_uv_env(m->env), &m->timer, (uint64_t)ms);
  return 0;
}

bool multi_open(struct multi *m) {
  m->timer.fire = multi_due;
  list_init(&m->sockets);
  m->curl = libcurl.multi_init();
  if (!m->curl) return false;
  libcurl.multi_setopt(m->curl, CURLMOPT_SOCKETFUNCTION, on_socket);
  libcurl.multi_setopt(m->curl, CURLMOPT_SOCKETDATA, m);
  libcurl.multi_setopt(m->curl, CURLMOPT_TIMERFUNCTION, on_timer);
  libcurl.multi_setopt(m->curl, CURLMOPT_TIMERDATA, m);
  libcurl.multi_setopt(m->curl, CURLMOPT_MAXCONNECTS, CONNECTIONS_KEPT_MAX);
  return true;
}

void multi_close(struct multi *m) {
  if (!m->curl) return;
  libcurl.multi_setopt(m->curl, CURLMOPT_SOCKETFUNCTION, NULL);
  list_foreach_safe(it, &m->sockets) socket_drop(container_of(it, struct socket, link));
  libcurl.multi_cleanup(TAKE(m->curl));
  env_timer_stop(env_uv_env(m->env), &m->timer);
}
