/* call.h: one request to MinIO's admin API: its parameters, its body and its answer.
 *
 * A handler runs in a fiber, and records an answer or a refusal, which is sent after it returns.
 * A function that returns false has recorded a refusal, and its caller returns at once. */
#ifndef KOFN_SERVER_MINIO_ADMIN_CALL_H
#define KOFN_SERVER_MINIO_ADMIN_CALL_H

#include "server/admin/request/request.h"
#include "server/minio/admin/envelope.h"
#include "server/s3/request/op.h"

#define MADMIN_BODY_BYTES_MAX (64u << 10)
/* So many calls of one host may wait for the key of an envelope. Further ones get 503. */
#define MADMIN_DERIVATIONS_MAX 32

struct madmin_call {
  struct s3_op *op;
  struct worker *worker;
  json_t *query; /* maps the name of each parameter to the list of its values */
  json_t *body;  /* an object, once it is read */
  bool only_own; /* The caller lacks the route's action, and may act only on its own user. */
  bool changed;  /* It has written something, and hosts may have cached the old state. */
  int status;    /* 0 until there is an answer or a refusal */

  /* This is private to call.c. An answer is encrypted with the key of its request, if any. */
  struct byte_writer answer;
  struct envelope_key key;
  bool has_key;
};

typedef _waits_ bool madmin_handler(struct madmin_call *call);

/* Scripts and mc itself test for these codes, so they are MinIO's. */
enum madmin_error {
  MADMIN_ACCESS_DENIED,
  MADMIN_ACTION_NOT_ALLOWED,
  MADMIN_ALREADY_APPLIED,
  MADMIN_BAD_JSON,
  MADMIN_GROUP_NOT_EMPTY,
  MADMIN_INVALID_ARGUMENT,
  MADMIN_KEY_NOT_ELIGIBLE,
  MADMIN_KEY_TAKEN,
  MADMIN_MALFORMED_POLICY,
  MADMIN_NOT_IMPLEMENTED,
  MADMIN_NO_SUCH_BUCKET,
  MADMIN_NO_SUCH_GROUP,
  MADMIN_NO_SUCH_KEY,
  MADMIN_NO_SUCH_POLICY,
  MADMIN_NO_SUCH_USER,
  MADMIN_POLICY_IN_USE,
  MADMIN_UNAVAILABLE,
  MADMIN_VERSION_MISMATCH,
};

/* Parses the query. madmin_call_end must follow in any case. */
bool madmin_call_begin(struct madmin_call *call, struct s3_op *op);
/* Sends the answer or the refusal, which frees the op. */
void madmin_call_end(struct madmin_call *call);

/* Returns the first value of a query parameter, or "". */
const char *madmin_param(const struct madmin_call *call, const char *name);

/* These parse the body into call->body, as plain or encrypted JSON. It is decrypted only once. */
_must_check_ bool madmin_read(struct madmin_call *call);
_waits_ _must_check_ bool madmin_read_encrypted(struct madmin_call *call);

/* These take over the reference to `doc`. They take NULL for a lack of memory. */
bool madmin_answer(struct madmin_call *call, json_t *doc);
_waits_ bool madmin_answer_encrypted(struct madmin_call *call, json_t *doc);
bool madmin_answer_empty(struct madmin_call *call, int status);
bool madmin_refuse(struct madmin_call *call, enum madmin_error error, const char *fmt, ...)
    _printf_(3, 4);
/* Refuses with AccessDenied, and gives the access log the reason. */
bool madmin_deny(struct madmin_call *call, const char *why);
/* Answers 503, after which mc tries again. */
bool madmin_fail(struct madmin_call *call, int err);

#endif
