/* key_wait.c: see key_wait.h. The check runs on another loop, so a request polls. */
#include "server/s3/key_wait.h"

#include <stdlib.h>

#include "config/config.h"
#include "server/identity/cipher_keys.h"
#include "server/s3/request/answer.h"
#include "server/s3/request/route.h"

#define POLL_MS 5
#define WAIT_MS_MAX 20000

struct key_wait {
  struct env_timer timer;
  struct s3_op *op;
  void (*next)(struct s3_op *op);
  uint64_t ticket, deadline_ms;
};

/* A form asks for encryption in its body, and a copy inherits it from its source. */
static bool may_encrypt(const struct s3_op *op) {
  if (!op->route) return false;
  if (op->req->method == HTTP_M_POST) return true;
  if (op->req->method != HTTP_M_PUT || op->route->on != S3_ON_OBJECT) return false;
  return s3_sse_default_kind(op->s3->config) || !op->settings || op->import.on ||
         op->settings->sse.kind != S3_SSE_NONE || http_header_find(op->req, S3_SSE).data ||
         http_header_find(op->req, "x-amz-copy-source").data;
}

static bool is_ready(const struct s3_op *op) {
  const struct config *s = op->s3->config;
  if (s->encryption.key_count == 0) return true;
  /* The last host may just have got the first key, which encrypts the digests of SSE-C. */
  if (cipher_keys_are_pending() && op->route && (op->req->method == HTTP_M_POST || op->import.on) &&
      http_header_find(op->req, S3_SSE_CUSTOMER "key").data)
    return false;
  /* From then on it also encrypts by default. */
  if (cipher_keys_are_pending() && s3_sse_default_kind(s) && may_encrypt(op)) return false;
  return cipher_keys_ready(s, may_encrypt(op));
}

static void wait_poll(struct env_timer *timer) {
  struct key_wait *w = container_of(timer, struct key_wait, timer);
  struct s3_op *op = w->op;
  struct env *env = op->s3->objects->env;
  void (*next)(struct s3_op *op) = w->next;
  const bool may_change = cipher_keys_are_choosing() ||
                          (!cipher_keys_checked(w->ticket) && env_now_ms(env) < w->deadline_ms);
  if (!op->gone && !is_ready(op) && may_change) {
    env_timer_start(env, timer, POLL_MS);
    return;
  }
  free(w);
  if (!s3_answer_if_gone(op)) next(op);
}

void s3_wait_for_keys(struct s3_op *op, void (*next)(struct s3_op *op)) {
  struct key_wait *w = is_ready(op) ? nullptr : malloc(sizeof *w);
  if (!w) {
    next(op);
    return;
  }
  struct env *env = op->s3->objects->env;
  *w = (struct key_wait){
      {.fire = wait_poll}, op, next, cipher_keys_request_check(), env_now_ms(env) + WAIT_MS_MAX};
  env_timer_start(env, &w->timer, POLL_MS);
}
