/* upload.h: what the operations of multipart uploads share.
 *
 *   create -> parts, in any order -> complete | abort
 *
 * The upload's register keeps the object's attributes, and beside them (names that begin with
 * "upload-") how its parts are checked and who began it. Every operation but Create looks the
 * register up first, so that a body for an upload that is over is refused before it is sent. */
#ifndef KOFN_SERVER_S3_UPLOAD_UPLOAD_H
#define KOFN_SERVER_S3_UPLOAD_UPLOAD_H

#include "server/s3/request/op.h"
#include "server/s3/upload/part_list.h"

struct s3_upload {
  struct id128 id;
  struct s3_upload_sum sum;
  char storage_class[32];                      /* "STANDARD" where none was given */
  char initiator[CONFIG_CANONICAL_ID_LEN + 1]; /* "" for an anonymous caller */
  char owner[CONFIG_CANONICAL_ID_LEN + 1];     /* of the object to be; "": the bucket's */
  char sse[S3_SSE_TEXT_BYTES];                 /* how its parts are encrypted */
  char digest_key_id[DIGEST_KEY_ID_LEN + 1];   /* and their digests */
  bool imported;
  /* These belong to s3_upload_need. */
  struct s3_op *op;
  void (*next)(struct s3_op *op);
};

/* An upload id as text, or ERR_INVALID. */
_must_check_ int s3_upload_id_parse(struct slice text, struct id128 *ret_id);
/* Reads an upload from its register. */
void s3_upload_of_row(const struct row *row, struct s3_upload *ret);
/* What a failed operation on an upload is answered with. */
enum s3_error s3_upload_error(struct s3_op *op, int err);

/* Finds the upload that ?uploadId names, fills `upload` (which lives as long as the op) and calls
 * `next`, later; or answers. */
void s3_upload_need(struct s3_op *op, struct s3_upload *upload, void (*next)(struct s3_op *op));

/* <Initiator> and <Owner>. */
void s3_upload_people(struct byte_writer *w, const struct s3_op *op,
                      const struct s3_upload *upload);
/* <ChecksumAlgorithm> and <ChecksumType>, where there are any. */
void s3_upload_sum_xml(struct byte_writer *w, const struct s3_upload_sum *sum);

/* Finds the key of the parts' digests. An error has its message in op->refusal. */
_must_check_ enum s3_error s3_upload_digest_key(struct s3_op *op, const struct s3_upload *upload,
                                                struct digest_key *ret_key);
/* Returns a decrypted copy of stored parts, which the caller frees, or NULL after that error. */
struct upload_part *s3_upload_open_parts(struct s3_op *op, const struct s3_upload *upload,
                                         const struct upload_part *parts, unsigned count);

#endif
