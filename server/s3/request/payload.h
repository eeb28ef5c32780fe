/* payload.h: what a request says of its body, and whether that is so: x-amz-content-sha256,
 * Content-MD5, x-amz-checksum-* as header or trailer, aws-chunked framing.
 *
 * Handlers read op->source, never op->req->body: the bytes that come from there are the decoded
 * ones. A checksum that was sent is verified and stored; none is ever demanded; those that stand
 * only in the query are ignored (JS presigns that of an empty body). Part of struct s3_op
 * (op.h). */
#ifndef KOFN_SERVER_S3_REQUEST_PAYLOAD_H
#define KOFN_SERVER_S3_REQUEST_PAYLOAD_H

#include "codec/sum/checksum.h"
#include "server/access/aws_body.h"
#include "server/s3/format/error.h"
#include "storage/object/object.h"

#define S3_CHECKSUM_TYPE "x-amz-checksum-type"
#define S3_CHECKSUM_DEFAULT CHECKSUM_CRC64NVME /* of an object that comes without a checksum */
#define S3_CHECKSUM_UNKNOWN "Checksum algorithm provided is unsupported."

struct s3_op;

/* Whether the header or form field carries a checksum of an algorithm that kofn does not know. The
 * caller refuses it, because the client would take the body for verified. */
bool s3_checksum_is_unknown(struct slice name);
/* Returns whether a row with so many attributes and this S3_SSE_ATTR gets the default checksum. It
 * must not take the places that metadata, a later change of tags or the end of an upload needs. Nor
 * may it reveal encrypted contents: a CRC64 gives away any eight adjacent unknown bytes. */
bool s3_checksum_default_fits(unsigned attr_count, struct slice sse);
/* Asks the same of the attributes that the op has collected for its write. */
bool s3_checksum_default_wanted(const struct s3_op *op);

struct s3_payload {
  struct aws_body *chunked; /* owned; NULL: not framed */
  bool has_sha256, has_md5, has_sum;
  bool sum_in_trailer; /* its value comes at the end of the body */
  bool sum_is_default; /* computed by the gateway, not sent */
  enum checksum_kind sum_kind;
  uint8_t sha256[SHA256_LEN], md5[MD5_LEN], sum[CHECKSUM_LEN_MAX];
  char sum_text[CHECKSUM_TEXT_MAX + 1]; /* base64: what is stored and answered */
  enum s3_error error;                  /* if the body is not what was said */
  char words[192];                      /* of a refusal */
};

/* Sets op->source. The dispatch calls it after authentication and before routing. */
_must_check_ enum s3_error s3_payload_begin(struct s3_op *op);
void s3_payload_free(struct s3_op *op);
/* Returns whether there is a body to read, even if it is empty without its framing. */
bool s3_payload_has_body(const struct s3_op *op);

/* Gives a body that came without a checksum the default one. Call it before the functions below. */
void s3_payload_default_sum(struct s3_op *op);
/* Refuses the body of an object or part if it is too long, or lacks a length that it needs. */
_must_check_ enum s3_error s3_payload_check_length(const struct s3_op *op, bool is_optional);
/* Sets body, content_md5, sums, want_body and body_ended of a put whose arg is the op. */
void s3_payload_put(struct s3_op *op, struct object_put_args *args);
/* Does the work of object_put_args.body_ended, for a PUT whose arg is not the op. */
int s3_payload_ended(void *op, const struct object_put_sums *sums);
/* Verifies a body that was read whole into memory. */
_must_check_ enum s3_error s3_payload_check(struct s3_op *op, struct slice whole);
/* The attribute to store with the bytes; false: it has no checksum. Its value is known when the
 * body has ended, and stands until the op is freed. */
bool s3_payload_attr(struct s3_op *op, struct attr *ret_attr);
/* The headers of an answer to a write. */
void s3_payload_answer(struct s3_op *op);
/* Returns the S3 error for a failed read or PUT of op->source. It may set op->refusal. */
enum s3_error s3_payload_error(struct s3_op *op, int err);
/* Answers with that error. */
void s3_payload_refuse(struct s3_op *op, int err);

#endif
