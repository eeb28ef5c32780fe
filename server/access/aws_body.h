/* aws_body.h: decodes an aws-chunked request body and offers it as a struct body.
 *
 * It reads the framed bytes straight into the reader's memory and decodes them in place. For a
 * signed body it checks all chunks that end in one read as one piece of CPU work before it hands
 * out the bytes. A chunk that is still open when the memory is full is checked when it ends. The
 * reader may thus get bytes whose signature later turns out wrong, and must see the end of the body
 * before it keeps them, as object_put does. */
#ifndef KOFN_SERVER_ACCESS_AWS_BODY_H
#define KOFN_SERVER_ACCESS_AWS_BODY_H

#include "server/access/aws_chunked.h"
#include "storage/object/body.h"
#include "storage/object/env.h"

#define AWS_BODY_AHEAD_BYTES 4096u

struct aws_body {
  struct body body;
  struct body *raw;
  struct env *env;
  struct aws_chunked chunked;
  struct aws_chain chain;
  bool is_signed;
  bool raw_ended, ended; /* the framed bytes are over; and were whole */
  int err;               /* sticky */
  int check_err;         /* of the work, which may run on another thread */
  uint8_t
      ahead[AWS_BODY_AHEAD_BYTES]; /* framed bytes that were read beyond what the reader wants */
  struct slice pending; /* framed bytes not decoded yet: in `ahead`, or behind what dst has */
  /* the read that goes on */
  uint8_t *dst;
  size_t len, got, checked;
  body_cb cb; /* NULL: there is none */
  void *arg;
  bool end_checked;
  uint8_t *raw_dst;
  size_t raw_asked;
  struct env_work work;
  struct env_timer later;
};

/* `length` is x-amz-decoded-content-length. For a signed body the caller then calls aws_chain_init
 * on b->chain. */
void aws_body_init(struct aws_body *b, struct env *env, struct body *raw,
                   enum aws_chunked_kind kind, uint64_t length);
/* Frees the decoder. No read may be pending. */
void aws_body_close(struct aws_body *b);

#endif
