/* listener.c: see listener.h. */
#include "storage/loop/listener.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/fd_limit.h"
#include "config/base/log_limit.h"
#include "storage/loop/listen.h"
#include "storage/loop/pacing.h"

enum listener_state { STATE_OUT, STATE_HELD, STATE_ACCEPTING };

/* The listeners of one socket. */
struct listener_group {
  struct list link;
  int fd;
  unsigned members;
  struct list active; /* The first ones poll, and the held ones are last. */
  unsigned active_count;
  unsigned round_left; /* A round gives each active member one connection. */
  uint32_t round_start;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct list groups = {&groups, &groups};

/* ---- what the loops share ---- */

static void group_join(struct listener *l) {
  struct listener_group *g = nullptr;
  pthread_mutex_lock(&lock);
  list_foreach(it, &groups) {
    struct listener_group *other = container_of(it, struct listener_group, link);
    if (other->fd == l->fd) g = other;
  }
  if (!g) {
    g = xcalloc(1, sizeof *g);
    g->fd = l->fd;
    list_init(&g->active);
    list_push_back(&groups, &g->link);
  }
  g->members++;
  l->group = g;
  pthread_mutex_unlock(&lock);
}

static void group_leave(struct listener *l) {
  pthread_mutex_lock(&lock);
  struct listener_group *g = TAKE(l->group);
  if (--g->members == 0) {
    list_remove(&g->link);
    free(g);
  }
  pthread_mutex_unlock(&lock);
}

/* The caller holds the lock. */
static struct listener *group_active_at(const struct listener_group *g, unsigned index) {
  struct list *link = g->active.next;
  while (index-- > 0) link = link->next;
  return container_of(link, struct listener, link);
}

/* Wakes the listeners that must poll after the change. */
static void set_state(struct listener *l, enum listener_state state) {
  struct listener_group *g = l->group;
  pthread_mutex_lock(&lock);
  if (l->active) list_remove(&l->link);
  g->active_count -= l->active;
  l->active = state != STATE_OUT;
  l->held = state == STATE_HELD;
  g->active_count += l->active;
  struct list *next = g->active.next;
  while (next != &g->active && !container_of(next, struct listener, link)->held) next = next->next;
  if (l->active) list_push_back(next, &l->link); /* before the first held one */
  g->round_left = 0;
  for (unsigned i = 0; i < g->active_count && i < LISTENER_POLLERS; i++)
    uv_async_send(&group_active_at(g, i)->wake);
  pthread_mutex_unlock(&lock);
}

static bool is_poller(const struct listener *l) {
  bool found = false;
  pthread_mutex_lock(&lock);
  for (unsigned i = 0; i < l->group->active_count && i < LISTENER_POLLERS; i++)
    found = found || group_active_at(l->group, i) == l;
  pthread_mutex_unlock(&lock);
  return found;
}

/* Gives a new connection to the next listener, or returns false if `l` keeps it. A round starts at
 * a random listener, so that a client's periodic pattern does not favour one loop. */
static bool pass_on(struct listener *l, int fd) {
  struct listener_group *g = l->group;
  if (!l->active) return false;
  pthread_mutex_lock(&lock);
  if (g->round_left == 0) {
    g->round_left = g->active_count;
    env_random(l->env, &g->round_start, sizeof g->round_start);
    g->round_start %= g->active_count;
  }
  struct listener *to = group_active_at(g, (g->round_start + --g->round_left) % g->active_count);
  const bool passes = to != l && to->inbox_count < LISTENER_INBOX_MAX;
  if (passes) {
    to->inbox[(to->inbox_first + to->inbox_count++) % LISTENER_INBOX_MAX] = fd;
    uv_async_send(&to->wake);
  }
  pthread_mutex_unlock(&lock);
  return passes;
}

/* Returns a connection that was accepted earlier, or -1. */
static int take_waiting(struct listener *l) {
  int fd = l->offered_fd;
  l->offered_fd = -1;
  pthread_mutex_lock(&lock);
  if (fd < 0 && l->inbox_count > 0) {
    fd = l->inbox[l->inbox_first];
    l->inbox_first = (l->inbox_first + 1) % LISTENER_INBOX_MAX;
    l->inbox_count--;
  }
  pthread_mutex_unlock(&lock);
  return fd;
}

/* ---- one loop ---- */

/* Hands one connection to the owner, and those before it to other loops. Returns -EAGAIN when none
 * is waiting. A connection that needs a reserved descriptor stays here, and pauses the listener. */
static int accept_one(struct listener *l, bool from_backlog) {
  int fd = take_waiting(l);
  if (fd < 0 && !from_backlog) return -EAGAIN;
  int err = fd >= 0 && l->for_clients ? fd_admit(&fd, FD_CLIENT) : 0;
  while (fd < 0) {
    fd = FD_OPEN(accept4(l->fd, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (fd < 0) return errno == EINTR || errno == ECONNABORTED ? 0 : -errno;
    if (l->for_clients) err = fd_admit(&fd, FD_CLIENT);
    if (err == 0 && pass_on(l, fd)) fd = -1;
  }
  pacing_choose(fd, PACING_NEAR_US);
  if (err == 0) err = l->accepted(l, fd);
  if (err < 0) l->offered_fd = fd;
  return err;
}

static void pause_as(struct listener *l, enum listener_state state, uint64_t ms) {
  if (!l->open) return;
  set_state(l, state);
  uv_poll_stop(&l->poll);
  env_timer_start(l->env, &l->pause, ms);
}

/* The socket stays readable during a shortage, so polling it would spin. */
static void pause_accepting(struct listener *l, int err) {
  if (err == -EMFILE || err == -ENFILE)
    fd_limit_note(err, l->action);
  else
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "server", "cannot %s: %s", l->action,
                err_words(err));
  pause_as(l, STATE_OUT, LISTENER_PAUSE_MS);
}

static void accept_some(struct listener *l, int err, bool from_backlog) {
  for (unsigned i = 0; i < LISTENER_ACCEPTS_PER_TURN && err == 0 && l->active; i++)
    err = accept_one(l, from_backlog);
  if (err < 0 && err != -EAGAIN) pause_accepting(l, err);
  if (err == 0 && l->active) uv_async_send(&l->wake); /* The inbox may have more. */
}

static void on_readable(uv_poll_t *poll, int status, int events) {
  accept_some(container_of(poll, struct listener, poll), status, true);
}

static void on_wake(uv_async_t *wake) {
  struct listener *l = container_of(wake, struct listener, wake);
  if (l->held) return;
  const bool starts = !uv_is_active((uv_handle_t *)&l->poll) && is_poller(l);
  accept_some(l, starts ? uv_poll_start(&l->poll, UV_READABLE, on_readable) : 0, false);
}

static void on_pause_over(struct env_timer *timer) {
  struct listener *l = container_of(timer, struct listener, pause);
  set_state(l, STATE_ACCEPTING);
  on_wake(&l->wake); /* A connection that was accepted already causes no event. */
}

struct socket_search {
  int fd;
  bool found;
};

static void socket_search_step(uv_handle_t *handle, void *arg) {
  struct socket_search *search = arg;
  int fd;
  if (uv_fileno(handle, &fd) == 0 && fd == search->fd) search->found = true;
}

/* Two services of this process must not share an address either. */
static bool loop_has_socket(uv_loop_t *loop, int fd) {
  struct socket_search search = {fd};
  uv_walk(loop, socket_search_step, &search);
  return search.found;
}

int listener_start(struct listener *l, struct env_uv *env, const char *address) {
  uv_loop_t *loop = env_uv_loop(env);
  const int fd = listen_open(address);
  if (fd < 0) return fd;
  const int err = loop_has_socket(loop, fd) ? -EADDRINUSE : uv_poll_init(loop, &l->poll, fd);
  if (err < 0) {
    listen_close(fd);
    return err;
  }
  uv_async_init(loop, &l->wake, on_wake); /* cannot fail: the loop has its eventfd already */
  l->handles_open = 2;
  l->poll.data = l->wake.data = l;
  l->env = env_uv_env(env);
  l->pause = (struct env_timer){.fire = on_pause_over};
  l->open = true;
  l->fd = fd;
  l->offered_fd = -1;
  snprintf(l->action, sizeof l->action, "accept a connection on %s", address);
  l->inbox = xcalloc(LISTENER_INBOX_MAX, sizeof *l->inbox);
  group_join(l);
  set_state(l, STATE_ACCEPTING);
  return 0;
}

void listener_pause(struct listener *l, uint64_t ms) {
  pause_as(l, STATE_HELD, ms);
}

static void accept_all(struct listener *l, bool from_backlog) {
  for (unsigned i = 0; i < LISTEN_BACKLOG + LISTENER_INBOX_MAX && l->open; i++)
    if (accept_one(l, from_backlog) < 0) break;
}

void listener_flush(struct listener *l) {
  accept_all(l, true);
  if (l->open) set_state(l, STATE_OUT);
  accept_all(l, false); /* what other loops have passed on meanwhile */
}

static void on_closed(uv_handle_t *handle) {
  struct listener *l = handle->data;
  if (--l->handles_open == 0) l->closed(l);
}

void listener_close(struct listener *l) {
  if (!l->open) return;
  l->open = false;
  set_state(l, STATE_OUT);
  group_leave(l);
  env_timer_stop(l->env, &l->pause);
  uv_close((uv_handle_t *)&l->poll, on_closed);
  uv_close((uv_handle_t *)&l->wake, on_closed);
  listen_close(l->fd);
  l->fd = -1;
  for (int fd; (fd = take_waiting(l)) >= 0;) close(fd);
  free(TAKE(l->inbox));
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
