/* chunk_server.c: runs the listener, the queue for memory and the shutdown (see chunk_server.h). */
#include "storage/net/chunk_server.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "codec/sum/crc32c.h"
#include "config/base/err.h"
#include "storage/net/chunk_conn.h"

/* ---- waking connections ---- */

/* Serves the queue strictly in order, so that a large request cannot starve. */
static void serve_waiting(struct chunk_server *s) {
  while (!list_empty(&s->waiting)) {
    struct chunk_conn *c = container_of(s->waiting.next, struct chunk_conn, wait);
    if (!chunk_conn_take_memory(c)) break;
  }
}

static void wake_turn(uv_idle_t *idle) {
  struct chunk_server *s = idle->data;
  uv_idle_stop(idle);
  serve_waiting(s);
  struct list batch;
  list_init(&batch);
  list_splice_back(&batch, &s->resumable);
  for (struct list *l; (l = list_pop_front(&batch));) {
    struct chunk_conn *c = container_of(l, struct chunk_conn, wait);
    c->waits = CHUNK_READS;
    stream_resume(c->stream);
  }
}

void chunk_server_wake(struct chunk_server *s) {
  if (!s->handles_closing) uv_idle_start(&s->wake, wake_turn);
}

void chunk_server_block_put(struct chunk_server *s, struct chunk_call *call) {
  if (!call->block) return;
  s->drive_bytes[call->drive] -= call->block->size;
  block_pool_put(&s->pool, TAKE(call->block));
  if (!list_empty(&s->waiting)) chunk_server_wake(s);
}

/* ---- news ---- */

void chunk_server_greeted(struct chunk_server *s, unsigned host) {
  __atomic_fetch_add(&s->policy->hosts[host].greetings, 1, __ATOMIC_RELAXED);
  __atomic_store_n(&s->policy->greeted_ms, uv_now(s->loop), __ATOMIC_RELAXED);
  hello_stir(s->policy);
}

/* The list of incarnations grows with the cluster and seldom changes, so most PONGs omit it. */
static void pong_shorten(struct chunk_conn *c, struct hello *h) {
  uint32_t crc = crc32c(0, h->incarnations, h->incarnation_count * sizeof *h->incarnations);
  crc = crc32c(crc, h->moves, h->move_count * sizeof *h->moves);
  if (c->pongs++ % CHUNK_CONN_FULL_PONG_EVERY && crc == c->incarnations_crc)
    h->incarnation_count = h->move_count = 0;
  c->incarnations_crc = crc;
}

int chunk_server_pong(struct chunk_conn *c) {
  struct hello *hello = hello_new();
  if (!hello) return -ENOMEM;
  c->server->policy->fill(c->server->policy, hello);
  pong_shorten(c, hello);
  for (struct hello_drive *d = hello->drives; d < hello->drives + hello->drive_count; d++) {
    const struct peer *local = c->server->local[d->drive];
    if (c->server->stopping) d->usable = false;
    d->suspect = local && local->suspect;
  }
  struct byte_writer w = {0};
  frame_begin(&w, FRAME_PONG);
  hello_put_pong(&w, hello);
  free(hello);
  return stream_post(c->stream, &w, FRAME_PONG, 0);
}

void chunk_server_announce(struct chunk_server *s) {
  /* The edition reveals a drive that was closed and opened between two calls. */
  const uint32_t edition = hello_edition(s->policy);
  for (unsigned d = 0; d < s->map->drive_count; d++) {
    const bool up = s->local[d] && s->local[d]->up;
    s->returns += up && (!s->was_up[d] || edition != s->edition);
    s->was_up[d] = up;
  }
  s->edition = edition;
  list_foreach_safe(l, &s->conns) {
    struct chunk_conn *c = container_of(l, struct chunk_conn, link);
    if (!c->open || c->gone || c->returns == s->returns) continue;
    c->returns = s->returns;
    (void)chunk_server_pong(c); /* Without memory, the peer learns it from its next PING. */
  }
}

/* ---- ticks ---- */

static void tick_fired(uv_timer_t *timer) {
  struct chunk_server *s = timer->data;
  uint64_t now = uv_now(s->loop);
  list_foreach_safe(l, &s->conns) chunk_conn_tick(container_of(l, struct chunk_conn, link), now);
  if (!list_empty(&s->waiting)) chunk_server_wake(s);
  s->unused_ticks = s->pool.used ? 0 : s->unused_ticks + 1;
  if (s->unused_ticks == CHUNK_SERVER_TRIM_TICKS) block_pool_trim(&s->pool);
}

/* ---- start and stop ---- */

static int on_connection(struct listener *l, int fd) {
  return chunk_conn_accept(container_of(l, struct chunk_server, listener), fd);
}

static void part_closed(struct chunk_server *s) {
  if (--s->handles > 0) return;
  void (*stopped)(void *) = s->stopped;
  void *arg = s->stopped_arg;
  block_pool_close(&s->pool);
  free(s);
  if (stopped) stopped(arg);
}

static void handle_closed(uv_handle_t *handle) {
  part_closed(handle->data);
}

static void listener_closed(struct listener *l) {
  part_closed(container_of(l, struct chunk_server, listener));
}

static void close_handles(struct chunk_server *s) {
  s->handles_closing = true;
  uv_close((uv_handle_t *)&s->tick, handle_closed);
  uv_close((uv_handle_t *)&s->wake, handle_closed);
}

int chunk_server_start(struct env_uv *env, const struct cluster_map *map, struct peer *const *local,
                       struct hello_policy *policy, const char *listen,
                       struct chunk_server **ret_server) {
  struct chunk_server *s = calloc(1, sizeof *s);
  if (!s) return -ENOMEM;
  s->listener = (struct listener){.accepted = on_connection, .closed = listener_closed};
  int err = listener_start(&s->listener, env, listen);
  if (err < 0) {
    free(s);
    return err;
  }
  s->loop = env_uv_loop(env);
  s->map = map;
  s->local = local;
  s->policy = policy;
  list_init(&s->conns);
  list_init(&s->waiting);
  list_init(&s->resumable);
  block_pool_open(&s->pool, CHUNK_SERVER_BUFFER_BYTES);
  uv_timer_init(s->loop, &s->tick);
  uv_idle_init(s->loop, &s->wake);
  s->handles = 3;
  s->tick.data = s->wake.data = s;
  uv_timer_start(&s->tick, tick_fired, CHUNK_SERVER_TICK_MS, CHUNK_SERVER_TICK_MS);
  *ret_server = s;
  return 0;
}

void chunk_server_follow(struct chunk_server *s, const struct cluster_map *map) {
  s->map = map;
}

void chunk_server_stop_advance(struct chunk_server *s) {
  if (s->stopping && !s->handles_closing && list_empty(&s->conns)) close_handles(s);
}

void chunk_server_stop(struct chunk_server *s, void (*stopped)(void *arg), void *arg) {
  assert(!s->stopping);
  s->stopping = true;
  s->stopped = stopped;
  s->stopped_arg = arg;
  listener_close(&s->listener);
  list_foreach_safe(l, &s->conns) chunk_conn_stop(container_of(l, struct chunk_conn, link));
  chunk_server_stop_advance(s);
}
