/* queue.c: see queue.h. */
#include "server/admin/request/queue.h"

/* A body is read before its sender is known, so the large ones share a limit. */
#define SMALL_BODY_BYTES (256u << 10)
#define BODIES_BYTES_MAX (64u << 20)

struct admin_reply admin_turn_away(struct http_request *req, int status, const char *words) {
  /* Asked for Basic, a browser would remember the key, and send it on behalf of any page. */
  if (status == 401) http_header_add(req, "WWW-Authenticate", "Bearer realm=\"kofn admin\"");
  if (status == 503) http_header_add(req, "Retry-After", "1");
  http_close_after(req);
  return admin_message(status, "%s", words);
}

static void call_end(struct admin_call *call, struct admin_reply reply) {
  admin_send(call->req, reply);
  call->worker->admin_body_bytes -= call->body_bytes_max;
  admin_body_free(&call->body);
  s3_identity_unref(call->key);
  free(call);
}

static _waits_ void call_run(void *arg) {
  struct admin_call *call = arg;
  struct admin_queue *q = &call->worker->admin_queues[call->queue];
  call_end(call, call->serve(call));
  if (!list_empty(&q->waiting)) env_timer_start(fiber_env(), &q->turn, 0);
}

/* A request is dropped if its connection ends while it is queued, also at a shutdown. */
static void client_left(struct http_request *req) {
  req->gone = nullptr;
}

static void queue_start_calls(struct env_timer *turn) {
  struct admin_queue *q = container_of(turn, struct admin_queue, turn);
  while (q->running.count < ADMIN_QUEUE_FIBERS_MAX && !list_empty(&q->waiting)) {
    struct admin_call *call = container_of(list_pop_front(&q->waiting), struct admin_call, link);
    const int err = !TAKE(call->req->gone) ? ERR_CLIENT_GONE
                                           : fiber_start(call->worker->objects.env, &q->running,
                                                         call->name, call_run, call);
    if (err < 0) call_end(call, admin_turn_away(call->req, 503, err_words(err)));
  }
}

static void call_has_body(void *arg, int err, size_t len) {
  struct admin_call *call = arg;
  struct admin_queue *q = &call->worker->admin_queues[call->queue];
  call->body.len = err < 0 ? call->body_bytes_max : len; /* so much is wiped in the end */
  call->body_err = err == 0 && len > call->body_bytes_max ? ERR_TOO_LARGE : err;
  if (!q->turn.fire) {
    q->turn.fire = queue_start_calls;
    list_init(&q->waiting);
  }
  call->req->gone = client_left;
  list_push_back(&q->waiting, &call->link);
  queue_start_calls(&q->turn);
}

void admin_enqueue(const struct admin_call *wanted) {
  struct admin_call *call = xmemdup(wanted, sizeof *wanted);
  struct http_request *req = call->req;
  const size_t max = req->has_body ? (size_t)MIN(call->body_bytes_max, req->body.length) : 0;
  call->body_bytes_max = max;
  call->worker->admin_body_bytes += max;
  const bool fits = max <= SMALL_BODY_BYTES || call->worker->admin_body_bytes <= BODIES_BYTES_MAX;
  uint8_t *body = fits ? calloc(1, max + 1) : nullptr;
  call->body.data = body;
  if (!body)
    call_end(call, admin_turn_away(req, 503, "out of memory"));
  else if (max > 0)
    req->body.ops->read(&req->body, body, max + 1, call_has_body, call);
  else
    call_has_body(call, 0, 0);
}
