/* op.h: the state of one S3 request, from its arrival to its answer.
 *
 * dispatch.c creates the op, and exactly one call from answer.h frees it. If the client goes away,
 * dispatch.c cancels what is in `running`, and the op ends through that operation's callback.
 * State that only one handler needs belongs in `state`, not in a new member. */
#ifndef KOFN_SERVER_S3_REQUEST_OP_H
#define KOFN_SERVER_S3_REQUEST_OP_H

#include <time.h>

#include "config/util/clock.h"
#include "server/identity/cipher_keys.h"
#include "server/s3/format/error.h"
#include "server/s3/format/sse.h"
#include "server/s3/request/authenticate.h"
#include "server/s3/request/body.h"
#include "server/s3/request/front.h"
#include "server/s3/request/params.h"
#include "server/s3/request/payload.h"
#include "server/s3/request/route.h"
#include "server/xml/write.h"

#define S3_META_BYTES_MAX 2048 /* x-amz-meta-*, names and decoded values */
#define S3_ANSWER_BYTES_MAX (16u << 20)
#define S3_REFUSAL_BYTES 256

/* The state of authorization (authorize/authorize.h). */
struct s3_op_authorize {
  void (*next)(struct s3_op *op);
  struct byte_writer stored_tags; /* of the object under the request's key, if a policy asks */
  bool hide_missing; /* the client may not list, so it gets AccessDenied for NoSuchKey */
  const struct http_header *fields; /* of a form; policies read them in place of headers */
  unsigned field_count;
};

/* What a write stores beside the data. */
struct s3_op_write {
  struct attr attrs[ATTR_COUNT_MAX];
  unsigned attr_count;
  struct key_write key_write;
  char sse_etag[ID128_HEX_LEN + 1];
  bool sse_least; /* use SSE-S3 by default, because the source of the copy is encrypted */
};

/* What the headers of the write path for foreign versions say (meta/import.h). */
struct s3_op_import {
  bool on;
  struct foreign version;
  struct slice etag;           /* data == NULL: the bytes give it */
  const struct id128 *beneath; /* as in object_put_args; it points to the next member */
  struct id128 beneath_name;
  uint8_t attr[FOREIGN_BYTES_MAX];

  /* For a bucket that keeps history. */
  uint64_t at_ms;     /* A read asks for the source's state at that time; 0: it does not. */
  bool records, lost; /* A DELETE only records whether the source has lost the version. */
  struct id128 sender;
  uint8_t arrival[40];
  char null_id[32];
};

/* What has to be cancelled if the client goes away. Each member may be NULL. */
struct s3_op_running {
  struct object_put *put;
  struct object_get *get;
  struct object_list *list;
  void (*cancel)(struct s3_op *op); /* cancels what the handler keeps in `state` */
};

/* An object that a request reads or deletes without naming it in its path. It gets a line of its
 * own in the access log. */
struct s3_log_subject {
  const char *operation; /* "BATCH.DELETE.OBJECT" */
  const struct bucket_info *bucket;
  struct s3_settings *settings; /* of that bucket */
  struct slice key, version;
  bool has_size;
  uint64_t size;
};

/* What only logs and metrics need. */
struct s3_op_log {
  uint64_t started_ns; /* by s3_op_clock_ns */
  int cause;           /* the error behind a failure of the server, or 0 */
  struct slice acl;    /* of a new object, unless it is private */
  bool sign_in_failed, throttled, authorized;
  bool signed_in;             /* `identity` is proven, and not only claimed */
  enum s3_scheme form_scheme; /* how a form's policy is signed */
  const char *error_code;
  struct slice refused_key;           /* an access key that exists, but is disabled or expired */
  struct slice issued_key, issued_to; /* by STS */
  char *reason; /* why it was denied, if the error's message does not tell; the op frees it */
  bool has_size;
  uint64_t size;                /* of the object or part */
  struct s3_log_subject source; /* of a copy, if `settings` is set; the op holds that reference */
};

struct s3_op {
  struct s3 *s3;
  struct http_request *req;
  bool gone;           /* the client has gone away */
  const char *refusal; /* the message for s3_answer_refusal; NULL: the error's standard one */
  char refusal_text[S3_REFUSAL_BYTES]; /* `refusal` points here if it quotes the request */
  struct byte_writer details;          /* of an error; see error_details.h */

  /* Authentication. */
  struct s3_auth auth;
  bool is_relayed;              /* by s3_handle_as, as for the console */
  struct s3_identity *identity; /* the client; NULL: the request has no credentials */
  struct throttle_ticket address_ticket, user_ticket; /* see limits.h */

  /* Routing. */
  struct slice host_bucket; /* the bucket in the Host header; data == NULL: it is in the path */
  char bucket_name[S3_BUCKET_NAME_MAX + 1];
  uint8_t key_bytes[OBJECT_KEY_BYTES_MAX];
  struct slice key; /* decoded; len 0: none */
  struct s3_params params;
  const struct s3_route *route;
  struct s3_route setting_route; /* `route` points here if it was made from a bucket setting */

  /* The look-up of the bucket, and authorization. */
  struct bucket_info bucket;
  void (*after_key)(struct s3_op *op);
  int key_refusal;              /* for s3_key_error, once the caller is authorized */
  struct slice sent_prefix;     /* of ListMultipartUploads, if key/keys.h has changed it */
  struct s3_settings *settings; /* never NULL once an op with a bucket is authorized */
  void (*after_settings)(struct s3_op *op);
  struct s3_op_authorize authorize;

  /* The request's body. */
  struct body *source; /* handlers read from this: the HTTP body, or a decoder in front of it */
  struct s3_payload payload;
  struct s3_whole_body whole_body;

  /* The handler. */
  void *state;             /* the handler's own; freed with the op */
  struct byte_writer body; /* text that must live as long as the op, such as attribute values */
  struct latch *latch;     /* of its key, while it changes tags or an ACL */
  struct s3_sse sse;       /* how the data that is written or read is encrypted */
  struct s3_op_write write;
  struct s3_op_import import;
  struct s3_op_running running;
  struct s3_slow *slow; /* see slow_answer.h */
  struct s3_op_log log;
};

static inline uint64_t s3_op_clock_ns(void) {
  return clock_ns(CLOCK_MONOTONIC);
}

/* Works like s3_error_of, and keeps a failure of the server for the log. */
static inline enum s3_error s3_op_error(struct s3_op *op, int err, bool for_bucket) {
  enum s3_error e = s3_error_of(err, for_bucket);
  if (s3_error_status(e) >= 500) op->log.cause = err;
  return e;
}

/* Works like s3_refuse (answer.h) for a text that outlives the op's answer, or NULL. */
static inline enum s3_error s3_refuse_words(struct s3_op *op, enum s3_error e, const char *words) {
  op->refusal = words;
  return e;
}

static inline void s3_op_note_size(struct s3_op *op, uint64_t size) {
  op->log.has_size = true;
  op->log.size = size;
}

#endif
