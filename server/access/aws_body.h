/* aws_body.h: an aws-chunked body as a struct body: reads the framed bytes from the request's own
 * body, gives the decoded ones.
 *
 * Framed bytes are read straight into the reader's memory and decoded in place. Of a signed body
 * nothing is given before it was checked, chunk by chunk where a chunk ends in this read: the
 * SHA-256 of what was read runs as one piece of CPU work (on a lane where it is large), while the
 * socket fills behind it. A chunk that is still open when the reader's memory is full is checked
 * when it ends; so bytes may be given whose signature turns out wrong later, and whoever keeps them
 * must hear the end of the body first (object_put does). */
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
  body_cb cb;
  void *arg;
  bool reading, raw_reading, working, end_checked;
  uint8_t *raw_dst;
  size_t raw_asked;
  struct env_work work;
  struct env_timer later;
};

/* `length`: x-amz-decoded-content-length. Signed kinds: aws_chain_init on ret->chain follows. */
void aws_body_init(struct aws_body *b, struct env *env, struct body *raw,
                   enum aws_chunked_kind kind, uint64_t length);
/* When no read goes on. */
void aws_body_close(struct aws_body *b);

#endif
