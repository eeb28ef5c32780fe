/* limits.c: see limits.h. */
#include "server/s3/request/limits.h"

#include "config/config.h"
#include "server/s3/request/answer.h"
#include "server/s3/request/op.h"

static bool slow_down(struct s3_op *op, enum throttle_limit limit) {
  op->log.throttled = true;
  s3_answer_error_words(op, S3E_SLOW_DOWN, throttle_message(limit));
  return false;
}

/* Failures count for the pair, so they shut out neither the key's owner elsewhere nor other keys at
 * this address. All keys that do not exist count as one. */
static struct throttle_client signer(const struct s3_op *op) {
  return (struct throttle_client){&op->req->origin.ip,
                                  op->identity ? op->identity->access_key : nullptr};
}

bool s3_limits_admit_address(struct s3_op *op) {
  struct throttle_client client = {.ip = &op->req->origin.ip};
  return throttle_enter(op->s3->throttle, THROTTLE_ADDRESS_REQUESTS, client, &op->address_ticket) ||
         slow_down(op, THROTTLE_ADDRESS_REQUESTS);
}

bool s3_limits_admit_user(struct s3_op *op) {
  if (!op->identity || op->s3->config->server.anonymous) return true;
  struct throttle_client client = {.name = op->identity->principal->name};
  return throttle_enter(op->s3->throttle, THROTTLE_USER_REQUESTS, client, &op->user_ticket) ||
         slow_down(op, THROTTLE_USER_REQUESTS);
}

bool s3_limits_admit_sign_in(struct s3_op *op) {
  uint64_t now_ms = env_now_ms(op->s3->objects->env);
  return throttle_allows(op->s3->throttle, THROTTLE_SIGN_INS, signer(op), now_ms) ||
         slow_down(op, THROTTLE_SIGN_INS);
}

void s3_limits_sign_in_failed(struct s3_op *op) {
  throttle_spend(op->s3->throttle, THROTTLE_SIGN_INS, signer(op), env_now_ms(op->s3->objects->env));
}
