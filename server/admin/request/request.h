/* request.h: reads the parameters of an admin request, audits it and answers it. */
#ifndef KOFN_SERVER_ADMIN_REQUEST_REQUEST_H
#define KOFN_SERVER_ADMIN_REQUEST_REQUEST_H

#include <jansson.h>

#include "server/host/host.h"
#include "server/http/http.h"

#define ADMIN_BODY_BYTES_MAX 16384
#define ADMIN_ANSWER_BYTES_MAX (32u << 20)
#define ADMIN_TEXT_BYTES_MAX 16384

/* What a route returns, for the gate to send. It owns `doc`. A step of a route that may refuse
 * returns one too, with a status of 0 if the route can continue. */
struct admin_reply {
  int status;
  json_t *doc;
};
#define ADMIN_CONTINUE ((struct admin_reply){0})
#define ADMIN_ANSWERED ((struct admin_reply){-1}) /* The route has called http_respond itself. */

/* Takes `doc` over. NULL stands for a failed allocation, and is sent as 503. */
_must_check_ struct admin_reply admin_json(int status, json_t *doc);
/* Returns {"error": text}, or {"status": text} if the status is below 400. */
_must_check_ struct admin_reply admin_message(int status, const char *fmt, ...) _printf_(2, 3);
/* Returns {"error": text, "code": code}, for a refusal that a client has to tell from others. */
_must_check_ struct admin_reply admin_coded(int status, const char *code, const char *text);
/* Returns the message of an error code. */
_must_check_ struct admin_reply admin_error(int status, int err);
/* Frees the reply and the request. */
void admin_send(struct http_request *req, struct admin_reply reply);

/* Reads the whole body, which may be empty, and puts a NUL after it. Returns ERR_TOO_LARGE if it
 * has more than `bytes_max`. The caller zeroes `body` first and frees it in any case. */
_waits_ int admin_body_read(struct http_request *req, size_t bytes_max, struct slice *body);
/* Wipes the body first, since it may hold a secret. */
void admin_body_free(struct slice *body);

/* These make a JSON string of a text such as a path. They escape bytes that are not UTF-8, which
 * jansson would refuse. */
json_t *admin_text(const char *text);
json_t *admin_words(const char *fmt, ...) _printf_(1, 2);
/* Decodes a query parameter into `out`, with a NUL after it. Returns ERR_NOT_FOUND if the request
 * lacks it, and ERR_INVALID if it is malformed or too long. `ret_len` may be NULL. */
_must_check_ int admin_param(const struct http_request *req, const char *name, void *out,
                             size_t cap, size_t *ret_len);
/* The same for up to `cap` bytes that are given in hex. They get no NUL. */
_must_check_ int admin_param_hex(const struct http_request *req, const char *name, void *out,
                                 size_t cap, size_t *ret_len);
/* The same for a text. `out` is empty after an error, and a NUL in the value is ERR_INVALID. */
int admin_param_text(const struct http_request *req, const char *name, char *out, size_t cap);
bool admin_param_is_true(const struct http_request *req, const char *name);

struct admin_change {
  const char *operation;
  struct slice subject;
  const char *of_user, *document; /* may be NULL */
};
/* Writes an audit line about a request that has passed the gate and is not yet answered. */
void admin_audit(struct worker *w, const struct http_request *req, const char *message,
                 const struct admin_change *change);

#endif
