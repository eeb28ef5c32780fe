/* call.h: one JSON request and its answer at a host's peer port, always encrypted.
 *
 *   caller                                  host
 *          <------------------------------- HELLO, which the caller skips
 *   CALL (the id of a key) --------------->
 *          <------------------------------- one byte: whether it knows that key
 *   TLS 1.3 under the key: request ------->
 *          <------------------------------- answer
 *
 * The key comes from the cluster secret or from an invitation's. Only a host that has the same can
 * complete TLS, so the caller knows whom it talks to. A call needs no membership, which lets a
 * machine use it before it joins, and a host before it opens its drives. All functions block. */
#ifndef KOFN_SERVER_MANAGED_CALL_H
#define KOFN_SERVER_MANAGED_CALL_H

#include "server/managed/tree.h"
#include "storage/net/hello.h"

struct call_key {
  uint8_t bytes[SHA256_LEN], id[SHA256_LEN];
};
struct call_key call_key_of(struct slice secret);

/* Tries both secrets; the second may be empty. Returns ERR_REFUSED if the host knows neither. After
 * any error, `e` has its cause. An answer that has a member "error" is ERR_CONFIG. */
_must_check_ int call_make(const char *address, struct hello_secrets secrets, const json_t *request,
                           unsigned timeout_ms, json_t **ret_answer, struct config_error *e);

typedef json_t *call_answer_fn(void *arg, const json_t *request);
/* Serves a call, and closes the socket. `key` is NULL if the caller's is unknown. */
void call_serve(int fd, const struct call_key *key, call_answer_fn *answer, void *arg);

#endif
