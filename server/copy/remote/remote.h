/* remote.h: an S3 client on one of our event loops: many requests at once, each with its retries.
 *
 *   await_remote_read or _write -> call.c (attempts) -> a transport (transport.h) -> the store
 *
 * A `struct remote` can only be read. Writing takes a `struct remote_writable`, which only
 * remote_open_writable makes, so the source of a copy cannot be changed by mistake. */
#ifndef KOFN_SERVER_COPY_REMOTE_REMOTE_H
#define KOFN_SERVER_COPY_REMOTE_REMOTE_H

#include "config/base/bytes.h"
#include "storage/fiber/fiber.h"

#define REMOTE_WORDS_BYTES 320
#define REMOTE_CODE_BYTES 64
#define REMOTE_ANSWER_BYTES_DEFAULT (1u << 20)
#define REMOTE_PATIENCE_MS_DEFAULT 60000
#define REMOTE_STALL_MS_DEFAULT 60000

/* The texts are copied. */
struct remote_config {
  const char *url;    /* http://HOST[:PORT] or https://HOST[:PORT] */
  const char *region; /* NULL: us-east-1. A store that names another one gets that. */
  const char *access_key, *secret_key;
  const char *session_token; /* may be NULL */
  const char *ca_file;       /* NULL: the system's certificates */
  bool insecure;             /* The store's certificate is not verified. */
  bool virtual_host;         /* The bucket stands in the host's name, not in the path. */
  uint64_t bytes_per_second; /* of all bodies together, in both directions; 0: no limit */
  uint64_t patience_ms;      /* how long a request that fails is repeated; 0: the default */
  uint64_t stall_ms;         /* An attempt ends after so long without a byte; 0: the default. */
  /* So many requests run at once, and fewer uploads on a slow line. A call with a timeout may take
   * one more connection. 0: no request waits for another. */
  unsigned connections;
};

enum remote_method { REMOTE_GET, REMOTE_HEAD, REMOTE_PUT, REMOTE_POST, REMOTE_DELETE };

struct remote;
struct remote_writable;

/* Another key pair than the remote's. Without an access key, the request is not signed. */
struct remote_caller {
  const char *access_key, *secret_key;
};

/* One request. The caller embeds and zeroes it, and frees it with remote_call_reset. */
struct remote_call {
  /* The request. The slices are not encoded, and stay the caller's. */
  struct slice bucket, key;   /* MinIO's /minio/admin/v3/X is the key admin/v3/X of bucket minio. */
  struct byte_writer query;   /* see remote_call_param */
  struct byte_writer headers; /* see remote_call_header */
  struct slice body;
  const struct remote_caller *caller; /* NULL: the remote's own. Only for remote_open's stores. */
  bool head_only;                     /* await_remote_read sends HEAD */
  bool once;               /* It is repeated only if the store has surely not carried it out. */
  bool accepts_gzip;       /* It sends Accept-Encoding: gzip, and does not decompress the answer. */
  size_t answer_bytes_max; /* of `answer`; 0: the default */
  uint64_t timeout_ms;     /* The call is cancelled after so long, retries included; 0: never. */

  /* A streamed body. Each function returns how many bytes it has moved. After fewer than `len`
   * (take) or 0 (give), the stream rests until remote_resume. They must not wait or free a call.
   * A request is not repeated once one of them has moved a byte. */
  size_t (*take)(struct remote_call *call, const uint8_t *bytes, size_t len); /* of a 2xx answer */
  size_t (*give)(struct remote_call *call, uint8_t *bytes, size_t len); /* in place of `body` */
  uint64_t give_length;

  /* The result. `err` is 0 if a whole answer came, with whatever status. */
  int err; /* ERR_CANCELLED, ERR_TOO_LARGE, ERR_TIMEOUT, ERR_REFUSED (TLS), ERR_PEER_DOWN, ... */
  int status;
  bool in_doubt; /* The store may still carry out an attempt. Only remote_call_reset clears this. */
  struct byte_writer answer_headers; /* see remote_call_answer */
  struct byte_writer answer;
  char code[REMOTE_CODE_BYTES];   /* S3's error code, or "" */
  char words[REMOTE_WORDS_BYTES]; /* for a person: "it answers 403 AccessDenied: Access Denied." */

  /* The rest belongs to this room and the transport. */
  struct remote *remote;
  enum remote_method method;
  bool cancelled, streamed, in_transport, resumed;
  unsigned attempts;
  uint64_t failing_since_ms;
  struct fiber_cond changed;
  void *transport;
};

/* These return ERR_CONFIG or another error, and then say why in `words`. Nothing is sent yet. The
 * process must ignore SIGPIPE. */
_must_check_ int remote_open(struct env *env, const struct remote_config *config,
                             char words[REMOTE_WORDS_BYTES], struct remote **ret_remote);
_must_check_ int remote_open_writable(struct env *env, const struct remote_config *config,
                                      char words[REMOTE_WORDS_BYTES],
                                      struct remote_writable **ret_remote);
/* Returns the same store for reading and for remote_close. NULL gives NULL. */
struct remote *remote_of(struct remote_writable *writable);
/* Returns the configured region, or the one that the store has asked for. */
const char *remote_region(const struct remote *remote);
/* No call may be running. The loop must run once more afterwards. NULL is allowed. */
void remote_close(struct remote *remote);

/* Adds a parameter to the query, and encodes it. A sub-resource has an empty value. */
void remote_call_param(struct remote_call *call, const char *name, struct slice value);
/* Adds a header, whose name is in lower case. */
void remote_call_header(struct remote_call *call, const char *name, struct slice value);
/* Returns a header of the answer by its name in lower case, or a slice without data. */
struct slice remote_call_answer(const struct remote_call *call, const char *name);
const char *remote_method_name(enum remote_method method);
/* Returns true for a whole answer of 2xx that is no error document. */
bool remote_call_ok(const struct remote_call *call);
/* Returns true if the call has failed in a way that may pass: no answer, a 5xx, or throttling. */
bool remote_call_may_pass(const struct remote_call *call);
/* Returns whether a failed call may succeed later, unlike one that the store has refused. */
static inline bool call_is_silent(const struct remote_call *call) {
  return call->err < 0 || remote_call_may_pass(call);
}
static inline bool code_is(const struct remote_call *call, const char *code) {
  return strcmp(call->code, code) == 0;
}
/* Frees what a call that is not running holds, and zeroes it. */
void remote_call_reset(struct remote_call *call);
#define REQUEST _cleanup_(remote_call_reset) struct remote_call

/* These make a call with its retries, and return remote_call_ok. If the fiber is cancelled, the
 * call ends with ERR_CANCELLED. */
_waits_ bool await_remote_read(struct remote *remote, struct remote_call *call);
_waits_ bool await_remote_write(struct remote_writable *remote, enum remote_method method,
                                struct remote_call *call);
/* Lets a resting stream go on, later. It is safe on a call that is not running. */
void remote_resume(struct remote_call *call);

#endif
