/* authenticate.h: finds out which user sent a request, before it is routed.
 *
 *   s3_auth_parse   scheme and access key; needs no secret
 *   users_find      access key -> secret; may wait for the drives
 *   auth_verify     with the secret
 *
 * Its state is part of struct s3_op (op.h). */
#ifndef KOFN_SERVER_S3_REQUEST_AUTHENTICATE_H
#define KOFN_SERVER_S3_REQUEST_AUTHENTICATE_H

#include "server/access/sigv2.h"
#include "server/access/sigv4.h"
#include "server/identity/users.h"
#include "server/s3/format/error.h"
#include "storage/object/memory_io.h"

#define S3_BASIC_BYTES_MAX 512
/* The console's cookies begin so. Browsers send them to the S3 port too, which must never quote
 * them: a stored page could read that answer. */
#define S3_CONSOLE_COOKIE "kofn_session_"

/* A body whose hash is signed but not named in a header (curl --aws-sigv4 with --data) is read and
 * hashed before anything else happens: bounded in size and number. */
#define S3_UNNAMED_BODY_BYTES_MAX (1u << 20)
#define S3_UNNAMED_BODIES_MAX 16 /* at once, in one loop */

struct s3_op;

enum s3_scheme { S3_SCHEME_NONE, S3_SCHEME_BASIC, S3_SCHEME_V4, S3_SCHEME_V2 };

struct s3_auth {
  enum s3_scheme scheme;
  struct slice access_key;   /* data == NULL for an anonymous request */
  bool for_sts;              /* The request is meant for STS, whose signatures and errors differ. */
  const char *sts_body_hash; /* in hex; its body is read before the signature is checked */
  union {
    struct sigv4 v4;
    struct sigv2 v2;
    struct {
      uint8_t bytes[S3_BASIC_BYTES_MAX];
      struct slice secret;
    } basic;
  };
  const struct sigv4_policy *policy; /* of a form, while its signer is looked up */
  uint8_t signing_key[SHA256_LEN];   /* v4, once the secret is known: chunks are signed with it */
  struct users_wait wait;            /* the look-up of the access key */
  void (*next)(struct s3_op *op);
  struct memory_body unnamed; /* replays a body that was read to be hashed */
  uint8_t *unnamed_bytes;     /* that body; owned */
  uint8_t *hoisted;           /* the bytes of headers taken from a presigned query; owned */
};

static inline bool s3_auth_is_presigned(const struct s3_auth *a) {
  return (a->scheme == S3_SCHEME_V4 && a->v4.presigned) ||
         (a->scheme == S3_SCHEME_V2 && a->v2.presigned);
}

/* Parses the credentials. An error has its message in op->refusal. */
_must_check_ enum s3_error s3_auth_parse(struct s3_op *op);
/* Runs all three steps. `next` runs with op->identity set, which is NULL for a request without
 * credentials. It runs inside this call unless the key or the body must be read. */
void s3_authenticate(struct s3_op *op, void (*next)(struct s3_op *op));

/* Authenticates the signer of a form's policy, and then calls `next` or answers with an error. `p`
 * must live until then. */
void s3_auth_policy(struct s3_op *op, const struct sigv4_policy *p, void (*next)(struct s3_op *op));

#endif
