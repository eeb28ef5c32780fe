/* call.h: one request to MinIO's admin API: its parameters, its body and its answer.
 *
 * A call is the state of an S3 op. Exactly one of the functions that answer or refuse frees both,
 * so the caller must not touch the call afterwards. */
#ifndef KOFN_SERVER_MINIO_ADMIN_CALL_H
#define KOFN_SERVER_MINIO_ADMIN_CALL_H

#include "server/admin/request/request.h"
#include "server/minio/admin/envelope.h"
#include "server/s3/request/op.h"

#define MADMIN_BODY_BYTES_MAX (64u << 10)
/* So many calls of one host may wait for the key of an envelope. Further ones get 503. */
#define MADMIN_DERIVATIONS_MAX 32

struct madmin_call;
/* A step answers the call, now or later. */
typedef void madmin_step(struct madmin_call *call);
/* A step after a request to the directory (ask.h). It borrows `found`. */
typedef void madmin_found_step(struct madmin_call *call, json_t *found);

struct madmin_call {
  struct s3_op *op;
  struct worker *worker;
  json_t *query; /* maps the name of each parameter to the list of its values */
  json_t *body;  /* an object, once it is read */
  json_t *kept;  /* an object in which the steps keep what they have found */
  size_t at;     /* how far the steps have come in a list */
  bool only_own; /* The caller lacks the route's action, and may act only on its own user. */
  madmin_step *next;
  madmin_step *after_repair; /* private to repair.c */

  /* This is private to ask.c. */
  struct {
    madmin_found_step *next;
    const char *list; /* the member of the answer that has the entries, or NULL */
    bool one, peeks, changed;
    struct env_timer settle;
  } ask;

  /* This is private to call.c. An answer is encrypted with the key of its request, if any. */
  struct envelope_key key;
  bool has_key;
  uv_work_t derivation;
  int derivation_err;
  madmin_step *with_key;
};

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

/* Makes the call of an op whose body has been read. Returns NULL after it has answered. */
struct madmin_call *madmin_call_new(struct s3_op *op);
/* Returns the first value of a query parameter, or "". */
const char *madmin_param(const struct madmin_call *call, const char *name);
/* Returns the string that a member of `object` holds, or "". */
const char *madmin_text(const json_t *object, const char *name);

/* These parse the body into call->body, as plain or as encrypted JSON, and then run `next`. A body
 * is decrypted only once. */
void madmin_read(struct madmin_call *call, madmin_step *next);
void madmin_read_encrypted(struct madmin_call *call, madmin_step *next);

/* These take over the reference to `doc`. They take NULL for a lack of memory. */
void madmin_answer(struct madmin_call *call, json_t *doc);
void madmin_answer_encrypted(struct madmin_call *call, json_t *doc);
void madmin_answer_empty(struct madmin_call *call, int status);
void madmin_refuse(struct madmin_call *call, enum madmin_error error, const char *fmt, ...)
    _printf_(3, 4);
/* Refuses with AccessDenied, and gives the access log the reason. */
void madmin_deny(struct madmin_call *call, const char *why);
/* Answers 503, after which mc tries again. */
void madmin_fail(struct madmin_call *call, int err);

#endif
